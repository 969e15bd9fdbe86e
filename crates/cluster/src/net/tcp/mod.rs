//! TCP: queues that are first in, first out, and senders that may have a window on their way.
//!
//! A message goes in *trains* of up to half a window, several of which are on their way at once (`trains.rs`). A train waits at
//! each line behind what came before it, and passes from line to line as its segments do: the first one does not wait for the
//! last one. Its acknowledgements go back through the queues of the other direction, where data of others delays them;
//! they make room for the next train. So flows share a line as their windows stand to each other, a short message passes as a
//! whole, what meets a full queue or is lost otherwise (`loss.rs`) is sent again, and a line that is full one way slows
//! what goes the other way (L. Zhang, S. Shenker, D. Clark: Observations on the dynamics of a congestion control
//! algorithm: the effects of two-way traffic, SIGCOMM 1991). A train costs up to three events; single packets are left to
//! [`super::packets`], which has the same senders (`cubic.rs`, `sender.rs`).
//!
//! Connections stay open between messages: their windows are kept (`window.rs`). Messages of one connection go one after
//! another. Errors against the kernel's TCP are in docs/fidelity.md.

mod ahead;
mod bbr;
pub(super) mod cubic;
mod fabric;
mod flow;
mod loss;
mod port;
pub(super) mod sender;
mod settings;
#[cfg(test)]
mod tests;
mod trains;
mod window;

use super::{Arena, FlowId, Slot};
use flow::{Around, Flow};
use hcddl_domain::{Queue, Span, Streams, Time};
use port::Port;
use serde::{Deserialize, Serialize};
pub use settings::{Bottleneck, Congestion, Resolution, TcpSettings};
use smallvec::SmallVec;
pub(super) use window::OPENING;
use window::Window;

/// Bytes on the wire of a full segment: 1,448 of payload, 52 of TCP and IP with time stamps, 14 of Ethernet.
pub const SEGMENT_BYTES: u64 = 1514;
/// Segments that the queue of the slowest line holds: the window that every connection begins with (RFC 6928).
pub(super) const QUEUE_MIN: u64 = 10;

/// What Linux lets one connection have in the queue of its own card (TCP small queues, `tcp_small_queue_check`): three buffers
/// at most, or 1 ms of the rate up to 4 MiB (`tcp_limit_output_bytes`). Trains may be longer; others wait for no more than this.
fn in_card(bytes_per_second: f64, round_trip: Span, segment: u64) -> u64 {
    let in_a_millisecond = (bytes_per_second / 1000.0).min(4_194_304.0) as u64;
    (3 * segment * sender::buffer(in_a_millisecond / segment, round_trip)).max(in_a_millisecond)
}

/// Flows of TCP.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Tcp {
    settings: TcpSettings,
    seed: u64,
    /// Draws for the lengths of trains.
    lengths: Streams,
    ports: Vec<Port>,
    connections: Arena<u64, Connection>,
    flows: Arena<FlowId, Flow>,
    /// An event counts only while its flow has its number: see [`Tcp::first`].
    events: Queue<(Time, u64, Slot)>,
    /// Of events at the same moment the older one is first.
    scheduled: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Connection {
    window: Window,
    /// The first one is under way.
    messages: SmallVec<[Slot; 4]>,
}

impl Tcp {
    /// No flows yet; capacities in bytes per second, in order of [`super::PortId`].
    #[must_use]
    pub fn new(settings: TcpSettings, seed: u64, capacities: &[f64]) -> Self {
        let ports = capacities.iter().map(|c| Port::new(*c)).collect();
        // As in a tree, whose hosts have two ports each.
        let (connections, flows) =
            (Arena::with_capacity(capacities.len()), Arena::with_capacity(capacities.len() / 2));
        let (lengths, events) = (Streams::new(seed, "trains"), Queue::default());
        Self { settings, seed, lengths, ports, connections, flows, events, scheduled: 0 }
    }

    fn schedule(&mut self, at: Time, slot: Slot) {
        self.scheduled += 1;
        self.flows[slot].number = self.scheduled;
        self.events.push((at, self.scheduled, slot));
        // A rate that changes often leaves many void events far ahead.
        if self.events.len() > 2 * self.flows.len() + 64 {
            let flows = &self.flows;
            self.events.retain(|(_, number, slot)| flows.at(*slot).is_some_and(|(_, f)| f.number == *number));
        }
    }

    /// The first event before `horizon`. Those of flows that have ended or were planned anew are dropped here.
    fn first(&mut self, horizon: Time) -> Option<(Time, FlowId, Slot)> {
        loop {
            let (at, number, slot) = self.events.peek().filter(|(at, ..)| *at < horizon)?;
            match self.flows.at(slot) {
                Some((id, flow)) if flow.number == number => return Some((at, *id, slot)),
                _ => self.pop(),
            }
        }
    }

    /// A flow, and what it meets.
    fn around(&mut self, now: Time, slot: Slot) -> (&mut Flow, Around<'_>) {
        let id = self.flows.at(slot).expect("only running flows have slots").0;
        let flow = &mut self.flows[slot];
        let window = &mut self.connections[flow.connection].window;
        (
            flow,
            Around {
                now,
                settings: &self.settings,
                seed: self.seed,
                lengths: &self.lengths,
                id,
                ports: &mut self.ports,
                window,
            },
        )
    }

    /// Begins the first message of a connection, unless a line on its way stands still.
    fn begin(&mut self, now: Time, slot: Slot) {
        let (flow, mut around) = self.around(now, slot);
        if flow.narrowest(around.ports) > 0.0 {
            flow.begin(&mut around);
            let next = flow.advance(&mut around);
            self.schedule(next, slot);
        }
    }

    fn advance(&mut self, now: Time, slot: Slot) {
        let (flow, mut around) = self.around(now, slot);
        let next = flow.advance(&mut around);
        self.schedule(next, slot);
    }

    fn remove(&mut self, now: Time, id: FlowId) -> Option<Flow> {
        let (slot, flow) = self.flows.slot(&id).zip(self.flows.remove(&id))?;
        let connection = &mut self.connections[flow.connection];
        let was_first = connection.messages.first() == Some(&slot);
        if was_first {
            connection.window.rest();
        }
        if let Some(card) = flow.spec.ports.first() {
            self.ports[card.0 as usize].is_over(flow.loads.bytes(*card, flow.in_card));
        }
        connection.messages.retain(|message| *message != slot);
        let next = connection.messages.first().copied().filter(|_| was_first);
        next.into_iter().for_each(|next| self.begin(now, next));
        Some(flow)
    }
}
