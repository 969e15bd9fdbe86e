//! Links that are down, networks in parts, and connections that are gone with all that was on its way.

use super::{Flow, Heap, ModelledNetwork, Packet};
use hcddl_cluster::net::{FlowId, FlowSpec};
use hcddl_domain::{NodeId, Time};
use hcddl_runtime::run::rules::pair;

/// A change of who can talk to whom.
pub(crate) enum Cut<'a> {
    Down(NodeId, NodeId),
    Up(NodeId, NodeId),
    Partition(&'a [Vec<NodeId>]),
    Heal,
}

impl ModelledNetwork<'_> {
    /// Whether messages between two nodes cannot pass now.
    pub fn is_cut(&self, a: NodeId, b: NodeId) -> bool {
        let apart = match (self.state.groups.get(&a), self.state.groups.get(&b)) {
            (Some(a), Some(b)) => a != b,
            _ => false,
        };
        apart || self.state.cut.contains(&(a.min(b), a.max(b)))
    }

    /// Keeps a message whose link is down.
    pub fn hold(&mut self, packet: Packet) {
        self.state.held.push(packet);
    }

    /// Ends transfers of a node, to one other or to all: what has not left it by now never will. Returns how many.
    pub fn give_up(&mut self, now: Time, from: NodeId, to: Option<NodeId>) -> usize {
        let is_one = |packet: &Packet| packet.from == from && to.is_none_or(|to| packet.to == to);
        let ids = self.state.flows.keys_where(|flow| is_one(&flow.packet));
        self.state.behind.retain(|pair, _| pair.0 != from || to.is_some_and(|to| pair.1 != to));
        let mut given_up = 0;
        for id in ids {
            self.fabric.cancel(now, FlowId(id));
            let flow = self.state.flows.remove(&id).expect("just found");
            given_up += usize::from(!flow.packet.message.lane().is_behind());
        }
        let paused = self.state.paused.len();
        self.state.paused.retain(|_, (flow, _)| !is_one(&flow.packet));
        given_up + paused - self.state.paused.len()
    }

    /// What is on its way from one node to another will not be delivered: the connection it was sent on is gone.
    pub fn void(&mut self, from: NodeId, to: NodeId) {
        let edge = self.edge(from, to);
        edge.void = edge.sent;
        self.state.held.retain(|packet| (packet.from, packet.to) != (from, to));
        self.state.stopped.retain(|stopped| (stopped.packet.from, stopped.packet.to) != (from, to));
    }

    /// Whether the `number`th message of a directed pair, from 0, will not be delivered any more.
    pub fn is_void(&mut self, from: NodeId, to: NodeId, number: u64) -> bool {
        number < self.edge(from, to).void
    }

    /// Takes a link down or up, or (un)partitions the network; returns the pairs that changed, of those that
    /// talk to each other.
    pub fn change(
        &mut self,
        now: Time,
        change: Cut<'_>,
        pairs: &[(NodeId, NodeId)],
    ) -> Vec<(NodeId, NodeId)> {
        let before: Vec<bool> = pairs.iter().map(|(a, b)| self.is_cut(*a, *b)).collect();
        match change {
            Cut::Down(a, b) => {
                self.state.cut.insert((a.min(b), a.max(b)));
            }
            Cut::Up(a, b) => {
                self.state.cut.remove(&(a.min(b), a.max(b)));
            }
            Cut::Partition(groups) => {
                self.state.groups.clear();
                for (i, group) in groups.iter().enumerate() {
                    self.state.groups.extend(group.iter().map(|node| (*node, i as u32)));
                }
            }
            Cut::Heal => self.state.groups.clear(),
        }
        self.pause(now);
        let after = pairs.iter().map(|(a, b)| self.is_cut(*a, *b));
        let changed = pairs.iter().zip(before).zip(after);
        changed.filter(|((_, b), a)| b != a).map(|((pair, _), _)| *pair).collect()
    }

    /// Stops transfers whose link is down. What travels behind others is not worth waiting for, and is lost as it arrives.
    fn pause(&mut self, now: Time) {
        let stops = |flow: &Flow| {
            let Packet { from, to, message, .. } = &flow.packet;
            !message.lane().is_behind() && self.is_cut(*from, *to)
        };
        for id in self.state.flows.keys_where(stops) {
            let left = self.fabric.cancel(now, FlowId(id)).unwrap_or(0).max(1);
            let flow = self.state.flows.remove(&id).expect("just found");
            self.state.paused.insert(id, (flow, left));
        }
    }

    /// Delivers what waited for links that are up again, and goes on with what they were sending.
    pub fn release(&mut self, now: Time, heap: &mut Heap) {
        for (id, (flow, left)) in std::mem::take(&mut self.state.paused) {
            let Packet { from, to, number, .. } = flow.packet;
            match self.route(now, from, to).filter(|_| !self.is_cut(from, to)) {
                Some(route) => {
                    let spec =
                        FlowSpec { bytes: left, ..self.spec(&route, left, pair(from, to), number + 1) };
                    self.fabric.start_with_loads(now, FlowId(id), spec, route.path.loads());
                    self.state.flows.insert(id, flow);
                }
                None => drop(self.state.paused.insert(id, (flow, left))),
            }
        }
        for packet in std::mem::take(&mut self.state.held) {
            if self.is_cut(packet.from, packet.to) {
                self.state.held.push(packet);
            } else {
                let route = self.route(now, packet.from, packet.to);
                let latency = route
                    .and_then(|r| r.path.link.latency.mean().map(|_| r.latencies[0]))
                    .unwrap_or_default();
                self.arrive(now + latency, packet, now, false, heap);
            }
        }
    }
}
