//! The network's part of [looking ahead](crate::sim::ahead).

use super::ModelledNetwork;
use hcddl_core::domain::NodeId;
use hcddl_core::domain::cache::prefetch;

impl ModelledNetwork<'_> {
    /// Asks for what is known of the way between a node and its parent.
    pub fn prefetch(&self, node: NodeId) {
        prefetch(&self.state.tree[node.index()]);
    }

    /// Once for each transfer that completes.
    pub fn look_ahead(&self) {
        let Some((flow, pair)) = self.fabric.likely_next() else { return };
        self.state.flows.prefetch_key(flow.0);
        // The second connection of a pair is marked in its key, which then names no sender.
        for node in [(pair >> 32) as u32, pair as u32]
            .map(NodeId)
            .into_iter()
            .filter(|node| node.index() < self.plan.nodes.len())
        {
            self.prefetch(node);
            prefetch(&self.node(node).parent);
        }
    }
}
