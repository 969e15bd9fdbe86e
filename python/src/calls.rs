//! The calls of [`hcddl::app`] as Python functions.

use crate::callback;
use crate::failure::Failure;
use crate::rows::registry;
use hcddl::app::{self, Context, Ending, Event, Observer, Scenario};
use hcddl::cli::Bars;
use hcddl::scenario::load::{self, Base};
use pyo3::exceptions::PyRuntimeError;
use pyo3::prelude::*;
use pyo3::types::PyDict;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// How often Ctrl-C is looked for.
const SIGNALS_EVERY: Duration = Duration::from_millis(50);

/// A `threading.Event` that cancels the call.
pub type Stop<'py> = Option<Bound<'py, PyAny>>;
/// The result of a call and its warnings.
pub type Outcome<T> = PyResult<(T, Vec<String>)>;
/// A scenario's path, or its text if there is one.
pub type Source = (PathBuf, Option<String>);

pub fn scenario((path, text): Source) -> Scenario {
    text.map_or(Scenario::File(path), Scenario::Text)
}

#[derive(FromPyObject)]
#[pyo3(from_item_all)]
pub struct SimulateArguments {
    sets: Vec<String>,
    seed: Option<u64>,
    threads: usize,
    out: Option<PathBuf>,
    timing_only: bool,
    timeline: bool,
    tensorboard: bool,
    on_round: Option<Py<PyAny>>,
    #[pyo3(default)]
    app: Option<Py<PyAny>>,
    progress: bool,
}

/// Whether a scenario or its overrides set a key. The run itself reports an invalid scenario.
#[pyfunction]
pub fn is_written(source: Source, sets: Vec<String>, key: &str) -> bool {
    let mut has = false;
    let base = match source {
        (_, Some(text)) => load::with_input(Some(text), || Base::read("-".as_ref())),
        (path, None) => Base::read(&path),
    };
    let written = base.and_then(|base| {
        base.with(|source, value| source.apply_sets(value, &sets).inspect(|()| has = source.has(key)))
    });
    written.map_or(has, |written| written.source.has(key))
}

/// Simulates a scenario, or without one resumes the run in `out`, and returns its directory.
#[pyfunction]
pub fn simulate(
    py: Python<'_>,
    source: Option<Source>,
    mut given: SimulateArguments,
    stop: Stop<'_>,
) -> Outcome<PathBuf> {
    let mut options = match source {
        Some(source) => app::SimulateOptions::new(scenario(source)),
        None => app::SimulateOptions::resume(given.out.take().unwrap_or_default()),
    };
    options.overrides.sets = given.sets;
    options.overrides.seed = given.seed;
    options.overrides.timing_only = given.timing_only;
    options.threads = given.threads;
    options.out = given.out;
    options.timeline = given.timeline;
    options.tensorboard = given.tensorboard;
    call_with(py, stop, given.progress, given.on_round, move |cx| {
        if let Some(app) = given.app {
            Failure::here().app.get_or_init(|| app);
        }
        Ok(app::simulate(cx, &options)?.dir)
    })
}

#[derive(FromPyObject)]
#[pyo3(from_item_all)]
pub struct StudyArguments {
    engine: String,
    max_runs: u64,
    sets: Vec<String>,
    threads: usize,
    out: Option<PathBuf>,
    timing_only: bool,
    progress: bool,
}

/// Runs a study and returns its directory.
#[pyfunction]
pub fn study(py: Python<'_>, source: Source, given: StudyArguments, stop: Stop<'_>) -> Outcome<PathBuf> {
    let mut options = app::StudyOptions::new(source.0);
    options.text = source.1;
    options.max_runs = given.max_runs;
    options.engine = app::Engine::from_json(&given.engine).map_err(|error| raised(py, &error))?;
    options.sets = given.sets;
    options.timing_only = given.timing_only;
    options.threads = given.threads;
    options.out = given.out;
    call(py, stop, given.progress, move |cx| Ok(app::study(cx, &options)?.dir))
}

#[derive(FromPyObject)]
#[pyo3(from_item_all)]
pub struct ExploreArguments {
    sets: Vec<String>,
    schedules: usize,
    search_seed: Option<u64>,
    threads: usize,
    keep_going: bool,
    out: Option<PathBuf>,
}

/// Searches event orderings and returns the findings as JSON.
#[pyfunction]
pub fn explore(py: Python<'_>, source: Source, given: ExploreArguments, stop: Stop<'_>) -> Outcome<String> {
    let mut options = app::SearchOptions::new(scenario(source));
    options.overrides.sets = given.sets;
    options.schedules = given.schedules;
    options.search_seed = given.search_seed;
    options.threads = given.threads;
    options.keep_going = given.keep_going;
    options.out = given.out;
    call(py, stop, false, move |cx| Ok(app::explore(cx, &options)?.json()))
}

