//! A line as a queue: first in, first out, with a bound.

use crate::net::pace::Bits;
use hcddl_domain::{Span, Time};
use serde::{Deserialize, Serialize};

/// See the module.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Port {
    /// Bytes per second.
    capacity: Bits,
    /// When everything that was sent so far has left.
    free: Time,
    /// While nothing moves: since when, and the capacity before.
    stopped: Option<Box<(Time, Bits)>>,
    /// Where messages begin: bytes that their senders have in the queue at most; the rest of a window waits in the socket.
    in_card: u64,
}

/// What became of a train of segments.
pub(super) struct Passage {
    /// When its first segment leaves the queue, and its last one.
    pub start: Time,
    pub end: Time,
}

impl Port {
    pub(super) fn new(capacity: f64) -> Self {
        let stopped = (capacity <= 0.0).then(|| Box::new((Time::ZERO, Bits(1.0))));
        Self { capacity: Bits(capacity), free: Time::ZERO, stopped, in_card: 0 }
    }

    pub(super) fn capacity(&self) -> f64 {
        self.capacity.0
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.stopped.is_some()
    }

    /// How long a train that comes now waits.
    pub(super) fn wait(&self, now: Time) -> Span {
        self.free.max(now).since(now)
    }

    /// How long a few bytes of another connection wait that come now.
    pub(super) fn short_wait(&self, now: Time) -> Span {
        let wait = self.wait(now);
        if self.in_card == 0 { wait } else { wait.min(self.busy(self.in_card)) }
    }

    /// A message begins here whose sender has so many bytes in the queue at most.
    pub(super) fn begins(&mut self, in_card: u64) {
        self.in_card += in_card;
    }

    /// That message is over.
    pub(super) fn is_over(&mut self, in_card: u64) {
        self.in_card -= in_card;
    }

    /// Bytes of a train that fit into a queue of this length, and of so many bytes at `least`. It drains as the train comes in.
    pub(super) fn room(&self, now: Time, queue: Span, least: u64) -> f64 {
        let seconds = self.wait(now).seconds();
        let waiting = if seconds == 0.0 { 0.0 } else { seconds * self.capacity.0 };
        2.0 * ((queue.seconds() * self.capacity.0).max(least as f64) - waiting)
    }

    /// How long so many bytes keep it busy.
    pub(super) fn busy(&self, bytes: u64) -> Span {
        Span::from_seconds(bytes as f64 / self.capacity.0)
    }

    /// Takes bytes in. A shaper lets `burst` bytes pass at once when it has been idle (a token bucket).
    pub(super) fn pass(&mut self, now: Time, bytes: u64, burst: u64) -> Passage {
        let credit = if burst == 0 { Span::ZERO } else { self.busy(burst) };
        let earliest = Time(now.0.saturating_sub(credit.0));
        let start = self.free.max(earliest);
        self.free = start + self.busy(bytes);
        Passage { start: start.max(now), end: self.free.max(now) }
    }

    /// Takes back what has not left of a train of so many bytes that would have left at `end`, if nothing came after it.
    pub(super) fn take_back(&mut self, now: Time, end: Time, bytes: u64) {
        if self.free == end && self.stopped.is_none() {
            self.free = now.max(Time(end.0.saturating_sub(self.busy(bytes).0)));
        }
    }

    /// Changes the capacity; returns what that does to those who wait. While it is zero their time stands still.
    pub(super) fn set_capacity(&mut self, now: Time, capacity: f64) -> Stretch {
        let (since, before) = self.stopped.take().map_or((now, self.capacity), |stopped| *stopped);
        let queue = self.wait(since);
        self.capacity = Bits(capacity);
        if capacity <= 0.0 {
            self.stopped = Some(Box::new((since, before)));
            return Stretch { queue, factor: 1.0 };
        }
        let factor = before.0 / capacity;
        let stretch = Stretch { queue, factor: if factor.is_nan() { 1.0 } else { factor } };
        self.free = now + stretch.of(queue);
        stretch
    }
}

/// How a change of capacity moves what waits.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stretch {
    queue: Span,
    factor: f64,
}

impl Stretch {
    /// How far ahead a moment lies after the change.
    pub(super) fn of(self, ahead: Span) -> Span {
        let inside = ahead.min(self.queue);
        inside.scale(self.factor) + Span(ahead.0 - inside.0)
    }
}
