//! What is usual at each time of the day, or on each day of the week in a daily log.

use crate::dataset::table::log::{DAY, Windowing};

const SLOTS_MAX: i64 = 288;
const CYCLES: usize = 7;

/// Divides the steps of a cycle into slots.
#[derive(Clone, Copy)]
pub(super) struct Cycle {
    step_us: i64,
    period_us: i64,
    pub slots: usize,
}

impl Cycle {
    /// A log without dates has one slot.
    pub fn new(how: &Windowing, slots_max: i64) -> Self {
        let period = [DAY, 7 * DAY].into_iter().find(|period| how.has_dates() && *period >= 2 * how.step_us);
        let period_us = period.unwrap_or(how.step_us);
        Self { step_us: how.step_us, period_us, slots: (period_us / how.step_us).min(slots_max) as usize }
    }

    pub fn slot(self, tick: i64) -> usize {
        ((tick * self.step_us).rem_euclid(self.period_us) * self.slots as i64 / self.period_us) as usize
    }

    pub fn steps_in_slot(self) -> f64 {
        (self.period_us / self.step_us) as f64 / self.slots as f64
    }
}

/// A value for each slot of the latest cycles; NaN where there was none.
pub(super) struct Season {
    cycle: Cycle,
    values: Vec<[f64; CYCLES]>,
}

impl Season {
    pub fn new(how: &Windowing) -> Self {
        let cycle = Cycle::new(how, SLOTS_MAX);
        Self { cycle, values: vec![[f64::NAN; CYCLES]; cycle.slots] }
    }

    pub fn record(&mut self, tick: i64, value: f64) {
        let turn = (tick * self.cycle.step_us).div_euclid(self.cycle.period_us).rem_euclid(CYCLES as i64);
        self.values[self.cycle.slot(tick)][turn as usize] = value;
    }

    pub fn median(&self, tick: i64) -> Option<f64> {
        let mut own = self.values[self.cycle.slot(tick)];
        own.sort_unstable_by(|a, b| a.is_nan().cmp(&b.is_nan()).then(a.total_cmp(b)));
        let count = own.partition_point(|value| !value.is_nan());
        (count > 0).then(|| own[(count - 1) / 2].midpoint(own[count / 2]))
    }
}
