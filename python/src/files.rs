//! The program's locks and YAML reader, so that the package needs none of its own.

use hcddl::files::lock::Lock;
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use std::path::PathBuf;

/// Calls `work` while holding the lock of a file or folder.
#[pyfunction]
pub fn locked<'py>(path: PathBuf, work: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
    let _lock = work.py().detach(|| Lock::take(&path))?;
    work.call0()
}

/// PyYAML follows YAML 1.1, in which `5e-6` is text and `no` is false.
#[pyfunction]
pub fn yaml_as_json(text: &str) -> PyResult<String> {
    let document = hcddl::yaml::parse(text).map_err(|error| PyValueError::new_err(error.message))?;
    Ok(document.value.to_string())
}
