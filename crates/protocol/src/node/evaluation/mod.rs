//! Evaluation at the sites of a tree, as wrappers around its nodes. The root's request travels down, attached to a model that
//! is sent anyway if possible. Each site runs a job beside its training, and its report travels up.
//!
//! Reports are opaque here. The root hands them to its carrier, which answers with `Event::Stop` if the target is reached.

mod message;
mod relay;
mod root;
mod schedule;
mod server;
mod site;

pub use super::job::Evaluate;
pub use message::{Notice, REQUEST, RESULT, insert_kept_model, report};
pub use root::RootConfig;
pub use schedule::{Interval, Schedule};
pub use server::{ENABLE, EvaluatingServer, Routes};
pub use site::EvaluatingSite;

use super::NodeState;
use super::reliable::ReliableState;
use serde::{Deserialize, Serialize};

/// Marks the jobs and timers of these wrappers.
pub(super) const OWN: u64 = 1 << 58;

/// What a wrapper knows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct EvaluationState {
    site: site::SiteState,
    relay: relay::RelayState,
    root: root::RootState,
}

impl EvaluationState {
    /// [`NodeState`] is closed, so the state travels in an otherwise empty [`ReliableState`].
    fn around(self, inner: NodeState) -> NodeState {
        let mut holder = ReliableState::default();
        holder.evaluation = Some(Box::new(self));
        NodeState::Reliable(Box::new((holder, inner)))
    }

    /// Takes a wrapper's state out of that of a node.
    #[must_use]
    pub fn split(state: NodeState) -> (Option<Self>, NodeState) {
        let NodeState::Reliable(both) = state else { return (None, state) };
        let (mut holder, inner) = *both;
        if let Some(own) = holder.evaluation.take() {
            return (Some(*own), inner);
        }
        let (own, inner) = Self::split(inner);
        (own, NodeState::Reliable(Box::new((holder, inner))))
    }

    /// Updates that reached the root after training had ended.
    pub(super) fn unread_updates(&self) -> u64 {
        self.root.unread_updates
    }
}
