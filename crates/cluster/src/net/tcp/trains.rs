//! How a message is cut into trains, and what a train meets on its way.

use super::cubic::INITIAL;
use super::flow::{Around, Flow};
use super::sender::TIMEOUT_ABOVE;
use super::window::Report;
use super::{QUEUE_MIN, SEGMENT_BYTES};
use hcddl_domain::{Span, Time};
use serde::{Deserialize, Serialize};

/// Bytes that acknowledge a byte: one acknowledgement of 66 bytes for two segments (RFC 1122, section 4.2.3.2).
const ACKNOWLEDGED: f64 = 66.0 / (2.0 * SEGMENT_BYTES as f64);
/// A train is shorter than a full one by up to this share, drawn anew for each, and longer by as much if that takes all that can go.
/// With equal trains connections lock into phases that no real network keeps (S. Floyd, V. Jacobson: On traffic phase effects in
/// packet-switched gateways, 1992). Fitted to the kernel's runs in `bench/fidelity`.
const SPREAD: f64 = 0.25;
/// The next buffer goes into a card when this share is left of the one before the last. Linux allows the memory of two buffers
/// (`tcp_small_queue_check`), and a segment of 1,448 bytes takes 2,280 in a queue.
const LEFT_IN_CARD: f64 = 2.0 * 1448.0 / 2280.0 - 1.0;
/// Buffers are joined so that about so many trains are on their way at most: a long way would otherwise cost an event for every
/// two segments.
const TRAINS: u64 = 8;
/// A message that its narrowest line passes in this time goes in whole windows: Linux hands a card as much at once.
const UNCUT: Span = Span::from_millis(1);

/// Segments that are sent together.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Train {
    /// When it gets to `next`.
    pub at: Time,
    pub next: Stop,
    /// Bytes that are on their way, and that were dropped.
    pub bytes: u64,
    pub lost: u64,
    /// Whether segments follow the last lost one, whose acknowledgements tell of it (RACK, RFC 8985).
    is_told: bool,
    /// See [`Report::flying`].
    flying: u32,
    /// Time in queues, that of its acknowledgements included.
    waited: Span,
}

/// Where a train goes next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Stop {
    /// The line that has so many before it.
    Line(u16),
    Receiver,
    /// As acknowledgements.
    Sender,
}

impl Flow {
    /// Segments of the next train; 0 if there are none, or too little of the window is free.
    pub(super) fn next_train(&self, around: &mut Around<'_>) -> u64 {
        if self.left == 0 {
            return 0;
        }
        let (way, window) = (&self.spec.way, &mut *around.window);
        let waiting = self.left.div_ceil(way.segment);
        let most = waiting.min(window.segments().saturating_sub(window.flying()));
        // Cutting a short message or a short rest would cost events and change little.
        if self.gap.times(self.spec.bytes) <= UNCUT.times(way.segment) || (most == waiting && most <= INITIAL)
        {
            return most;
        }
        let mut full = window.train();
        if self.in_card > 0 {
            let pipe = self.trip.0 / self.gap.0.max(1);
            let buffer = window.buffer(way.round_trip).max(pipe / 2).max(window.flying() / TRAINS);
            // More than two trains fit into the card, so a window that limits their length is full.
            if full < buffer && most < waiting {
                window.hold_back();
            }
            full = full.min(buffer);
        }
        let draw = around.lengths.stream(around.id.0, self.left).uniform();
        let full = (full.max(2) as f64 * (1.0 - SPREAD * draw) + 0.5) as u64;
        // A short one waits for more room (`tcp_tso_should_defer`).
        if most < (full / 2).clamp(1, waiting) && window.flying() > 0 {
            window.hold_back();
            return 0;
        }
        if (most as f64) < full as f64 * (1.0 + SPREAD) { most } else { full }
    }

    /// Sends a train.
    pub(super) fn launch(&mut self, segments: u64, around: &mut Around<'_>) {
        let (now, way) = (around.now, &self.spec.way);
        let bytes = self.left.min(segments * way.segment);
        let (lost, after) = self.losses.send(around.seed, around.id, way.loss, segments);
        let lost = if lost == segments { bytes } else { lost * way.segment };
        let limited = Span::from_seconds(bytes as f64 / self.spec.rate_max);
        self.left -= bytes;
        self.ready = now + around.window.send(now, segments).max(limited);
        self.end = self.end.max(now + limited);
        let (flying, is_told, waited) = (around.window.flying() as u32, after > 0, Span::ZERO);
        self.trains.push(Train {
            at: now,
            next: Stop::Line(0),
            bytes: bytes - lost,
            lost,
            is_told,
            flying,
            waited,
        });
        self.travel(self.trains.len() - 1, around);
    }

