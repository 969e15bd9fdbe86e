//! Time of calls on a machine that others use too.

use std::time::{Duration, Instant};

/// Shortest time of a sample.
const SAMPLE: Duration = Duration::from_micros(100);

/// Seconds of a call while nobody disturbs (a sibling of the core, a neighbour of a virtual machine, heat): the fastest sample within so
/// much time, or the only one. Disturbances only ever add time, so the least repeats far better than a mean or a median does (J. Chen,
/// J. Revels: Robust benchmarking in noisy environments, 2016).
pub(super) fn seconds(mut call: impl FnMut(), time: Duration) -> f64 {
    // The first call also touches new memory.
    call();
    let (mut calls, mut fastest, begin) = (1, f64::INFINITY, Instant::now());
    while fastest.is_infinite() || begin.elapsed() < time {
        let start = Instant::now();
        (0..calls).for_each(|_| call());
        let took = start.elapsed();
        if took < SAMPLE && calls < 1 << 20 {
            calls *= 2;
        } else {
            fastest = fastest.min(took.as_secs_f64() / f64::from(calls));
        }
    }
    fastest
}
