//! Puts the rows of one device on a grid of equal steps.
//!
//! A row belongs to the nearest step, and each column keeps its latest reading. Nothing is interpolated, since that would bring a
//! later row into an earlier step.

use super::kinds::is_reset;
use super::windowing::Windowing;
use crate::schema::{TableSchema, scaled};
use hcddl_data::dataset::samples::windows::Stretch;

/// The encoded cells of a row.
pub struct Readings {
    pub values: Vec<f32>,
    pub are_present: Vec<bool>,
    /// In the long layout, the sensor whose row it is.
    pub sensor: usize,
}

impl Readings {
    pub(super) fn new(channels: usize) -> Self {
        Self { values: vec![0.0; channels], are_present: vec![false; channels], sensor: 0 }
    }
}

pub(super) struct Resampler<'a> {
    how: &'a Windowing,
    /// A sensor of the long layout may report only changes, so its reading outlasts a gap.
    is_long: bool,
    /// The steps since the last gap.
    pub stretch: Stretch,
    held: Vec<f32>,
    /// The step of each channel's latest reading.
    read_at: Vec<Option<i64>>,
    /// Whether all columns to forecast are held states.
    holds: bool,
    /// The sensor of each channel's latest reading, until that sensor has a row without one, such as `unavailable`.
    sensors: Vec<Option<usize>>,
    /// Of a detector's counters.
    totals: Vec<Option<Total>>,
}

/// Counts on across the resets of a counter, in encoded units.
struct Total {
    zero: f32,
    last: f32,
    before_reset: f32,
}

impl Total {
    fn at(&mut self, reading: f32) -> f32 {
        let last = std::mem::replace(&mut self.last, reading - self.zero);
        if is_reset(last.into(), self.last.into()) {
            self.before_reset += last;
        }
        self.before_reset + reading
    }
}

impl<'a> Resampler<'a> {
    pub fn new(schema: &TableSchema, how: &'a Windowing, is_long: bool) -> Self {
        let total = |at: usize| {
            let feature = &schema.features[at];
            (how.targets().is_empty() && schema.reading.counters.contains(&feature.name)).then(|| Total {
                zero: scaled(0.0, feature.mean, feature.std),
                last: 0.0,
                before_reset: 0.0,
            })
        };
        Self {
            totals: schema.channel_features().into_iter().map(total).collect(),
            holds: !how.targets().is_empty()
                && how.targets().iter().all(|(name, _)| schema.reading.held.contains(name)),
            sensors: vec![None; how.channels],
            how,
            is_long,
            stretch: Stretch::default(),
            held: vec![0.0; how.channels],
            read_at: vec![None; how.channels],
        }
    }

    pub fn len(&self) -> usize {
        self.stretch.values.len() / self.how.channels
    }

    /// The latest step, counted from 1970.
    pub fn tick(&self) -> i64 {
        self.stretch.first_tick + self.len() as i64 - 1
    }

    /// Adds a row. Returns the stretch that it ends, if it follows a gap or `restarts` the windows.
    pub fn push(&mut self, tick: i64, row: &Readings, restarts: bool) -> Option<Stretch> {
        let latest = self.read_at.iter().max().copied().flatten();
        let is_gap = latest.is_none_or(|latest| tick < self.tick() || tick - latest > self.how.max_gap);
        if (is_gap || restarts) && !self.is_long {
            self.held.fill(0.0);
            self.read_at.fill(None);
        }
        // Until its first reading a channel has its mean, and the jump from there is no event.
        let has_new =
            self.read_at.iter().zip(&row.are_present).any(|(at, is_present)| *is_present && at.is_none());
        let ended = (is_gap || restarts || has_new).then(|| {
            std::mem::replace(&mut self.stretch, Stretch { first_tick: tick, ..Stretch::default() })
        });
        (self.tick()..tick).for_each(|_| self.stretch.values.extend_from_slice(&self.held));
        let last = self.stretch.values.len() - self.held.len();
        if self.is_long {
            self.sensors.iter_mut().for_each(|sensor| _ = sensor.take_if(|own| *own == row.sensor));
        }
        for channel in (0..self.held.len()).filter(|channel| row.are_present[*channel]) {
            self.sensors[channel] = Some(row.sensor);
            let value = self.totals[channel]
                .as_mut()
                .map_or(row.values[channel], |total| total.at(row.values[channel]));
            (self.held[channel], self.read_at[channel]) = (value, Some(tick));
            self.stretch.mark_reading(last + channel);
        }
        self.stretch.values[last..].copy_from_slice(&self.held);
        ended
    }

    /// Whether this step already has every reading of a row.
    pub fn has_readings_of(&self, tick: i64, row: &Readings) -> bool {
        self.read_at.iter().zip(&row.are_present).all(|(at, is_present)| !is_present || *at == Some(tick))
    }

    fn has_targets_within(&self, steps: i64) -> bool {
        self.how
            .targets()
            .iter()
            .all(|(_, channel)| self.read_at[*channel].is_some_and(|at| self.tick() - at <= steps))
    }

    /// Whether the columns to forecast are known to keep their values up to this step, unless a row says otherwise.
    pub fn holds_until(&self, tick: i64) -> bool {
        self.holds
            && self.how.targets().iter().all(|(_, channel)| self.sensors[*channel].is_some())
            && self.has_targets_within(self.how.max_gap - (tick - self.tick()))
    }

    /// Whether the latest step has true values to compare a forecast with.
    pub fn is_measured(&self) -> bool {
        if self.holds {
            return self.holds_until(self.tick());
        }
        self.has_targets_within(if self.is_long { self.how.max_gap } else { 0 })
    }

    /// The window that ends now, if it is full and a forecast has a reading to start from.
    pub fn window(&self) -> Option<&[f32]> {
        let first = self.len().checked_sub(self.how.window)?;
        self.has_targets_within(self.how.max_gap.max(self.how.window as i64))
            .then(|| &self.stretch.values[first * self.how.channels..])
    }

    /// The channels without a reading in a full window.
    pub fn silent(&self) -> impl Iterator<Item = usize> {
        let oldest =
            if self.is_long { i64::MIN } else { self.tick() - self.how.max_gap.max(self.how.window as i64) };
        (0..self.held.len()).filter(move |channel| {
            self.read_at[*channel].is_none_or(|at| at < oldest) && self.len() >= self.how.window
        })
    }

    /// Drops steps that no later window needs.
    pub fn trim(&mut self) {
        if let Some(old) = self.len().checked_sub(self.how.window).filter(|old| *old > self.how.window) {
            self.stretch.values.drain(..old * self.how.channels);
            self.stretch.first_tick += old as i64;
        }
    }
}
