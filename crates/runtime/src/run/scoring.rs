//! Evaluation jobs. Like training jobs they are pure functions, so a simulation and a device give the same bits.

use hcddl_domain::{NodeId, Params};
use hcddl_learn::tally::{Statistics, Tally};
use hcddl_learn::{Learner, Split};
use hcddl_plan::measure::evaluation::{DETAILED_SAMPLES_MIN, Scorer, SiteReport};
use hcddl_plan::plan::Plan;
use std::sync::Arc;

/// Collects the statistics that a plan's metrics need, on any thread.
#[derive(Clone)]
pub struct Evaluator {
    pub learner: Arc<dyn Learner>,
    wanted: Statistics,
}

impl Evaluator {
    pub fn new(plan: &Plan, learner: &Arc<dyn Learner>) -> Self {
        Self { wanted: Scorer::new(plan, learner.as_ref()).statistics(), learner: Arc::clone(learner) }
    }

    pub(super) fn part(&self, model: &Params, split: Split, part: usize) -> Tally {
        let Some(model) = model.values() else { return Tally::default() };
        let is_detailed = self.wanted != Statistics::default() && split != Split::Validation;
        match self.learner.capabilities().scoring.filter(|_| is_detailed) {
            Some(scoring) => scoring.tally(model, split, part, self.wanted),
            None => self.learner.evaluate(model, split, part).into(),
        }
    }

    pub(super) fn split(&self, model: &Params, split: Split) -> Tally {
        (0..self.learner.eval_parts(split)).map(|part| self.part(model, split, part)).sum()
    }

    /// Evaluates on a site's test samples. Training samples never stand in for them.
    pub(super) fn site(&self, node: NodeId, model: &Params) -> SiteReport {
        let samples = self.learner.capabilities().scoring.map_or(0, |scoring| scoring.test_len(node)) as u64;
        let test = match samples {
            0 => Tally::default(),
            1..DETAILED_SAMPLES_MIN => self.split(model, Split::Shard(node)).sums().into(),
            _ => self.split(model, Split::Shard(node)),
        };
        SiteReport { samples, test, validation: Tally::default() }
    }

    /// Evaluates on the test and validation samples of the one site that this process holds.
    pub fn own_site(&self, node: NodeId, model: &Params) -> SiteReport {
        let validation = self.learner.has_validation().then(|| self.split(model, Split::Validation));
        SiteReport { validation: validation.unwrap_or_default(), ..self.site(node, model) }
    }
}
