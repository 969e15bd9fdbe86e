//! What a policy answers its server.

use hcddl_domain::{ByNode, NodeId, Span, UpdateId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A policy's answer.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Verdict {
    /// Fold these pending updates now, with these weights, in this order; empty for not now.
    pub fold: Vec<(UpdateId, f32)>,
    /// Pending updates that will never be folded.
    pub dropped: Vec<(UpdateId, Why)>,
    /// Children that get the current model and shall train on it.
    pub replies: ByNode<Assignment>,
    /// Children whose running work is not wanted any more; they are free at once.
    pub cancel: BTreeSet<NodeId>,
    /// Answers to children that [ask](super::Policy::asked).
    pub orders: BTreeMap<NodeId, Order>,
    /// Changes the policy's one timer.
    pub timer: Option<TimerRequest>,
}

/// What a child that asks shall do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// The same work again, from where it is.
    GoOn,
    /// Send what it has.
    Send,
}

/// What a child shall do with the model it gets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    /// Gradient steps; 0 for as configured.
    pub steps: u64,
    /// Part of the configured work, in millionths; 0 for all of it. Counts only where `steps` is 0.
    pub part: u64,
}

/// Why an update was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Why {
    /// It came after its round was over.
    Late,
    /// It was based on too old a version.
    Stale,
    /// Its values are not finite.
    NotFinite,
}

impl Why {
    /// The word used in summaries.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Why::Late => "late",
            Why::Stale => "stale",
            Why::NotFinite => "not finite",
        }
    }
}

/// A change of the policy's timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimerRequest {
    /// (Re)start it.
    After(Span),
    /// Stop it.
    Clear,
}

impl Verdict {
    /// Nothing to do.
    #[must_use]
    pub fn nothing() -> Self {
        Self::default()
    }

    /// Gives the current model to these children.
    #[must_use]
    pub fn reply(mut self, children: impl IntoIterator<Item = NodeId>) -> Self {
        self.replies.extend(children.into_iter().map(|child| (child, Assignment::default())));
        self
    }
}
