//! The readings and people behind windows. One reading can be carried forward into any number of them.

use super::{Samples, Stretch, Windows};
use crate::dataset::table::{Moments, Values};
use crate::disclosure::Statistic;

impl Stretch {
    pub fn mark_reading(&mut self, at: usize) {
        self.readings.resize(self.readings.len().max(at / 64 + 1), 0);
        self.readings[at / 64] |= 1 << (at % 64);
    }

    fn reading(&self, at: usize) -> Option<f32> {
        self.readings.get(at / 64).filter(|bits| *bits >> (at % 64) & 1 == 1).map(|_| self.values[at])
    }
}

impl Samples {
    /// For each channel, the readings in `steps` steps that end `ahead` of each window's end. Each counts once.
    fn readings(&self, windows: &Windows, steps: usize, ahead: usize) -> Vec<Values> {
        let channels = windows.how.channels;
        let mut all: Vec<Values> = std::iter::repeat_with(Values::default).take(channels).collect();
        let mut order: Vec<usize> = (0..windows.len()).collect();
        order.sort_by_key(|index| windows.ends[*index]);
        let mut counted = 0_usize;
        for index in order {
            let (placed, last) = windows.find(index);
            let end = last + ahead + 1;
            let person = self.units.as_ref().map(|units| units.keys[index]);
            for step in (end - steps).max(counted.saturating_sub(placed.start))..end {
                for (channel, values) in all.iter_mut().enumerate() {
                    placed
                        .stretch
                        .reading(step * channels + channel)
                        .into_iter()
                        .for_each(|value| values.add(value.into(), person));
                }
            }
            counted = placed.start + end;
        }
        all
    }

    /// [`Windows::moments`] by position, each with the support of its channel. One that hardly changes counts as constant.
    pub(crate) fn window_moments(&self, min_count: u64) -> Vec<Statistic<(usize, Moments)>> {
        let Some(windows) = self.windows() else { return Vec::new() };
        let how = &windows.how;
        let readings = self.readings(windows, how.window, 0);
        let channels = (0..how.scaled_inputs())
            .map(|at| at % how.channels)
            .chain(how.targets().iter().map(|(_, channel)| *channel))
            .chain((0..how.channels).cycle());
        let moments = windows.moments(None).into_iter().enumerate();
        let supported =
            |((at, own), channel): ((usize, Moments), usize)| match readings[channel].support_of_mean() {
                support if support >= min_count => Statistic::new((at, own), support),
                _ => readings[channel].moments(min_count).map(|usual| {
                    (at, Moments::constant(if at < how.channels { usual.mean } else { 0.0 }, own.count))
                }),
            };
        moments.zip(channels).map(supported).collect()
    }

    /// The support of a score on all these samples: their groups or their number, and for a forecast no more than its true values.
    #[doc(hidden)]
    #[must_use]
    pub fn support(&self) -> u64 {
        let units =
            if self.units.is_some() { self.by_unit(&self.indexes()).len() } else { self.len() } as u64;
        let Some(windows) = self.windows() else { return units };
        let truths = self.readings(windows, 1, windows.how.horizon());
        windows.how.targets().iter().map(|(_, channel)| truths[*channel].support()).fold(units, u64::min)
    }
}
