//! Scores of forecasts and of anomalies.

use super::Engine;
use crate::batch::Targets;
use crate::capability::Excerpt;
use crate::data::table::log::{LogTask, SECOND};
use crate::data::{Forecast, Samples, Windows};
use crate::tally::{Statistics, Tally, anomaly_score};

/// What a figure can show.
const DEVICES_SHOWN: usize = 4;
const POINTS_SHOWN: usize = 600;

fn score(outputs: &[f32], targets: &[f32]) -> f64 {
    anomaly_score(outputs.iter().zip(targets).map(|(output, target)| f64::from(*output) - f64::from(*target)))
}

impl Engine {
    pub(super) fn log_task(&self) -> Option<&LogTask> {
        Some(&self.data.train.windows()?.windowing().task).filter(|task| **task != LogTask::Classes)
    }

    fn target_units(&self) -> Vec<[f64; 2]> {
        self.data.table_schema().map(|schema| schema.target_units()).unwrap_or_default()
    }

    /// Visits the index, the outputs and the targets of each window of a part.
    fn each_window(
        &self,
        model: &[f32],
        samples: (&Samples, Option<&[u32]>),
        part: usize,
        mut visit: impl FnMut(usize, &[f32], &[f32]),
    ) -> Tally {
        let (width, mut positions) = (self.data.shape.output_len(), part * self.eval_part()..);
        let sums = self.evaluated_on(model, samples, part, |outputs, targets| {
            let Targets::Values(targets) = targets else { return };
            for ((outputs, targets), at) in
                outputs.chunks_exact(width).zip(targets.chunks_exact(width)).zip(&mut positions)
            {
                visit(samples.1.map_or(at, |own| own[at] as usize), outputs, targets);
            }
        });
        sums.into()
    }

    pub(super) fn tally_of_windows(
        &self,
        model: &[f32],
        samples: (&Samples, Option<&[u32]>),
        part: usize,
        wanted: Statistics,
    ) -> Option<Tally> {
        let windows = self.log_task().and(samples.0.windows())?;
        let (units, mut tally) = (self.target_units(), Tally::default());
        let sums = self.each_window(model, samples, part, |index, outputs, targets| {
            if units.is_empty() {
                return tally.add_deviation(score(outputs, targets), windows.is_anomalous(index));
            }
            outputs
                .iter()
                .zip(targets)
                .for_each(|(output, target)| tally.add_deviation((output - target).abs().into(), false));
            if wanted.residuals {
                tally.add_error(score(outputs, targets).powi(2), samples.0.block(index));
                for (target, (output, [_, std])) in outputs.iter().zip(&units).enumerate() {
                    let Forecast { last, truth, yesterday, unit } = windows.forecast(index, target);
                    let [last, truth, yesterday, unit] =
                        [last, truth, yesterday, unit].map(|value| f64::from(value) * std);
                    tally.add_number(target, last + unit * f64::from(*output), truth);
                    tally.add_references([last, yesterday].map(|guess| (guess - truth).abs()));
                }
            }
        });
        tally.merge(&sums);
        Some(tally)
    }

    /// See [`crate::capability::Scoring::excerpts`].
    pub(super) fn log_excerpts(&self, model: &[f32], threshold: f64) -> Vec<Excerpt> {
        let Some(windows) = self.log_task().and(self.data.test.windows()) else { return Vec::new() };
        let all: Vec<u32> = (0..self.data.test.len() as u32).collect();
        let devices = all.chunk_by(|a, b| windows.source(*a as usize) == windows.source(*b as usize));
        devices.take(DEVICES_SHOWN).map(|own| self.excerpt(model, threshold, windows, own)).collect()
    }

    /// The latest forecasts of the first target, or the highest scores throughout.
    fn excerpt(&self, model: &[f32], threshold: f64, windows: &Windows, own: &[u32]) -> Excerpt {
        let (how, units, mut rows) = (windows.windowing(), self.target_units(), Vec::new());
        let own = if units.is_empty() { own } else { &own[own.len().saturating_sub(POINTS_SHOWN)..] };
        for part in 0..own.len().div_ceil(self.eval_part()) {
            self.each_window(model, (&self.data.test, Some(own)), part, |index, outputs, targets| {
                let time =
                    (windows.tick(index) + how.horizon() as i64) as f64 * how.step_us as f64 / SECOND as f64;
                let Some([mean, std]) = units.first() else {
                    return rows.push(vec![
                        time,
                        score(outputs, targets),
                        threshold,
                        windows.is_anomalous(index).into(),
                    ]);
                };
                let Forecast { last, truth, yesterday, unit } = windows.forecast(index, 0);
                let [forecast, lower, upper] =
                    [0.0, -threshold, threshold].map(|shift| last + unit * (outputs[0] + shift as f32));
                rows.push(
                    [time]
                        .into_iter()
                        .chain(
                            [truth, forecast, lower, upper, last, yesterday]
                                .map(|value| f64::from(value) * std + mean),
                        )
                        .collect(),
                );
            });
        }
        let names = self.data.train.owners().map_or(&[][..], |owners| &owners.names);
        Excerpt {
            site: names.get(windows.source(own[0] as usize).site as usize).cloned().unwrap_or_default(),
            column: how.targets().first().map_or("score", |(name, _)| name).to_owned(),
            names: if units.is_empty() {
                &["time_s", "score", "threshold", "label"]
            } else {
                &["time_s", "truth", "forecast", "lower", "upper", "no_change", "yesterday"]
            },
            rows: rows
                .chunks(rows.len().div_ceil(POINTS_SHOWN))
                .filter_map(|some| some.iter().max_by(|a, b| a[1].total_cmp(&b[1])).cloned())
                .collect(),
        }
    }
}
