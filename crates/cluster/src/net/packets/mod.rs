//! TCP packet by packet: each segment and each acknowledgement waits in the queues on its way.
//!
//! What [`super::tcp`] estimates for whole windows follows here from the rules of the two ends: how flows share a line,
//! where slow start ends, what data one way does to the other. That costs about four events for each segment.
//!
//! As for every fabric, latency lies behind the lines, and the caller adds that of the last byte. Acknowledgements are
//! never lost, and no time-out ends while an answer is on its way. Connections are those of `hcddl deploy`: their ends have greeted each
//! other before the first message. Errors against the kernel's TCP are in docs/fidelity.md.

mod connection;
mod line;
mod sender;
#[cfg(test)]
mod tests;
mod writes;

use super::tcp::{QUEUE_MIN, SEGMENT_BYTES};
use super::{Arena, Bottleneck, Fabric, FabricState, FlowId, FlowSpec, PortId, PortLoads, Slot, TcpSettings};
use connection::{Connection, DELAYED, Receiver};
use hcddl_domain::{Queue, Span, Stream, Time};
use line::Line;
use sender::Sender;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// Bytes on the wire of an acknowledgement: the headers of a segment.
const ACK_BYTES: u64 = 66;
/// An acknowledgement leaves up to so much earlier or later. Without any noise connections lock into phases that no real
/// network keeps (S. Floyd, V. Jacobson: On traffic phase effects in packet-switched gateways, 1992).
const JITTER: Span = Span::from_micros(200);

/// Flows of TCP.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Packets {
    settings: TcpSettings,
    seed: u64,
    /// In order of [`PortId`]; then one for each connection whose own rate has a limit.
    lines: Vec<Line>,
    connections: Arena<u64, Connection>,
    flows: Arena<FlowId, Slot>,
    /// Connections on which a message has begun at this moment, until [`Event::Writes`].
    writing: VecDeque<Slot>,
    /// Flows that have arrived and wait for [`Fabric::complete`].
    done: VecDeque<(Time, FlowId)>,
    /// Of events at the same moment the older one is first.
    events: Queue<(Time, u64, Event)>,
    scheduled: u64,
    /// Of rates, since void events were last dropped.
    changes: usize,
    now: Time,
}

/// A segment, or the acknowledgement of those before `number`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Packet {
    connection: Slot,
    number: u64,
    bytes: u32,
    /// Lines that it has passed.
    hop: u16,
    is_ack: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Event {
    /// Messages have begun.
    Writes,
    /// The first packet of a line is through, unless the line's rate has changed.
    Leaves(PortId),
    /// An acknowledgement leaves the receiver, and reaches the sender.
    Answers(Slot, u64),
    Acknowledged(Slot, u64),
    /// The receiver may have waited long enough for a second segment.
    Delayed(Slot),
    /// The sender has heard nothing, unless it has since sent the packet of this number.
    Silence(Slot, u64),
}

fn ack_bytes(segment: u64) -> u32 {
    (ACK_BYTES * segment / SEGMENT_BYTES) as u32
}

impl Packets {
    /// No flows yet; capacities in bytes per second, in order of [`PortId`].
    #[must_use]
    pub fn new(settings: TcpSettings, seed: u64, capacities: &[f64]) -> Self {
        let lines = capacities.iter().map(|capacity| Line::new(*capacity, settings.burst)).collect();
        Self { settings, seed, lines, ..Self::default() }
    }

    fn schedule(&mut self, at: Time, event: Event) {
        self.scheduled += 1;
        self.events.push((at, self.scheduled, event));
    }

    fn schedule_line(&mut self, port: PortId) {
        if let Some(due) = self.lines[port.0 as usize].due() {
            self.schedule(due, Event::Leaves(port));
        }
    }

    /// Handles the first event before `horizon`, if there is one.
    fn step(&mut self, horizon: Time) -> Option<()> {
        let (at, _, event) = self.events.peek().filter(|(at, ..)| *at < horizon)?;
        self.events.pop();
        self.now = at;
        match event {
            Event::Writes => self.write(),
            Event::Leaves(port) => self.leave(port),
            Event::Answers(connection, number) => {
                let bytes = ack_bytes(self.connections[connection].way.segment);
                self.forward(Packet { connection, number, bytes, hop: 0, is_ack: true });
            }
            Event::Acknowledged(slot, until) => {
                let Connection { sender, messages, .. } = &mut self.connections[slot];
                sender.acknowledged(at, until, |segment| messages.lost(segment));
                self.send(slot);
                self.watch(slot);
            }
            Event::Delayed(slot) => {
                let receiver = &mut self.connections[slot].receiver;
                receiver.has_timer = false;
                if receiver.owes {
                    receiver.owes = at < receiver.heard + DELAYED;
                    self.answer(slot);
                }
            }
            Event::Silence(slot, next) => {
                let Connection { sender, messages, .. } = &mut self.connections[slot];
                if sender.next() == next && sender.patience().is_some() {
                    sender.give_up(|segment| messages.lost(segment));
                    self.send(slot);
                }
            }
        }
        Some(())
    }

