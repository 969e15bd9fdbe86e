//! The program's commands as functions of Python.

use crate::failure::Failure;
use crate::rows::registry;
use hcddl::cli::caller::{self, Said};
use hcddl::cli::{self, Ending};
use pyo3::exceptions::PyRuntimeError;
use pyo3::prelude::*;
use pyo3::types::PyDict;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// How often Ctrl-C is looked for.
const SIGNALS_EVERY: Duration = Duration::from_millis(50);

/// What a command has noted: a kind, as `warning`, and a sentence.
type Notes = Vec<(String, String)>;

/// Does what a command line says, without the program's name: `["sim", "scenario.yml"]`. `text` is what it
/// reads where it is told to read `-`; `stop`, an event of `threading`, does what Ctrl-C does once it is set.
/// Returns how it ended (`done`, `failed`, `interrupted`), what it would have printed, and its notes.
#[pyfunction]
#[pyo3(signature = (arguments, text = None, stop = None))]
pub fn command(
    py: Python<'_>,
    arguments: Vec<String>,
    text: Option<String>,
    stop: Option<Bound<'_, PyAny>>,
) -> PyResult<(&'static str, String, Notes)> {
    let failure = Arc::new(Failure::default());
    let (send, receive) = sync_channel(1);
    let receive = Mutex::new(receive);
    let run = Arc::clone(&failure);
    // A thread of its own, so that this one can look for Ctrl-C, whatever the command is waiting for.
    let thread = std::thread::Builder::new().name("hcddl".to_owned()).spawn(move || {
        let words = std::iter::once("hcddl".to_owned()).chain(arguments).map(Into::into);
        let done = run.during(|| caller::command(words, text, Arc::clone(&run.interrupt), &registry()));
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
                    interrupted.get_or_insert(signal);
                }
            }
        }
    };
    let ended = py.detach(|| thread.join());
    if let Some(error) = failure.take().or(interrupted) {
        return Err(error);
    }
    let (Some((ending, Said { results, notes })), Ok(())) = (done, ended) else {
        return Err(PyRuntimeError::new_err("hcddl stopped unexpectedly: this is a bug, please report it"));
    };
    let ending = match ending.map_err(|error| raised(py, &error))? {
        Ending::Done => "done",
        Ending::Failed => "failed",
        Ending::Interrupted => "interrupted",
    };
    Ok((ending, results, notes))
}

/// An error of the program as an exception: a mistake with a place has that as attributes.
fn raised(py: Python<'_>, error: &anyhow::Error) -> PyErr {
    let make = || -> PyResult<Bound<'_, PyAny>> {
        let errors = py.import("hcddl._errors")?;
        let Some(user) = error.downcast_ref::<hcddl::error::UserError>() else {
            return errors.getattr("HcddlError")?.call1((format!("{error:#}"),));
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

/// The program itself, for the command `hcddl` of this package: arguments with the program's name. Returns its exit code.
#[pyfunction]
pub fn main(py: Python<'_>, arguments: Vec<String>) -> u8 {
    let failure = Arc::new(Failure::new(cli::interrupt::raised()));
    let arguments = arguments.into_iter().map(Into::into);
    let code = py.detach(|| failure.during(|| cli::run_code(arguments, &registry())));
    match failure.take() {
        Some(error) => {
            error.print(py);
            code.max(1)
        }
        None => code,
    }
}

/// Why this release cannot read the directory of a run or a study, if it cannot.
#[pyfunction]
pub fn format_problem(directory: std::path::PathBuf) -> Option<String> {
    hcddl::report::read::check_format(&directory).err().map(|error| error.to_string())
}

/// The version of the simulator.
#[pyfunction]
pub fn version() -> &'static str {
    env!("CARGO_PKG_VERSION")
}
