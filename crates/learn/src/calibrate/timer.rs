//! Time of calls on a machine that others use too.

use super::calls;
use hcddl_domain::operation::Kind;
use hcddl_kernels::Isa;
use std::time::{Duration, Instant};

/// Shortest time of a sample.
const SAMPLE: Duration = Duration::from_micros(100);
/// The core counts as quiet while the reference takes at most so many times its shortest time. On a Zen 5 it takes up to 1.05 times as long then, and 1.5 to 1.7
/// times while the core's other thread is busy, which lasts from milliseconds to seconds.
const QUIET: f64 = 1.2;
/// Seconds that may be waited for quiet beyond those that were spent on everything else.
const PATIENCE: f64 = 5.0;

/// Measures calls while nobody disturbs: a sibling of the core, a neighbour of a virtual machine, heat.
pub(super) struct Timer {
    /// Does the same short work each time, and returns its seconds.
    reference: Box<dyn FnMut() -> f64>,
    /// The least of these.
    fastest: f64,
    /// Seconds spent on waiting.
    waited: f64,
    begin: Instant,
}

impl Timer {
    /// Its reference is a run of tiny products, some microseconds of them: they need every slot of the core and no memory.
    pub(super) fn new() -> Self {
        let mut call = calls::of(Isa::best(), Kind::Product, [4, 16, 4]);
        Self::with(Box::new(move || {
            let start = Instant::now();
            (0..100).for_each(|_| call());
            start.elapsed().as_secs_f64()
        }))
    }

    fn with(reference: Box<dyn FnMut() -> f64>) -> Self {
        Self { reference, fastest: f64::INFINITY, waited: 0.0, begin: Instant::now() }
    }

    /// Seconds of a call: the fastest of samples that take so much time together, or the only one. Disturbances only ever add time, so the least
    /// repeats far better than a mean or a median does (J. Chen, J. Revels: Robust benchmarking in noisy environments, 2016).
    pub(super) fn seconds(&mut self, mut call: impl FnMut(), time: Duration) -> f64 {
        // The first call also touches new memory.
        call();
        let (mut calls, mut fastest, mut spent) = (1, f64::INFINITY, Duration::ZERO);
        while fastest.is_infinite() || spent < time {
            self.wait_for_quiet(self.begin.elapsed().as_secs_f64() - self.waited + PATIENCE);
            let start = Instant::now();
            (0..calls).for_each(|_| call());
            let took = start.elapsed();
            spent += took;
            if took < SAMPLE && calls < 1 << 20 {
                calls *= 2;
            } else {
                fastest = fastest.min(took.as_secs_f64() / f64::from(calls));
            }
        }
        fastest
    }

    /// All waiting so far.
    pub(super) fn waited(&self) -> Duration {
        Duration::from_secs_f64(self.waited)
    }

    /// Until the reference is near its shortest time, or all waiting so far has taken `limit` seconds.
    fn wait_for_quiet(&mut self, limit: f64) {
        while self.waited < limit {
            let took = (self.reference)();
            // A clock may be too coarse for the reference.
            if took > 0.0 {
                self.fastest = self.fastest.min(took);
            }
            if took <= QUIET * self.fastest {
                return;
            }
            self.waited += took;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scripted(readings: impl IntoIterator<Item = f64> + 'static) -> Timer {
        let mut readings = readings.into_iter();
        Timer::with(Box::new(move || readings.next().expect("no more readings than these")))
    }

    #[test]
    fn a_sample_begins_when_the_reference_is_fast_again() {
        let mut timer = scripted([0.0, 3.0, 2.0, 3.0, 3.0, 2.25]);
        (0..4).for_each(|_| timer.wait_for_quiet(100.0));
        assert_eq!((timer.fastest, timer.waited), (2.0, 6.0));
    }

    #[test]
    fn a_machine_that_stays_slow_is_measured_as_it_is() {
        let mut timer = scripted([1.0, 2.0, 2.0, 2.0]);
        (0..9).for_each(|_| timer.wait_for_quiet(5.0));
        assert_eq!(timer.waited, 6.0);
    }
}
