//! The sending end of a connection: what is on its way, and how much more may go.
//!
//! Packets are numbered as they are sent, retransmissions too, and none overtakes another. So an acknowledgement tells the
//! fate of all packets before it, as selective acknowledgements with RACK do (RFC 8985).

use crate::net::tcp::cubic::Cubic;
use crate::net::tcp::sender::{RoundTrips, Use, buffer, in_a_millisecond};
use hcddl_domain::{Span, Time};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// The longest time-out (`TCP_RTO_MAX` of Linux).
const TIMEOUT_MOST: Span = Span::from_millis(120_000);
/// For so long after the last buffer the next one waits for room to be larger (`tcp_tso_should_defer`).
const DEFERRED: Span = Span::from_millis(1);
/// Bytes of memory: the payload of a segment, and what each buffer takes beside it (`ss -m` shows 2,280 for a queued segment).
const PAYLOAD: u64 = 1448;
const OVERHEAD: u64 = 832;

/// A segment that is not acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Segment {
    /// Which message of the connection it belongs to.
    pub message: u64,
    pub bytes: u32,
    pub sent: Time,
    pub is_dropped: bool,
}

/// Proportional rate reduction (RFC 6937), until the packets before `until` are acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct Recovery {
    until: u64,
    /// The window and the number of the next packet when it began; segments that have arrived since.
    window: u64,
    from: u64,
    arrived: u64,
}

/// See the module.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Sender {
    cubic: Cubic,
    /// From the packet with the number `acked` on.
    flight: VecDeque<Segment>,
    acked: u64,
    /// Of these: how many were dropped, how many wait in its own card, and the number with which the last buffer began.
    dropped: u64,
    pub in_card: u64,
    last_buffer: u64,
    used: Use,
    recovery: Option<Recovery>,
    /// Probes and time-outs since the last acknowledgement.
    silences: u32,
    /// The round trip without queues, the measured ones, and the packet with which this round of them ends.
    base: Span,
    trips: RoundTrips,
    round_until: u64,
    last_sent: Time,
}

impl Sender {
    /// After a handshake and a greeting that took `base`, which HyStart remembers as the round trip without queues.
    pub(super) fn new(now: Time, base: Span) -> Self {
        let mut cubic = Cubic::new();
        cubic.shortest = base;
        Self {
            cubic,
            flight: VecDeque::new(),
            acked: 0,
            dropped: 0,
            in_card: 0,
            last_buffer: 0,
            used: Use::default(),
            recovery: None,
            silences: 0,
            base,
            trips: RoundTrips::new(base),
            round_until: 0,
            last_sent: now,
        }
    }

    fn flying(&self) -> u64 {
        self.flight.len() as u64
    }

    #[cfg(test)]
    pub(super) fn threshold(&self) -> u64 {
        self.cubic.threshold
    }

    /// The number of the next packet.
    pub(super) fn next(&self) -> u64 {
        self.acked + self.flying()
    }

    /// The program has written a message.
    pub(super) fn wake(&mut self, now: Time) {
        if self.flight.is_empty() {
            self.cubic.wake(now, now.since(self.last_sent), self.trips.timeout());
            self.last_sent = now;
        }
    }

    /// How many of so many waiting segments go now as one buffer; each is then told to [`Sender::send`].
    pub(super) fn buffer(&mut self, now: Time, waiting: u64) -> u64 {
        let (window, flying) = (self.cubic.window, self.flying());
        let room = window.saturating_sub(flying);
        let in_a_millisecond = in_a_millisecond(&self.cubic, &self.trips);
        let full = buffer(in_a_millisecond, self.base);
        let segments = waiting.min(room).min(full).min((window / 2).max(1));
        let is_small = room < full.min(window / 3).min(waiting);
        let defers = is_small && self.recovery.is_none() && now.since(self.last_sent) <= DEFERRED;
        // TCP small queues: the card holds as much memory as two such buffers take, or a millisecond (`tcp_small_queue_check`).
        let allowed = (2 * (segments * PAYLOAD + OVERHEAD)).max(in_a_millisecond * PAYLOAD);
        let is_throttled = self.in_card * (PAYLOAD + OVERHEAD) > allowed && self.last_buffer > self.acked;
        let segments = if defers || is_throttled { 0 } else { segments };
        let is_full = defers || flying + segments >= window;
        if is_full || segments > 0 {
            self.used.note(self.acked, flying + segments, is_full);
        }
        if segments > 0 {
            (self.last_buffer, self.last_sent) = (self.next(), now);
        }
        segments
    }

