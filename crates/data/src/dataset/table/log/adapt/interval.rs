//! The radius of a forecast's interval, steered by its misses (I. Gibbs, E. Candès: Adaptive conformal inference under
//! distribution shift, 2021). It is a multiple of the recent mean error at that hour, and each miss raises the multiple.

use super::season::Cycle;
use crate::dataset::table::log::Windowing;
use hcddl_domain::math;

const HOURS: i64 = 24;
/// Smaller errors are rounding. Like all values here, it is in units of the model's output.
const EXACT: f64 = 1e-4;
/// What a miss adds to the logarithm of a multiple.
const GAIN: f64 = 0.1;
/// An hour begins as if it had been average for so many days, and remembers so many.
const HOUR_DAYS: [f64; 2] = [3.0, 20.0];

#[derive(Clone)]
struct Hour {
    count: f64,
    relative_error: f64,
    log_multiple: f64,
}

pub(super) struct Interval {
    cycle: Cycle,
    miss_rate: f64,
    gain: f64,
    mean_error: f64,
    log_multiple: f64,
    hours: Vec<Hour>,
}

impl Interval {
    pub fn new(how: &Windowing, coverage: f64) -> Self {
        let cycle = Cycle::new(how, HOURS);
        Self {
            cycle,
            miss_rate: 1.0 - coverage,
            // Forecasts that overlap miss together.
            gain: GAIN / (how.horizon().max(1) as f64).sqrt(),
            mean_error: 1.0,
            // Right for errors from a Laplace distribution.
            log_multiple: math::ln(-math::ln(1.0 - coverage)),
            hours: vec![Hour { count: 0.0, relative_error: 1.0, log_multiple: 0.0 }; cycle.slots],
        }
    }

    pub fn radius(&self, tick: i64) -> f64 {
        let hour = &self.hours[self.cycle.slot(tick)];
        (self.mean_error * hour.relative_error * math::exp(self.log_multiple + hour.log_multiple)).max(EXACT)
    }

    /// `rate` is this error's weight in the mean.
    pub fn learn(&mut self, tick: i64, error: f64, radius: f64, rate: f64) {
        let hour = &mut self.hours[self.cycle.slot(tick)];
        let steps = self.cycle.steps_in_slot();
        // A glitch would widen the interval for days.
        let bounded = error.min((10.0 * radius).max(1.0));
        self.mean_error = (self.mean_error + rate * (bounded - self.mean_error)).max(EXACT);
        hour.count += 1.0;
        let memory = (hour.count + HOUR_DAYS[0] * steps).min(HOUR_DAYS[1] * steps);
        hour.relative_error += ((bounded / self.mean_error).min(HOURS as f64) - hour.relative_error) / memory;
        // No radius can miss an exact forecast, so a night of them must not narrow the day's interval.
        if error > EXACT {
            let excess = f64::from(error > radius) - self.miss_rate;
            self.log_multiple = (self.log_multiple + self.gain * excess).clamp(-4.0, 4.0);
            if self.cycle.slots > 1 {
                hour.log_multiple = (hour.log_multiple + GAIN / steps * excess).clamp(-1.0, 1.0);
            }
        }
    }
}
