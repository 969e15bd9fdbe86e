//! When a device is slow: phases of exponential length, normal and slow in turn.

use super::SlowPhase;
use hcddl_domain::{Span, Stream, Time};
use serde::{Deserialize, Serialize};

/// The phases of one device, as its stream draws them; asked for moments that never go back.
///
/// A job may use the factor at its start for its whole length: an approximation that is good while jobs are shorter than
/// phases.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SlowPhases {
    phase: SlowPhase,
    stream: Stream,
    /// How many are over, and when the one after them ends; the first is a normal one, from the start of the run.
    over: u64,
    end: Option<Time>,
}

impl SlowPhases {
    /// The phases that this stream gives.
    #[must_use]
    pub fn new(phase: SlowPhase, stream: Stream) -> Self {
        Self { phase, stream, over: 0, end: None }
    }

    /// What compute times are multiplied by at `now`: 1 in a normal phase.
    pub fn factor(&mut self, now: Time) -> f64 {
        while self.end.is_none_or(|end| end <= now && end < Time::MAX) {
            self.over += u64::from(self.end.is_some());
            let is_normal = self.over.is_multiple_of(2);
            let mean = if is_normal { self.phase.normal_mean } else { self.phase.slow_mean };
            let length = mean.scale(self.stream.exponential()).max(Span(1));
            self.end = Some(self.end.unwrap_or(Time::ZERO) + length);
        }
        if self.over.is_multiple_of(2) { 1.0 } else { self.phase.factor }
    }
}