    /// Returns the number of its packet.
    pub(super) fn send(&mut self, segment: Segment) -> u64 {
        self.flight.push_back(segment);
        self.next() - 1
    }

    pub(super) fn segment(&self, number: u64) -> Segment {
        self.flight[(number - self.acked) as usize]
    }

    /// The packet will never arrive, which the sender has yet to find out.
    pub(super) fn drop(&mut self, number: u64) {
        self.flight[(number - self.acked) as usize].is_dropped = true;
        self.dropped += 1;
    }

    /// Takes the packets before `until` off the way; returns how many had arrived, and when the first of those was sent.
    fn settle(&mut self, until: u64, mut again: impl FnMut(Segment)) -> (u64, Option<Time>) {
        let (next, mut arrived, mut first, mut lost) = (self.next(), 0, None, 0);
        for segment in self.flight.drain(..(until - self.acked) as usize) {
            if segment.is_dropped {
                lost += 1;
                again(segment);
            } else {
                arrived += 1;
                first.get_or_insert(segment.sent);
            }
        }
        (self.acked, self.dropped) = (until, self.dropped - lost);
        if lost > 0 {
            let recovery = self.recovery.get_or_insert_with(|| {
                self.cubic.loss();
                Recovery { until: 0, window: self.cubic.window, from: next, arrived: 0 }
            });
            recovery.until = next + 1;
        }
        (arrived, first)
    }

    /// The packets before `until` are acknowledged. Those that were dropped are handed to `again`.
    pub(super) fn acknowledged(&mut self, now: Time, until: u64, again: impl FnMut(Segment)) {
        // When the latency falls, a later acknowledgement overtakes this one.
        if until < self.acked {
            return;
        }
        let (arrived, Some(sent)) = self.settle(until, again) else { return };
        let (trip, next, flying) = (now.since(sent), self.next(), self.flying());
        self.silences = 0;
        self.trips.measured(trip);
        if until > self.round_until {
            self.trips.end_round();
            self.round_until = next;
        }
        self.cubic.count_round(now, until, next);
        self.cubic.measured(now, trip, until, next);
        let threshold = self.cubic.threshold;
        if self.recovery.take_if(|recovery| until >= recovery.until).is_some() {
            self.cubic.window = threshold;
        }
        if let Some(recovery) = &mut self.recovery {
            recovery.arrived += arrived;
            let sent = next - recovery.from;
            let more = if flying > threshold {
                (recovery.arrived * threshold).div_ceil(recovery.window).saturating_sub(sent)
            } else {
                recovery.arrived.saturating_sub(sent).max(arrived).min(threshold - flying)
            };
            self.cubic.window = flying + more.max(u64::from(sent == 0));
        } else if self.used.allows(&self.cubic) > 0 {
            self.cubic.grow(now, arrived);
        }
    }

    /// How long it waits if no acknowledgement is going to come: two round trips for a probe, longer for a single segment,
    /// which the receiver might be slow to acknowledge (RFC 8985, section 7.2); then time-outs that double.
    pub(super) fn patience(&self) -> Option<Span> {
        (self.dropped > 0 && self.dropped == self.flying()).then(|| match self.silences {
            0 if self.recovery.is_none() && self.dropped > 1 => {
                self.trips.smoothed.times(2).min(self.trips.timeout())
            }
            silences => self.trips.timeout().times(1 << silences.saturating_sub(1).min(10)).min(TIMEOUT_MOST),
        })
    }

    /// That time is over: a single segment may go.
    pub(super) fn give_up(&mut self, again: impl FnMut(Segment)) {
        let is_probe = self.silences == 0 && self.recovery.is_none();
        let threshold = self.cubic.threshold;
        self.settle(self.next(), again);
        self.cubic.window = 1;
        if self.silences > 0 {
            // One silence lowers the threshold once (RFC 5681, section 3.1).
            self.cubic.threshold = threshold;
        }
        if !is_probe {
            self.recovery = None;
            self.cubic.time_out();
        }
        self.silences += 1;
    }
}
