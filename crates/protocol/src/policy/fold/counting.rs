//! What an update counts where a rule weighs by samples.

use hcddl_domain::{ByNode, NodeId};
use std::sync::Arc;

/// See the module.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Counting {
    /// The rule does not weigh by samples.
    Alike,
    /// The samples behind it: so the mean of gradients is that of all their samples.
    #[default]
    Behind,
    /// The samples that its sender holds, or all workers below it: n_k of FedAvg (arXiv 1602.05629) and p_i = n_i / n of FedNova
    /// (arXiv 2007.07481), however many steps were made on them.
    Held(Arc<ByNode<u64>>),
}

impl Counting {
    /// What an update of this sender counts that has so many samples behind it. One without any counts nothing.
    #[must_use]
    pub fn of(&self, sender: NodeId, behind: u64) -> u64 {
        match self {
            Self::Alike => 1,
            // A sender that has trained holds samples, so 0 means unknown: pushed data of format 1 has no shard sizes.
            Self::Held(held) if behind > 0 => {
                held.get(&sender).copied().filter(|held| *held > 0).unwrap_or(behind)
            }
            Self::Held(_) | Self::Behind => behind,
        }
    }
}
