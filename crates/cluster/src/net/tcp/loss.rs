//! Segments that lines lose, however empty their queues are.

use crate::net::FlowId;
use hcddl_domain::{Stream, math};
use serde::{Deserialize, Serialize};

/// Which segments of a message get lost, each with the same probability.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Losses {
    /// Segments that arrive before the next one is lost.
    arrive: u32,
    /// How many have been lost.
    lost: u32,
}

impl Losses {
    /// Of a message that begins.
    pub(super) fn new(seed: u64, id: FlowId, probability: f64) -> Self {
        let mut losses = Self { arrive: 0, lost: 0 };
        losses.draw(seed, id, probability);
        losses
    }

    fn draw(&mut self, seed: u64, id: FlowId, probability: f64) {
        if probability <= 0.0 {
            self.arrive = u32::MAX;
            return;
        }
        let mut stream = Stream::new(seed, "segments", id.0, u64::from(self.lost));
        // What arrives between two losses is geometric.
        let arrive = math::ln(stream.uniform_open()) / math::ln(1.0 - probability.min(0.99));
        self.arrive = arrive as u32;
    }

    /// Sends so many segments; returns how many get lost, and how many go after the last one of these.
    pub(super) fn send(&mut self, seed: u64, id: FlowId, probability: f64, segments: u64) -> (u64, u64) {
        if probability <= 0.0 {
            return (0, 0);
        }
        let (mut lost, mut left) = (0, segments);
        while u64::from(self.arrive) < left {
            left -= u64::from(self.arrive) + 1;
            lost += 1;
            self.lost += 1;
            self.draw(seed, id, probability);
        }
        self.arrive -= left as u32;
        (lost, left)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_segment_is_lost_with_the_same_probability() {
        let (seed, id, probability) = (1, FlowId(3), 0.02);
        let mut losses = Losses::new(seed, id, probability);
        let (mut lost, mut sent) = (0, 0);
        for train in (1..40).cycle().take(10_000) {
            let (gone, after) = losses.send(seed, id, probability, train);
            assert!(gone + after <= train, "{gone} lost, {after} after them, of {train}");
            (lost, sent) = (lost + gone, sent + train);
        }
        let share = lost as f64 / sent as f64;
        assert!((share / probability - 1.0).abs() < 0.05, "{share}");
        assert_eq!(Losses::new(seed, id, 0.0).send(seed, id, 0.0, 1 << 40), (0, 0));
    }
}
