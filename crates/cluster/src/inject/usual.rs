//! Latencies without their noise, from which TCP's round trip follows.

use super::{Amount, Change, Injection};
use crate::net::Distribution;
use hcddl_domain::{Span, Stream, Time};

/// The mean of a latency; where it has none, as some with heavy tails, the median of 101 draws.
#[must_use]
pub fn usual_latency(latency: &dyn Distribution) -> Span {
    latency.mean().unwrap_or_else(|| {
        let mut stream = Stream::new(0, "usual", 0, 0);
        let mut draws: Vec<Span> = (0..101).map(|_| latency.sample(&mut stream)).collect();
        draws.sort_unstable();
        draws[50]
    })
}

impl Injection {
    /// What it makes of a usual latency while it is active. Without a time, a trace counts with its largest value.
    #[doc(hidden)]
    #[must_use]
    pub fn usual(&self, latency: Span, now: Option<Time>) -> Span {
        let of = |amount: &Amount| match (amount, now) {
            (Amount::Drawn { distribution, .. }, _) => usual_latency(distribution.as_ref()),
            (Amount::Trace(trace), Some(now)) => trace.at(self.from, now),
            (Amount::Trace(trace), None) => trace.largest(),
        };
        match &self.change {
            Change::Add(amount) => latency + of(amount),
            Change::Scale(factor) => latency.scale(*factor),
            Change::Replace(amount) => of(amount),
            Change::SlowDown(_) => latency,
        }
    }
}
