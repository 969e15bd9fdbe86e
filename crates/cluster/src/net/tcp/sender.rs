//! What a sender of Linux keeps track of beside its window: round trips, how much of the window it uses, how large its buffers are.

use super::cubic::Cubic;
use hcddl_domain::Span;
use serde::{Deserialize, Serialize};

/// The least that a time-out is above the round trip (`TCP_RTO_MIN`), which is four deviations.
pub(super) const TIMEOUT_ABOVE: Span = Span::from_millis(200);
const DEVIATION_LEAST: Span = Span(TIMEOUT_ABOVE.0 / 4);
/// Segments of the largest buffer that a card is handed, 64 KiB.
const BUFFER: u64 = 45;

/// The estimator of round trips (RFC 6298), as Linux has changed it (`tcp_rtt_estimator`): the time-out follows the largest
/// deviation of a round, and falls slowly. It decides whether a pause between two messages shrinks the window.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(in crate::net) struct RoundTrips {
    pub smoothed: Span,
    /// The mean deviation, its largest value in this round, and what the time-out counts with.
    deviation: Span,
    largest: Span,
    variation: Span,
}

impl RoundTrips {
    /// After a handshake that took `trip`.
    pub(in crate::net) fn new(trip: Span) -> Self {
        let deviation = Span(trip.0 / 2);
        let variation = deviation.max(DEVIATION_LEAST);
        Self { smoothed: trip, deviation, largest: variation, variation }
    }

    pub(in crate::net) fn measured(&mut self, trip: Span) {
        let (off, deviation) = (trip.0.abs_diff(self.smoothed.0), self.deviation.0);
        // A falling round trip should not lengthen the time-out, so it counts less.
        let shift = if trip < self.smoothed && off > deviation { 5 } else { 2 };
        self.deviation = Span(deviation - (deviation >> shift) + (off >> shift));
        self.smoothed = Span(self.smoothed.0 - self.smoothed.0 / 8 + trip.0 / 8);
        self.largest = self.largest.max(self.deviation);
        self.variation = self.variation.max(self.largest);
    }

    /// All that was on its way when the last round ended is acknowledged.
    pub(in crate::net) fn end_round(&mut self) {
        self.variation = Span(self.variation.0 - (self.variation.0 - self.largest.0) / 4);
        self.largest = DEVIATION_LEAST;
    }

    pub(in crate::net) fn timeout(&self) -> Span {
        self.smoothed + self.variation.times(4)
    }
}

/// How much of the window was used in the round that ends with the segment `until`; one that is not used does not grow (RFC 7661).
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(in crate::net) struct Use {
    until: u64,
    most: u32,
    pub was_full: bool,
}

impl Use {
    /// So many segments are on their way behind the `acked` ones, since some were sent or the window `is_full`.
    pub(in crate::net) fn note(&mut self, acked: u64, flying: u64, is_full: bool) {
        if is_full || acked >= self.until || (!self.was_full && flying > self.most.into()) {
            *self = Self { until: acked + flying, most: flying as u32, was_full: is_full };
        }
    }

    /// Slow start goes on to twice what is used (`tcp_is_cwnd_limited`).
    pub(in crate::net) fn allows(&self, cubic: &Cubic) -> u64 {
        match (self.was_full, cubic.is_in_slow_start()) {
            (true, _) => u64::MAX,
            (false, true) => (2 * u64::from(self.most)).min(cubic.threshold).saturating_sub(cubic.window),
            (false, false) => 0,
        }
    }
}

/// Segments of a millisecond at the rate that Linux derives from the window (`tcp_pacing_ss_ratio`, `tcp_pacing_ca_ratio`).
pub(in crate::net) fn in_a_millisecond(cubic: &Cubic, trips: &RoundTrips) -> u64 {
    let Cubic { window, threshold, .. } = *cubic;
    window * if window < threshold / 2 { 2_000_000 } else { 1_200_000 } / trips.smoothed.0.max(1)
}

/// Segments of a full buffer: those of a millisecond, and where round trips are short 64 KiB more, half as much for each half of a
/// millisecond (`tcp_tso_autosize`).
pub(in crate::net) fn buffer(in_a_millisecond: u64, round_trip: Span) -> u64 {
    (in_a_millisecond + (BUFFER >> (round_trip.0 / 512_000).min(63))).clamp(2, BUFFER)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_out_remembers_a_jump_of_the_round_trip() {
        let mut trips = RoundTrips::new(Span::from_millis(20));
        assert_eq!(trips.timeout(), Span::from_millis(220));
        (0..100).for_each(|_| trips.measured(Span::from_millis(320)));
        trips.end_round();
        assert!(trips.timeout() > Span::from_millis(900), "{trips:?}");
        (0..30).for_each(|_| trips.end_round());
        assert!(trips.timeout() < Span::from_millis(521), "{trips:?}");
    }
}
