//! How many people are behind a site's scores and losses.

use crate::dataset::{DataSet, Samples};

/// Of one site. The default supports nothing.
#[derive(Clone, Debug, Default)]
pub struct Support {
    /// Of a score on its test samples.
    pub test: u64,
    /// Of one on its validation samples.
    pub validation: u64,
    train: u64,
    /// The training samples of its largest group, of its two largest, and so on. Empty without groups.
    largest: Vec<u64>,
}

impl Support {
    /// `data` holds that site alone.
    #[must_use]
    pub fn of(data: &DataSet) -> Self {
        let groups =
            data.train.units.as_ref().map(|_| data.train.by_unit(&data.train.indexes())).unwrap_or_default();
        let mut largest: Vec<u64> = groups.iter().map(|samples| samples.len() as u64).collect();
        largest.sort_unstable_by(|a, b| b.cmp(a));
        (1..largest.len()).for_each(|at| largest[at] += largest[at - 1]);
        let validation = data.validation.as_ref().map_or(0, Samples::support);
        Self { test: data.test.support(), validation, train: data.train.support(), largest }
    }

    /// The fewest people whom so many training samples can belong to.
    #[must_use]
    pub fn of_loss(&self, samples: u64) -> u64 {
        let groups = if self.largest.is_empty() {
            samples
        } else {
            1 + self.largest.partition_point(|sum| *sum < samples) as u64
        };
        groups.min(samples).min(self.train)
    }
}
