//! How a window of a log becomes a model's inputs and targets. Model files store it, so its fields keep their names.

use super::duration;
use crate::dataset::table::reading::Zone;
use crate::dataset::table::schema::TableSchema;
use crate::dataset::table::summary::Moments;
use crate::shape::{DataShape, Input, Output};
use hcddl_domain::math;
use serde::{Deserialize, Serialize};

pub const STEPS_MAX: usize = 1 << 20;
/// A column is named at an alarm if it has this share of the largest contribution.
const NOTABLE: f64 = 0.33;
const COLUMNS_NAMED: usize = 3;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LogTask {
    /// The model predicts the change of some columns, given with their channels, over so many steps.
    Forecast {
        targets: Vec<(String, usize)>,
        horizon: usize,
        coverage: f64,
    },
    Classes,
    /// The model reconstructs its input. The labels only score it.
    Anomalies {
        false_alarm_rate: f64,
        label: Option<String>,
    },
}

/// The inputs of a window, as rows of all channels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Layout {
    /// Each step, followed by the cycles.
    Steps,
    /// Each earlier step minus the last, then the last, then the cycles.
    Lags,
    /// The mean, the last step minus the mean, and the root of the mean absolute change; then the cycles.
    Summary,
}

/// Standardises each kind of row of a [`Layout`], and then the targets.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Scale {
    pub site: String,
    pub mean: Vec<f32>,
    pub std: Vec<f32>,
}

/// How the rows of a log say when and where they were recorded.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TimeFormat {
    /// Without any, each row is one unit.
    pub columns: Vec<String>,
    pub devices: Vec<String>,
    /// The microseconds of a counter's unit. Its times are no dates, and start again with the device.
    pub counter: Option<f64>,
    pub zone: Option<Zone>,
    pub day_first: Option<bool>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Windowing {
    pub task: LogTask,
    pub layout: Layout,
    pub step_us: i64,
    /// These two count steps.
    pub window: usize,
    pub max_gap: i64,
    /// The encoded values of one row.
    pub channels: usize,
    /// Each adds a sine and a cosine of the last step's time.
    pub periods_us: Vec<i64>,
    /// One for all sites, or one for each.
    pub scales: Vec<Scale>,
    pub scales_sites: bool,
    pub time: TimeFormat,
    /// The column that names each row's site.
    pub owner: Option<String>,
    /// The columns of sensors and values.
    pub long: Option<[String; 2]>,
}

impl Windowing {
    #[must_use]
    pub fn time_columns(&self) -> &[String] {
        &self.time.columns
    }

    #[must_use]
    pub fn has_dates(&self) -> bool {
        self.time.counter.is_none()
    }

    #[must_use]
    pub fn targets(&self) -> &[(String, usize)] {
        if let LogTask::Forecast { targets, .. } = &self.task { targets } else { &[] }
    }

    #[must_use]
    pub fn horizon(&self) -> usize {
        if let LogTask::Forecast { horizon, .. } = self.task { horizon } else { 0 }
    }

    #[must_use]
    pub fn describe(&self) -> String {
        let time = |steps: i64| duration(steps.saturating_mul(self.step_us));
        let task = match &self.task {
            LogTask::Forecast { horizon, coverage, .. } => format!(
                "forecast {} ahead, with an interval for a share of {coverage}",
                time(*horizon as i64)
            ),
            LogTask::Classes => "labelled by their last row".to_owned(),
            LogTask::Anomalies { false_alarm_rate, .. } => {
                format!("an alarm for a share of {false_alarm_rate} of the validation windows")
            }
        };
        let cycles: Vec<String> = self.periods_us.iter().map(|period| duration(*period)).collect();
        let cycles =
            if cycles.is_empty() { String::new() } else { format!("; cycles of {}", cycles.join(", ")) };
        let scaled = if self.scales_sites && self.scales.len() > 1 { "; scaled for each site" } else { "" };
        format!(
            "{} steps of {}, which start again after more than {} without a reading; {task}{cycles}{scaled}",
            self.window,
            time(1),
            time(self.max_gap)
        )
    }

