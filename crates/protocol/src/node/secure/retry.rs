//! Lets a round that has lost too many clients begin again, with new keys.

use crate::node::Event;
use hcddl_domain::{Head, NodeId, Version};
use serde::{Deserialize, Serialize};

/// A round's number is the model's version, with the attempt above these bits. Late messages of one attempt then fit no other.
const VERSION_BITS: u32 = 40;

pub(super) fn version_of(round: u64) -> u64 {
    round & ((1 << VERSION_BITS) - 1)
}

/// An assignment has no base version, so the attempt travels in its place.
pub(super) fn put_round(assignment: &mut Head, round: u64) {
    assignment.base = Version(round >> VERSION_BITS);
}

pub(super) fn take_round(assignment: &mut Head) -> u64 {
    std::mem::take(&mut assignment.base).0 << VERSION_BITS | assignment.version.0
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Retries {
    abandoned: Option<u64>,
    /// A client has come or gone since then.
    has_changed: bool,
    /// Losses and returns of clients whose update is in the sum. The wrapped server must count that update first.
    postponed: Vec<(NodeId, bool)>,
}

impl Retries {
    pub fn round(&self, version: u64) -> u64 {
        self.abandoned
            .filter(|round| version_of(*round) == version)
            .map_or(version, |round| round + (1 << VERSION_BITS))
    }

    /// Returns whether another attempt could end differently.
    pub fn abandon(&mut self, round: u64) -> bool {
        self.abandoned = Some(round);
        std::mem::take(&mut self.has_changed) || version_of(round) == round
    }

    /// The event for the wrapped server, unless it must wait for the sum.
    pub fn note(&mut self, node: NodeId, is_there: bool, is_in_sum: bool) -> Option<Event> {
        self.has_changed = true;
        self.postponed.extend(is_in_sum.then_some((node, is_there)));
        (!is_in_sum).then(|| event((node, is_there)))
    }

    pub fn take_postponed(&mut self) -> Vec<Event> {
        self.postponed.drain(..).map(event).collect()
    }
}

fn event((node, is_there): (NodeId, bool)) -> Event {
    if is_there { Event::Up(node) } else { Event::Down(node) }
}
