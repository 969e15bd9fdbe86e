//! The most that reached a process in a short time, over all its connections.
//!
//! Connections that lose packets fill their line only for moments, mostly while several are in slow start. Whole messages hide those, so
//! this counts in slots of time. In the lab a line of 20 Mb/s that loses .5 % showed about half of that in its messages, and all of it here.

use std::ops::Range;
use std::time::{Duration, Instant};

/// Time whose bytes are counted together.
const SLOT: Duration = Duration::from_millis(20);
/// Slots over which a rate is taken. With fewer, jitter shows as rate (a tenth in one slot); with more, the line is seldom full throughout.
const PERIOD: usize = 10;
/// Slots that are kept: a connection tells of bytes behind a lost packet only when that has come again.
const KEPT: usize = 64;

/// Bytes by the time at which they came.
#[derive(Debug)]
pub(super) struct Arrivals {
    /// The end of the last slot.
    end: Instant,
    slots: [f64; KEPT],
    /// Bytes of the fullest period so far.
    most: f64,
}

impl Default for Arrivals {
    fn default() -> Self {
        Self { end: Instant::now(), slots: [0.0; KEPT], most: 0.0 }
    }
}

impl Arrivals {
    /// Counts bytes of one connection as if they had come evenly `during` that time.
    pub fn add(&mut self, bytes: u64, during: Range<Instant>) {
        let passed = during.end.saturating_duration_since(self.end).div_duration_f64(SLOT).ceil();
        self.end += SLOT.mul_f64(passed);
        let forgotten = (passed as usize).min(KEPT);
        self.slots[..forgotten].fill(0.0);
        self.slots.rotate_left(forgotten);
        // In slots before the end.
        let [from, to] = [during.start, during.end].map(|at| (self.end - at).div_duration_f64(SLOT));
        for (age, slot) in self.slots.iter_mut().rev().enumerate() {
            let common = from.min(age as f64 + 1.0) - to.max(age as f64);
            if common > 0.0 {
                *slot += bytes as f64 * common / (from - to);
            }
        }
        self.most = self.slots.windows(PERIOD).map(|period| period.iter().sum()).fold(self.most, f64::max);
    }

    /// The highest rate so far, in bytes per second.
    pub fn peak(&self) -> u64 {
        (self.most / (SLOT.as_secs_f64() * PERIOD as f64)).round() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The peak after reports of bytes, from and to in milliseconds.
    fn peak(reports: impl IntoIterator<Item = (u64, u64, u64)>) -> u64 {
        let mut arrivals = Arrivals::default();
        let start = arrivals.end;
        let at = |ms| start + Duration::from_millis(ms);
        reports.into_iter().for_each(|(bytes, from, to)| arrivals.add(bytes, at(from)..at(to)));
        arrivals.peak()
    }

    /// A megabyte a second, told every 13 ms.
    fn steady(from: u64, to: u64) -> impl Iterator<Item = (u64, u64, u64)> {
        (from..to).step_by(13).map(|at| (13_000, at, at + 13))
    }

    #[test]
    fn connections_add_up_only_while_they_overlap() {
        assert_eq!(peak(steady(0, 390).chain(steady(390, 780))), 1_000_000);
        assert_eq!(peak(steady(0, 390).chain(steady(100, 490))), 2_000_000);
    }

    #[test]
    fn what_waited_behind_a_loss_counts_for_the_time_in_which_it_came() {
        assert_eq!(peak(steady(0, 390).chain([(300_000, 390, 690)]).chain(steady(690, 900))), 1_000_000);
    }

    #[test]
    fn a_long_pause_keeps_the_peak_and_forgets_the_rest() {
        let day = 86_400_000;
        assert_eq!(peak(steady(0, 390).chain(steady(day, day + 390)).chain([(9, 0, 3 * day)])), 1_000_000);
    }
}
