//! BBR: a connection sends as fast as its data arrives, and keeps little more on its way than that takes, whatever gets
//! lost (N. Cardwell and others: BBR, congestion-based congestion control, ACM Queue 14, 2016). This is version 1, with the
//! constants of Linux (`net/ipv4/tcp_bbr.c`).

use super::window::Round;
use crate::domain::{Span, Stream, Time};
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
    /// The window of start-up; after a loss, for one round, what arrived.
    window: f32,
    /// The shortest round trip, when it was met, and the last one.
    shortest: Span,
    met: Time,
    trip: Span,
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
    /// What was lost is sent again: as much as arrives.
    Recover(u8),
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
            trip: Span::ZERO,
            was_idle: true,
        }
    }

    fn rate(&self) -> f32 {
        self.rates.iter().copied().fold(0.0, f32::max)
    }

    /// What may be on its way.
    fn most(&self, gain: f32) -> f32 {
        let rate = self.rate();
        // Linux hands a card what it sends in a millisecond, two segments at least.
        let burst = (rate / 1000.0).clamp(2.0, 44.0);
        let at_once = self.at_once[0].max(self.at_once[1]).min(AT_ONCE_MOST * rate);
        gain * rate * self.shortest.seconds() as f32 + at_once + 3.0 * burst
    }

    /// The rate at which it sends.
    fn pace(&self) -> f32 {
        let gain = match self.phase {
            Phase::StartUp(_) => HIGH,
            Phase::Drain(_) => DRAIN,
            Phase::Turn(turn) => TURNS[usize::from(turn)],
            Phase::Recover(_) | Phase::Measure(..) => 1.0,
        };
        gain * MARGIN * self.rate()
    }

    /// How many segments may be on their way.
    pub(super) fn segments(&self) -> u64 {
        let segments = match self.phase {
            Phase::StartUp(_) | Phase::Recover(_) => self.window,
            Phase::Drain(_) | Phase::Turn(_) => {
                (self.pace() * self.trip.seconds() as f32).min(self.most(GAIN))
            }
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

    /// A round is over.
    pub(super) fn round(&mut self, round: &Round) {
        self.trip = round.base + round.waited;
        // What a shaper lets pass at once looks like a fast line.
        let at_once = if round.waited == Span::ZERO { round.acked.min(round.burst) } else { 0.0 };
        let rate = (round.acked / self.trip.max(round.train).seconds()).max(at_once / self.trip.seconds());
        let rate = (rate as f32).min(FASTEST);
        if round.limited || rate >= self.rate() {
            self.rates[self.rounds as usize % ROUNDS] = rate;
            self.rounds = self.rounds.wrapping_add(1);
        }
        self.count_at_once(round);
        let was_idle = std::mem::take(&mut self.was_idle);
        let is_old = round.now.since(self.met) > FRESH;
        if self.trip < self.shortest || is_old {
            (self.shortest, self.met) = (self.trip, round.now);
        }
        self.phase = match self.phase {
            Phase::StartUp(turn) if round.limited => self.start_up(turn, round.acked as f32),
            Phase::Measure(turn, until) if round.now < until => Phase::Measure(turn, until),
            Phase::StartUp(turn) => Phase::StartUp(turn),
            Phase::Drain(turn) | Phase::Recover(turn) | Phase::Measure(turn, _) => Phase::Turn(turn),
            Phase::Turn(turn) if is_old && !was_idle => Phase::Measure(turn, round.now + MEASURED),
            Phase::Turn(turn) if round.lost => {
                self.window = round.acked as f32;
                Phase::Recover(turn)
            }
            Phase::Turn(turn) => Phase::Turn((turn + 1) % TURNS.len() as u8),
        };
    }

    /// What has waited behind others comes as fast as the line passes it, and not at this connection's own rate.
    fn count_at_once(&mut self, round: &Round) {
        if self.in_window == AT_ONCE_ROUNDS {
            (self.at_once, self.in_window) = ([0.0, self.at_once[0]], 0);
        }
        self.in_window += 1;
        let (acked, busy) = (round.acked as f32, round.train.seconds() as f32);
        let more = (acked - self.rate() * busy).max(2.0).min(self.segments() as f32);
        self.at_once[0] = self.at_once[0].max(more);
    }

    fn start_up(&mut self, turn: u8, acked: f32) -> Phase {
        if self.window < self.most(HIGH) {
            self.window += acked;
        }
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

    const BASE: Span = Span::from_millis(40);
    /// Segments per second of the line.
    const LINE: f64 = 2_500.0;

    /// Rounds over a line of its own, with a queue as long as it takes; returns the segments of each.
    fn rounds(bbr: &mut Bbr, count: usize, lost: impl Fn(usize) -> bool) -> Vec<u64> {
        let (mut now, mut free) = (Time::ZERO + Span::from_millis(1), Time::ZERO);
        let mut sent = Vec::new();
        for i in 0..count {
            let segments = bbr.segments();
            sent.push(segments);
            let start = free.max(now);
            let train = Span::from_seconds(segments as f64 / LINE);
            free = start + train;
            let waited = start.since(now);
            now = (start + BASE).max(now + bbr.sends(segments as f64));
            let acked = segments as f64;
            let gap = Span::from_seconds(2.0 / LINE);
            bbr.round(&Round {
                now,
                acked,
                limited: true,
                lost: lost(i),
                base: BASE,
                waited,
                train,
                gap,
                burst: 0.0,
            });
        }
        sent
    }

    /// The line holds 100 segments in a round trip.
    #[test]
    fn it_finds_the_rate_of_a_line_and_keeps_it_busy_without_a_queue() {
        let mut bbr = Bbr::new(&mut Stream::new(1, "tcp", 0, 0));
        let sent = rounds(&mut bbr, 60, |_| false);
        assert_eq!(sent[..5], [10, 20, 40, 80, 160], "start-up");
        assert!((f64::from(bbr.rate()) / LINE - 1.0).abs() < 0.01, "{}", bbr.rate());
        let mean = sent[20..60].iter().sum::<u64>() as f64 / 40.0;
        assert!((95.0..105.0).contains(&mean), "{mean} segments in a round: {sent:?}");
        assert!(sent[20..].contains(&123) && sent[20..].iter().any(|n| *n < 80), "more, then less: {sent:?}");
    }

    #[test]
    fn what_gets_lost_does_not_slow_it() {
        let mut bbr = Bbr::new(&mut Stream::new(1, "tcp", 0, 0));
        let sent = rounds(&mut bbr, 60, |i| i > 20 && i % 5 == 0);
        let mean = sent[21..].iter().sum::<u64>() as f64 / 39.0;
        assert!(mean > 90.0, "{mean}: {sent:?}");
    }

    #[test]
    fn the_shortest_round_trip_is_measured_every_ten_seconds_unless_it_was_idle() {
        let mut bbr = Bbr::new(&mut Stream::new(1, "tcp", 0, 0));
        let sent = rounds(&mut bbr, 300, |_| false);
        let measured = sent[20..].iter().filter(|n| **n == 4).count();
        assert!((5..=7).contains(&measured), "200 ms of 12 s: {measured} rounds");
        let met = bbr.met;
        bbr.wake();
        let later = met + Span::from_millis(20_000);
        let round = Round {
            now: later,
            acked: 10.0,
            limited: true,
            lost: false,
            base: BASE,
            waited: Span::ZERO,
            train: Span::from_millis(4),
            gap: Span::from_micros(800),
            burst: 0.0,
        };
        bbr.round(&round);
        assert_eq!(bbr.met, later);
        assert!(bbr.segments() > 4);
    }
}
