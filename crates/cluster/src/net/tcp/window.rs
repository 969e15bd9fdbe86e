//! The sending end of a connection: how many segments may be on their way, by what became of the trains before.

use super::Congestion;
use super::bbr::Bbr;
use super::cubic::Cubic;
use super::sender::{RoundTrips, Use, buffer, in_a_millisecond};
use hcddl_domain::{Span, Stream, Time};
use serde::{Deserialize, Serialize};

/// Acknowledgements of a train whose round trips are measured: after so many the estimator has forgotten the others.
const SAMPLES: u64 = 16;
/// So many segments of a new connection are acknowledged one by one, while the receiver opens its window; later ones in pairs.
/// The kernel's first slow start ends at 49 or 89 segments, which is nine single acknowledgements into a round.
pub(in crate::net) const OPENING: u64 = 128;

/// What a train met.
pub(super) struct Report {
    /// When its first acknowledgement comes, and how long after it was sent.
    pub at: Time,
    pub trip: Span,
    /// Its segments, and all that were on their way once it was sent.
    pub segments: u64,
    pub flying: u64,
    /// Whether some of it was dropped.
    pub lost: bool,
    /// Whether its message has more to send.
    pub is_limited: bool,
    /// How long a segment keeps the narrowest line busy.
    pub gap: Span,
    /// Its first segments, which a shaper let pass at once.
    pub burst: u64,
}

impl Report {
    /// How long after the first one the acknowledgement of a segment comes.
    pub fn delay(&self, segment: u64) -> Span {
        self.gap.times(segment.saturating_sub(self.burst))
    }
}

/// See the module.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Window {
    control: Control,
    trips: RoundTrips,
    used: Use,
    /// Segments so far, those sent again included: that were sent, and that are acknowledged or known to be lost.
    sent: u64,
    acked: u64,
    /// The segments with which this round ends, and with which a recovery from loss does.
    round_until: u64,
    recovers_until: u64,
    last_sent: Time,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Control {
    Cubic(Cubic),
    Bbr(Box<Bbr>),
}

impl Window {
    /// Of a new connection whose handshake took `round_trip`.
    pub(super) fn new(congestion: Congestion, now: Time, round_trip: Span, seed: u64, key: u64) -> Self {
        let control = match congestion {
            Congestion::Cubic => Control::Cubic(Cubic::new()),
            Congestion::Bbr => Control::Bbr(Box::new(Bbr::new(&mut Stream::new(seed, "tcp", key, 0)))),
        };
        let (trips, used) = (RoundTrips::new(round_trip), Use::default());
        Self { control, trips, used, sent: 0, acked: 0, round_until: 0, recovers_until: 0, last_sent: now }
    }

    /// How many segments may be on their way.
    pub(super) fn segments(&self) -> u64 {
        match &self.control {
            Control::Cubic(cubic) => cubic.window,
            Control::Bbr(bbr) => bbr.segments(),
        }
    }

    /// How many are.
    pub(super) fn flying(&self) -> u64 {
        self.sent - self.acked
    }

    /// Segments of a full train. Linux keeps two buffers on their way at least (`tcp_cwnd_test`); BBR fills half of its window.
    pub(super) fn train(&self) -> u64 {
        self.segments() / if matches!(self.control, Control::Bbr(_)) { 4 } else { 2 }
    }

    /// Segments that its card is handed at once.
    pub(super) fn buffer(&self, round_trip: Span) -> u64 {
        let in_a_millisecond = match &self.control {
            Control::Cubic(cubic) => in_a_millisecond(cubic, &self.trips),
            Control::Bbr(bbr) => return bbr.burst() as u64,
        };
        buffer(in_a_millisecond, round_trip)
    }

    /// A new message begins.
    pub(super) fn wake(&mut self, now: Time) {
        match &mut self.control {
            Control::Cubic(cubic) => cubic.wake(now, now.since(self.last_sent), self.trips.timeout()),
            Control::Bbr(bbr) => bbr.wake(),
        }
    }

    /// So many segments go. Returns how long the sender takes for them, if it paces them.
    pub(super) fn send(&mut self, now: Time, segments: u64) -> Span {
        (self.sent, self.last_sent) = (self.sent + segments, now);
        self.used.note(self.acked, self.flying(), self.flying() >= self.segments());
        match &self.control {
            Control::Cubic(_) => Span::ZERO,
            Control::Bbr(bbr) => bbr.sends(segments as f64),
        }
    }

    /// The window keeps the sender from sending more.
    pub(super) fn hold_back(&mut self) {
        self.used.note(self.acked, self.flying(), true);
    }

    /// A message is over; what is still on its way is given up.
    pub(super) fn rest(&mut self) {
        self.acked = self.sent;
        if let Control::Cubic(cubic) = &mut self.control {
            cubic.rest();
        }
    }

    /// The oldest train is acknowledged.
    pub(super) fn acknowledged(&mut self, report: &Report) {
        let (first, segments) = (self.acked, report.segments);
        let acks = if first < OPENING { segments } else { segments.div_ceil(2) }.min(SAMPLES);
        let apart = report.delay(segments).0 / acks;
        (0..acks).for_each(|ack| self.trips.measured(report.trip + Span(apart * ack)));
        self.acked += segments;
        let ends_round = self.acked > self.round_until;
        if ends_round {
            self.trips.end_round();
            self.round_until = self.sent;
        }
        let cubic = match &mut self.control {
            Control::Cubic(cubic) => cubic,
            Control::Bbr(bbr) => return bbr.acknowledged(report, ends_round),
        };
        if first < self.recovers_until {
            return;
        }
        if report.lost {
            cubic.loss();
            (cubic.window, self.recovers_until) = (cubic.threshold, self.sent);
            return;
        }
        let mut done = 0;
        // HyStart looks at each acknowledgement.
        while done < segments && cubic.is_near_its_end(segments) && self.used.allows(cubic) > 0 {
            let delay = report.delay(done);
            done += 1;
            // Each one before it has let two segments go.
            let sent = self.sent + 2 * done * u64::from(report.is_limited);
            cubic.measured(report.at + delay, report.trip + delay, first + done, sent);
            cubic.grow(report.at, 1);
        }
        cubic.shortest = cubic.shortest.min(report.trip);
        cubic.grow(report.at, (segments - done).min(self.used.allows(cubic)));
    }
}
