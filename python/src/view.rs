//! The viewer as a Python object.

use crate::calls::raised;
use hcddl::app::{self, Context, ViewOptions};
use pyo3::prelude::*;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

/// A running server.
#[pyclass(frozen, module = "hcddl._hcddl")]
pub struct ViewServer {
    /// The address to open.
    #[pyo3(get)]
    url: String,
    viewer: Mutex<Option<app::Viewer>>,
}

#[pymethods]
impl ViewServer {
    #[new]
    fn new(
        py: Python<'_>,
        directory: PathBuf,
        host: IpAddr,
        port: Option<u16>,
        token: Option<String>,
    ) -> PyResult<Self> {
        let mut options = ViewOptions::new(directory);
        (options.host, options.port, options.token) = (host, port, token);
        let viewer = app::view(&Context::new(&hcddl::Registry::default()), &options);
        let viewer = viewer.map_err(|error| raised(py, &error))?;
        Ok(Self { url: viewer.url().to_owned(), viewer: Mutex::new(Some(viewer)) })
    }

    /// Stops the server.
    fn close(&self, py: Python<'_>) {
        let viewer = self.viewer.lock().unwrap_or_else(PoisonError::into_inner).take();
        py.detach(|| viewer.map(app::Viewer::close));
    }
}
