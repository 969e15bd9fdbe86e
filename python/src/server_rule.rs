//! `@server_rule`: an aggregator that sees whole updates, and whose state lives in its server.

use crate::failure::Failure;
use crate::state;
use crate::update::{Seen, Update};
use crate::weights::Converter;
use hcddl::domain::Params;
use hcddl::domain::work::{FoldInput, Folded, OptState, UpdateKind};
use hcddl::policy::algorithm::{Layout, RuleUpdate};
use hcddl::policy::fold::{self, Admission, Assumed, Fold, FoldRule, Names, ServerRule, Slice};
use numpy::PyArray1;
use pyo3::exceptions::PyTypeError;
use pyo3::prelude::*;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

#[derive(Debug)]
pub struct InPython {
    pub name: String,
    /// A `hcddl._server_rule.Adapter`.
    pub adapter: Py<PyAny>,
    pub converter: OnceLock<Converter>,
    pub failure: Arc<Failure>,
}

impl InPython {
    /// The model that the rule returns, and whether its running statistics count.
    fn call(
        &self,
        py: Python<'_>,
        job: &mut Fold,
        updates: Vec<RuleUpdate>,
        layout: &Layout,
        names: &Names,
    ) -> PyResult<(Params, bool)> {
        let array = |params: &Params| PyArray1::from_slice(py, params.values().unwrap_or_default());
        let (adapter, converter) = (self.adapter.bind(py), Converter::cached(py, &self.converter, layout)?);
        if let Some(stored) = state::pop(&mut job.opt) {
            adapter.call_method1("load", (array(&stored),))?;
        }
        let given = updates.into_iter().zip(&job.inputs).map(|(update, input)| {
            (
                names.clients[&update.update.child],
                array(&input.tensor),
                Update(Seen::Rule(update, converter.clone())),
            )
        });
        let like = converter.weights(py, &layout.split(&job.base))?;
        let arguments = (
            array(&job.base),
            like,
            Vec::from_iter(given),
            job.kind == UpdateKind::Model,
            (names.seed, job.by.0),
        );
        let (model, has_statistics): (Bound<'_, PyAny>, bool) =
            adapter.call_method1("commit", arguments)?.extract()?;
        Ok((state::from_python(&model)?.unwrap_or_else(|| job.base.clone()), has_statistics))
    }
}

impl ServerRule for InPython {
    fn uses_start(&self, kind: UpdateKind) -> bool {
        let doing = || format!("the server rule `{}` was inspected", self.name);
        let ask = |py: Python<'_>| {
            self.adapter.call_method1(py, "uses_start", (kind == UpdateKind::Model,))?.is_truthy(py)
        };
        self.failure.call(doing, ask).unwrap_or(true)
    }

    fn finish(
        &self,
        mut job: Fold,
        updates: Vec<RuleUpdate>,
        layout: &Layout,
        statistics: &[Range<usize>],
        names: &Names,
    ) -> Folded {
        let count = updates.len();
        let doing = || format!("the aggregator `{}` combined {count} updates", self.name);
        let called = job
            .base
            .values()
            .is_some()
            .then(|| self.failure.call(doing, |py| self.call(py, &mut job, updates, layout, names)));
        let (next, has_statistics) = called.flatten().unwrap_or_else(|| (job.base.clone(), false));
        // The server's optimiser takes the step to that model.
        job.rule = Arc::new(Towards { model: next.clone(), by_samples: !has_statistics });
        let weights = self.weights(&job.inputs);
        let mut folded = fold::run_with(job, statistics, Admission::Done);
        for range in statistics.iter().filter(|_| has_statistics) {
            folded.model = folded.model.with(range, &next.part(range));
        }
        Folded { weights, ..folded }
    }

    fn store(&self, opt: &mut OptState) {
        let doing = || format!("the aggregator `{}` kept its state", self.name);
        let saved =
            self.failure.call(doing, |py| state::from_python(&self.adapter.bind(py).call_method0("save")?));
        if let Some(saved) = saved.flatten() {
            state::push(opt, saved);
        }
    }
}

impl FoldRule for InPython {
    fn name(&self) -> &'static str {
        "an aggregator in Python"
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        inputs.iter().map(|input| input.weight).collect()
    }

    fn fold(&self, _: &[Slice<'_>], _: &[f32], _: &mut [Vec<f32>], _: &mut [f32]) {
        let message = format!(
            "the server rule `{}` needs its clients, so it cannot be inside an aggregator",
            self.name
        );
        self.failure.call::<()>(
            || "an aggregator combined updates".to_owned(),
            |_| Err(PyTypeError::new_err(message)),
        );
    }

    fn as_server_rule(&self) -> Option<&dyn ServerRule> {
        Some(self)
    }

    fn counts_samples(&self) -> bool {
        true
    }

    fn knows_children(&self) -> bool {
        true
    }

    fn keeps_wholes(&self) -> bool {
        true
    }

    fn assumes(&self) -> Option<Assumed> {
        Some(Assumed::default())
    }
}

/// The aggregate that leads to a model. Its weights serve only to average running statistics.
#[derive(Debug)]
struct Towards {
    model: Params,
    by_samples: bool,
}

impl FoldRule for Towards {
    fn name(&self) -> &'static str {
        "the result of a server rule"
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        inputs
            .iter()
            .map(|input| input.weight * if self.by_samples { input.counts as f32 } else { 1.0 })
            .collect()
    }

    fn fold(&self, _: &[Slice<'_>], base: &[f32], _: &mut [Vec<f32>], out: &mut [f32]) {
        for ((out, next), base) in out.iter_mut().zip(self.model.values().unwrap_or(base)).zip(base) {
            *out = next - base;
        }
    }
}
