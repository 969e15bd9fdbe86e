//! A run's state and results, also while it is in progress or after it was killed.

use hcddl::app::UserError;
use hcddl::report::read::unfinished::{self, Unfinished};
use pyo3::prelude::*;
use std::path::PathBuf;

pyo3::import_exception!(hcddl._errors, HcddlError);

fn raised(error: UserError) -> PyErr {
    HcddlError::new_err(error.to_string())
}

/// The value of `Run.state`.
#[pyfunction]
pub fn run_state(directory: PathBuf) -> PyResult<&'static str> {
    Ok(Unfinished::of(&directory).map_err(raised)?.map_or("ended", Unfinished::name))
}

/// The summary of an unfinished run, as JSON.
#[pyfunction]
pub fn summary_so_far(directory: PathBuf) -> PyResult<String> {
    Ok(hcddl::files::json(&unfinished::summary(&directory, Unfinished::Incomplete).map_err(raised)?))
}

/// The record of a run that has ended, as JSON.
#[pyfunction]
pub fn run_record(directory: PathBuf) -> PyResult<String> {
    Ok(hcddl::report::read::run::record(&directory).map_err(raised)?.to_json().to_string())
}

/// The answer of a study with its chart and tables, as JSON.
#[pyfunction]
pub fn study_answer(directory: PathBuf) -> PyResult<String> {
    let study = hcddl::report::read::Study::read(&directory).map_err(raised)?;
    Ok(hcddl::report::study::Answer::of(&study).json().to_string())
}
