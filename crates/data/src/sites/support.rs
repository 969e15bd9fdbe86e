//! How many people are behind a site's scores and losses.

use crate::dataset::{DataSet, Samples};
use std::collections::{BTreeMap, BTreeSet};

/// Of one site. The default supports nothing.
#[derive(Clone, Debug, Default)]
pub struct Support {
    test: Scored,
    validation: Scored,
    train: u64,
    /// The training samples of its largest group, of its two largest, and so on. Empty without groups.
    largest: Vec<u64>,
}

/// The people behind the counts that scores reveal.
#[derive(Clone, Copy, Debug, Default)]
struct Scored {
    all: u64,
    /// Those outside the largest class. The accuracy of a model that always predicts it counts them.
    minority: u64,
    rarest_class: u64,
}

impl Scored {
    fn of(samples: &Samples) -> Self {
        let (all, classes) = (samples.support(), samples.classes().unwrap_or_default());
        let mut people = BTreeMap::<u16, BTreeSet<u64>>::new();
        for (at, class) in classes.iter().enumerate() {
            people
                .entry(*class)
                .or_default()
                .insert(samples.units.as_ref().map_or(at as u64, |units| units.keys[at]));
        }
        let mut people = Vec::from_iter(people.into_values());
        people.sort_by_key(BTreeSet::len);
        people.pop();
        let Some(rarest) = people.first() else { return Self { all, minority: all, rarest_class: all } };
        Self {
            all,
            minority: BTreeSet::from_iter(people.iter().flatten()).len() as u64,
            rarest_class: rarest.len() as u64,
        }
    }
}

/// What scores tell about the classes of their samples.
#[derive(Clone, Copy, Debug)]
pub enum Detail {
    /// Nothing exactly, because of privacy noise.
    Noisy,
    /// The number of right predictions.
    Sums,
    /// The size of each class.
    ByClass,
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
        let validation = data.validation.as_ref().map(Scored::of).unwrap_or_default();
        Self { test: Scored::of(&data.test), validation, train: data.train.support(), largest }
    }

    /// Of scores on the test or the validation samples.
    #[must_use]
    pub fn of_scores(&self, is_validation: bool, detail: Detail) -> u64 {
        let own = if is_validation { self.validation } else { self.test };
        match detail {
            // Withholding these for their classes would tell what their noise hides.
            Detail::Noisy => own.all,
            Detail::Sums => own.minority,
            Detail::ByClass => own.rarest_class,
        }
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
