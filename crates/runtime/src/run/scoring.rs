//! Evaluation jobs. Like training jobs they are pure functions, so a simulation and a device give the same bits.

use hcddl_domain::noise::NoiseSource;
use hcddl_domain::{NodeId, Params, Stream, Version};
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
    /// The noise multiplier of private sites.
    multiplier: Option<f64>,
    seed: u64,
    pub noise: NoiseSource,
}

impl Evaluator {
    pub fn new(plan: &Plan, learner: &Arc<dyn Learner>) -> Self {
        Self {
            wanted: Scorer::new(plan, learner.as_ref()).statistics(),
            learner: Arc::clone(learner),
            multiplier: plan.privacy().site_scores.multiplier(),
            seed: plan.seeds.data,
            noise: NoiseSource::default(),
        }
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

    pub fn is_noisy(&self) -> bool {
        self.multiplier.is_some()
    }

    fn noisy_site(
        &self,
        node: NodeId,
        version: Version,
        model: &Params,
        multiplier: f64,
    ) -> Option<SiteReport> {
        let (scoring, model) = (self.learner.capabilities().scoring?, model.values()?);
        let mut generator =
            self.noise.fresh(Stream::new(self.seed, "evaluation noise", node.0.into(), version.0));
        // A record may be in the test file and among the validation samples.
        let multiplier =
            multiplier * if self.learner.has_validation() { std::f64::consts::SQRT_2 } else { 1.0 };
        let [test, validation] = [(Split::Test, self.wanted), (Split::Validation, Statistics::default())]
            .map(|(split, wanted)| {
                let sums = scoring.clipped_sums(model, node, split, wanted);
                sums.map(|sums| sums.release(multiplier, &mut generator)).unwrap_or_default()
            });
        Some(SiteReport { samples: scoring.test_len(node) as u64, test, validation })
    }

    /// What a site sends about its test and validation samples. Without noise, it must be the only site of this process.
    pub fn own_site(&self, node: NodeId, version: Version, model: &Params) -> SiteReport {
        if let Some(multiplier) = self.multiplier {
            return self.noisy_site(node, version, model, multiplier).unwrap_or_default();
        }
        let validation = self.learner.has_validation().then(|| self.split(model, Split::Validation));
        SiteReport { validation: validation.unwrap_or_default(), ..self.site(node, model) }
    }
}
