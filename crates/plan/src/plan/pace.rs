//! How slow the lines of a node may be.

use super::{NodePlan, Plan, hop};
use hcddl_cluster::inject::Injection;
use hcddl_cluster::net::transfer::rate_cap;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{NodeId, Span};

impl NodePlan {
    /// How many others it talks to.
    fn partners(&self) -> usize {
        usize::from(self.parent.is_some()) + self.children.len() + self.neighbours.len()
    }
}

impl Plan {
    /// The injections that count in TCP's round trips.
    #[doc(hidden)]
    #[must_use]
    pub fn round_trip_injections(&self) -> &[Injection] {
        if self.behaviour().has(Legacy::OwnRoundTrips) { &[] } else { &self.injections }
    }

    /// The longest usual round trip between two nodes, at any time.
    fn longest_round_trip(&self, a: NodeId, b: NodeId, latency: Span) -> Span {
        let one_way = |hop| {
            let injections = self.round_trip_injections().iter().filter(|injection| injection.concerns(hop));
            injections.fold(latency, |latency, injection| latency.max(injection.usual(latency, None)))
        };
        one_way(hop(self, a, b)) + one_way(hop(self, b, a))
    }

    /// Seconds that a byte takes at most between a node and one that it talks to, when all others of either talk as well.
    #[must_use]
    pub fn seconds_per_byte(&self, node: NodeId) -> f64 {
        let own = &self.nodes[node.index()];
        let up = own.parent.map(|parent| (parent, own.link));
        let down = own.children.iter().map(|child| (*child, self.nodes[child.index()].link));
        let beside = own.neighbours.iter().map(|neighbour| (neighbour.node, neighbour.link));
        let seconds = |(id, link): (NodeId, u16)| {
            let (other, link) = (&self.nodes[id.index()], &self.network.links[usize::from(link)]);
            let hosts = [own, other].map(|node| &self.hosts[node.host.index()]);
            let access = own.access.into_iter().chain(other.access).flat_map(|(up, down)| [up, down]);
            let ports = hosts.iter().flat_map(|host| [host.up, host.down]).chain(access);
            let ports = ports.chain(link.segments.iter().copied());
            let rates = ports.map(|port| self.network.ports[port.0 as usize].bytes_per_second);
            let rate = rates.filter(|rate| *rate > 0.0).fold(link.rate_max, f64::min);
            let airtime = hosts.iter().map(|host| host.airtime.max(1.0)).sum::<f64>() / 2.0;
            let shared = own.partners().max(other.partners()) as f64 * airtime / (rate * link.efficiency);
            // Where packets get lost, TCP is slower than any line.
            let round_trip = self.longest_round_trip(node, id, link.latency.mean().unwrap_or_default());
            shared.max(1.0 / rate_cap(round_trip, link.loss))
        };
        up.into_iter().chain(down).chain(beside).map(seconds).fold(0.0, f64::max)
    }
}
