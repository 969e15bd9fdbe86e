//! Running statistics of a model under a fold: they are measured, and never stepped.

use hcddl_domain::work::FoldInput;
use std::ops::Range;

/// The running statistics of a fold's inputs.
pub(super) struct Measured {
    /// Their aggregates, one after the other.
    pub(super) values: Vec<f32>,
    /// How far the model's move there: from 0 to 1.
    pub(super) share: f32,
}

impl Measured {
    pub(super) fn of(inputs: &[FoldInput], weights: &[f32], statistics: &[Range<usize>]) -> Self {
        let counted: Vec<(&[f32], f64)> = inputs
            .iter()
            .zip(weights)
            .filter(|(_, weight)| **weight > 0.0)
            .filter_map(|(input, weight)| Some((input.tensor.values()?, f64::from(*weight))))
            .collect();
        let total: f64 = counted.iter().map(|(_, weight)| weight).sum();
        let mean = |at: usize| {
            let sum: f64 = counted.iter().map(|(values, weight)| weight * f64::from(values[at])).sum();
            (sum / total) as f32
        };
        let means = match counted.is_empty() {
            true => Vec::new(),
            false => statistics.iter().flat_map(Range::clone).map(mean).collect(),
        };
        Self { values: means, share: total.min(1.0) as f32 }
    }

    /// Writes what `value` makes of each mean; nothing when there were no inputs that count.
    pub(super) fn write(
        &self,
        to: &mut [f32],
        statistics: &[Range<usize>],
        value: impl Fn(usize, f32) -> f32,
    ) {
        let places = statistics.iter().flat_map(Range::clone);
        for (i, (at, mean)) in places.zip(&self.values).enumerate() {
            to[at] = value(i, *mean);
        }
    }
}
