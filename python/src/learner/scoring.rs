//! Evaluation of a learner in Python. It returns its outputs, of which the built-in metrics are computed here.

use super::InPython;
use crate::cost;
use hcddl::domain::{NodeId, Params};
use hcddl::learn::capability::{PooledTrainer, Scoring};
use hcddl::learn::privacy::Noise;
use hcddl::learn::tally::{GROUPS, Statistics, Tally, Task};
use hcddl::learn::{EvalPart, Operations, Split};
use hcddl::measure::metrics::Values;
use numpy::{PyArray1, PyReadonlyArray1};
use pyo3::intern;
use pyo3::prelude::*;

/// A `hcddl._learner.Scored`.
#[derive(Debug, FromPyObject)]
pub(super) struct Scored {
    kind: String,
    width: usize,
    predictions_per_sample: usize,
    /// The test and validation samples of each client, and of the whole run.
    held_out: Vec<(usize, usize)>,
    evaluated: usize,
    sites: Vec<String>,
}

type Outputs<'py> = Option<(PyReadonlyArray1<'py, f32>, PyReadonlyArray1<'py, f32>)>;

impl InPython {
    pub(super) fn tally_of(
        &self,
        model: &[f32],
        split: Split,
        on_validation: bool,
        wanted: Statistics,
    ) -> Tally {
        self.evaluated(model, split, (on_validation, None), wanted, |tally, _| tally)
    }

    /// Evaluates a model, perhaps with a client's state, and hands its tally and its outputs to `read`.
    pub(super) fn evaluated<T: Default>(
        &self,
        model: &[f32],
        split: Split,
        (on_validation, state): (bool, Option<&Params>),
        wanted: Statistics,
        read: impl FnOnce(Tally, Option<(&[f32], &[f32])>) -> T,
    ) -> T {
        let shard = match split {
            Split::Shard(node) => self.shard(node),
            Split::Test | Split::Validation => None,
        };
        let doing = || format!("the learner `{}` evaluated a model", self.name);
        let tally = self.failure.call(doing, |py| {
            let state = state.and_then(Params::values).map(|values| PyArray1::from_slice(py, values));
            let arguments = (
                PyArray1::from_slice(py, model),
                shard,
                on_validation,
                wanted != Statistics::default(),
                state,
            );
            let answer = self.adapter.bind(py).call_method1(intern!(py, "evaluate"), arguments)?;
            let (loss, score, count, metrics, outputs): (f64, f64, u64, Values, Outputs<'_>) =
                answer.extract()?;
            let outputs = outputs
                .as_ref()
                .map(|(outputs, targets)| PyResult::Ok((outputs.as_slice()?, targets.as_slice()?)))
                .transpose()?;
            let mut tally =
                Tally::from(EvalPart { loss_sum: loss * count as f64, correct: score * count as f64, count });
            if let Some(((outputs, targets), scored)) = outputs.zip(self.scored.as_ref()) {
                scored.count(&mut tally, wanted, outputs, targets);
            }
            Ok(read(tally.with_own_metrics(metrics), outputs))
        });
        tally.unwrap_or_default()
    }

    fn held_out(&self, node: NodeId) -> (usize, usize) {
        let own = self.scored.as_ref().zip(self.shard(node));
        own.map_or((0, 0), |(scored, shard)| scored.held_out[shard as usize])
    }
}

impl Scored {
    fn task(&self) -> Task {
        match self.kind.as_str() {
            "classes" => Task::Classification(self.width),
            "numbers" => Task::Regression(self.width),
            _ => Task::Other,
        }
    }

