//! What is usual for each channel of a log: its range, its direction, and how long it stands still.

use super::{Placed, Windows};
use crate::dataset::table::Moments;

/// A glitch lies so many times the span of the middle 96 % beyond it.
const GLITCH_SPANS: f32 = 10.0;
const SAMPLED_STEPS: usize = 20_000;
/// With fewer changes, a channel is a setting rather than a measurement.
const CHANGES_MIN: u64 = 50;

impl Windows {
    fn channel<'a>(&self, placed: &'a Placed, channel: usize) -> impl Iterator<Item = f32> + 'a {
        placed.stretch.values[channel..].iter().step_by(self.how.channels).copied()
    }

    /// For the channels of a site, or of all, the shares of rises among their changes and then their longest standstills.
    pub(super) fn habits(&self, site: Option<u32>) -> Vec<Moments> {
        let channels = self.how.channels;
        let mut all = vec![Moments::default(); 2 * channels];
        for channel in 0..channels {
            let [mut rises, mut changes, mut longest] = [0_u64; 3];
            for placed in
                self.stretches.iter().filter(|placed| site.is_none_or(|site| placed.source.site == site))
            {
                let mut still = 1;
                for (before, value) in
                    self.channel(placed, channel).zip(self.channel(placed, channel).skip(1))
                {
                    rises += u64::from(value > before);
                    changes += u64::from(value != before);
                    still = if value == before { still + 1 } else { 1 };
                    longest = longest.max(still);
                }
            }
            if changes >= CHANGES_MIN {
                all[channel] = Moments::constant(rises as f64 / changes as f64, 1);
                all[channels + channel] = Moments::constant(longest as f64, 1);
            }
        }
        all
    }

    /// The steps at which a channel of one device has a glitch.
    fn glitches(&self, device: &[&Placed], channel: usize, is_counter: bool) -> Vec<usize> {
        let values = || device.iter().flat_map(|placed| self.channel(placed, channel).zip(placed.start..));
        let steps =
            device.iter().map(|placed| placed.stretch.values.len()).sum::<usize>() / self.how.channels;
        let mut sample: Vec<f32> =
            values().step_by((steps / SAMPLED_STEPS) | 1).map(|(value, _)| value).collect();
        let tail = sample.len() / 50;
        let [low, high] = [tail, sample.len() - 1 - tail]
            .map(|rank| *sample.select_nth_unstable_by(rank, f32::total_cmp).1);
        let margin = GLITCH_SPANS * (high - low);
        let is_glitch = |value: f32| margin > 0.0 && (value < low - margin || value > high + margin);
        let mut found: Vec<usize> =
            values().filter(|(value, _)| is_glitch(*value)).map(|(_, step)| step).collect();
        // A counter falls when it is reset or misread, and may jump back at its next change.
        let mut has_fallen = false;
        for ((before, _), (value, step)) in
            values().zip(values().skip(1)).take_while(|_| is_counter).filter(|(a, b)| a.0 != b.0)
        {
            if std::mem::replace(&mut has_fallen, value < before) || has_fallen {
                found.extend(step..step + self.how.horizon().max(1));
            }
        }
        found
    }

    /// Drops the windows that read or forecast a glitch, unless most do. Returns the channels that had any.
    pub fn drop_glitches(&mut self, are_counters: &[bool]) -> Vec<usize> {
        let mut stretches = Vec::from_iter(&self.stretches);
        stretches.sort_by_key(|placed| placed.source);
        let (mut steps, mut channels) = (Vec::new(), Vec::new());
        for (channel, is_counter) in are_counters.iter().enumerate() {
            let before = steps.len();
            steps.extend(
                stretches
                    .chunk_by(|a, b| a.source == b.source)
                    .flat_map(|device| self.glitches(device, channel, *is_counter)),
            );
            channels.extend((steps.len() > before).then_some(channel));
        }
        steps.sort_unstable();
        let is_clean = |index: &u32| {
            let end = self.ends[*index as usize] as usize;
            let next = steps.partition_point(|step| step + self.how.window <= end);
            steps.get(next).is_none_or(|step| *step > end)
                && steps.binary_search(&(end + self.how.horizon())).is_err()
        };
        let clean: Vec<u32> = (0..self.len() as u32).filter(is_clean).collect();
        if 2 * clean.len() > self.len() {
            *self = self.select(&clean);
        }
        channels
    }
}
