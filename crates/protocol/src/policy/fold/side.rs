//! Aggregates what clients send besides their updates: running statistics, and vectors such as control variates.
//!
//! Robust aggregators use the coordinate-wise median for these. Their own rule would not do: its radius, history or sign is about
//! updates, and a client can send an honest update with any vector beside it.

use super::median::medians;
use super::statistics::Measured;
use super::{FoldRule, Slice, linear};
use hcddl_domain::Params;
use hcddl_domain::work::FoldInput;
use std::collections::BTreeMap;
use std::ops::Range;

/// The fewest inputs among which a median outvotes one.
const MEDIAN_INPUTS_MIN: usize = 3;

/// The inputs of a commit, and the server's defences.
pub(super) struct SideInputs<'a> {
    pub rule: &'a dyn FoldRule,
    pub inputs: &'a [FoldInput],
    pub weights: &'a [f32],
    /// The sender of each input, as in [`super::Origin`].
    pub places: &'a [usize],
    pub max_norm: Option<f64>,
}

impl SideInputs<'_> {
    /// The inputs that count in a median. A client that sends often gets no more votes than it has with the aggregator.
    fn voters(&self) -> Vec<&FoldInput> {
        let trusted = self.rule.trusted_clients().unwrap_or(usize::MAX);
        let counted = (0..self.inputs.len()).filter(|i| self.weights[*i] > 0.0 && self.places[*i] < trusted);
        let newest: BTreeMap<usize, &FoldInput> =
            counted.map(|i| (self.places[i], &self.inputs[i])).collect();
        newest.into_values().collect()
    }

    /// The aggregate of one of the vectors beside the updates. `max_norm` has clipped them already.
    pub(super) fn vector(&self, index: usize, len: usize) -> Vec<f32> {
        if self.rule.is_robust() {
            return median(
                self.voters().into_iter().filter_map(|input| input.beside.get(index)?.values()),
                len,
            );
        }
        let weight = 1.0 / self.inputs.len() as f32;
        let sent = self.inputs.iter().filter_map(|input| input.beside.get(index).and_then(Params::values));
        let mut mean = vec![0.0; len];
        linear(&sent.map(|values| Slice { values, weight, snapshot: None }).collect::<Vec<_>>(), &mut mean);
        mean
    }

    /// The running statistics, given the server's model and the aggregate of the updates.
    pub(super) fn statistics(&self, ranges: &[Range<usize>], model: &[f32], aggregate: &[f32]) -> Measured {
        let mean = Measured::of(self.inputs, self.weights, ranges);
        if ranges.is_empty() || !(self.rule.is_robust() || self.max_norm.is_some()) {
            return mean;
        }
        let gather =
            |values: &[f32]| ranges.iter().flat_map(Range::clone).map(|at| values[at]).collect::<Vec<f32>>();
        let current = gather(model);
        let sent: Vec<_> =
            self.voters().into_iter().filter_map(|input| input.tensor.values()).map(gather).collect();
        let all_rejected = self.rule.judges_alone() && aggregate.iter().all(|value| *value == 0.0);
        if sent.is_empty() || (all_rejected && sent.len() < MEDIAN_INPUTS_MIN) {
            return Measured { values: current, share: 0.0 };
        }
        let mut values = median(sent.iter().map(Vec::as_slice), current.len());
        // Statistics have a scale of their own and lag when clipped, so that is the last resort.
        if let Some(max_norm) = self.max_norm.filter(|_| sent.len() < MEDIAN_INPUTS_MIN) {
            clip_around(&current, max_norm, &mut values);
        }
        Measured { values, share: mean.share }
    }
}

fn median<'a>(vectors: impl Iterator<Item = &'a [f32]>, len: usize) -> Vec<f32> {
    let slices: Vec<_> = vectors.map(|values| Slice { values, weight: 1.0, snapshot: None }).collect();
    let mut median = vec![0.0; len];
    medians(&slices, &mut median);
    median
}

fn clip_around(centre: &[f32], max_norm: f64, values: &mut [f32]) {
    let changes: Vec<f64> =
        values.iter().zip(centre).map(|(to, from)| f64::from(*to) - f64::from(*from)).collect();
    let norm = changes.iter().map(|change| change * change).sum::<f64>().sqrt();
    if norm > max_norm {
        for ((value, from), change) in values.iter_mut().zip(centre).zip(changes) {
            *value = from + (change * max_norm / norm) as f32;
        }
    }
}
