//! An update, as `on` and a rule see it.

use crate::weights::Converter;
use hcddl::policy::algorithm::{self, AlgorithmError, RuleUpdate, Weights};
use pyo3::exceptions::{PyAttributeError, PyValueError};
use pyo3::prelude::*;
use pyo3::types::PyDict;
use std::collections::BTreeMap;

/// A client's update. `weight`, `start`, `delta`, `model` and `extra` exist only in a rule.
#[pyclass(frozen, module = "hcddl")]
pub struct Update(pub Seen);

/// Who looks at the update, which decides how much of it there is.
pub enum Seen {
    Selector(algorithm::Update),
    Policy(algorithm::Update),
    Rule(RuleUpdate, Converter),
}

impl Update {
    fn facts(&self) -> &algorithm::Update {
        let (Seen::Selector(update) | Seen::Policy(update) | Seen::Rule(RuleUpdate { update, .. }, _)) =
            &self.0;
        update
    }

    fn reported(&self) -> PyResult<&algorithm::Update> {
        match self.0 {
            Seen::Selector(_) => Err(PyAttributeError::new_err("a selector learns this in `heard`")),
            _ => Ok(self.facts()),
        }
    }

    fn in_rule(&self) -> PyResult<(&RuleUpdate, &Converter)> {
        match &self.0 {
            Seen::Rule(update, converter) => Ok((update, converter)),
            _ => Err(PyAttributeError::new_err(
                "`on` sees no tensors; use them in `rule`, or read reported numbers from `metrics`",
            )),
        }
    }

    fn weights<'py>(
        &self,
        py: Python<'py>,
        read: fn(&RuleUpdate) -> Result<Weights, AlgorithmError>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let (update, converter) = self.in_rule()?;
        let weights = read(update)
            .map_err(|error| PyValueError::new_err(format!("{error} to True on the policy or the rule")))?;
        converter.weights(py, &weights)
    }
}

#[pymethods]
impl Update {
    /// Its ID.
    #[getter]
    fn id(&self) -> u64 {
        self.facts().id.0
    }

    /// The sender's ID, as in `Server.children` and in a `Verdict`.
    #[getter]
    fn child(&self) -> u32 {
        self.facts().child.0
    }

    /// Version of the model that it was based on.
    #[getter]
    fn base(&self) -> u64 {
        self.facts().base.0
    }

    /// Number of commits since the server sent the model that it was based on.
    #[getter]
    fn staleness(&self) -> u64 {
        self.facts().staleness
    }

    /// Number of gradient steps that produced it.
    #[getter]
    fn steps(&self) -> u64 {
        self.facts().steps
    }

    /// Samples in the batches that produced it, with repeats. FedAvg weights by `dataset_size` instead.
    #[getter]
    fn samples(&self) -> u64 {
        self.facts().samples
    }

    /// Mean training loss; NaN if it is not computed.
    #[getter]
    fn loss(&self) -> f32 {
        self.facts().loss
    }

    /// When it arrived, in virtual seconds.
    #[getter]
    fn arrived(&self) -> f64 {
        self.facts().arrived.seconds()
    }

    /// False if its job was cancelled, or its sender has been given a newer model since.
    #[getter]
    fn current(&self) -> bool {
        self.facts().current
    }

    /// Number of training samples of its sender, or of all workers below it.
    #[getter]
    fn dataset_size(&self) -> PyResult<u64> {
        Ok(self.reported()?.dataset_size)
    }

    /// Seconds from the moment that the server sent the model until this update arrived.
    #[getter]
    fn duration(&self) -> PyResult<f64> {
        Ok(self.reported()?.duration.seconds())
    }

    /// Its `steps`, its `loss` unless the run is private, and the numbers that `fit` or `Policy.client` reported.
    #[getter]
    fn metrics(&self) -> PyResult<BTreeMap<String, f64>> {
        Ok(self.reported()?.metrics.clone())
    }

    /// The `Weights` that the server sent for it.
    #[getter]
    fn start<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.weights(py, RuleUpdate::start)
    }

    /// The client's change, `model - start`.
    #[getter]
    fn delta<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.weights(py, RuleUpdate::delta)
    }

    /// The client's `Weights` after its job.
    #[getter]
    fn model<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.weights(py, RuleUpdate::model)
    }

    /// Its weight in the verdict's `fold`; usually 1.
    #[getter]
    fn weight(&self) -> PyResult<f32> {
        Ok(self.in_rule()?.0.weight)
    }

    /// The values that its sender reported or pushed beside it.
    #[getter]
    fn extra<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        let (update, converter) = self.in_rule()?;
        converter.values(py, &update.extra())
    }

    fn __repr__(&self) -> String {
        format!("Update(id={}, child={}, staleness={})", self.id(), self.child(), self.staleness())
    }
}
