//! The command line, for `hcddl.command` and the `hcddl` script.

use crate::calls::{raised, run_in_thread};
use crate::failure::Failure;
use crate::rows::registry;
use hcddl::cli::caller::{self, Said};
use hcddl::cli::{self, Ending};
use pyo3::prelude::*;
use std::sync::Arc;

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
    let words = std::iter::once("hcddl".to_owned()).chain(arguments).map(Into::into);
    let (ending, Said { results, notes }) =
        run_in_thread(py, stop, move |interrupt| caller::command(words, text, interrupt, &registry()))?;
    let ending = match ending.map_err(|error| raised(py, &error.into()))? {
        Ending::Done => "done",
        Ending::Failed => "failed",
        Ending::Interrupted => "interrupted",
    };
    Ok((ending, results, notes))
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

/// As [`main`], with the built-in components alone, so that nothing else of the package needs to be imported.
#[pyfunction]
pub fn native_main(py: Python<'_>, arguments: Vec<String>) -> u8 {
    py.detach(|| cli::run_code(arguments.into_iter().map(Into::into), &hcddl::Registry::default()))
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
