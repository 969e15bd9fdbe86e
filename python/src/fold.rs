//! Folds in Python: how a server combines updates, with arrays of NumPy.

use crate::failure::Failure;
use crate::{rows, state};
use hcddl::domain::work::Folded;
use hcddl::domain::{Choice, OptionError, Params, Tables};
use hcddl::node::work::FoldInput;
use hcddl::policy::fold::{self, Fold, FoldRule, Names, Slice};
use numpy::ndarray::Array2;
use numpy::{PyArray1, PyArray2, PyReadonlyArray1};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use std::ops::Range;
use std::sync::Arc;

#[derive(Clone, Debug)]
struct InPython {
    name: String,
    /// A `hcddl._aggregator.Adapter`, or one of its jobs.
    object: Arc<Py<PyAny>>,
    /// Whether the weights are those of samples, as of `fedavg`.
    by_samples: bool,
    robust: bool,

    failure: Arc<Failure>,
}

/// Makes a fold of an aggregator or a server rule.
pub fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let object = rows::make("folds", choice)?;
    Python::attach(|py| {
        let [by_samples, robust, is_named] = ["by_samples", "robust", "_is_named"]
            .map(|flag| object.bind(py).getattr(flag).and_then(|flag| flag.is_truthy()).unwrap_or(false));
        let module = py.import(if is_named { "hcddl._server_rule" } else { "hcddl._aggregator" });
        let adapter = module.and_then(|module| module.call_method1("Adapter", (object, &choice.name)));
        let adapter = adapter.map_err(|error| OptionError::new("", rows::told(py, &error), ""))?.unbind();
        let (name, failure) = (choice.name.clone(), Failure::here());
        if is_named {
            return Ok(Arc::new(crate::server_rule::InPython {
                name,
                adapter,
                converter: Default::default(),
                failure,
            }) as _);
        }
        Ok(Arc::new(InPython { name, object: Arc::new(adapter), by_samples, robust, failure }) as _)
    })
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

    /// The state travels behind the optimiser's, as a client's does, so checkpoints and restarts keep it.
    fn run_job(&self, mut job: Fold, statistics: &[Range<usize>], names: &Names) -> Folded {
        if job.base.values().is_none() {
            return fold::run(job, statistics);
        }
        let doing = || format!("the aggregator `{}` kept its state", self.name);
        let before = state::pop(&mut job.opt);
        let running = self.failure.call(doing, |py| {
            let state =
                before.as_ref().and_then(Params::values).map(|values| PyArray1::from_slice(py, values));
            self.object.call_method1(py, "start", (state, names.seed, job.by.0)).map(Arc::new)
        });
        let Some(running) = running else { return fold::run(job, statistics) };
        job.rule = Arc::new(Self { object: Arc::clone(&running), ..self.clone() });
        let mut folded = fold::run_with(job, statistics, fold::Admission::Due(names.behaviour));
        self.failure.call(doing, |py| {
            if let Some(state) = state::from_python(&running.bind(py).getattr("state")?)? {
                state::push(&mut folded.opt, state);
            }
            Ok(())
        });
        folded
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
