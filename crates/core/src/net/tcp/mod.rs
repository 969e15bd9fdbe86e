//! TCP: queues that are first in, first out, and senders that may have a window on their way.
//!
//! A message goes in *trains*, one for each round of its connection's window. A train waits at each line on its way
//! behind what came before it, and passes from line to line as its segments do (the first segment does not wait for the
//! last one). Its acknowledgements go back through the queues of the other direction, where data of others delays them;
//! they allow the next train. So flows share a line as their windows stand to each other, a short message passes as a
//! whole, what meets a full queue or is lost otherwise (`loss.rs`) is sent again, and a line that is full one way slows
//! what goes the other way (L. Zhang, S. Shenker, D. Clark: Observations on the dynamics of a congestion control
//! algorithm: the effects of two-way traffic, SIGCOMM 1991). Packets are left to [`super::packets`]: here a message costs one event for each round.
//!
//! Connections stay open between messages: their windows are kept (`window.rs`). Messages of one connection go one after
//! another. Errors against the kernel's TCP are in docs/fidelity.md.

mod ahead;
mod bbr;
mod cubic;
mod fabric;
mod loss;
mod port;
#[cfg(test)]
mod tests;
mod window;

use super::{Arena, FlowId, FlowSpec, PortId, Slot, Way};
use crate::domain::{Queue, Span, Time};
pub(super) use cubic::{BETA, CUBE};
use loss::Losses;
use port::Port;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
pub use window::Congestion;
use window::{Round, Window};

/// Bytes on the wire of a full segment: 1,448 of payload, 52 of TCP and IP with time stamps, 14 of Ethernet.
pub const SEGMENT_BYTES: u64 = 1514;
/// Bytes that acknowledge a byte: one acknowledgement of 66 bytes for two segments (RFC 1122, section 4.2.3.2).
const ACKNOWLEDGED: f64 = 66.0 / (2.0 * SEGMENT_BYTES as f64);

/// The share of a queue's delay that acknowledgements are charged. A train joins a queue at once and is acknowledged at once,
/// where segments come one by one, so queues here are longer than real ones and leave lines idle more often. Fitted to the
/// kernel's runs in `bench/fidelity` and to [`super::packets`].
const FELT: f64 = 0.6;

/// How long a receiver may hold an acknowledgement back, as Linux assumes (`TCP_RTO_MIN`).
const HELD_BACK: Span = Span::from_millis(200);

/// Segments that the queue of the slowest line holds: the window that every connection begins with (RFC 6928).
pub(super) const QUEUE_MIN: u64 = 10;

/// Segments after a lost one whose acknowledgements tell of it (RFC 5681, section 3.2).
const TELL: u64 = 3;

/// What Linux lets one connection have in the queue of its own card (TCP small queues, `tcp_small_queue_check`): it sends
/// another buffer as long as there are no more than two. A buffer is as long as 1 ms of the rate and 64 KiB for round trips
/// below half a millisecond, half as much for every further half (`tcp_tso_autosize`), from two segments to 64 KiB. A fast
/// card holds 1 ms of its rate, up to 4 MiB (`tcp_limit_output_bytes`).
fn in_card(bytes_per_second: f64, round_trip: Span, segment: u64) -> u64 {
    let halvings = (round_trip.0 / 512_000).min(63);
    let paced = (bytes_per_second / 1000.0).min(4_194_304.0) as u64;
    (3 * (paced + (65_536 >> halvings)).min(65_536).max(2 * segment)).max(paced)
}

/// Where the lines are that messages wait for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Bottleneck {
    /// At the machines' own network cards, in front of which Linux keeps the queue of each connection short.
    #[default]
    Card,
    /// Behind them: routers, DSL, shapers. Whole windows wait there.
    Line,
}

/// What is followed through the queues.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Resolution {
    /// Whole windows: an event for each round trip.
    #[default]
    Windows,
    /// Each segment and each acknowledgement: nearer to the kernel, and slower.
    Packets,
}

/// Settings of [`Tcp`] and of [`super::packets::Packets`].
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct TcpSettings {
    /// What a line's queue holds: as many bytes as pass in this time.
    pub queue: Span,
    /// Bytes that pass at once when a line has been idle, as shapers with a token bucket let them; 0 for none.
    pub burst: u64,
    /// Where queues are.
    pub bottleneck: Bottleneck,
    /// What decides about windows.
    pub congestion: Congestion,
    /// Which of the two it is.
    pub resolution: Resolution,
}

impl Default for TcpSettings {
    fn default() -> Self {
        let (bottleneck, congestion) = (Bottleneck::Card, Congestion::Cubic);
        Self {
            queue: Span::from_millis(300),
            burst: 0,
            bottleneck,
            congestion,
            resolution: Resolution::Windows,
        }
    }
}

