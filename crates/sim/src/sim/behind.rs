//! What travels behind everything else: pieces of updates, one at a time between two nodes, and only while nothing waits on its way. A
//! deployment sends them under a congestion control that gives way to others.

use super::heap::{Heap, Pending};
use super::network::{Arrival, Flow, ModelledNetwork, Packet};
use hcddl_cluster::net::FlowId;
use hcddl_cluster::net::transfer::wire_bytes;
use hcddl_domain::{NodeId, Span, Time};
use hcddl_runtime::run::rules::pair;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// A busy line is looked at again no sooner.
const PAUSE: Span = Span(100_000);
/// Share of a line that such a transfer takes beside another one, where transfers share as a fluid.
const WEIGHT: f64 = 0.001;
/// Its connection is another one than that of the pair's other messages: no node has so large a number.
const CONNECTION: u64 = 1 << 63;

/// What waits between two nodes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Queue {
    waiting: VecDeque<(Packet, Span)>,
    /// One is on its way, or the line will be looked at again.
    is_served: bool,
}

impl ModelledNetwork<'_> {
    /// Queues a piece that takes `latency` after its last byte has left. The first one of an update takes the place of all that are left
    /// of the one before.
    pub(super) fn send_behind(&mut self, now: Time, packet: Packet, latency: Span, heap: &mut Heap) {
        let pair = (packet.from, packet.to);
        let queue = self.state.behind.entry(pair).or_default();
        if packet.message.head.samples == 0 {
            queue.waiting.clear();
        }
        queue.waiting.push_back((packet, latency));
        if !queue.is_served {
            queue.is_served = true;
            heap.push(now, Pending::Behind { from: pair.0, to: pair.1 });
        }
    }

    /// Sends the next piece if its way is free, or looks again when it may be.
    pub(super) fn go_on_behind(
        &mut self,
        now: Time,
        (from, to): (NodeId, NodeId),
        heap: &mut Heap,
    ) -> Option<Arrival> {
        let queue = self.state.behind.get_mut(&(from, to))?;
        let Some((packet, latency)) = queue.waiting.pop_front() else {
            self.state.behind.remove(&(from, to));
            return None;
        };
        let again = Pending::Behind { from, to };
        let Some(route) = self.route(now, from, to) else {
            heap.push(now, again);
            return Some(self.arrive(now, packet, now, false, heap));
        };
        // A loss does not slow it down, as it does TCP: what tells it to is the queue.
        let most = route.path.link.rate_max;
        let rate = route
            .path
            .way()
            .map(|port| self.rate(*port) / route.path.load(*port))
            .fold(most * route.path.airtime, f64::min);
        let wait = route.path.way().map(|port| self.fabric.wait(now, *port)).max().unwrap_or_default();
        if rate <= 0.0 {
            // Perhaps for ever, and nobody waits for them so long: looking again and again would keep a run going that has stalled.
            self.state.behind.remove(&(from, to));
            return None;
        }
        if wait > Span::ZERO {
            self.state.behind.entry((from, to)).or_default().waiting.push_front((packet, latency));
            heap.push(now + wait.max(PAUSE), again);
            return None;
        }
        let bytes = wire_bytes(packet.message.bytes(), route.path.link.efficiency);
        if self.bare {
            let left = now + Span::from_seconds(bytes as f64 * route.path.airtime / rate);
            heap.push(left, again);
            return Some(self.arrive(left + latency, packet, now, false, heap));
        }
        let mut spec = self.spec(&route, bytes, pair(from, to) | CONNECTION, packet.number + 1);
        (spec.weight, spec.rate_max, spec.way.loss) = (WEIGHT, most * route.path.airtime, 0.0);
        let id = self.next_flow();
        self.fabric.start_with_loads(now, FlowId(id), spec, route.path.loads());
        self.state.flows.insert(id, Flow { packet, latency, started: now, duplicate: false });
        None
    }
}
