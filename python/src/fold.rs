//! Folds in Python: how a server combines updates, with arrays of NumPy.

use crate::failure::Failure;
use crate::{rows, state};
use hcddl::domain::work::{Folded, UpdateKind};
use hcddl::domain::{Choice, OptionError, Params, Tables};
use hcddl::node::work::FoldInput;
use hcddl::policy::fold::{self, Assumed, Fold, FoldRule, Names, Slice};
use numpy::ndarray::Array2;
use numpy::{PyArray1, PyArray2, PyReadonlyArray1};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyDict;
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
    /// Whether it is a server rule, which sees whole models by name and knows their senders.
    is_named: bool,
    /// The server's version and the clients' losses.
    commit: (u64, Vec<f32>),
    failure: Arc<Failure>,
}

/// Makes a fold of an aggregator or a server rule.
pub fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let object = rows::make("folds", choice)?;
    Python::attach(|py| {
        let [by_samples, robust, is_named] = ["by_samples", "robust", "_is_named"]
            .map(|flag| object.bind(py).getattr(flag).and_then(|flag| flag.is_truthy()).unwrap_or(false));
        let adapter = py
            .import("hcddl._aggregator")
            .and_then(|module| module.call_method1("Adapter", (object, &choice.name)));
        let object =
            Arc::new(adapter.map_err(|error| OptionError::new("", rows::told(py, &error), ""))?.unbind());
        let (name, commit, failure) = (choice.name.clone(), Default::default(), Failure::here());
        Ok(Arc::new(InPython { name, object, by_samples, robust, is_named, commit, failure }) as _)
    })
}

impl InPython {
    /// The fields of `hcddl._aggregator.Commit`.
    fn describe<'py>(
        &self,
        py: Python<'py>,
        job: &Fold,
        statistics: &[Range<usize>],
        names: &Names,
    ) -> PyResult<Bound<'py, PyDict>> {
        let (commit, mut senders, (version, losses)) = (PyDict::new(py), Vec::new(), &self.commit);
        for (index, (place, sender)) in job.places.iter().zip(&job.senders).enumerate() {
            let (input, client) =
                (&job.inputs[index], names.clients.get(sender.node.index()).copied().flatten());
            let loss = losses.get(index).filter(|loss| loss.is_finite() && !names.hides_losses);
            let facts = (
                client.map_or(*place, |client| client as usize),
                input.counts,
                input.steps,
                version.saturating_sub(sender.base),
                loss,
            );
            // The others are refused before the rule sees them.
            let is_finite =
                input.beside.iter().chain([&input.tensor]).all(|values| values.largest().is_finite());
            senders.extend(is_finite.then_some(facts));
        }
        commit.set_item("senders", senders)?;
        commit.set_item("tensors", &names.tensors)?;
        commit.set_item(
            "statistics",
            Vec::from_iter(statistics.iter().map(|range| (range.start, range.end))),
        )?;
        commit.set_item("has_whole_models", job.kind == UpdateKind::Model)?;
        Ok(commit)
    }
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
        self.by_samples || self.is_named
    }

    fn knows_children(&self) -> bool {
        self.is_named
    }

    fn keeps_wholes(&self) -> bool {
        self.is_named
    }

    fn assumes(&self) -> Option<Assumed> {
        self.is_named.then(Assumed::default)
    }

    fn for_commit(&self, version: u64, losses: &mut dyn Iterator<Item = f32>) -> Option<Arc<dyn FoldRule>> {
        self.is_named.then(|| Arc::new(Self { commit: (version, losses.collect()), ..self.clone() }) as _)
    }

    /// The state travels behind the optimiser's, as a client's does, so checkpoints and restarts keep it.
    fn run_job(&self, mut job: Fold, statistics: &[Range<usize>], names: &Names) -> Folded {
        if job.base.values().is_none() {
            return fold::run(job, statistics);
        }
        let doing = || format!("the aggregator `{}` kept its state", self.name);
        let (before, applies) = (state::pop(&mut job.opt), job.apply.is_some());
        let running = self.failure.call(doing, |py| {
            let state =
                before.as_ref().and_then(Params::values).map(|values| PyArray1::from_slice(py, values));
            let commit = self.is_named.then(|| self.describe(py, &job, statistics, names)).transpose()?;
            self.object.call_method1(py, "start", (state, commit, names.seed, job.by.0)).map(Arc::new)
        });
        let Some(running) = running else { return fold::run(job, statistics) };
        job.rule = Arc::new(Self { object: Arc::clone(&running), ..self.clone() });
        let mut folded = fold::run(job, statistics);
        self.failure.call(doing, |py| {
            let read = |name: &str| state::from_python(&running.bind(py).getattr(name)?);
            read("state")?.into_iter().for_each(|state| state::push(&mut folded.opt, state));
            // A server rule decides the running statistics too, which the engine would average.
            if let Some(model) = read("model")? {
                for result in folded.aggregate.iter_mut().chain(applies.then_some(&mut folded.model)) {
                    statistics.iter().for_each(|range| *result = result.with(range, &model.part(range)));
                }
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