    /// Acknowledgements travel on while no flow runs, and nobody asks for [`Fabric::next`].
    fn advance(&mut self, now: Time) {
        while self.step(now).is_some() {}
        self.now = self.now.max(now);
    }

    /// Sends what the window allows.
    fn send(&mut self, slot: Slot) {
        while self.send_buffer(slot) > 0 {}
    }

    /// Returns its segments.
    fn send_buffer(&mut self, slot: Slot) -> u64 {
        let Connection { sender, messages, way, .. } = &mut self.connections[slot];
        let segments = sender.buffer(self.now, messages.waiting().div_ceil(way.segment));
        for _ in 0..segments {
            let Connection { sender, messages, way, .. } = &mut self.connections[slot];
            let segment = messages.cut(self.now, way.segment).expect("so many were waiting");
            let number = sender.send(segment);
            self.forward(Packet { connection: slot, number, bytes: segment.bytes, hop: 0, is_ack: false });
        }
        segments
    }

    /// Whether the sender feels that this packet waits.
    fn is_in_card(&self, packet: Packet) -> bool {
        packet.hop == 0 && !packet.is_ack && self.settings.bottleneck == Bottleneck::Card
    }

    /// A packet comes to the next line on its way, or to its end.
    fn forward(&mut self, mut packet: Packet) {
        let is_in_card = self.is_in_card(packet);
        let Connection { ports, loads, way, sender, .. } = &mut self.connections[packet.connection];
        match if packet.is_ack { &way.back } else { &*ports }.get(usize::from(packet.hop)).copied() {
            Some(port) => {
                if !loads.is_uniform() {
                    // The packet still has the size that it had on the line before.
                    let full = if packet.is_ack {
                        ack_bytes(way.segment)
                    } else {
                        sender.segment(packet.number).bytes
                    };
                    packet.bytes = loads.bytes(port, full.into()) as u32;
                }
                let line = &mut self.lines[port.0 as usize];
                if !packet.is_ack
                    && line.is_full(self.settings.queue, loads.bytes(port, QUEUE_MIN * way.segment))
                {
                    return self.drop(packet);
                }
                sender.in_card += u64::from(is_in_card);
                if line.push(self.now, packet, self.settings.burst) {
                    self.schedule_line(port);
                }
            }
            None if packet.is_ack => {
                let at = self.now + Span(way.round_trip.0.div_ceil(2));
                self.schedule(at, Event::Acknowledged(packet.connection, packet.number));
            }
            None => self.receive(packet),
        }
    }

    fn leave(&mut self, port: PortId) {
        let Some(packet) = self.lines[port.0 as usize].pop(self.now) else { return };
        self.schedule_line(port);
        self.forward(Packet { hop: packet.hop + 1, ..packet });
        if self.is_in_card(packet) {
            self.connections[packet.connection].sender.in_card -= 1;
            self.send(packet.connection);
        }
    }

    fn drop(&mut self, packet: Packet) {
        self.connections[packet.connection].sender.drop(packet.number);
        self.watch(packet.connection);
    }

    /// Sets the sender's timer if it is going to run out.
    fn watch(&mut self, slot: Slot) {
        let sender = &self.connections[slot].sender;
        if let Some(patience) = sender.patience() {
            self.schedule(self.now + patience, Event::Silence(slot, sender.next()));
        }
    }

    fn receive(&mut self, packet: Packet) {
        let Connection { way, sender, receiver, messages, .. } = &mut self.connections[packet.connection];
        let draw = || Stream::new(self.seed, "packets", way.connection, packet.number).uniform();
        if way.loss > 0.0 && draw() < way.loss.min(0.99) {
            return self.drop(packet);
        }
        messages.arrived(sender.segment(packet.number));
        receiver.hear(self.now, packet.number, messages.is_readable());
        self.answer(packet.connection);
        self.read(packet.connection);
    }

