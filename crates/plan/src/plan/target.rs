//! The score at which a run ends.

use super::Plan;
use super::score::Objective;
use super::score::{Better, Score};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// A bound on any metric.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Target {
    /// A column of metrics.csv, such as `auroc`, `mae` or `worst_site_accuracy`.
    pub metric: String,
    /// The metric must be at least this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_least: Option<f64>,
    /// The metric must be at most this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_most: Option<f64>,
    /// The number of consecutive evaluations that must meet the bound. The time to target is that of the first.
    #[serde(default = "once")]
    pub hold: u32,
    /// Whether the run ends there. With `false`, only the time to target is recorded, as a study may want.
    #[serde(default = "yes")]
    pub stop: bool,
}

fn yes() -> bool {
    true
}

fn once() -> u32 {
    1
}

impl Target {
    /// What `target_accuracy` means.
    #[must_use]
    pub fn accuracy(at_least: f64) -> Self {
        Self {
            metric: "accuracy".to_owned(),
            at_least: Some(at_least),
            at_most: None,
            hold: once(),
            stop: true,
        }
    }

    #[doc(hidden)]
    #[must_use]
    pub fn objective(&self) -> Objective {
        let better = if self.at_least.is_some() { Better::Higher } else { Better::Lower };
        Objective { metric: self.metric.clone(), better }
    }

    /// The value that the metric must reach.
    #[must_use]
    pub fn bound(&self) -> f64 {
        self.at_least.or(self.at_most).unwrap_or(f64::NAN)
    }

    /// By how much a value is better than the bound; negative if it is worse.
    #[must_use]
    pub fn margin(&self, value: f64) -> f64 {
        if self.at_least.is_some() { value - self.bound() } else { self.bound() - value }
    }

    /// The metric among these values, made worse by as much as privacy noise can explain.
    #[doc(hidden)]
    #[must_use]
    pub fn assured(&self, values: &BTreeMap<String, f64>) -> Option<f64> {
        let noise = self.noise_margin(values);
        Some(values.get(&self.metric)? + if self.at_least.is_some() { -noise } else { noise })
    }

    #[doc(hidden)]
    #[must_use]
    pub fn noise_margin(&self, values: &BTreeMap<String, f64>) -> f64 {
        /// A run has many evaluations, and noise exceeds this at one in 700.
        const DEVIATIONS: f64 = 3.0;
        let (name, site) = self.metric.split_at(self.metric.find('[').unwrap_or(self.metric.len()));
        values.get(&format!("{name}_noise_std{site}")).map_or(0.0, |deviation| DEVIATIONS * deviation)
    }

    /// A value that the metric cannot have, such as an accuracy in percent, meets no target.
    #[doc(hidden)]
    #[must_use]
    pub fn is_met_by(&self, value: f64) -> bool {
        self.margin(value) >= 0.0 && !Score::of(&self.metric).excludes(value)
    }

    /// Extends or ends a streak of evaluations that meet the bound. Returns its first once it is long enough.
    #[doc(hidden)]
    pub fn follow<T: Copy>(&self, streak: &mut Option<(T, u32)>, point: T, value: f64) -> Option<T> {
        let (first, length) = streak.unwrap_or((point, 0));
        *streak = self.is_met_by(value).then_some((first, length.saturating_add(1)));
        streak.filter(|(_, length)| *length >= self.hold).map(|(first, _)| first)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let side = if self.at_least.is_some() { "least" } else { "most" };
        write!(f, "{} at {side} {}", hcddl_domain::text::in_line(&self.metric), self.bound())?;
        if self.hold > 1 { write!(f, " for {} evaluations", self.hold) } else { Ok(()) }
    }
}

impl Plan {
    /// The run's `training.target` or `training.target_accuracy`.
    #[must_use]
    pub fn target(&self) -> Option<Target> {
        self.evaluation.extension.target.clone().or(self.stop.target_accuracy.map(Target::accuracy))
    }
}
