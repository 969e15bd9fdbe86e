//! Which versions are evaluated.

use hcddl_domain::{Span, Time, math};

/// A distance between evaluations that does not depend on how often a policy commits.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Interval {
    Time(Span),
    /// A share of the time so far. The relative error of a time is then the same everywhere, at a logarithmic cost.
    TimeGrowth(f64),
    /// A share of the rounds so far, on which peers agree without a common clock.
    RoundGrowth(f64),
}

/// When a run evaluates, at the sites or elsewhere.
#[derive(Clone, Copy, Debug)]
pub struct Schedule {
    /// In commits. With an interval it is 1, since any version may be evaluated.
    pub every: u64,
    pub interval: Option<Interval>,
    pub at_start: bool,
    /// One more version.
    pub also: Option<u64>,
    /// The evaluations that a privacy budget allows.
    pub limit: Option<u64>,
    /// How many evaluations can be unfinished. Each holds a model.
    pub backlog: usize,
    /// Whether a full backlog delays commits. Otherwise evaluations are skipped, which makes the results depend on timing.
    pub never_skips: bool,
}

impl Schedule {
    /// The counter of evaluations that a full backlog prevented.
    pub const SKIPPED: &'static str = "skipped_evaluations";

    /// The earliest time of the evaluation after one at `last`.
    #[must_use]
    pub fn next_after(&self, last: Time) -> Time {
        match self.interval {
            Some(Interval::Time(step)) => Time((last.0 / step.0 + 1).saturating_mul(step.0)),
            Some(Interval::TimeGrowth(share)) => Time(last.0.saturating_add(Span(last.0).scale(share).0)),
            Some(Interval::RoundGrowth(_)) | None => Time::ZERO,
        }
    }

    /// Whether a version that is committed `now` is evaluated at once. If so, that becomes the `last` evaluation.
    pub fn admits(&self, version: u64, now: Time, last: &mut Time) -> bool {
        let is_admitted = self.is_due(version) && now >= self.next_after(*last) || self.also == Some(version);
        if is_admitted && self.interval.is_some() {
            *last = now;
        }
        is_admitted
    }

    /// Whether a version is evaluated, time permitting.
    #[must_use]
    pub fn is_due(&self, version: u64) -> bool {
        if let Some(Interval::RoundGrowth(share)) = self.interval {
            let step = |version: u64| (math::ln(version as f64) / math::ln(1.0 + share)).floor();
            return version < 2 || step(version) > step(version - 1) || self.also == Some(version);
        }
        let spares_the_last = |limit: u64| version / self.every + u64::from(self.at_start) < limit;
        self.every > 0 && version.is_multiple_of(self.every) && self.limit.is_none_or(spares_the_last)
            || self.also == Some(version)
    }
}
