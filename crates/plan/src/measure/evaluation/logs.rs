//! The thresholds and the metrics of forecasts and anomalies.

use super::{Scorer, THRESHOLD};
use crate::measure::metrics::Values;
use hcddl_learn::tally::{Tally, Task};

/// The threshold of a forecast: its interval's radius, as a multiple of the usual change over the horizon.
pub const INTERVAL: &str = "interval_factor";

/// The threshold that a model with these scores is saved with.
#[must_use]
pub fn threshold_in(values: &Values) -> Option<f64> {
    values.get(THRESHOLD).or(values.get(INTERVAL)).copied()
}

impl Scorer<'_> {
    pub(super) fn quantile(&self) -> Option<f64> {
        self.learner.capabilities().scoring?.quantile()
    }

    /// The name and the value of a log's threshold.
    pub(super) fn calibrate(&self, validation: &Tally) -> Option<(String, f64)> {
        let name = if matches!(self.task, Some(Task::Forecast(_))) { INTERVAL } else { THRESHOLD };
        Some((name.to_owned(), validation.deviation_quantile(self.quantile()?)?))
    }

    /// The scorer of a baseline. The deviations of two models have different scales, so each needs its own threshold.
    #[must_use]
    pub fn of_baseline(&self, validation: &Tally) -> Self {
        let threshold = self.quantile().map_or(self.threshold, |share| validation.deviation_quantile(share));
        Self { threshold, ..self.clone() }
    }

    pub(super) fn log_values(&self, decided: &Tally) -> impl Iterator<Item = (String, f64)> {
        let rate = match self.task {
            Some(Task::Forecast(_)) => decided.alarm_rate().map(|outside| ("coverage", 1.0 - outside)),
            Some(Task::Anomalies { is_labelled }) => decided
                .alarm_rate()
                .map(|rate| (if is_labelled { "false_alarm_rate" } else { "alarm_rate" }, rate)),
            _ => None,
        };
        rate.into_iter().chain(decided.references()).map(|(name, value)| (name.to_owned(), value))
    }
}
