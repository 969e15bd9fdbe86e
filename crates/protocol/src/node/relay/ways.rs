//! How fast ways between nodes were, and so who had better take which.

use hcddl_domain::{NodeId, Span, math};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What was seen so many transfers ago is forgotten: ways change.
const REMEMBERED: u64 = 10_000;
/// Seconds per byte where nothing comes through.
const FAILED: f64 = 1e9;

/// Seconds per byte between nodes, the last time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Ways {
    /// With the number of the transfer.
    seen: BTreeMap<NodeId, BTreeMap<NodeId, (f64, u64)>>,
    transfers: u64,
    /// Of the fastest one.
    best: f64,
    /// Of all ways from a node, and of all to it.
    from: BTreeMap<NodeId, Paces>,
    to: BTreeMap<NodeId, Paces>,
}

/// Several paces.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Paces {
    /// Of their logarithms.
    sum: f64,
    count: u32,
    /// The square root of their geometric mean.
    root: f64,
}

impl Paces {
    fn add(&mut self, pace: f64) {
        (self.sum, self.count) = (self.sum + math::ln(pace), self.count + 1);
        self.root = math::exp(0.5 * self.sum / f64::from(self.count));
    }

    fn forget(&mut self, pace: f64) {
        (self.sum, self.count) = (self.sum - math::ln(pace), self.count - 1);
        self.root = math::exp(0.5 * self.sum / f64::from(self.count.max(1)));
    }
}

impl Ways {
    /// A transfer has come to its end.
    pub fn took(&mut self, from: NodeId, to: NodeId, bytes: u64, time: Span) {
        let pace = time.seconds().max(1e-9) / bytes.max(1) as f64;
        self.best = if self.best == 0.0 { pace } else { self.best.min(pace) };
        self.note(from, to, pace);
        self.from.entry(from).or_default().add(pace);
        self.to.entry(to).or_default().add(pace);
    }

    /// Nothing comes through. That says nothing about other ways.
    pub fn failed(&mut self, from: NodeId, to: NodeId) {
        self.note(from, to, FAILED);
    }

    fn note(&mut self, from: NodeId, to: NodeId, pace: f64) {
        self.transfers += 1;
        let before = self.seen.entry(from).or_default().insert(to, (pace, self.transfers));
        let Some((before, _)) = before.filter(|(pace, _)| *pace != FAILED) else { return };
        for ways in [self.from.get_mut(&from), self.to.get_mut(&to)].into_iter().flatten() {
            ways.forget(before);
        }
    }

    /// Seconds that so many bytes will take. A way that was never taken counts as what its ends have in common with others: the
    /// geometric mean of the ways from the one and of those to the other. Of a node that none is known of the best is expected, so that
    /// it is tried; but once there is a fast way to somebody, no others are.
    pub fn expected(&self, from: NodeId, to: NodeId, bytes: u64) -> f64 {
        let seen = self.seen.get(&from).and_then(|ways| ways.get(&to));
        let known = seen.filter(|(_, at)| self.transfers - at < REMEMBERED).map(|(pace, _)| *pace);
        let root = |ways: &BTreeMap<NodeId, Paces>, node| {
            let known = ways.get(&node).filter(|ways| ways.count > 0);
            known.map_or_else(|| self.best.sqrt(), |ways| ways.root)
        };
        known.unwrap_or_else(|| root(&self.from, from) * root(&self.to, to)) * bytes as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ways_that_were_never_taken_are_like_those_of_their_ends() {
        let (mut ways, [a, b, c, d]) = (Ways::default(), [1, 2, 3, 4].map(NodeId));
        let expected = |ways: &Ways, from, to| (ways.expected(from, to, 1_000) * 1e3).round();
        assert_eq!(expected(&ways, a, b), 0.0);
        ways.took(a, b, 1_000, Span::from_seconds(0.001));
        ways.took(a, c, 1_000, Span::from_seconds(0.1));
        // Of d nothing is known: the best is expected.
        assert_eq!(expected(&ways, d, b), 1.0);
        // 10 ms from a on average, and 100 ms to c.
        assert_eq!([expected(&ways, a, d), expected(&ways, d, c)], [(10.0_f64 * 1.0).sqrt().round(), 10.0]);
        // What has failed is slow itself, and says nothing about others.
        ways.failed(a, c);
        assert!(expected(&ways, a, c) > 1e9);
        assert_eq!([expected(&ways, a, d), expected(&ways, d, c)], [1.0, 1.0]);
        ways.took(a, c, 1_000, Span::from_seconds(0.1));
        assert_eq!(expected(&ways, d, c), 10.0);
    }
}
