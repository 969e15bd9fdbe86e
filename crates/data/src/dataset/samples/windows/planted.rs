//! Standard faults, as changes to the readings of one channel.

use super::{Source, Windows};
use crate::dataset::table::Feature;
use crate::dataset::table::Moments;
use crate::dataset::table::log::{DAY, HOUR};

/// The size of a fault is a multiple of its column's standard deviation.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Fault {
    Spike(f64),
    Step(f64),
    Stuck,
    /// The column stays near its ninth decile.
    LongRun,
    /// The three quietest hours of the day become as busy as the three busiest.
    UnusualHour,
}

impl Fault {
    pub const ALL: [Self; 7] = [
        Self::Spike(3.0),
        Self::Spike(6.0),
        Self::Step(1.0),
        Self::Step(3.0),
        Self::Stuck,
        Self::LongRun,
        Self::UnusualHour,
    ];

    #[must_use]
    pub fn describe(self) -> (&'static str, Option<f64>) {
        match self {
            Self::Spike(size) => ("spike", Some(size)),
            Self::Step(size) => ("step", Some(size)),
            Self::Stuck => ("stuck value", None),
            Self::LongRun => ("long run", None),
            Self::UnusualHour => ("unusual hour", None),
        }
    }

    /// Its length in steps.
    #[must_use]
    pub fn steps(self, step_us: i64) -> i64 {
        match self {
            Self::Spike(_) => 1,
            Self::UnusualHour => (3 * HOUR / step_us).max(1),
            Self::Step(_) | Self::Stuck | Self::LongRun => (DAY / 2 / step_us).clamp(12, 720),
        }
    }
}

#[derive(Clone, Copy)]
struct Channel {
    at: usize,
    of: usize,
    is_counter: bool,
}

impl Channel {
    /// A window's last reading, or a counter's last increase.
    fn last(self, steps: &[f32]) -> f64 {
        let at = |back: usize| f64::from(steps[steps.len() - back * self.of + self.at]);
        if self.is_counter { at(1) - at(2) } else { at(1) }
    }
}

/// What is usual for a channel of one device in training. Of a counter, it describes the increases.
pub struct Sensor {
    channel: Channel,
    moments: Moments,
    decile: f64,
    /// The first of the quietest hours, and how much busier the busiest are. `None` without a clear daily routine.
    quiet: Option<(i64, f64)>,
}

fn hour(tick: i64, step_us: i64) -> i64 {
    (tick * step_us).rem_euclid(DAY) / HOUR
}

impl Sensor {
    /// Whether a fault can begin at this step.
    #[must_use]
    pub fn suits(&self, fault: Fault, tick: i64, step_us: i64) -> bool {
        fault != Fault::UnusualHour
            || self
                .quiet
                .is_some_and(|(first, _)| first == hour(tick, step_us) && first != hour(tick - 1, step_us))
    }

    /// Whether a fault would set these windows apart. A long run is none where the column is that high anyway.
    #[must_use]
    pub fn is_changed_by<'a>(&self, fault: Fault, windows: impl Iterator<Item = &'a [f32]>) -> bool {
        let distance = |steps| Moments::constant((self.channel.last(steps) - self.decile).abs(), 1);
        fault != Fault::LongRun || Moments::from_iter(windows.map(distance)).mean > self.moments.std() / 2.0
    }

    /// Changes a row that is `age` steps into a fault of so many `steps`. The fault began after the row `before`.
    pub fn plant(&self, (fault, steps): (Fault, i64), age: i64, before: &[f32], row: &mut [f32]) {
        let Channel { at, is_counter, .. } = self.channel;
        if age < 0 || age >= steps && !is_counter {
            return;
        }
        let (value, before) = (f64::from(row[at]), f64::from(before[at]));
        let (base, times) = if is_counter { (before, (age + 1).min(steps) as f64) } else { (0.0, 1.0) };
        row[at] = match fault {
            Fault::Spike(size) | Fault::Step(size) => value + times * size * self.moments.std(),
            Fault::Stuck => before,
            // Some noise stays, or this would be a stuck value too.
            Fault::LongRun => base + times * self.decile + 0.05 * (value - base - times * self.moments.mean),
            Fault::UnusualHour => value + times * self.quiet.map_or(0.0, |(_, rise)| rise),
        } as f32;
    }
}

impl Windows {
    /// Every window of a device with its last step, also those that are no samples.
    pub fn history(&self, source: Source) -> impl DoubleEndedIterator<Item = (i64, &[f32])> {
        let (channels, window) = (self.how.channels, self.how.window);
        self.stretches.iter().filter(move |placed| placed.source == source).flat_map(move |placed| {
            let each = placed.stretch.values.windows(window * channels).step_by(channels).enumerate();
            each.map(move |(at, steps)| (placed.stretch.first_tick + (at + window - 1) as i64, steps))
        })
    }

    /// `None` for a channel that never changes. Only samples count, so glitches do not.
    #[must_use]
    pub fn sensor(&self, source: Source, at: usize, feature: &Feature, is_counter: bool) -> Option<Sensor> {
        let (how, mut hours, mut values) = (&self.how, [Moments::default(); 24], Vec::new());
        let channel = Channel { at, of: how.channels, is_counter };
        // Until a sensor first reports, its channel has the value of a missing cell.
        let missing = ((feature.fill.unwrap_or(feature.mean) - feature.mean) / feature.std) as f32;
        let own = (0..self.len()).filter(|index| self.source(*index) == source);
        for index in own.skip_while(|index| self.readings(*index)[at] == missing) {
            let (value, own) =
                (channel.last(self.readings(index)), hour(self.tick(index), how.step_us) as usize);
            hours[own] = hours[own].merge(Moments::constant(value, 1));
            values.push(value);
        }
        let moments = Some(Moments::from_iter(hours)).filter(|all| all.std() > 0.0)?;
        let rank = values.len() * 9 / 10;
        let periods = (0..24)
            .map(|first| (first as i64, Moments::from_iter((first..first + 3).map(|at| hours[at % 24]))));
        let mut periods = Vec::from_iter(periods.filter(|(_, own)| own.count > 0));
        periods.sort_by(|a, b| a.1.mean.total_cmp(&b.1.mean));
        let rise = periods.last()?.1.mean - periods[0].1.mean;
        let quiet =
            (!how.periods_us.is_empty() && rise > moments.std() / 2.0).then_some((periods[0].0, rise));
        Some(Sensor {
            channel,
            moments,
            decile: *values.select_nth_unstable_by(rank, f64::total_cmp).1,
            quiet,
        })
    }
}
