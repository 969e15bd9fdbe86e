//! Aggregation by a rule whose state lives in its server.
//!
//! A job must not touch a node's state, or a checkpoint could see half a commit. So the job does what needs no state: attacks,
//! bounds and running statistics. The server applies the rule to that result, before it delivers any further event.

use super::side::SideInputs;
use super::{Fold, FoldRule, Names, run};
use crate::policy::algorithm::{Layout, RuleUpdate};
use hcddl_domain::Params;
use hcddl_domain::work::{FoldInput, Folded, OptState};
use std::ops::Range;

/// An aggregator that keeps its state in itself, and encodes it only for a checkpoint.
#[doc(hidden)]
pub trait ServerRule {
    /// Whether it reads the models that updates of this kind started from.
    fn uses_start(&self, kind: hcddl_domain::work::UpdateKind) -> bool;
    /// Finishes a job whose inputs are screened. It first takes a stored state out of the job's `opt`.
    fn finish(
        &self,
        job: Fold,
        updates: Vec<RuleUpdate>,
        layout: &Layout,
        statistics: &[Range<usize>],
        names: &Names,
    ) -> Folded;
    /// Adds its state to a copy of the optimiser's.
    fn store(&self, opt: &mut OptState);
}

/// Its result has the model with new running statistics, and in `served` each admitted tensor and the vectors beside it.
#[derive(Debug)]
pub(crate) struct Screen;

impl FoldRule for Screen {
    fn name(&self) -> &'static str {
        "a rule"
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        inputs.iter().map(|input| input.weight).collect()
    }

    /// The job's time includes the rule's.
    fn passes(&self, _: usize) -> f64 {
        4.0
    }

    fn run_job(&self, mut job: Fold, statistics: &[Range<usize>], names: &Names) -> Folded {
        let strange = run::admit(&mut job, statistics, names.behaviour);
        let Fold { inputs, base: mut model, places, demands, .. } = job;
        if let Some(before) = model.values().filter(|_| !statistics.is_empty()) {
            let sizes: Vec<f32> = inputs.iter().map(|input| input.weight * input.counts as f32).collect();
            let max_norm = demands.and_then(|demands| demands.max_norm);
            let side = SideInputs { rule: self, inputs: &inputs, weights: &sizes, places: &places, max_norm };
            let mut after = before.to_vec();
            side.statistics(statistics, before, &[]).write(&mut after, statistics, |_, mean| mean);
            model = Params::new(after);
        }
        let weights = self.weights(&inputs);
        let served =
            inputs.into_iter().flat_map(|input| std::iter::once(input.tensor).chain(input.beside)).collect();
        Folded { model, opt: OptState::default(), served, aggregate: None, weights, strange }
    }
}
