//! CUBIC (RFC 9438) for each acknowledgement, in whole segments. Slow start ends by HyStart (S. Ha, I. Rhee: Taming the
//! elephants, 2011). Constants that these leave open are those of Linux (`net/ipv4/tcp_cubic.c`).

use hcddl_domain::{Span, Time, math};
use serde::{Deserialize, Serialize};

/// The window of a new connection (RFC 6928).
pub(in crate::net) const INITIAL: u64 = 10;
/// What is left of a window after a loss, and how fast it grows, in segments per second cubed (RFC 9438, section 5).
const BETA: f64 = 0.7;
const CUBE: f64 = 0.4;
/// Segments that a socket holds, and so the most on their way: 4 MiB (`net.ipv4.tcp_wmem`).
const SOCKET: u64 = (4 << 20) / 1448;
/// Until its first loss a window grows by one for so many segments at least.
const UNTRIED: f64 = 20.0;
/// HyStart looks at windows from so many segments on, and at so many round trips of each.
const WATCHED: u64 = 16;
const SAMPLES: u32 = 8;
/// Acknowledgements that are no further apart are a train; the sender's own buffers may have delayed it by so much.
const TRAIN: Span = Span::from_millis(2);
const CUSHION: Span = Span::from_millis(1);

/// See the module.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(in crate::net) struct Cubic {
    /// Segments that may be on their way, and the window at which slow start ends.
    pub window: u64,
    pub threshold: u64,
    /// The window before the last loss; zero until there is one.
    before_loss: f64,
    /// Segments acknowledged since the window last grew.
    earned: f64,
    /// In boxes, since most connections of a large run never need them.
    curve: Option<Box<Curve>>,
    hystart: Option<Box<HyStart>>,
    /// Whether HyStart has ended a slow start.
    is_found: bool,
    pub shortest: Span,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct Curve {
    /// When it began, less the time idle since.
    epoch: Time,
    /// Where it is level, and how long after its beginning.
    level: f64,
    level_after_s: f64,
    /// What the window would be by the rule of Reno.
    reno: f64,
}

/// What was seen of the round that ends with the packet `until`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
struct HyStart {
    until: u64,
    began: Time,
    train_end: Time,
    samples: u32,
    shortest: Span,
}

impl Cubic {
    pub(in crate::net) fn new() -> Self {
        Self {
            window: INITIAL,
            threshold: u64::MAX,
            before_loss: 0.0,
            earned: 0.0,
            curve: None,
            hystart: None,
            is_found: false,
            shortest: Span(u64::MAX),
        }
    }

    pub(in crate::net) fn is_in_slow_start(&self) -> bool {
        self.window < self.threshold
    }

    /// Whether HyStart may end slow start before so many more segments are acknowledged.
    pub(in crate::net) fn is_near_its_end(&self, segments: u64) -> bool {
        self.is_in_slow_start() && !self.is_found && self.window + segments >= WATCHED
    }

    /// Nothing is on its way, so HyStart's round is over.
    pub(in crate::net) fn rest(&mut self) {
        self.hystart = None;
    }

    /// Sending goes on after a pause: the window is halved for each time-out in it (RFC 2861), and the curve stood still.
    pub(in crate::net) fn wake(&mut self, now: Time, idle: Span, timeout: Span) {
        if let Some(curve) = &mut self.curve {
            curve.epoch = (curve.epoch + idle).min(now);
        }
        if idle > timeout {
            self.threshold = self.threshold.max(self.window * 3 / 4);
            self.window = (self.window >> (idle.0 / timeout.0).min(63)).max(self.window.min(INITIAL));
        }
    }

    /// Begins HyStart's next round if `acked` of `sent` packets end the last one. Linux does so from the first acknowledgement on,
    /// also while the window is too small to be watched (`hystart_update`).
    pub(in crate::net) fn count_round(&mut self, now: Time, acked: u64, sent: u64) {
        if self.is_near_its_end(WATCHED) {
            let round = &mut **self.hystart.get_or_insert_default();
            if acked > round.until {
                *round =
                    HyStart { until: sent, began: now, train_end: now, samples: 0, shortest: Span(u64::MAX) };
            }
        }
    }

