//! The network's part of [looking ahead](crate::sim::ahead).

use super::ModelledNetwork;
use hcddl_cluster::net::Wanted;
use hcddl_domain::NodeId;
use hcddl_domain::cache::{prefetch, prefetch_behind};
use hcddl_runtime::run::rules::pair;

impl ModelledNetwork<'_> {
    /// Asks for what is known of the way between a node and its parent.
    pub fn prefetch(&self, node: NodeId) {
        prefetch(&self.state.tree[node.index()]);
    }

    /// One node will probably send to another.
    pub fn expect(&self, from: NodeId, to: NodeId, wanted: Wanted) {
        if self.bare {
            return;
        }
        self.fabric.expect_connection(pair(from, to), wanted);
        if wanted == Wanted::Value {
            let hosts = [from, to].map(|node| &self.plan.hosts[self.node(node).host.index()]);
            self.fabric.expect_ports(&[hosts[0].up, hosts[0].down, hosts[1].up, hosts[1].down]);
        }
    }

    /// Once for each transfer that completes; a fabric has about two events for each.
    pub fn look_ahead(&self) {
        for (flow, _) in [6, 7].into_iter().filter_map(|before| self.fabric.likely_end(before)) {
            self.state.flows.expect(flow.0, Wanted::Place);
        }
        for (flow, pair) in [3, 4].into_iter().filter_map(|before| self.fabric.likely_end(before)) {
            self.state.flows.expect(flow.0, Wanted::Value);
            // The second connection of a pair is marked in its key, which then names no sender.
            let nodes = [(pair >> 32) as u32, pair as u32].map(NodeId);
            for node in nodes.into_iter().filter(|node| node.index() < self.plan.nodes.len()) {
                self.prefetch(node);
                prefetch(&self.node(node).parent);
            }
        }
        let next = [1, 2].into_iter().filter_map(|before| self.fabric.likely_end(before));
        for flow in next.filter_map(|(flow, _)| self.state.flows.get(&flow.0)) {
            prefetch_behind(&flow.packet.message.bodies);
        }
    }
}