    pub fn tick(&self, time: i64) -> i64 {
        (time + self.step_us / 2).div_euclid(self.step_us)
    }

    /// The kind of each row of the inputs. Levels are of kind 0.
    pub fn kinds(&self) -> impl Iterator<Item = usize> {
        let rows = if self.layout == Layout::Summary { 3 } else { self.window };
        (0..rows).map(move |row| match self.layout {
            Layout::Steps => 0,
            Layout::Lags => usize::from(row + 1 < rows),
            Layout::Summary => row,
        })
    }

    /// The values of a [`Scale`] before those of the targets.
    #[must_use]
    pub fn scaled_inputs(&self) -> usize {
        self.channels
            * match self.layout {
                Layout::Steps => 1,
                Layout::Lags => 2,
                Layout::Summary => 3,
            }
    }

    fn row_stride(&self) -> usize {
        self.channels + if self.layout == Layout::Steps { 2 * self.periods_us.len() } else { 0 }
    }

    pub fn shape(&self, classes: usize) -> DataShape {
        let flat = self.kinds().count() * self.channels + 2 * self.periods_us.len();
        let input = match self.layout {
            Layout::Steps => Input::Values { channels: 1, height: self.window, width: self.row_stride() },
            Layout::Lags | Layout::Summary => Input::flat(flat),
        };
        let output = match &self.task {
            LogTask::Forecast { targets, .. } => Output::Numbers(targets.len()),
            LogTask::Classes => Output::Classes(classes),
            LogTask::Anomalies { .. } => Output::Numbers(flat),
        };
        DataShape { input, sequence: false, output }
    }

    pub fn unscaled(&self) -> Scale {
        let len = self.scaled_inputs() + self.targets().len();
        Scale { site: String::new(), mean: vec![0.0; len], std: vec![1.0; len] }
    }

    #[must_use]
    pub fn scale(&self, site: usize) -> &Scale {
        self.scales.get(site).unwrap_or(&self.scales[0])
    }

    /// The inputs of the `steps` that end at `tick`.
    pub fn inputs(&self, steps: &[f32], tick: i64, scale: &Scale, to: &mut [f32]) {
        let (width, stride, cycles) =
            (self.channels, self.row_stride(), to.len() - 2 * self.periods_us.len());
        let last = &steps[steps.len() - width..];
        for (pair, period) in to[cycles..].chunks_exact_mut(2).zip(&self.periods_us) {
            let angle =
                std::f64::consts::TAU * (tick * self.step_us).rem_euclid(*period) as f64 / *period as f64;
            pair.copy_from_slice(&[math::sin(angle) as f32, math::cos(angle) as f32]);
        }
        if self.layout == Layout::Summary {
            return summarise(steps, scale, &mut to[..3 * width]);
        }
        for (row, kind) in self.kinds().enumerate() {
            let (start, own) = (row * stride, &steps[row * width..][..width]);
            let centre = if kind == 0 { &scale.mean[..width] } else { last };
            let (scaled, std) = (&mut to[start..][..width], &scale.std[kind * width..][..width]);
            (0..width).for_each(|at| scaled[at] = (own[at] - centre[at]) / std[at]);
            if stride > width {
                to.copy_within(cycles.., start + width);
            }
        }
    }

    /// Adds unscaled inputs and targets to the moments from which a scale is made.
    pub fn measure(&self, inputs: &[f32], targets: &[f32], to: &mut [Moments]) {
        let rows = self
            .kinds()
            .zip(inputs.chunks(self.row_stride()))
            .map(|(kind, row)| (kind * self.channels, &row[..self.channels]));
        for (start, values) in rows.chain([(self.scaled_inputs(), targets)]) {
            to[start..]
                .iter_mut()
                .zip(values)
                .for_each(|(own, value)| *own = own.merge(Moments::constant((*value).into(), 1)));
        }
    }
}

