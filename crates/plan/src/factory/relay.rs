//! What servers and children need around them who pass models on.

use super::{Begin, Factory};
use crate::plan::{NodePlan, Role, Traffic};
use hcddl_domain::NodeId;
use hcddl_protocol::node::relay::{Collector, Hop, Merger, RelayState, Source};
use hcddl_protocol::node::{Node, NodeState};

/// What such a node begins with inside, and what is around that when it continues.
pub(super) fn unwrapped(mut begin: Begin) -> (Begin, Vec<RelayState>) {
    let mut states = Vec::new();
    loop {
        begin = match begin {
            Begin::Continue(NodeState::Relay(both)) => {
                states.push(both.0);
                Begin::Continue(both.1)
            }
            Begin::Restart(Some(NodeState::Relay(both))) => Begin::Restart(Some(both.1)),
            begin => return (begin, states),
        };
    }
}

impl Factory<'_> {
    /// The node as a child of a server whose models are passed on, and as such a server: a local one may be both.
    pub(super) fn relayed(
        &self,
        plan: &NodePlan,
        node: Box<dyn Node>,
        states: Vec<RelayState>,
    ) -> Box<dyn Node> {
        let (mut source, mut hop, mut collector, mut merger) = (None, None, None, None);
        for state in states {
            match state {
                RelayState::Source(state) => source = Some(state),
                RelayState::Hop(state) => hop = Some(state),
                RelayState::Collector(state) => collector = Some(state),
                RelayState::Merger(state) => merger = Some(state),
            }
        }
        let own = match plan.role {
            Role::Server(tier) => self.plan.tiers[usize::from(tier)].traffic,
            _ => Traffic::Broadcast,
        };
        let mut node = node;
        if own == Traffic::Overlay {
            node = Box::new(Collector::new(node, collector));
        }
        if own.is_between_children() {
            node = Box::new(Source::new(node, source));
        }
        let Some(parent) = plan.parent else { return node };
        let above = self.tier_of(parent);
        if !above.traffic.is_between_children() {
            return node;
        }
        let siblings = self.plan.nodes[parent.index()].children.iter().copied();
        let siblings = siblings.filter(|child| !std::ptr::eq(&self.plan.nodes[child.index()], plan));
        let siblings: Vec<NodeId> = siblings.collect();
        node = Box::new(Hop::new(node, parent, siblings.clone(), hop));
        match above.traffic {
            Traffic::Overlay => {
                let own = self.plan.nodes[parent.index()].children.iter().filter(|id| !siblings.contains(id));
                let counting = self.counting(above, own);
                Box::new(Merger::new(node, parent, siblings, counting, merger))
            }
            _ => node,
        }
    }
}