    /// A train goes on as far as it gets without waiting.
    pub(super) fn travel(&mut self, index: usize, around: &mut Around<'_>) {
        while self.trains[index].at <= around.now {
            let hop = match self.trains[index].next {
                Stop::Line(hop) => hop,
                Stop::Receiver => return self.answer(index, around),
                Stop::Sender => return,
            };
            self.pass(index, hop, around);
            if usize::from(hop) + 1 >= self.spec.ports.len() {
                self.missing -= self.trains[index].bytes;
                self.trains[index].next = Stop::Receiver;
                // Nothing waits for the last acknowledgements, so they need no event.
                if self.missing == 0 {
                    return self.answer(index, around);
                }
            }
        }
    }

    /// A train joins the queue of a line. Its first segment goes on without waiting for its last one.
    fn pass(&mut self, index: usize, hop: u16, around: &mut Around<'_>) {
        let Some(&id) = self.spec.ports.get(usize::from(hop)) else { return };
        let (now, segment, train) = (around.now, self.spec.way.segment, &mut self.trains[index]);
        let (port, is_card) = (&mut around.ports[id.0 as usize], hop == 0 && self.in_card > 0);
        // A card holds its senders back instead of dropping.
        let room = if is_card {
            f64::INFINITY
        } else {
            port.room(now, around.settings.queue, self.loads.bytes(id, QUEUE_MIN * segment))
                / self.loads.at(id)
        };
        if room < train.bytes as f64 {
            // A segment passes in any case, so that no message needs time-outs to end.
            let dropped = train.bytes.saturating_sub((room as u64 / segment).max(1) * segment);
            (train.bytes, train.lost) = (train.bytes - dropped, train.lost + dropped);
            train.is_told &= dropped == 0;
        }
        let passage = port.pass(now, self.loads.bytes(id, train.bytes), around.settings.burst);
        (train.at, train.next) = (passage.start, Stop::Line(hop + 1));
        train.waited += passage.start.since(now);
        self.end = self.end.max(passage.end);
        if is_card {
            let before = std::mem::replace(&mut self.leaves_card, passage.end);
            let early = passage.end.since(passage.start).scale(LEFT_IN_CARD);
            self.ready = self.ready.max(Time(before.0.saturating_sub(early.0)));
        }
    }

    /// The receiver has the first segments of a train, and their acknowledgements join the queues of the way back.
    fn answer(&mut self, index: usize, around: &mut Around<'_>) {
        let (now, way, is_last) = (around.now, &self.spec.way, index + 1 == self.trains.len());
        let train = &mut self.trains[index];
        let mut waits = Span::ZERO;
        for port in &way.back {
            let bytes = self.loads.bytes(*port, train.bytes);
            let port = &mut around.ports[port.0 as usize];
            if !port.is_stopped() {
                waits = waits.max(port.short_wait(now));
                port.pass(now, (bytes as f64 * ACKNOWLEDGED) as u64, 0);
            }
        }
        train.waited += waits;
        (train.at, train.next) = (train.at + waits + self.trip, Stop::Sender);
        if train.lost > 0 && !train.is_told && is_last && (self.left == 0 || train.bytes == 0) {
            // No acknowledgement tells of a loss at the end: a probe does (RFC 8985, section 7.2), much later for a single segment,
            // whose acknowledgement the receiver may be holding back.
            let held = if train.bytes + train.lost <= way.segment { TIMEOUT_ABOVE } else { Span::ZERO };
            train.at = self.end.max(now) + (self.trip + train.waited).times(2) + held;
        }
    }

    /// The sender learns what became of its oldest train.
    pub(super) fn acknowledge(&mut self, around: &mut Around<'_>) {
        let (train, way) = (self.trains.remove(0), &self.spec.way);
        self.left += train.lost;
        around.window.acknowledged(&Report {
            at: train.at.min(around.now),
            trip: self.trip + train.waited,
            segments: (train.bytes + train.lost).div_ceil(way.segment),
            flying: train.flying.into(),
            lost: train.lost > 0,
            is_limited: self.left > 0,
            gap: self.gap,
            burst: if train.waited == Span::ZERO { around.settings.burst / way.segment } else { 0 },
        });
    }
}
