//! BBR: a connection sends as fast as its data arrives, and keeps little more on its way than that takes, whatever gets
//! lost (N. Cardwell and others: BBR, congestion-based congestion control, ACM Queue 14, 2016). This is version 1, with the
//! constants of Linux (`net/ipv4/tcp_bbr.c`).

use super::window::Report;
use hcddl_domain::{Span, Stream, Time};
use serde::{Deserialize, Serialize};

/// Segments of a new connection's first window (RFC 6928), and of the least one (`bbr_cwnd_min_target`).
const INITIAL: f32 = 10.0;
const LEAST: f32 = 4.0;
/// The rate is the highest of so many rounds (`bbr_bw_rtts`).
const ROUNDS: usize = 10;
/// Start-up is over when the rate has not grown by a quarter in three rounds (`bbr_full_bw_thresh`, `bbr_full_bw_cnt`).
const GROWTH: f32 = 1.25;
const FLAT_ROUNDS: u8 = 3;
/// How fast start-up sends, and how much it lets be on its way: enough to double (`bbr_high_gain`).
const HIGH: f32 = 2885.0 / 1000.0;
/// What it sends then, until the queue that it has made is gone (`bbr_drain_gain`).
const DRAIN: f32 = 88.0 / 256.0;
/// What it sends after that, in turn, of the rate that arrives: more, to see whether there is room; less, to drain what that
/// made; and as much (`bbr_pacing_gain`).
const TURNS: [f32; 8] = [1.25, 0.75, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0];
/// A hundredth less than arrives, so that queues drain (`bbr_pacing_margin_percent`).
const MARGIN: f32 = 0.99;
/// What may be on its way: so many times the rate for the shortest round trip (`bbr_cwnd_gain`), and three bursts.
const GAIN: f32 = 2.0;
/// Acknowledgements that come at once, more than the rate lets expect, are allowed for: as many as came in the last five to ten
/// rounds (`bbr_extra_acked_win_rtts`), at most what the rate sends in so long (`bbr_extra_acked_max_us`).
const AT_ONCE_ROUNDS: u32 = 5;
const AT_ONCE_MOST: f32 = 0.1;
/// The shortest round trip counts for so long (`bbr_min_rtt_win_sec`); then it is measured anew, with next to nothing on
/// the way for at least so long (`bbr_probe_rtt_mode_ms`).
const FRESH: Span = Span::from_millis(10_000);
const MEASURED: Span = Span::from_millis(200);
/// Segments per second, where nothing limits these.
const FASTEST: f32 = 1e12;

/// See the module. Rates are in segments per second.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Bbr {
    phase: Phase,
    /// Those of the last rounds that were limited by the way and not by what there was to send.
    rates: [f32; ROUNDS],
    rounds: u32,
    /// Segments acknowledged at once, in this window of [`AT_ONCE_ROUNDS`] and in the one before; and the rounds of this one.
    at_once: [f32; 2],
    in_window: u32,
    /// What a round has to exceed in start-up, and how many have not.
    to_exceed: f32,
    flat: u8,
    /// The window of start-up.
    window: f32,
    /// The shortest round trip, and when it was met.
    shortest: Span,
    met: Time,
    /// Whether nothing was on its way when this message began.
    was_idle: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Phase {
    /// The window doubles in each round. It will go on with this turn.
    StartUp(u8),
    Drain(u8),
    /// One of [`TURNS`].
    Turn(u8),
    /// The shortest round trip is measured, until then.
    Measure(u8, Time),
}

impl Bbr {
    /// Of a new connection.
    pub(super) fn new(stream: &mut Stream) -> Self {
        // Any turn but the one that drains, so that connections do not ask for more at once.
        let turn = (stream.uniform() * 7.0) as u8;
        Self {
            phase: Phase::StartUp((2 + turn) % TURNS.len() as u8),
            rates: [0.0; ROUNDS],
            rounds: 0,
            at_once: [0.0; 2],
            in_window: 0,
            to_exceed: 0.0,
            flat: 0,
            window: INITIAL,
            shortest: Span(u64::MAX),
            met: Time::ZERO,
            was_idle: true,
        }
    }

    fn rate(&self) -> f32 {
        self.rates.iter().copied().fold(0.0, f32::max)
    }

    /// Segments that Linux hands a card at once: what it sends in a millisecond.
    pub(super) fn burst(&self) -> f32 {
        (self.rate() / 1000.0).clamp(2.0, 44.0)
    }

    /// What may be on its way.
    fn most(&self, gain: f32) -> f32 {
        let rate = self.rate();
        let at_once = self.at_once[0].max(self.at_once[1]).min(AT_ONCE_MOST * rate);
        gain * rate * self.shortest.seconds() as f32 + at_once + 3.0 * self.burst()
    }

