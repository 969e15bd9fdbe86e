//! The first exception of a run. Policies, folds and models cannot fail, so what Python raises in there is kept, the run is
//! told to end, and whoever started it gets the exception.

use crate::rows::told;
use crate::thread::attach;
use hcddl::registry::{Declared, Exported};
use hcddl::{Host, Registry};
use pyo3::prelude::*;
use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// What a run and the Python objects in it share.
#[derive(Debug, Default)]
pub struct Failure {
    first: Mutex<Option<(PyErr, String)>>,
    /// The exception of the latest run of a test that had one.
    pub latest: Mutex<Option<PyErr>>,
    /// Ends the run when raised.
    pub interrupt: Arc<AtomicBool>,
    /// Whether an `on_round` callback may raise it.
    pub has_callback: AtomicBool,
    /// Runs the scenario's Flower app on the thread that began the call.
    pub app: OnceLock<Py<PyAny>>,
}

thread_local! {
    static HERE: RefCell<Option<Arc<Failure>>> = const { RefCell::new(None) };
}

impl Failure {
    /// That of the run that is being built here.
    pub fn here() -> Arc<Self> {
        HERE.with_borrow(Clone::clone).unwrap_or_default()
    }

    /// Nothing has gone wrong; this flag ends the run.
    pub fn new(interrupt: Arc<AtomicBool>) -> Self {
        Self { interrupt, ..Self::default() }
    }

    /// Makes it that of everything that `work` builds.
    pub fn during<T>(self: &Arc<Self>, work: impl FnOnce() -> T) -> T {
        self.begin();
        let result = work();
        HERE.set(None);
        result
    }

    /// Makes it that of everything that this thread builds from now on.
    pub fn begin(self: &Arc<Self>) {
        HERE.set(Some(Arc::clone(self)));
    }

    /// Calls into Python, unless something went wrong there before. `doing` says what was being done, for the traceback.
    pub fn call<T>(
        &self,
        doing: impl FnOnce() -> String,
        work: impl FnOnce(Python<'_>) -> PyResult<T>,
    ) -> Option<T> {
        if self.interrupt.load(Ordering::Relaxed) && self.has_failed() {
            return None;
        }
        attach(|py| match work(py) {
            Ok(value) => Some(value),
            Err(error) => {
                // A note is shown below the traceback, from Python 3.11 on.
                let doing = doing();
                let _ = error.value(py).call_method1("add_note", (format!("hcddl: {doing}"),));
                let why = format!("{doing}: {}", told(py, &error));
                self.first.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert((error, why));
                self.interrupt.store(true, Ordering::SeqCst);
                None
            }
        })
    }

    fn has_failed(&self) -> bool {
        self.first.lock().unwrap_or_else(PoisonError::into_inner).is_some()
    }

    /// Takes the exception out.
    pub fn take(&self) -> Option<PyErr> {
        self.first.lock().unwrap_or_else(PoisonError::into_inner).take().map(|(error, _)| error)
    }
}

/// A `hcddl._study_fork.StudyFork`.
struct StudyFork(Py<PyAny>);

impl Drop for StudyFork {
    fn drop(&mut self) {
        attach(|py| drop(self.0.call_method0(py, "end")));
    }
}

/// What belongs to a command, for the program that it runs.
#[derive(Debug)]
pub struct Here(pub Arc<Failure>);

impl Host for Here {
    fn thread_begins(&self) {
        self.0.begin();
    }

    fn learner_reads_data(&self, name: &str) -> bool {
        crate::rows::reads_data(name)
    }

    fn learner_declares(&self, name: &str, what: Declared) -> bool {
        let attribute = match what {
            Declared::ReadsSites => "_reads_sites",
            Declared::SendsDeltas => "_sends_deltas",
        };
        crate::rows::declares(name, attribute)
    }

