//! What a detector has made of planted faults. Runs store it.

use hcddl_data::dataset::samples::windows::planted::Fault;
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Trial {
    pub faults: Vec<Found>,
    /// On the test rows as they are, apart from labelled anomalies. Alarms in a row count as one.
    pub false_alarms: u64,
    /// The time that those rows cover, summed over their devices.
    pub watched_s: f64,
}

/// Of the faults of one kind and size.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Found {
    pub kind: String,
    /// In standard deviations of the column.
    pub size: Option<f64>,
    pub length_s: f64,
    pub planted: usize,
    pub found: usize,
    /// The median among those that were found.
    pub delay_s: Option<f64>,
}

impl Found {
    /// The length and the delays count steps.
    pub(crate) fn of(fault: Fault, length: i64, delays: &[Option<i64>], step_s: f64) -> Self {
        let ((kind, size), mut found) = (fault.describe(), Vec::from_iter(delays.iter().flatten()));
        found.sort_unstable();
        Self {
            kind: kind.to_owned(),
            size,
            length_s: length as f64 * step_s,
            planted: delays.len(),
            found: found.len(),
            delay_s: found.get(found.len() / 2).map(|steps| **steps as f64 * step_s),
        }
    }
}

/// It follows "the model has".
impl fmt::Display for Trial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (found, planted) =
            self.faults.iter().fold((0, 0), |sums, own| (sums.0 + own.found, sums.1 + own.planted));
        if planted > 0 {
            write!(f, "found {found} of {planted} planted faults with ")?;
        }
        write!(f, "{:.1} false alarms per day", self.false_alarms as f64 * 86_400.0 / self.watched_s)
    }
}