    /// The user's loss is known only as a whole, so the groups have none.
    fn grouped(&self, wanted: Statistics, outputs: &[f32], targets: &[f32]) -> Vec<Tally> {
        let rows = outputs.len() / self.width;
        let each = self.predictions_per_sample.max(1);
        let samples = outputs
            .chunks(each * self.width)
            .zip(targets.chunks((each * targets.len() / rows.max(1)).max(1)));
        let mut groups = vec![Tally::default(); GROUPS.min(samples.len())];
        for (at, (outputs, targets)) in samples.enumerate() {
            let (group, count) = (&mut groups[at % GROUPS], (outputs.len() / self.width) as u64);
            let correct = count as f64 - self.count(group, wanted, outputs, targets);
            group.merge(&EvalPart { loss_sum: 0.0, correct, count }.into());
        }
        groups
    }

    /// Returns the sum of the errors.
    fn count(&self, tally: &mut Tally, wanted: Statistics, outputs: &[f32], targets: &[f32]) -> f64 {
        let mut errors = 0.0;
        let is_regression = matches!(self.task(), Task::Regression(_));
        let targets = targets.chunks_exact(if is_regression { self.width } else { 1 });
        for (row, truth) in outputs.chunks_exact(self.width).zip(targets) {
            let error = if is_regression {
                let pairs = || row.iter().zip(truth).map(|(a, b)| (f64::from(*a), f64::from(*b)));
                pairs().enumerate().for_each(|(target, (a, b))| tally.add_number(target, a, b));
                pairs().map(|(a, b)| (a - b).powi(2)).sum()
            } else {
                tally.add_logits(wanted, row, truth[0] as usize);
                f64::from(row.iter().any(|logit| *logit > row[truth[0] as usize]))
            };
            // Several predictions for one sample are not independent, so they give no interval.
            if self.predictions_per_sample == 1 {
                tally.add_error(error, None);
            }
            errors += error;
        }
        errors
    }
}

impl Scoring for InPython {
    fn task(&self) -> Task {
        self.scored.as_ref().map_or(Task::Other, Scored::task)
    }

    fn tally(&self, model: &[f32], split: Split, _: usize, wanted: Statistics) -> Tally {
        self.tally_of(model, split, split == Split::Validation, wanted)
    }

    fn grouped(&self, model: &[f32], node: NodeId, wanted: Statistics) -> Vec<Tally> {
        // Any statistic makes Python return its outputs.
        self.evaluated(model, Split::Shard(node), (false, None), wanted.with("mae"), |_, outputs| {
            let both = outputs.zip(self.scored.as_ref());
            both.map(|((outputs, targets), scored)| scored.grouped(wanted, outputs, targets))
                .unwrap_or_default()
        })
    }

    fn test_len(&self, node: NodeId) -> usize {
        self.held_out(node).0
    }

    fn validate(&self, model: &[f32], node: NodeId, wanted: Statistics) -> Tally {
        match self.held_out(node).1 {
            0 => Tally::default(),
            _ => self.tally_of(model, Split::Shard(node), true, wanted),
        }
    }

    fn evaluated_len(&self, site: Option<NodeId>) -> usize {
        let all = self.scored.as_ref().map_or(0, |scored| scored.evaluated);
        site.map(|site| self.held_out(site)).map_or(all, |(test, validation)| test + validation)
    }

    fn predictions(&self, site: NodeId) -> usize {
        self.test_len(site) * self.scored.as_ref().map_or(1, |scored| scored.predictions_per_sample)
    }

    /// A forward pass is a third of the counted step.
    fn evaluation(&self, _: bool) -> Operations {
        let share = 1.0 / (3 * self.cost.batch) as f64;
        let step = self.operations.step.iter().map(|operation| cost::scaled(operation, share)).collect();
        Operations { step, ..self.operations.clone() }
    }

    fn site_name(&self, node: NodeId) -> Option<&str> {
        self.scored.as_ref()?.sites.get(self.shard(node)? as usize).map(String::as_str)
    }

    /// The shard after the last one holds the samples of all.
    fn pooled(&self) -> Option<PooledTrainer<'_>> {
        Some(Box::new(|job| self.fit_shard(self.sizes.len() as u32, job, &|| true, &Noise::default())))
    }
}
