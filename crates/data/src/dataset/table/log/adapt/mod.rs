//! How a trained model keeps up with a log: from earlier rows alone, and in constant memory for each device.
//!
//! The weights stay as they are. [`Drift`] corrects a detector's errors, and [`Steering`] a forecast's outputs. `predict` and the
//! evaluation of the test rows both go through them.

mod drift;
mod interval;
mod relocation;
mod routine;
mod season;
mod standstill;
mod steering;

pub use drift::Drift;
pub use standstill::Standstill;
pub use steering::{Steered, Steering};

use crate::dataset::table::schema::TableSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A window stands for the steps since the one before, but not for a whole gap.
const ELAPSED_MAX: i64 = 64;

/// What adapting needs besides the scales. Model files store it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Adaptation {
    /// By the site of a scale, the most steps that each channel stood still in training; 0 where that says nothing.
    pub standstills: BTreeMap<String, Vec<u32>>,
    /// Counters are named, and a detector follows routines and lasting changes. False in the models of 0.4.0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_routines: bool,
}

impl TableSchema {
    #[doc(hidden)]
    #[must_use]
    pub fn has_routines(&self) -> bool {
        self.adaptation.as_ref().is_some_and(|own| own.has_routines)
    }

    /// For each channel of a log, whether its column has one of these names.
    #[doc(hidden)]
    #[must_use]
    pub fn channels_among(&self, names: &[String]) -> Vec<bool> {
        self.channel_features().into_iter().map(|at| names.contains(&self.features[at].name)).collect()
    }

    #[doc(hidden)]
    #[must_use]
    pub fn adapts(&self) -> bool {
        self.adaptation.is_some()
    }
}