    /// A round trip was measured, when `acked` of `sent` packets were acknowledged.
    pub(in crate::net) fn measured(&mut self, now: Time, trip: Span, acked: u64, sent: u64) {
        self.shortest = self.shortest.min(trip);
        if !self.is_near_its_end(0) {
            return;
        }
        self.count_round(now, acked, sent);
        let round = &mut **self.hystart.get_or_insert_default();
        if (round.train_end..=round.train_end + TRAIN).contains(&now) {
            round.train_end = now;
        }
        round.samples += 1;
        round.shortest = round.shortest.min(trip);
        let rise = Span((self.shortest.0 / 8).clamp(4_000_000, 16_000_000));
        let fills_the_line = round.train_end.since(round.began).times(2) > self.shortest + CUSHION;
        if fills_the_line || (round.samples > SAMPLES && round.shortest > self.shortest + rise) {
            (self.threshold, self.hystart, self.is_found) = (self.window, None, true);
        }
    }

    /// So many segments of a full window have arrived.
    pub(in crate::net) fn grow(&mut self, now: Time, acked: u64) {
        let doubling = acked.min(self.threshold.saturating_sub(self.window));
        self.window = (self.window + doubling).min(SOCKET);
        if acked == doubling {
            return;
        }
        let (window, acked) = (self.window as f64, (acked - doubling) as f64);
        let curve = self.curve.get_or_insert_with(|| {
            let level = window.max(self.before_loss);
            let level_after_s = math::cbrt((level - window) / CUBE);
            Box::new(Curve { epoch: now, level, level_after_s, reno: window })
        });
        curve.reno += acked / window * 3.0 * (1.0 - BETA) / (1.0 + BETA);
        let t = (now.max(curve.epoch).since(curve.epoch) + self.shortest).seconds() - curve.level_after_s;
        let target = (curve.level + (CUBE * t * t * t).trunc()).max(curve.reno.floor());
        // Segments to be acknowledged for the window to grow by one.
        let slowest = if self.before_loss == 0.0 { UNTRIED } else { 100.0 * window };
        let price = (window / (target - window).max(0.0)).floor().clamp(2.0, slowest);
        // What was earned at a higher price buys one segment.
        self.earned = self.earned.min(price) + acked;
        let bought = (self.earned / price).floor();
        self.earned -= bought * price;
        self.window = (self.window + bought as u64).min(SOCKET);
    }

    /// Something was lost: lowers the threshold, to which recovery then brings the window.
    pub(in crate::net) fn loss(&mut self) {
        let window = self.window as f64;
        // Fast convergence: who loses before it has regained its window leaves room for others.
        self.before_loss =
            if window < self.before_loss { (window * (1.0 + BETA) / 2.0).floor() } else { window };
        (self.threshold, self.earned, self.curve) = ((self.window * 7 / 10).max(2), 0.0, None);
    }

    /// Nothing was heard for a time-out: all begins anew but for the threshold.
    pub(in crate::net) fn time_out(&mut self) {
        *self = Self { window: 1, threshold: self.threshold, ..Self::new() };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// RFC 9438, figure 1: after a loss at 100 segments the window is back there after K = cbrt(30 / .4) = 4.2 s.
    #[test]
    fn it_regains_its_window_when_the_paper_says() {
        let (mut cubic, trip) = (Cubic { window: 100, ..Cubic::new() }, Span::from_millis(200));
        cubic.loss();
        (cubic.window, cubic.shortest) = (cubic.threshold, trip);
        assert_eq!(cubic.window, 70);
        let mut now = Time::ZERO;
        while cubic.window < 99 {
            cubic.grow(now, cubic.window);
            now = now + trip;
        }
        assert!((2.6..=4.4).contains(&now.seconds()), "{now}");
    }

    #[test]
    fn an_idle_window_is_halved_for_each_time_out() {
        let after = |window, idle_ms| {
            let mut cubic = Cubic { window, threshold: 60, ..Cubic::new() };
            cubic.wake(Time::ZERO, Span::from_millis(idle_ms), Span::from_millis(250));
            (cubic.window, cubic.threshold)
        };
        assert_eq!([after(100, 249), after(100, 600), after(100, 60_000)], [(100, 60), (25, 75), (10, 75)]);
        assert_eq!(after(6, 60_000).0, 6, "a window that losses have made smaller does not grow by idling");
    }
}
