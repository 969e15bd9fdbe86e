//! What a model makes of samples: how well it does, classes, numbers, and whether a backdoor opens.

use super::{EVAL_BATCH_SAMPLES, Engine, WORK, Work};
use crate::augment::ImageShape;
use crate::batch::{Batch, IGNORE, Targets};
use crate::data::{Average, Samples};
use crate::poison;
use crate::{EvalPart, Learner, Split};
use hcddl_domain::poison::Poison;

impl Engine {
    /// See [`Learner::evaluate`]. `inspect` sees the outputs and targets of each batch.
    pub(super) fn evaluated(
        &self,
        model: &[f32],
        split: Split,
        part: usize,
        inspect: impl FnMut(&[f32], &Targets),
    ) -> EvalPart {
        self.evaluated_on(model, self.split(split), part, inspect)
    }

    /// The same on some samples of a set, or on all.
    pub(super) fn evaluated_on(
        &self,
        model: &[f32],
        (samples, own): (&Samples, Option<&[u32]>),
        part: usize,
        mut inspect: impl FnMut(&[f32], &Targets),
    ) -> EvalPart {
        let len = own.map_or(samples.len(), <[u32]>::len);
        let (size, by_batch) = match self.data.average {
            Average::Rows => (EVAL_BATCH_SAMPLES, false),
            Average::Batches => (self.batch, true),
        };
        let end = ((part + 1) * self.eval_part()).min(len);
        let mut result = EvalPart::default();
        WORK.with_borrow_mut(|work| {
            let Work { network, batch, .. } = work;
            network.threads = 1;
            for start in (part * self.eval_part()..end).step_by(size) {
                let range = start..(start + size).min(end);
                let picked = range.map(|i| own.map_or(i, |own| own[i] as usize));
                samples.gather(network.isa, picked, batch);
                let loss = self.network.evaluate(network, self.scored_copy(model), batch);
                let rows = match &batch.targets {
                    Targets::Classes(classes) => classes.len(),
                    Targets::Values(values) => values.len() / self.data.shape.output_len(),
                };
                inspect(self.network.outputs(network, rows), &batch.targets);
                if by_batch {
                    result.loss_sum += loss.mean();
                    result.correct += loss.correct as f64 / loss.count.max(1) as f64;
                    result.count += 1;
                } else {
                    result.loss_sum += loss.sum;
                    result.correct += loss.correct as f64;
                    result.count += loss.count;
                }
            }
        });
        result
    }

    /// See [`Learner::predict`].
    pub(super) fn predicted(&self, model: &[f32], split: Split, part: usize) -> Vec<u32> {
        let Some(classes) = self.classes() else { return Vec::new() };
        let (samples, own) = self.split(split);
        let len = own.map_or(samples.len(), <[u32]>::len);
        let end = ((part + 1) * self.eval_part()).min(len);
        let mut predicted = Vec::new();
        WORK.with_borrow_mut(|work| {
            let Work { network, batch, .. } = work;
            network.threads = 1;
            for start in (part * self.eval_part()..end).step_by(EVAL_BATCH_SAMPLES) {
                let picked = (start..(start + EVAL_BATCH_SAMPLES).min(end))
                    .map(|i| own.map_or(i, |own| own[i] as usize));
                samples.gather(network.isa, picked, batch);
                self.network.evaluate(network, self.scored_copy(model), batch);
                let Targets::Classes(targets) = &batch.targets else { return };
                let rows = self.network.outputs(network, targets.len()).chunks_exact(classes).zip(targets);
                predicted.extend(rows.filter(|(_, target)| **target != IGNORE).map(|(row, _)| largest(row)));
            }
        });
        predicted
    }

    /// See [`Learner::respond`].
    pub(super) fn responses(&self, model: &[f32], samples: &[f32]) -> Vec<f32> {
        let (row, width) = (self.data.shape.row_len(), self.data.shape.output_len());
        let mut all = Vec::new();
        if self.data.shape.sequence || self.classes().is_some() {
            return all;
        }
        WORK.with_borrow_mut(|work| {
            let Work { network, batch, .. } = work;
            network.threads = 1;
            for samples in samples.chunks(row * EVAL_BATCH_SAMPLES) {
                let count = samples.len() / row;
                let targets = Targets::Values(vec![0.0; count * width]);
                *batch = Batch { x: samples[..count * row].to_vec(), targets, samples: count, steps: 1 };
                self.network.evaluate(network, self.scored_copy(model), batch);
                all.extend_from_slice(self.network.outputs(network, count));
            }
        });
        all
    }

    /// See [`Learner::backdoor`].
    pub(super) fn opened(&self, model: &[f32]) -> Option<f64> {
        let trigger = self.poisoned.iter().find_map(|lie| match lie.poison {
            Poison::Marked(trigger) => Some(trigger),
            Poison::Reversed | Poison::Renamed { .. } => None,
        })?;
        let (image, classes) = (ImageShape::of(&self.data.shape)?, self.classes()?);
        let (mut taken, mut marked) = (0, 0);
        WORK.with_borrow_mut(|work| {
            let Work { network, batch, .. } = work;
            network.threads = 1;
            let all: Vec<usize> = (0..self.data.test.len()).collect();
            for picked in all.chunks(EVAL_BATCH_SAMPLES) {
                self.data.test.gather(network.isa, picked.iter().copied(), batch);
                batch
                    .x
                    .chunks_exact_mut(image.len())
                    .for_each(|picture| poison::mark(trigger, image, picture));
                self.network.evaluate(network, self.scored_copy(model), batch);
                let Targets::Classes(targets) = &batch.targets else { return };
                let rows = self.network.outputs(network, targets.len()).chunks_exact(classes).zip(targets);
                let others = rows.filter(|(_, target)| **target != trigger.target);
                let predicted: Vec<u32> = others.map(|(row, _)| largest(row)).collect();
                marked += predicted.len();
                taken += predicted.into_iter().filter(|class| *class == trigger.target).count();
            }
        });
        (marked > 0).then(|| taken as f64 / marked as f64)
    }
}

/// The position of the largest value, the first one of equals.
pub(super) fn largest(row: &[f32]) -> u32 {
    let larger = |best: usize, i: usize| if row[i] > row[best] { i } else { best };
    (0..row.len()).reduce(larger).unwrap_or(0) as u32
}
