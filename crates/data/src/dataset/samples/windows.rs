//! Samples that are windows of a log. They share its steps, so their memory does not depend on their length.

mod habits;
pub mod planted;
mod refit;
mod support;

use super::{Features, Labels, Samples};
use crate::batch::Batch;
use crate::dataset::holdout::{GOLDEN, picked, validation_blocks};
use crate::dataset::table::Moments;
use crate::dataset::table::log::{DAY, LogTask, Scale, Windowing};
use hcddl_domain::digest::{Digest, of_bytes, of_values};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// About so many values give the scale of a site.
const MEASURED_VALUES: usize = 2_000_000;

/// Steps without a gap.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Stretch {
    /// Counted from 1970.
    pub first_tick: i64,
    pub values: Vec<f32>,
    /// A bit for each value that was measured, not carried forward. Only the site that read the log needs them.
    #[serde(skip)]
    pub readings: Vec<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Source {
    pub site: u32,
    pub device: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Placed {
    /// The steps of the stretches before it.
    start: usize,
    source: Source,
    stretch: Arc<Stretch>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Windows {
    pub(crate) how: Windowing,
    stretches: Vec<Placed>,
    /// The last step of each window, among the steps of all stretches.
    ends: Vec<u32>,
    /// Empty for forecasts.
    labels: Vec<u16>,
    /// For each target of a test window, its value whole days before the time of the forecast; NaN in a gap.
    yesterday: Vec<Vec<f32>>,
    /// Each class has its own cut in time.
    is_by_class: bool,
    /// For each training window, the one that a refitted model trains on instead. Pushed data stores them apart.
    #[serde(skip)]
    pub(crate) refit: Option<Box<Self>>,
}

/// One target of one window, in the units of its channel.
#[derive(Clone, Copy, Debug)]
pub struct Forecast {
    pub last: f32,
    pub truth: f32,
    pub yesterday: f32,
    /// The change that an output of 1 means.
    pub unit: f32,
}

impl Windows {
    pub fn new(how: &Windowing, is_by_class: bool) -> Self {
        let (stretches, ends, labels, yesterday) = Default::default();
        Self { how: how.clone(), stretches, ends, labels, yesterday, is_by_class, refit: None }
    }

    fn steps(&self) -> usize {
        self.stretches.last().map_or(0, |last| last.start + last.stretch.values.len() / self.how.channels)
    }

    /// Adds a stretch, and the last step and the label of each of its windows.
    pub fn push(&mut self, source: Source, stretch: Stretch, windows: impl Iterator<Item = (usize, u16)>) {
        let start = self.steps();
        for (end, label) in windows {
            self.ends.push((start + end) as u32);
            self.labels.extend(self.how.targets().is_empty().then_some(label));
        }
        self.stretches.push(Placed { start, source, stretch: Arc::new(stretch) });
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn len(&self) -> usize {
        self.ends.len()
    }

    #[must_use]
    pub fn windowing(&self) -> &Windowing {
        &self.how
    }

    /// A window's stretch, and its last step in there.
    fn find(&self, index: usize) -> (&Placed, usize) {
        let end = self.ends[index] as usize;
        let placed = &self.stretches[self.stretches.partition_point(|placed| placed.start <= end) - 1];
        (placed, end - placed.start)
    }

    #[must_use]
    pub fn source(&self, index: usize) -> Source {
        self.find(index).0.source
    }

    /// The last step of a window, counted from 1970.
    #[must_use]
    pub fn tick(&self, index: usize) -> i64 {
        let (placed, end) = self.find(index);
        placed.stretch.first_tick + end as i64
    }

    #[must_use]
    pub fn is_anomalous(&self, index: usize) -> bool {
        self.labels[index] != 0
    }

    #[must_use]
    pub fn forecast(&self, index: usize, target: usize) -> Forecast {
        let ((placed, end), how) = (self.find(index), &self.how);
        let value = |step: usize| placed.stretch.values[step * how.channels + how.targets()[target].1];
        Forecast {
            last: value(end),
            truth: value(end + how.horizon()),
            yesterday: self.yesterday.get(target).map_or(f32::NAN, |own| own[index]),
            unit: how.scale(placed.source.site as usize).std[how.scaled_inputs() + target],
        }
    }

    /// The encoded readings of a window, step by step.
    #[must_use]
    pub fn readings(&self, index: usize) -> &[f32] {
        let (placed, end) = self.find(index);
        &placed.stretch.values[(end + 1 - self.how.window) * self.how.channels..(end + 1) * self.how.channels]
    }

    fn inputs(&self, index: usize, scale: Option<&Scale>, to: &mut [f32]) {
        let ((Placed { source, stretch, .. }, end), how) = (self.find(index), &self.how);
        let steps = &stretch.values[(end + 1 - how.window) * how.channels..(end + 1) * how.channels];
        how.inputs(
            steps,
            stretch.first_tick + end as i64,
            scale.unwrap_or(how.scale(source.site as usize)),
            to,
        );
    }

    fn forecasts(&self, index: usize) -> impl Iterator<Item = Forecast> {
        (0..self.how.targets().len()).map(move |target| self.forecast(index, target))
    }

    pub(super) fn gather(&self, indexes: &[usize], row_len: usize, to: &mut Batch) {
        (to.samples, to.steps) = (indexes.len(), 1);
        to.x.resize(indexes.len() * row_len, 0.0);
        indexes
            .iter()
            .zip(to.x.chunks_exact_mut(row_len))
            .for_each(|(index, row)| self.inputs(*index, None, row));
        match self.how.task {
            LogTask::Classes => {
                *to.targets.classes_mut() = indexes.iter().map(|index| self.labels[*index].into()).collect()
            }
            LogTask::Anomalies { .. } => to.targets.values_mut().clone_from(&to.x),
            LogTask::Forecast { .. } => {
                *to.targets.values_mut() = indexes
                    .iter()
                    .flat_map(|index| self.forecasts(*index))
                    .map(|own| (own.truth - own.last) / own.unit)
                    .collect();
            }
        }
    }

    /// The moments of the unscaled inputs and targets of one site, or of all.
    pub(crate) fn moments(&self, site: Option<u32>) -> Vec<Moments> {
        let own: Vec<u32> = (0..self.len() as u32)
            .filter(|index| site.is_none_or(|site| self.source(*index as usize).site == site))
            .collect();
        let (unscaled, mut inputs) = (self.how.unscaled(), vec![0.0; self.how.shape(0).row_len()]);
        let (mut moments, count) = (
            vec![Moments::default(); unscaled.std.len()],
            (MEASURED_VALUES / inputs.len()).max(2000).min(own.len()),
        );
        for number in 0..count {
            let spread = ((number as f64 * GOLDEN).fract() * own.len() as f64) as usize;
            let index = own[if count < own.len() { spread } else { number }] as usize;
            self.inputs(index, Some(&unscaled), &mut inputs);
            self.how.measure(
                &inputs,
                &self.forecasts(index).map(|own| own.truth - own.last).collect::<Vec<_>>(),
                &mut moments,
            );
        }
        // A classifier does not adapt, so its sites need not reveal these.
        if self.how.task != LogTask::Classes {
            moments.extend(self.habits(site));
        }
        moments
    }

    /// Looks up the forecast "same time yesterday", also among `earlier` steps. A counter repeats yesterday's increase.
    pub fn look_back_a_day(&mut self, earlier: &Self, are_counters: &[bool]) {
        let (how, day) = (&self.how, (DAY + self.how.step_us / 2) / self.how.step_us);
        if !how.has_dates() || day < 2 {
            return;
        }
        let all = earlier.stretches.iter().chain(&self.stretches);
        let known: BTreeMap<_, _> =
            all.map(|placed| ((placed.source, placed.stretch.first_tick), &placed.stretch.values)).collect();
        let value = |index: usize, channel: usize, back: i64| {
            let (source, tick) = (self.source(index), self.tick(index) - back);
            let ((_, first), values) = known.range((source, i64::MIN)..=(source, tick)).next_back()?;
            values
                .chunks_exact(how.channels)
                .nth(usize::try_from(tick - first).ok()?)
                .map(|step| step[channel])
        };
        let horizon = how.horizon() as i64;
        let guess = |index: usize, channel: usize| {
            let (at, back) = (|back| value(index, channel, back), (-horizon).rem_euclid(day));
            if are_counters[channel] { Some(at(0)? + at(back)? - at(back + horizon)?) } else { at(back) }
        };
        self.yesterday = how
            .targets()
            .iter()
            .map(|(_, channel)| {
                (0..self.len()).map(|index| guess(index, *channel).unwrap_or(f32::NAN)).collect()
            })
            .collect();
    }

    /// A `share` of each device's windows, and the others that have no step in common with these.
    pub(crate) fn hold_out(&self, share: f64) -> (Vec<u32>, Vec<u32>) {
        let key = |index: u32| {
            (self.source(index as usize), if self.is_by_class { self.labels[index as usize] } else { 0 })
        };
        let (mut devices, span) =
            (BTreeMap::<_, Vec<u32>>::new(), (self.how.window + self.how.horizon()) as u32);
        (0..self.len() as u32).for_each(|index| devices.entry(key(index)).or_default().push(index));
        let mut held: Vec<u32> = Vec::new();
        for own in devices.into_values() {
            let spans = self.ends[own[own.len() - 1] as usize].abs_diff(self.ends[own[0] as usize]) / span;
            held.extend(validation_blocks(own.len(), share, spans.into()).flat_map(|block| &own[block]));
        }
        held.sort_unstable();
        let mut kept: Vec<u32> = (0..self.len() as u32).collect();
        kept.retain(|index| {
            let next = held.partition_point(|other| other < index);
            let mut neighbours = held.iter().take(next + 1).skip(next.saturating_sub(1));
            neighbours.all(|other| self.ends[*other as usize].abs_diff(self.ends[*index as usize]) >= span)
        });
        (held, kept)
    }

    pub(super) fn select(&self, indexes: &[u32]) -> Self {
        Self {
            stretches: if indexes.is_empty() { Vec::new() } else { self.stretches.clone() },
            ends: picked(&self.ends, indexes),
            labels: picked(&self.labels, indexes),
            yesterday: self.yesterday.iter().map(|own| picked(own, indexes)).collect(),
            refit: self.refit.as_ref().map(|refit| Box::new(refit.select(indexes))),
            ..Self::new(&self.how, self.is_by_class)
        }
    }

    pub(crate) fn set_site(&mut self, site: u32) {
        self.stretches.iter_mut().for_each(|placed| placed.source.site = site);
        self.refit.iter_mut().for_each(|refit| refit.set_site(site));
    }

    pub fn append(&mut self, other: Self) {
        let offset = self.steps();
        self.stretches.extend(
            other.stretches.into_iter().map(|placed| Placed { start: offset + placed.start, ..placed }),
        );
        self.ends.extend(other.ends.into_iter().map(|end| offset as u32 + end));
        self.labels.extend(other.labels);
        self.refit.iter_mut().zip(other.refit).for_each(|(own, more)| own.append(*more));
        self.yesterday.iter_mut().zip(other.yesterday).for_each(|(own, more)| own.extend(more));
    }

    /// The same windows without the steps that none of them reads, which another device must not be sent.
    pub(crate) fn compacted(&self) -> Self {
        let (how, mut order) = (&self.how, Vec::from_iter(0..self.len()));
        order.sort_unstable_by_key(|index| self.ends[*index]);
        let mut compact = Self { stretches: Vec::new(), ..self.clone() };
        for run in
            order.chunk_by(|a, b| ((self.ends[*b] - self.ends[*a]) as usize) < how.window + how.horizon())
        {
            let ((placed, end), start) = (self.find(run[0]), compact.steps());
            let (first, last) = (end + 1 - how.window, self.find(run[run.len() - 1]).1 + how.horizon());
            run.iter().for_each(|index| compact.ends[*index] = (start + self.find(*index).1 - first) as u32);
            let values = placed.stretch.values[first * how.channels..(last + 1) * how.channels].to_vec();
            compact.push(
                placed.source,
                Stretch {
                    first_tick: placed.stretch.first_tick + first as i64,
                    values,
                    readings: Vec::new(),
                },
                std::iter::empty(),
            );
        }
        compact
    }

    /// The memory of a mean window.
    #[must_use]
    pub fn bytes_each(&self) -> f64 {
        4.0 + 4.0 * (self.steps() * self.how.channels) as f64 / self.len().max(1) as f64
    }

    /// Without the scales, which follow from the windows of all sites.
    pub(super) fn digests(&self) -> impl Iterator<Item = Digest> {
        let stretches = self.stretches.iter().flat_map(|placed| {
            [of_bytes(&placed.stretch.first_tick.to_le_bytes()), of_values(&placed.stretch.values)]
        });
        stretches.chain([
            super::fingerprint::of_integers(&self.ends),
            super::fingerprint::of_integers(&self.labels),
        ])
    }
}

impl Samples {
    #[doc(hidden)]
    pub fn of_windows(windows: Windows) -> Self {
        let shape = windows.how.shape(0);
        let targets = match windows.how.task {
            LogTask::Classes => Labels::Classes(windows.labels.clone()),
            _ => Labels::Values { values: Vec::new(), len: shape.output_len() },
        };
        Self {
            targets,
            windows: Some(Box::new(windows)),
            ..Self::new(Features::Floats(Vec::new()), Labels::Classes(Vec::new()), shape.row_len())
        }
    }

    /// Its windows, if they stand in for its features and numeric targets.
    #[doc(hidden)]
    #[must_use]
    pub fn windows(&self) -> Option<&Windows> {
        self.windows.as_deref()
    }
}