fn summarise(steps: &[f32], scale: &Scale, to: &mut [f32]) {
    let width = to.len() / 3;
    let (last, count) = (&steps[steps.len() - width..], (steps.len() / width) as f32);
    to.fill(0.0);
    // Sums of differences lose fewer digits than sums of values.
    for (before, step) in steps.chunks_exact(width).zip(steps[width..].chunks_exact(width)) {
        for at in 0..width {
            to[width + at] += last[at] - before[at];
            to[2 * width + at] += (step[at] - before[at]).abs();
        }
    }
    for at in 0..width {
        to[width + at] /= count;
        to[at] = last[at] - to[width + at];
        to[2 * width + at] = (to[2 * width + at] / count).sqrt();
    }
    to.iter_mut()
        .zip(&scale.mean)
        .zip(&scale.std)
        .for_each(|((value, mean), std)| *value = (*value - mean) / std);
}

impl TableSchema {
    /// How its rows form windows, if the table is a log.
    #[doc(hidden)]
    #[must_use]
    pub fn windowing(&self) -> Option<&Windowing> {
        self.windowing.as_deref()
    }

    /// The number of the feature that each channel of a log comes from.
    #[doc(hidden)]
    #[must_use]
    pub fn channel_features(&self) -> Vec<usize> {
        self.features
            .iter()
            .enumerate()
            .flat_map(|(at, feature)| std::iter::repeat_n(at, feature.width()))
            .collect()
    }

    /// The mean and the deviation with which each column to forecast was encoded.
    #[doc(hidden)]
    #[must_use]
    pub fn target_units(&self) -> Vec<[f64; 2]> {
        let (features, targets) =
            (self.channel_features(), self.windowing().map_or(&[][..], Windowing::targets));
        targets
            .iter()
            .map(|(_, channel)| &self.features[features[*channel]])
            .map(|feature| [feature.mean, feature.std])
            .collect()
    }

    /// The features with a detector's largest squared errors, the largest first.
    #[doc(hidden)]
    pub fn contributors(&self, errors: impl Iterator<Item = f64>) -> Vec<usize> {
        let mut sums = vec![0.0; self.features.len()];
        let errors = errors.take(self.windowing().map_or(0, Windowing::scaled_inputs));
        for (error, feature) in errors.zip(self.channel_features().into_iter().cycle()) {
            sums[feature] += error * error;
        }
        let mut order = Vec::from_iter(0..sums.len());
        order.sort_by(|a, b| sums[*b].total_cmp(&sums[*a]));
        order.iter().copied().take(COLUMNS_NAMED).filter(|at| sums[*at] >= NOTABLE * sums[order[0]]).collect()
    }

    /// Whether the windows of a schema from elsewhere fit its features.
    pub fn has_valid_windows(&self) -> bool {
        let Some(how) = self.windowing() else { return true };
        let is_plain =
            self.features.iter().all(|feature| self.encoding(feature).width(feature) == feature.width());
        let fits = |scale: &Scale| {
            [&scale.mean, &scale.std]
                .iter()
                .all(|values| values.len() == how.scaled_inputs() + how.targets().len())
        };
        is_plain
            && how.channels == self.channel_features().len().max(1)
            && (2..=STEPS_MAX).contains(&how.window)
            && how.window.saturating_mul(how.row_stride()) < 1 << 28
            && how.horizon().max(how.max_gap.unsigned_abs() as usize) <= STEPS_MAX
            && how.periods_us.iter().chain([&how.step_us]).all(|time| (1..1 << 56).contains(time))
            && how.targets().iter().all(|(_, channel)| *channel < how.channels)
            && (how.layout == Layout::Summary) == matches!(how.task, LogTask::Anomalies { .. })
            && (how.task == LogTask::Classes) == self.label.is_some()
            && !how.scales.is_empty()
            && how.scales.iter().all(fits)
    }
}
