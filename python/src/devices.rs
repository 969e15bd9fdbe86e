//! Lets the controller of a deployment call `hcddl._devices`.

use pyo3::prelude::*;

pub fn answer(function: &str, arguments: &str) -> std::io::Result<String> {
    Python::attach(|py| {
        let call = || -> PyResult<String> {
            py.import("hcddl._devices")?.call_method1("answer", (function, arguments))?.extract()
        };
        call().map_err(|error| std::io::Error::other(error.value(py).to_string()))
    })
}