    fn lacks_gradients(&self, table: &str, choice: &hcddl::domain::Choice) -> bool {
        let ask = |py: Python<'_>| {
            let arguments = (table, &choice.name, serde_json::json!(choice.options).to_string());
            py.import("hcddl._first_guess")?.call_method1("lacks_gradients", arguments)?.extract()
        };
        // A mistake in the user's code is reported when the component is built.
        crate::rows::names(table).contains(&choice.name.as_str()) && attach(ask).unwrap_or(false)
    }

    fn flower_app(&self, plan: &hcddl::plan::Plan) -> Option<Result<Arc<dyn hcddl::learn::Learner>, String>> {
        Some(crate::flower::build(plan, &self.0))
    }

    fn code_fingerprint(&self, scenario: &str) -> Option<String> {
        let doing = || "the components of the scenario were fingerprinted".to_owned();
        self.0.call(doing, |py| {
            py.import("hcddl._fingerprint")?.call_method1("of_scenario", (scenario,))?.extract()
        })?
    }

    fn import_named(&self, paths: &[PathBuf], sets: &[String]) -> Result<Option<Registry>, String> {
        attach(|py| {
            let module = py.import("hcddl._scenario_code");
            let imported =
                module.and_then(|it| it.call_method1("import_for_command", (paths.to_vec(), sets.to_vec())));
            imported.map(drop).map_err(|error| error.value(py).to_string())
        })?;
        Ok(Some(crate::rows::registry()))
    }

    fn has_imported(&self, file: &Path) -> bool {
        attach(|py| py.import("hcddl._scenario_code")?.call_method1("is_imported", (file,))?.extract())
            .unwrap_or(false)
    }

    fn isolated(&self, work: &(dyn Fn() -> String + Sync)) -> Option<String> {
        attach(|py| {
            let copy = py.import("hcddl._isolation")?.call_method0("Fork")?;
            if copy.getattr("is_child")?.is_truthy()? {
                let result = py.detach(|| catch_unwind(AssertUnwindSafe(work)).unwrap_or_default());
                copy.call_method1("exit", (result,))?;
            }
            copy.call_method0("result")?.extract()
        })
        .ok()
    }

    fn fork(&self, scenarios: &[String], work: hcddl::registry::ForkedWork<'_>) -> Option<Box<dyn Send>> {
        let forked = attach(|py| -> PyResult<_> {
            let copy = py.import("hcddl._study_fork")?.call_method1("start", (scenarios.to_vec(),))?.unbind();
            if copy.is_none(py) {
                return Ok(None);
            }
            if copy.getattr(py, "is_child")?.is_truthy(py)? {
                let has_effects =
                    || attach(|py| copy.call_method0(py, "has_effects")?.is_truthy(py)).unwrap_or(true);
                py.detach(|| drop(catch_unwind(AssertUnwindSafe(|| work(&has_effects)))));
                copy.call_method0(py, "end")?;
            }
            Ok(Some(StudyFork(copy)))
        });
        Some(Box::new(forked.ok()??))
    }

    fn stops_on_evaluations(&self) -> bool {
        self.0.has_callback.load(Ordering::Relaxed)
    }

    fn export(&self, words: &[String], dir: &Path) -> Result<Option<Exported>, String> {
        attach(|py| {
            crate::rows::export(py, words, dir).map(Some).map_err(|error| error.value(py).to_string())
        })
    }

    fn take_problem(&self) -> Option<String> {
        let (error, why) = self.0.first.lock().unwrap_or_else(PoisonError::into_inner).take()?;
        *self.0.latest.lock().unwrap_or_else(PoisonError::into_inner) = Some(error);
        self.0.interrupt.store(false, Ordering::SeqCst);
        Some(why)
    }

    fn problem(&self) -> Option<String> {
        if !self.0.interrupt.load(Ordering::Relaxed) {
            return None;
        }
        let first = self.0.first.lock().unwrap_or_else(PoisonError::into_inner);
        first.as_ref().map(|(_, why)| why.clone())
    }
}
