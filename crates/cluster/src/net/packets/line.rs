//! A line with its queue: first in, first out, store and forward.

use super::Packet;
use crate::net::pace::Bits;
use hcddl_domain::{Span, Time};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// See the module.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Line {
    /// Bytes per second; zero while nothing moves.
    capacity: Bits,
    queue: VecDeque<Packet>,
    bytes: u64,
    /// Bytes that it had the time to send by `since`: a part of the first packet, or a shaper's tokens.
    credit: Bits,
    since: Time,
}

impl Line {
    pub(super) fn new(capacity: f64, burst: u64) -> Self {
        let (capacity, credit) = (Bits(capacity), Bits(burst as f64));
        Self { capacity, queue: VecDeque::new(), bytes: 0, credit, since: Time::ZERO }
    }

    fn earn(&mut self, now: Time) {
        if now > self.since {
            self.credit.0 += now.since(self.since).seconds() * self.capacity.0;
            self.since = now;
        }
    }

    /// When so many bytes from the front will have left.
    fn through(&self, bytes: u64) -> Option<Time> {
        let seconds = (bytes as f64 - self.credit.0).max(0.0) / self.capacity.0;
        (self.capacity.0 > 0.0).then(|| self.since + Span::from_seconds(seconds))
    }

    /// When the first packet leaves.
    pub(super) fn due(&self) -> Option<Time> {
        self.through(self.queue.front()?.bytes.into())
    }

    /// How long a packet that comes now waits.
    pub(super) fn wait(&self, now: Time) -> Span {
        self.through(self.bytes).map_or(Span::ZERO, |free| free.max(now).since(now))
    }

    /// Whether it holds what passes in `time`, and `least` bytes. A line that stands still drops nothing, since its senders
    /// would try again for ever; their windows bound what waits.
    pub(super) fn is_full(&self, time: Span, least: u64) -> bool {
        self.bytes >= least && self.capacity.0 > 0.0 && self.bytes as f64 > time.seconds() * self.capacity.0
    }

    /// Takes a packet in; returns whether it is the first. An idle line has saved up `burst` bytes at most.
    pub(super) fn push(&mut self, now: Time, packet: Packet, burst: u64) -> bool {
        let was_idle = self.queue.is_empty();
        if was_idle {
            self.earn(now);
            self.credit.0 = self.credit.0.min(burst as f64);
        }
        self.bytes += u64::from(packet.bytes);
        self.queue.push_back(packet);
        was_idle
    }

    /// The first packet, if it is due.
    pub(super) fn pop(&mut self, now: Time) -> Option<Packet> {
        self.due().filter(|due| *due <= now)?;
        let packet = self.queue.pop_front()?;
        self.earn(now);
        self.credit.0 = (self.credit.0 - f64::from(packet.bytes)).max(0.0);
        self.bytes -= u64::from(packet.bytes);
        Some(packet)
    }

    pub(super) fn set_capacity(&mut self, now: Time, capacity: f64) {
        self.earn(now);
        self.capacity = Bits(capacity);
    }
}