    /// Acknowledges what has come, or sets the timer for that.
    fn answer(&mut self, slot: Slot) {
        let Connection { way, receiver, .. } = &mut self.connections[slot];
        let (at, event) = if !receiver.owes {
            let draw = Stream::new(self.seed, "acknowledgements", way.connection, receiver.expects).uniform();
            let there = Span(way.round_trip.0 / 2);
            let jitter = JITTER.min(there);
            let leaves = self.now + Span(there.0 - jitter.0) + jitter.scale(2.0 * draw);
            receiver.answered = receiver.answered.max(leaves);
            (receiver.answered, Event::Answers(slot, receiver.expects))
        } else if !std::mem::replace(&mut receiver.has_timer, true) {
            (receiver.heard + DELAYED, Event::Delayed(slot))
        } else {
            return;
        };
        self.schedule(at, event);
    }

    fn read(&mut self, slot: Slot) {
        while let Some(id) = self.connections[slot].messages.read() {
            self.done.push_back((self.now, id));
        }
    }

    /// The connection keeps the way of its first message.
    fn connect(&mut self, FlowSpec { mut ports, rate_max, way, .. }: FlowSpec) -> Slot {
        if rate_max.is_finite() {
            ports.insert(ports.len().min(1), PortId(self.lines.len() as u32));
            self.lines.push(Line::new(rate_max, self.settings.burst));
        }
        let (key, sender) = (way.connection, Sender::new(self.now, way.round_trip));
        let (receiver, messages) = (Receiver::new(way.is_dialled()), Default::default());
        self.connections
            .insert(key, Connection { ports, loads: PortLoads::default(), way, sender, receiver, messages })
    }
}

impl Fabric for Packets {
    fn start(&mut self, now: Time, id: FlowId, spec: FlowSpec) {
        self.start_with_loads(now, id, spec, PortLoads::default());
    }

    fn start_with_loads(&mut self, now: Time, id: FlowId, spec: FlowSpec, loads: PortLoads) {
        self.advance(now);
        let bytes = spec.bytes;
        let round_trip = spec.way.round_trip;
        let slot = self.connections.slot(&spec.way.connection).unwrap_or_else(|| self.connect(spec));
        self.flows.insert(id, slot);
        let connection = &mut self.connections[slot];
        connection.loads = loads;
        connection.way.round_trip = round_trip;
        connection.messages.write(id, bytes.max(1));
        connection.sender.wake(self.now);
        if self.writing.is_empty() {
            self.schedule(self.now, Event::Writes);
        }
        self.writing.push_back(slot);
    }

    fn next(&mut self) -> Option<(Time, FlowId)> {
        self.next_before(Time(u64::MAX))
    }

    fn next_before(&mut self, horizon: Time) -> Option<(Time, FlowId)> {
        while self.done.is_empty() && !self.flows.is_empty() {
            self.step(horizon)?;
        }
        self.done.front().copied().filter(|(at, _)| *at < horizon)
    }

    fn wait(&self, now: Time, port: PortId) -> Span {
        self.lines[port.0 as usize].wait(now)
    }

    fn complete(&mut self, _now: Time, id: FlowId) {
        assert_eq!(self.done.pop_front().map(|(_, id)| id), Some(id), "only the announced flow completes");
        self.flows.remove(&id);
    }

    fn cancel(&mut self, now: Time, id: FlowId) -> Option<u64> {
        self.advance(now);
        let slot = self.flows.remove(&id)?;
        self.done.retain(|(_, done)| *done != id);
        let missing = self.connections[slot].messages.cancel(id);
        self.read(slot);
        Some(missing)
    }

    fn set_capacity(&mut self, now: Time, port: PortId, bytes_per_second: f64) {
        self.advance(now);
        self.lines[port.0 as usize].set_capacity(self.now, bytes_per_second);
        self.schedule_line(port);
        // A rate that changes often leaves many void events far ahead.
        self.changes += 1;
        if self.changes > self.events.len() / 2 + 32 {
            self.changes = 0;
            self.events.retain(|(at, _, event)| match event {
                Event::Leaves(port) => self.lines[port.0 as usize].due() == Some(*at),
                _ => true,
            });
        }
    }

    fn save(&self) -> FabricState {
        FabricState::Packets(Box::new(self.clone()))
    }

    fn load(&mut self, state: FabricState) {
        let FabricState::Packets(saved) = state else {
            panic!("the saved state is of another kind of contention")
        };
        *self = *saved;
    }
}
