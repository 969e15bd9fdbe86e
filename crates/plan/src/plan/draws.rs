//! Gives a worker the same drawn device, traces and failures in every topology, so that a study compares topologies alone.

use super::{NodePlan, Role};
use hcddl_domain::NodeId;
use hcddl_domain::behaviour::{Behaviour, Legacy};

impl NodePlan {
    /// The key of the random streams that describe this node's circumstances. A worker has its number below a single server.
    pub(crate) fn draw_key(&self, id: NodeId, behaviour: Behaviour, is_split: bool) -> u64 {
        match (self.role, self.shard) {
            // The parties of split learning may share one shard.
            _ if is_split || behaviour.has(Legacy::DrawsByNode) || id.0 == 0 => id.0.into(),
            (Role::Worker, Some(shard)) => u64::from(shard) + 1,
            (Role::Peer, _) => id.0.into(),
            _ => (1 << 32) | u64::from(id.0),
        }
    }
}
