//! Folds in Python: how a server combines updates, with arrays of NumPy.

use crate::failure::Failure;
use crate::rows;
use hcddl::domain::{Choice, OptionError, Tables};
use hcddl::node::work::FoldInput;
use hcddl::policy::fold::{FoldRule, Slice};
use numpy::ndarray::Array2;
use numpy::{PyArray1, PyArray2, PyReadonlyArray1};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use std::sync::Arc;

#[derive(Debug)]
struct InPython {
    name: String,
    object: Py<PyAny>,
    /// Whether the weights are those of samples, as of `fedavg`.
    by_samples: bool,
    robust: bool,
    failure: Arc<Failure>,
}

/// Makes a fold of something that is called with updates `[k, n]`, weights `[k]` and the server's model `[n]`.
pub fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let object = rows::make("folds", choice)?;
    let [by_samples, robust] = Python::attach(|py| {
        ["by_samples", "robust"]
            .map(|flag| object.bind(py).getattr(flag).and_then(|flag| flag.is_truthy()).unwrap_or(false))
    });
    Ok(Arc::new(InPython { name: choice.name.clone(), object, by_samples, robust, failure: Failure::here() }))
}

/// Copies an array of floats that Python has made, which must be as long as `out`.
pub fn write(array: &Bound<'_, PyAny>, out: &mut [f32], what: &str) -> PyResult<()> {
    let py = array.py();
    let numpy = py.import("numpy")?;
    let array =
        numpy.call_method1("ascontiguousarray", (array, "float32"))?.call_method1("reshape", (-1,))?;
    let array: PyReadonlyArray1<'_, f32> = array.extract()?;
    let values = array.as_slice()?;
    if values.len() != out.len() {
        let message = format!("{what}: expected {} values, found {}", out.len(), values.len());
        return Err(PyValueError::new_err(message));
    }
    out.copy_from_slice(values);
    Ok(())
}

impl FoldRule for InPython {
    fn name(&self) -> &'static str {
        "an aggregator in Python"
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        let samples = |input: &FoldInput| if self.by_samples { input.counts as f32 } else { 1.0 };
        inputs.iter().map(|input| input.weight * samples(input)).collect()
    }

    fn is_robust(&self) -> bool {
        self.robust
    }

    fn counts_samples(&self) -> bool {
        self.by_samples
    }

    fn fold(&self, inputs: &[Slice<'_>], base: &[f32], _: &mut [Vec<f32>], out: &mut [f32]) {
        let doing = || format!("the aggregator `{}` combined {} updates", self.name, inputs.len());
        out.fill(0.0);
        self.failure.call(doing, |py| {
            let values: Vec<f32> = inputs.iter().flat_map(|input| input.values).copied().collect();
            let updates = Array2::from_shape_vec((inputs.len(), out.len()), values).expect("all are as long");
            let updates = PyArray2::from_owned_array(py, updates);
            let weights = PyArray1::from_iter(py, inputs.iter().map(|input| input.weight));
            let base = PyArray1::from_slice(py, base);
            let folded = self.object.bind(py).call1((updates, weights, base))?;
            write(&folded, out, "the aggregator's return value")
        });
    }

    /// Arrays are copied in and out.
    fn passes(&self, _: usize) -> f64 {
        4.0
    }
}
