//! Forecasts from the middle of a step.
//!
//! Training sees the last row of each step. Where a step has many rows, its first is only moments after the step before, and a
//! rising column would seem to have stopped. So the window's other steps are moved back to whole steps before the row.

use super::windowing::Windowing;

/// With fewer rows in a step, their times may differ only by jitter.
const ROWS_MIN: u32 = 4;

#[derive(Clone, Copy, Default)]
struct Step {
    latest: i64,
    rows: u32,
}

/// When one device measured the columns to forecast.
#[derive(Default)]
pub(super) struct Phase {
    before: Step,
    now: Step,
    moved: Vec<f32>,
}

impl Phase {
    pub fn note(&mut self, how: &Windowing, time: i64) {
        if how.tick(time) != how.tick(self.now.latest) {
            self.before = std::mem::take(&mut self.now);
        }
        self.now =
            Step { latest: time, rows: self.now.rows.saturating_add((time != self.now.latest).into()) };
    }

    pub fn align<'a>(&'a mut self, how: &Windowing, steps: &'a [f32]) -> &'a [f32] {
        let shift = 1.0 - (self.now.latest - self.before.latest) as f32 / how.step_us as f32;
        if self.before.rows < ROWS_MIN || how.window < 3 || !(0.1..1.0).contains(&shift) {
            return steps;
        }
        steps.clone_into(&mut self.moved);
        for (_, channel) in how.targets() {
            let at = |step: usize| step * how.channels + channel;
            for step in 0..how.window - 1 {
                let rise = steps[at(step.max(1))] - steps[at(step.max(1) - 1)];
                self.moved[at(step)] -= shift * rise;
            }
        }
        &self.moved
    }
}
