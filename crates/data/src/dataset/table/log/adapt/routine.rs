//! What a channel usually does at each hour, over longer times than a window. A fridge that never stops, or a tap that runs at
//! night, has ordinary readings in every window.

use std::collections::VecDeque;

/// The time constants of two running means: in hours, and at least in steps.
const SCALES: [(f64, f64); 2] = [(0.75, 3.0), (3.0, 6.0)];
/// A mean is unusual so many deviations from that of its hour.
const LIMIT: f64 = 10.0;
/// An hour's deviation is at least this share of that of all readings.
const FLOOR: f64 = 0.05;
/// An hour judges after so many days, and remembers so many.
const DAYS: [f64; 2] = [7.0, 28.0];
/// An hour is learned this much later, when it is known whether a fault began in it. The means take twice as long to forget one.
const DELAY_HOURS: i64 = 5;
/// What raises an alarm on so many days in a row is a new habit.
const HABIT_DAYS: f64 = 3.0;
/// With fewer recent changes, a channel is a setting rather than a measurement.
const CHANGES_MIN: f64 = 100.0;

/// A mean and a variance that forget.
#[derive(Clone, Copy, Default)]
struct Usual {
    count: f64,
    mean: f64,
    variance: f64,
}

impl Usual {
    fn learn(&mut self, mean: f64, variance: f64, memory: f64) {
        self.count += 1.0;
        let (rate, shift) = (1.0 / self.count.min(memory), mean - self.mean);
        self.mean += rate * shift;
        self.variance = (1.0 - rate) * (self.variance + rate * shift * shift) + rate * variance;
    }
}

#[derive(Clone, Default)]
struct Hour {
    usual: [Usual; 2],
    /// How often in a row it has been near an alarm.
    alarms: f64,
}

#[derive(Clone, Default)]
pub(super) struct Routine {
    steps_per_hour: f64,
    /// One stands for all in a log that shows no time of day.
    hours: Vec<Hour>,
    readings: Usual,
    means: [Usual; 2],
    last: f64,
    changes: f64,
    unlearned: VecDeque<(i64, [Usual; 2])>,
    last_alarm: Option<i64>,
}

impl Routine {
    /// Without a time of day, 60 steps count as an hour.
    pub fn new(steps_per_hour: Option<f64>) -> Self {
        let hours = vec![Hour::default(); if steps_per_hour.is_some() { 24 } else { 1 }];
        Self { steps_per_hour: steps_per_hour.unwrap_or(60.0), hours, ..Self::default() }
    }

    fn slot(&self, hour: i64) -> usize {
        hour.rem_euclid(self.hours.len() as i64) as usize
    }

    /// How often a slot comes round in so many days.
    fn visits(&self, days: f64) -> f64 {
        days * 24.0 / self.hours.len() as f64
    }

    /// Takes the value of the next step, and says whether that is unusual.
    pub fn push(&mut self, tick: i64, value: f64) -> bool {
        let (hour, memory) =
            ((tick as f64 / self.steps_per_hour).floor() as i64, DAYS[1] * 24.0 * self.steps_per_hour);
        self.changes += f64::from(value != self.last) - 2.0 * self.changes / memory;
        self.last = value;
        self.readings.learn(value, 0.0, memory);
        let times = SCALES.map(|(hours, steps)| steps.max(hours * self.steps_per_hour));
        self.means.iter_mut().zip(times).for_each(|(mean, time)| mean.learn(value, 0.0, time));
        if self.readings.count < times[1] {
            return false;
        }
        if self.unlearned.back().is_none_or(|(last, _)| *last != hour) {
            self.unlearned.push_back((hour, Default::default()));
            self.learn_oldest();
        }
        for (own, mean) in self.unlearned.back_mut().into_iter().flat_map(|(_, own)| own).zip(self.means) {
            own.learn(mean.mean, 0.0, f64::INFINITY);
        }
        let is_unusual =
            self.changes >= CHANGES_MIN && (0..SCALES.len()).any(|scale| self.is_unusual(hour, scale));
        self.last_alarm = is_unusual.then_some(hour).or(self.last_alarm);
        is_unusual
    }

    fn is_unusual(&self, hour: i64, scale: usize) -> bool {
        let usual = |hour| self.hours[self.slot(hour)].usual[scale];
        // Sunrise and summer time move a routine by an hour.
        let variance = (hour - 1..=hour + 1)
            .map(|hour| usual(hour).variance)
            .fold(FLOOR * FLOOR * self.readings.variance, f64::max);
        let [mean, last] =
            [self.means[scale].mean, self.last].map(|value| (value - usual(hour).mean) / variance.sqrt());
        // The mean outlasts a fault, but the alarm ends with it.
        usual(hour).count >= self.visits(DAYS[0]) && mean.abs() > LIMIT && last * mean.signum() > LIMIT / 2.0
    }

    fn learn_oldest(&mut self) {
        let is_due = self.unlearned.len() > DELAY_HOURS as usize;
        let Some((hour, seen)) = is_due.then(|| self.unlearned.pop_front()).flatten() else { return };
        let (slot, habit, memory) = (self.slot(hour), self.visits(HABIT_DAYS), self.visits(DAYS[1]));
        let own = &mut self.hours[slot];
        let is_near = self.last_alarm.is_some_and(|alarm| alarm >= hour - 2 * DELAY_HOURS);
        // Only an hour that was itself far from its routine can become a habit.
        let is_far = own
            .usual
            .iter()
            .zip(seen)
            .all(|(usual, seen)| (seen.mean - usual.mean).powi(2) > LIMIT * usual.variance);
        own.alarms = if is_near && is_far { own.alarms + 1.0 } else { 0.0 };
        if !is_near || own.alarms >= habit {
            own.usual
                .iter_mut()
                .zip(seen)
                .for_each(|(usual, seen)| usual.learn(seen.mean, seen.variance, memory));
        }
    }
}