/// Whether a run was reproduced, and the topics and texts of the findings.
type Verdict = (bool, Vec<(&'static str, String)>);

/// Replays a run.
#[pyfunction]
pub fn replay(py: Python<'_>, directory: PathBuf, threads: usize, stop: Stop<'_>) -> Outcome<Verdict> {
    let mut options = app::ReplayOptions::new(directory);
    options.threads = threads;
    call(py, stop, false, move |cx| {
        app::replay(cx, &options).map(|replay| (replay.ending == Ending::Done, replay.notes))
    })
}

/// Writes a report and returns the path of its page.
#[pyfunction]
pub fn report(py: Python<'_>, directory: PathBuf, out: Option<PathBuf>, stop: Stop<'_>) -> Outcome<PathBuf> {
    let mut options = app::ReportOptions::new(directory);
    options.out = out;
    call(py, stop, false, move |cx| Ok(app::report(cx, &options)?.page))
}

type Columns<T> = Vec<(String, Vec<T>)>;
/// Texts, numbers, identifiers, and the scores as JSON.
type Predicted = (Columns<String>, Columns<f64>, Columns<String>, String);

/// Applies a model to a file and returns the text columns, the numeric ones and the identifiers.
#[pyfunction]
pub fn predict(
    py: Python<'_>,
    model: PathBuf,
    input: PathBuf,
    generate: (usize, f32, u64, bool),
    data_options: Vec<String>,
    base: Option<PathBuf>,
    stop: Stop<'_>,
) -> Outcome<Predicted> {
    let mut options = app::PredictOptions::new(model, input);
    (options.data_options, options.base) = (data_options, base);
    let own = &mut options.generate;
    (own.max_tokens, own.temperature, own.seed, own.chat) = generate;
    call(py, stop, false, move |cx| {
        app::predict(cx, &options).map(|table| {
            (table.text, table.numbers, table.identifiers, serde_json::json!(table.scores).to_string())
        })
    })
}

/// The name and description of each shipped example.
#[pyfunction]
pub fn examples() -> Vec<(&'static str, &'static str)> {
    app::Example::all().map(|example| (example.name(), example.summary())).collect()
}

/// Writes a scenario or an example and returns its path.
#[pyfunction]
pub fn init_scenario(
    py: Python<'_>,
    file: Option<PathBuf>,
    example: Option<String>,
    force: bool,
    stop: Stop<'_>,
) -> Outcome<PathBuf> {
    call(py, stop, false, move |cx| {
        let example = example.as_deref().map(app::Example::find).transpose()?;
        let file = file.unwrap_or_else(|| example.map_or("scenario.yml", app::Example::default_file).into());
        let mut options = app::InitOptions::default();
        (options.file, options.example, options.force) = (Some(file.clone()), example, force);
        app::init(cx, &options).map(|_| file)
    })
}

/// Validates a scenario and returns its explanation.
#[pyfunction]
pub fn check(py: Python<'_>, source: Source, sets: Vec<String>, stop: Stop<'_>) -> Outcome<String> {
    let mut overrides = app::Overrides::default();
    overrides.sets = sets;
    let (checked, warnings) = call(py, stop, false, move |cx| app::check(cx, &scenario(source), &overrides))?;
    Ok((checked.text(), [warnings, checked.warnings].concat()))
}

/// Keeps warnings for the calling thread, where Python's filters and stack levels apply.
struct Listener {
    warnings: Sender<String>,
    bars: Bars,
    on_round: Option<Py<PyAny>>,
    failure: Arc<Failure>,
}

impl Observer for Listener {
    fn on(&self, event: Event<'_>) {
        if let (Event::Evaluation(row), Some(on_round)) = (event, &self.on_round) {
            callback::on_round(on_round, row, &self.failure);
        }
        match event {
            Event::Warning(text) | Event::Advice(text) => drop(self.warnings.send(text.to_owned())),
            _ => self.bars.on(event),
        }
    }

    fn wants_progress(&self) -> bool {
        self.bars.wants_progress() || self.on_round.is_some()
    }
}

pub fn call<T: Send + 'static>(
    py: Python<'_>,
    stop: Stop<'_>,
    progress: bool,
    work: impl FnOnce(&Context<'_>) -> Result<T, app::Error> + Send + 'static,
) -> Outcome<T> {
    call_with(py, stop, progress, None, work)
}

fn call_with<T: Send + 'static>(
    py: Python<'_>,
    stop: Stop<'_>,
    progress: bool,
    on_round: Option<Py<PyAny>>,
    work: impl FnOnce(&Context<'_>) -> Result<T, app::Error> + Send + 'static,
) -> Outcome<T> {
    let (warnings, received) = channel();
    let bars = Bars::new(progress);
    let result = run_in_thread(py, stop, move |interrupt| {
        let failure = Failure::here();
        failure.has_callback.store(on_round.is_some(), Ordering::Relaxed);
        let listener = Arc::new(Listener { warnings, bars, on_round, failure });
        app::select_kernels(None)?;
        work(&Context::new(&registry()).with_observer(listener).with_cancel_token(interrupt.into()))
    })?;
    Ok((result.map_err(|error| raised(py, &error))?, received.try_iter().collect()))
}

/// Runs `work` with a flag that Ctrl-C, `stop` and any exception in a Python component raise.
pub fn run_in_thread<T: Send + 'static>(
    py: Python<'_>,
    stop: Stop<'_>,
    work: impl FnOnce(Arc<AtomicBool>) -> T + Send + 'static,
) -> PyResult<T> {
    let failure = Arc::new(Failure::default());
    let (send, receive) = sync_channel(1);
    let receive = Mutex::new(receive);
    let (run, levels) = (Arc::clone(&failure), crate::logging::levels(py)?);
    // A thread of its own, so that this one can look for Ctrl-C, whatever the command is waiting for.
    let thread = std::thread::Builder::new().name("hcddl".to_owned()).spawn(move || {
        let done = run.during(|| {
            app::log::listening(&levels, crate::logging::lines(), || work(Arc::clone(&run.interrupt)))
        });
        // Nobody takes it when Python is going down.
        let _ = send.send(done);
    })?;
    let mut interrupted = None;
    let done = loop {
        let waited = py.detach(|| {
            let receive = receive.lock().unwrap_or_else(PoisonError::into_inner);
            receive.recv_timeout(SIGNALS_EVERY)
        });
        match waited {
            Ok(done) => break Some(done),
            Err(RecvTimeoutError::Disconnected) => break None,
            Err(RecvTimeoutError::Timeout) => {
                if let Some(stop) = &stop
                    && stop.call_method0("is_set")?.is_truthy()?
                {
                    failure.interrupt.store(true, Ordering::SeqCst);
                }
                if let Err(signal) = py.check_signals() {
                    failure.interrupt.store(true, Ordering::SeqCst);
                    if let Some(first) = interrupted.replace(signal) {
                        py.import("hcddl._abandon")?.call_method0("at_once")?;
                        let wait = || {
                            receive
                                .lock()
                                .unwrap_or_else(PoisonError::into_inner)
                                .recv_timeout(LAST_WAIT)
                                .is_err()
                        };
                        if py.detach(wait) {
                            crate::thread::stop_waiting();
                        }
                        return Err(first);
                    }
                }
            }
        }
    };
    let ended = py.detach(|| thread.join());
    if let Some(error) = failure.take().or(interrupted) {
        return Err(error);
    }
    let (Some(done), Ok(())) = (done, ended) else {
        return Err(PyRuntimeError::new_err("hcddl stopped unexpectedly: this is a bug, please report it"));
    };
    Ok(done)
}

/// After a second Ctrl-C, a run has this long to write its checkpoint. It is then left to end by itself.
const LAST_WAIT: Duration = Duration::from_secs(1);

/// An error of the program as an exception: a mistake with a place has that as attributes.
pub fn raised(py: Python<'_>, error: &app::Error) -> PyErr {
    exception(py, error, error.location())
}

pub fn exception(py: Python<'_>, error: &dyn std::fmt::Display, location: Option<&app::UserError>) -> PyErr {
    let make = || -> PyResult<Bound<'_, PyAny>> {
        let errors = py.import("hcddl._errors")?;
        let Some(user) = location else {
            return errors.getattr("HcddlError")?.call1((error.to_string(),));
        };
        let place = PyDict::new(py);
        place.set_item("file", &user.file)?;
        place.set_item("line", user.line)?;
        place.set_item("path", &user.path)?;
        place.set_item("allowed", &user.allowed)?;
        place.set_item("next_step", &user.next_step)?;
        errors.getattr("ScenarioError")?.call((user.to_string(),), Some(&place))
    };
    match make() {
        Ok(exception) => PyErr::from_value(exception),
        Err(error) => error,
    }
}