    /// The rate at which it sends.
    fn pace(&self) -> f32 {
        let gain = match self.phase {
            Phase::StartUp(_) => HIGH,
            Phase::Drain(_) => DRAIN,
            Phase::Turn(turn) => TURNS[usize::from(turn)],
            Phase::Measure(..) => 1.0,
        };
        gain * MARGIN * self.rate()
    }

    /// How many segments may be on their way.
    pub(super) fn segments(&self) -> u64 {
        let segments = match self.phase {
            Phase::StartUp(_) => self.window,
            Phase::Drain(_) | Phase::Turn(_) => self.most(GAIN),
            Phase::Measure(..) => LEAST,
        };
        segments.max(LEAST).ceil() as u64
    }

    /// How long it takes to send so many.
    pub(super) fn sends(&self, segments: f64) -> Span {
        let pace = f64::from(self.pace());
        if pace > 0.0 { Span::from_seconds(segments / pace) } else { Span::ZERO }
    }

    /// A new message begins. What was learned stays, however long ago.
    pub(super) fn wake(&mut self) {
        self.was_idle = true;
    }

    /// A train is acknowledged, perhaps the first of a round.
    pub(super) fn acknowledged(&mut self, report: &Report, ends_round: bool) {
        let (now, trip, acked) = (report.at, report.trip, report.segments as f32);
        // Little's law, for the segment in the middle of the train.
        let took = (trip + Span(report.delay(report.segments).0 / 2)).max(report.delay(report.flying));
        let rate = ((report.flying as f64 / took.seconds()) as f32).min(FASTEST);
        if report.is_limited || rate >= self.rate() {
            if ends_round {
                self.rounds = self.rounds.wrapping_add(1);
                self.rates[self.rounds as usize % ROUNDS] = 0.0;
            }
            let best = &mut self.rates[self.rounds as usize % ROUNDS];
            *best = best.max(rate);
        }
        self.count_at_once(report, ends_round);
        let was_idle = std::mem::take(&mut self.was_idle);
        let is_old = now > self.met + FRESH;
        if trip < self.shortest || is_old {
            (self.shortest, self.met) = (trip, now);
        }
        if matches!(self.phase, Phase::StartUp(_)) && self.window < self.most(HIGH) {
            self.window += acked;
        }
        self.phase = match self.phase {
            Phase::Turn(turn) if is_old && !was_idle => Phase::Measure(turn, now + MEASURED),
            Phase::Measure(turn, until) if now >= until => Phase::Turn(turn),
            Phase::StartUp(turn) if ends_round && report.is_limited => self.start_up(turn),
            Phase::Drain(turn) if ends_round => Phase::Turn(turn),
            Phase::Turn(turn) if ends_round => Phase::Turn((turn + 1) % TURNS.len() as u8),
            phase => phase,
        };
    }

    /// What has waited behind others comes as fast as the line passes it, and not at this connection's own rate.
    fn count_at_once(&mut self, report: &Report, ends_round: bool) {
        self.in_window += u32::from(ends_round);
        if self.in_window == AT_ONCE_ROUNDS {
            (self.at_once, self.in_window) = ([0.0, self.at_once[0]], 0);
        }
        let (acked, busy) = (report.segments as f32, report.gap.times(report.segments).seconds() as f32);
        let more = (acked - self.rate() * busy).max(2.0).min(self.segments() as f32);
        self.at_once[0] = self.at_once[0].max(more);
    }

    fn start_up(&mut self, turn: u8) -> Phase {
        let rate = self.rate();
        if rate >= GROWTH * self.to_exceed {
            (self.to_exceed, self.flat) = (rate, 0);
            return Phase::StartUp(turn);
        }
        self.flat += 1;
        if self.flat < FLAT_ROUNDS { Phase::StartUp(turn) } else { Phase::Drain(turn) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The window after each round of 50 ms on a line of 1,000 segments per second, whose round trip is a little longer after the first.
    fn windows(rounds: u64, wakes_at: u64) -> Vec<u64> {
        let mut bbr = Bbr::new(&mut Stream::new(1, "tcp", 0, 0));
        let of = |round: u64| {
            if round == wakes_at {
                bbr.wake();
            }
            let (at, trip) =
                (Time::ZERO + Span::from_millis(50 * round), Span::from_millis(49 + round.min(1)));
            let (segments, gap) = (bbr.segments(), Span::from_millis(1));
            let report =
                Report { at, trip, segments, flying: segments, lost: false, is_limited: true, gap, burst: 0 };
            bbr.acknowledged(&report, true);
            bbr.segments()
        };
        (0..rounds).map(of).collect()
    }

    #[test]
    fn every_ten_seconds_the_window_is_emptied_to_measure_the_shortest_round_trip() {
        let emptied =
            |windows: Vec<u64>| -> Vec<usize> { (0..windows.len()).filter(|i| windows[*i] == 4).collect() };
        assert_eq!(emptied(windows(450, 0)), [201, 202, 203, 204, 402, 403, 404, 405]);
        assert_eq!(emptied(windows(450, 201)), [402, 403, 404, 405], "a pause has emptied the line already");
    }
}
