//! How far the windows of a log are from a model's outputs. A quantile of these deviations on the validation windows is the
//! threshold of an alarm, or the radius of a forecast's interval (split conformal prediction: J. Lei et al., 2018).

use super::threshold::log_odds;
use super::{BINS, Tally, mean};
use hcddl_domain::math;

/// The metrics of the two naive forecasts.
pub const REFERENCES: [&str; 2] = ["mae_no_change", "mae_yesterday"];

/// The score of an anomaly: the root mean square of the errors.
pub fn anomaly_score(errors: impl ExactSizeIterator<Item = f64>) -> f64 {
    let count = errors.len() as f64;
    (errors.map(|error| error * error).sum::<f64>() / count).sqrt()
}

#[doc(hidden)]
impl Tally {
    /// A deviation is counted as the odds of the second of two classes.
    pub fn add_deviation(&mut self, deviation: f64, is_anomalous: bool) {
        self.add_score(1, math::ln(deviation), is_anomalous);
    }

    /// Counts the absolute errors of the [`REFERENCES`] that are known.
    pub fn add_references(&mut self, errors: [f64; 2]) {
        self.references.resize(REFERENCES.len(), [0.0; 2]);
        for (sums, error) in self.references.iter_mut().zip(errors).filter(|(_, error)| !error.is_nan()) {
            *sums = [sums[0] + 1.0, sums[1] + error];
        }
    }

    /// The references that are known for most windows.
    pub fn references(&self) -> impl Iterator<Item = (&'static str, f64)> {
        let known = REFERENCES
            .into_iter()
            .zip(&self.references)
            .filter(|(_, [count, _])| 2.0 * count > self.references[0][0]);
        known.map(|(name, [count, sum])| (name, sum / count))
    }

    /// The least edge of a bin that a new deviation stays below with this probability.
    #[must_use]
    pub fn deviation_quantile(&self, share: f64) -> Option<f64> {
        let count = |counts: &[u64; 2]| counts[0] as f64 + counts[1] as f64;
        let all: f64 = self.histograms.values().map(count).sum();
        let mut left = (share * (all + 1.0)).min(all);
        let (key, _) = self.histograms.iter().find(|(_, counts)| {
            left -= count(counts);
            left <= 0.0
        })?;
        // Further out, an f64 cannot tell the probabilities of two edges apart.
        Some(math::exp(log_odds((*key as usize % BINS + 1).clamp(48, BINS - 48))))
    }

    /// The share of alarms among the windows that are not labelled as anomalies.
    #[must_use]
    pub fn alarm_rate(&self) -> Option<f64> {
        let cells = || self.cells().filter(|(truth, ..)| *truth == 0);
        let alarms: f64 = cells().map(|(_, predicted, count)| predicted as f64 * count as f64).sum();
        mean([alarms / cells().map(|(.., count)| count as f64).sum::<f64>()].into_iter())
    }
}
