//! What goes wrong in a run, and when.

use hcddl_cluster::trace::Bursts;
use hcddl_domain::{NodeId, Span, Time};
use serde::Serialize;

/// What goes wrong.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct FaultsPlan {
    /// In order of time.
    pub events: Vec<FaultEvent>,
    /// Message rules, active between two moments.
    pub rules: Vec<MessageRule>,
    /// How long it takes others to notice that a node is lost or back.
    pub detection: Span,
}

impl FaultsPlan {
    /// Whether single messages can be lost or arrive twice.
    #[must_use]
    pub fn loses_messages(&self) -> bool {
        self.rules.iter().any(|rule| rule.loss > 0.0 || rule.duplicate > 0.0)
    }
}

/// One fault.
#[derive(Clone, Debug, PartialEq, Serialize, serde::Deserialize)]
pub struct FaultEvent {
    /// When.
    pub at: Time,
    /// What.
    pub fault: Fault,
}

/// What can happen to nodes and links.
#[derive(Clone, Debug, PartialEq, Serialize, serde::Deserialize)]
pub enum Fault {
    /// The node loses its memory and stops.
    Crash(NodeId),
    /// A crashed node starts again, without its memory (a root server: from its last checkpoint).
    Restart(NodeId),
    /// The node says good-bye and stops.
    Leave(NodeId),
    /// A node that left, or was absent from the start, comes (back).
    Join(NodeId),
    /// The node's compute times are multiplied by this from now on; 1 heals.
    SlowDown(NodeId, f64),
    /// Messages between the two wait until the link is up again.
    LinkDown(NodeId, NodeId),
    /// Ends a `LinkDown`.
    LinkUp(NodeId, NodeId),
    /// Nodes of different groups cannot reach each other; a node named in no group reaches all.
    Partition(Vec<Vec<NodeId>>),
    /// Ends a `Partition`.
    Heal,
}

/// A rule about messages.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct MessageRule {
    /// Active from here.
    pub from: Time,
    /// Active until here.
    pub until: Time,
    /// Only messages of this sender.
    pub sender: Option<NodeId>,
    /// Only messages to this receiver.
    pub receiver: Option<NodeId>,
    /// Probability that a message is lost, in the long run.
    pub loss: f64,
    /// Losses come in bursts: the probability at each moment is that of the state of the link.
    pub bursts: Option<Bursts>,
    /// Probability that a message arrives twice.
    pub duplicate: f64,
    /// Added to the latency.
    pub delay: Span,
}

impl MessageRule {
    /// Whether it applies to a message.
    #[must_use]
    pub fn applies(&self, now: Time, from: NodeId, to: NodeId) -> bool {
        (self.from..self.until).contains(&now)
            && self.sender.is_none_or(|node| node == from)
            && self.receiver.is_none_or(|node| node == to)
    }
}
