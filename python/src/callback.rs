//! The `on_round` callback of a simulation.

use crate::failure::Failure;
use hcddl::measure::outcome::EvaluationRow;
use pyo3::prelude::*;
use pyo3::types::PyDict;
use std::sync::atomic::Ordering;

/// Calls it with a row of `metrics.csv`, and interrupts the run if it answers with true.
pub fn on_round(callback: &Py<PyAny>, row: &EvaluationRow, failure: &Failure) {
    let doing = || format!("`on_round` received version {}", row.version.0);
    let stops = failure.call(doing, |py| {
        let metrics = PyDict::new(py);
        row.values.iter().try_for_each(|(name, value)| metrics.set_item(name, value))?;
        metrics.set_item("version", row.version.0)?;
        metrics.set_item("virtual_time_s", row.at.seconds())?;
        metrics.set_item("updates", row.updates)?;
        metrics.set_item("bytes", row.bytes)?;
        metrics.set_item("energy_j", row.energy_j)?;
        callback.bind(py).call1((metrics,))?.is_truthy()
    });
    failure.interrupt.fetch_or(stops == Some(true), Ordering::SeqCst);
}