/// Flows of TCP.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Tcp {
    settings: TcpSettings,
    seed: u64,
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

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Flow {
    spec: FlowSpec,
    connection: Slot,
    next: NextEvent,
    /// When its next event is; in [`Tcp::events`] under this number, which is 0 if it has none.
    at: Time,
    number: u64,
    held_by: Option<PortId>,
    /// Bytes that are in no train yet.
    left: u64,
    /// Bytes of the train, of the one before it, and of what was dropped of the train.
    train: u64,
    before: u64,
    lost: u64,
    /// Whether acknowledgements of what was sent after them tell of the losses.
    told: bool,
    losses: Losses,
    /// Whether its window has been full.
    limited: bool,
    /// See [`in_card`]; 0 where cards are no bottleneck.
    in_card: u64,
    /// When the train was sent; how long it waited, and of that at the first line.
    launched: Time,
    waited: Span,
    own: Span,
    /// When the last byte so far leaves the last line, and when that of the train before did.
    end: Time,
    end_before: Time,
}

impl Flow {
    /// Bytes of a train at most: two of the three buffers in its card, and what leaves that until acknowledgements are back.
    /// So the connections of a busy card share it evenly, however large their windows are.
    fn taken_by_card(&self, ports: &[Port]) -> u64 {
        let Some(card) = self.spec.ports.first().filter(|_| self.in_card > 0) else { return u64::MAX };
        let beyond = (self.spec.way.round_trip + Span(self.waited.0 - self.own.0)).max(Span(1));
        (self.in_card / 3 * 2).saturating_add((beyond.seconds() * ports[card.0 as usize].capacity()) as u64)
    }
}

/// What a flow's next event is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum NextEvent {
    /// Another message of its connection is under way.
    Waits,
    /// The train comes to this line on its way.
    Arrives(usize),
    /// The train is acknowledged, and the next one goes.
    Acknowledged,
    /// Its last byte arrives.
    Ends,
}

impl Tcp {
    /// No flows yet; capacities in bytes per second, in order of [`PortId`].
    #[must_use]
    pub fn new(settings: TcpSettings, seed: u64, capacities: &[f64]) -> Self {
        let ports = capacities.iter().map(|c| Port::new(*c)).collect();
        // As in a tree, whose hosts have two ports each.
        let (connections, flows) =
            (Arena::with_capacity(capacities.len()), Arena::with_capacity(capacities.len() / 2));
        Self { settings, seed, ports, connections, flows, ..Self::default() }
    }

    fn schedule(&mut self, at: Time, slot: Slot, next: NextEvent) {
        self.scheduled += 1;
        let flow = &mut self.flows[slot];
        (flow.at, flow.number, flow.next) = (at, self.scheduled, next);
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

    /// Begins a message on its connection.
    fn begin(&mut self, now: Time, slot: Slot) {
        self.connections[self.flows[slot].connection].window.wake(now);
        let narrowest = self.narrowest(&self.flows[slot].spec);
        let pair = self.pair(&self.flows[slot].spec, narrowest);
        let flow = &mut self.flows[slot];
        (flow.launched, flow.end, flow.end_before) = (now, now, now);
        flow.in_card = match self.settings.bottleneck {
            Bottleneck::Card => in_card(narrowest, flow.spec.way.round_trip, flow.spec.way.segment),
            Bottleneck::Line => 0,
        };
        flow.spec.way.round_trip += pair;
        if let Some(card) = flow.spec.ports.first() {
            self.ports[card.0 as usize].begins(flow.in_card);
        }
        self.launch(now, slot);
    }

    /// The narrowest line on a flow's way, in bytes per second.
    fn narrowest(&self, spec: &FlowSpec) -> f64 {
        spec.ports.iter().map(|port| self.ports[port.0 as usize].capacity()).fold(spec.rate_max, f64::min)
    }

    /// How long the lines need for the segments that an acknowledgement tells of: each passes two, one after the other, which a
    /// shaper lets through at once.
    fn pair(&self, spec: &FlowSpec, narrowest: f64) -> Span {
        if 2 * spec.way.segment <= self.settings.burst || narrowest <= 0.0 {
            return Span::ZERO;
        }
        let one = |port: &PortId| 1.0 / self.ports[port.0 as usize].capacity();
        let seconds = 1.0 / narrowest + spec.ports.iter().map(one).sum::<f64>();
        Span::from_seconds(seconds * spec.way.segment as f64)
    }

    /// Lets the window grow or shrink by what became of the train.
    fn account(&mut self, now: Time, slot: Slot) {
        let flow = &self.flows[slot];
        if flow.train == 0 && flow.lost == 0 {
            return;
        }
        let (way, narrowest) = (&flow.spec.way, self.narrowest(&flow.spec));
        let busy = |bytes: u64| Span::from_seconds(bytes as f64 / narrowest);
        let round = Round {
            now,
            acked: flow.train as f64 / way.segment as f64,
            limited: flow.limited,
            lost: flow.lost > 0,
            base: way.round_trip,
            waited: flow.waited,
            train: busy(flow.train),
            gap: busy(2 * way.segment),
            burst: self.settings.burst as f64 / way.segment as f64,
        };
        self.connections[flow.connection].window.round(&round);
    }

    /// Sends the next train.
    fn launch(&mut self, now: Time, slot: Slot) {
        self.account(now, slot);
        let id = self.flows.at(slot).expect("only running flows send").0;
        let flow = &mut self.flows[slot];
        let way = &flow.spec.way;
        let window = self.connections[flow.connection].window.segments().max(1) * way.segment;
        let most = flow.taken_by_card(&self.ports);
        // A window that the card keeps from being full does not grow.
        flow.limited = window <= most && (flow.limited || flow.left > window);
        (flow.before, flow.train) = (flow.train, flow.left.min(window).min(most));
        let segments = flow.train.div_ceil(way.segment);
        let (lost, after) = flow.losses.send(self.seed, id, way.loss, segments);
        flow.lost = (lost * way.segment).min(flow.train);
        flow.train -= flow.lost;
        flow.left -= flow.train;
        flow.told = after >= TELL;
        (flow.launched, flow.waited, flow.own, flow.end_before) = (now, Span::ZERO, Span::ZERO, flow.end);
        self.arrive(now, slot, 0);
    }

    /// The train comes to a line, and to those behind it that it need not wait for.
    fn arrive(&mut self, mut now: Time, slot: Slot, mut hop: usize) {
        let flow = &mut self.flows[slot];
        while let Some(port_id) = flow.spec.ports.get(hop) {
            let port = &mut self.ports[port_id.0 as usize];
            if port.is_stopped() {
                (flow.held_by, flow.at, flow.next) = (Some(*port_id), Time::ZERO, NextEvent::Arrives(hop));
                return;
            }
            // The train before drains as this one comes in.
            let grown = flow.train.saturating_sub(flow.before) as f64;
            let shortest = (QUEUE_MIN * flow.spec.way.segment) as f64;
            let queue = (self.settings.queue.seconds() * port.capacity()).max(shortest);
            let room = queue - port.queue(now) - grown;
            if room < 0.0 {
                // Something passes in any case, so that a message that is longer than a queue ends.
                let lost = ((-room).ceil() as u64).min(flow.train / 10 * 9);
                flow.train -= lost;
                flow.left += lost;
                flow.lost += lost;
                flow.told = false;
            }
            let passage = port.pass(now, flow.train, self.settings.burst);
            let waited = passage.start.since(now);
            flow.waited += waited;
            if hop == 0 {
                flow.own = waited;
            }
            flow.end = flow.end.max(passage.end);
            hop += 1;
            if passage.start > now && hop < flow.spec.ports.len() {
                return self.schedule(passage.start, slot, NextEvent::Arrives(hop));
            }
            now = passage.start;
        }
        self.delivered(now, slot);
    }

    /// The train has begun to leave the last line: plans its acknowledgement, or the message's end.
    fn delivered(&mut self, now: Time, slot: Slot) {
        let flow = &mut self.flows[slot];
        let mut back = now;
        for port in &flow.spec.way.back {
            let port = &mut self.ports[port.0 as usize];
            if !port.is_stopped() {
                back = back.max(now + port.short_wait(now).scale(FELT));
                port.pass(now, (flow.train as f64 * ACKNOWLEDGED) as u64, 0);
            }
        }
        flow.waited += back.since(now);
        let paced = flow.launched + Span::from_seconds(flow.train as f64 / flow.spec.rate_max);
        flow.end = flow.end.max(paced);
        let Way { round_trip, segment, .. } = flow.spec.way;
        let window = &mut self.connections[flow.connection].window;
        if flow.left == 0 {
            let end = flow.end;
            window.sent(flow.launched.max(flow.end_before.min(end)));
            return self.schedule(end, slot, NextEvent::Ends);
        }
        let next = if flow.left <= flow.lost && !flow.told {
            // No acknowledgement tells of a loss at the end: a probe does (RFC 8985, section 7.2), much later for a single segment,
            // whose acknowledgement the receiver may be holding back.
            let held = if flow.train + flow.lost <= segment { HELD_BACK } else { Span::ZERO };
            flow.end + (round_trip + flow.waited).times(2) + held
        } else {
            let sends = window.sends(flow.train as f64 / segment as f64);
            (back + round_trip).max(paced).max(flow.launched + sends)
        };
        self.schedule(next, slot, NextEvent::Acknowledged);
    }

    fn remove(&mut self, now: Time, id: FlowId) -> Option<Flow> {
        let (slot, flow) = self.flows.slot(&id).zip(self.flows.remove(&id))?;
        let connection = &mut self.connections[flow.connection];
        let was_first = connection.messages.first() == Some(&slot);
        if let Some(card) = flow.spec.ports.first().filter(|_| was_first) {
            self.ports[card.0 as usize].is_over(flow.in_card);
        }
        connection.messages.retain(|message| *message != slot);
        let next = connection.messages.first().copied().filter(|_| was_first);
        next.into_iter().for_each(|next| self.begin(now, next));
        Some(flow)
    }
}
