//! The test windows of a log that a report shows.

use super::Engine;
use super::logs::Answer;
use crate::capability::Excerpt;
use crate::data::table::log::SECOND;
use crate::data::table::{Kind, TableSchema};
use crate::data::{Forecast, Windows};

/// What a figure can show.
const DEVICES_SHOWN: usize = 4;
const POINTS_SHOWN: usize = 600;

/// The columns behind an alarm, with their readings in its window.
fn readings(schema: &TableSchema, windows: &Windows, answer: &Answer<'_>) -> String {
    let features = schema.channel_features();
    let describe = |at: usize| {
        let feature = &schema.features[at];
        if feature.kind != Kind::Numeric {
            return feature.name.clone();
        }
        let own = windows.readings(answer.index)[features.partition_point(|other| *other < at)..]
            .iter()
            .step_by(features.len());
        // The encoding keeps about six digits of the column's deviation.
        let precision = std::iter::successors(Some(1.0), |factor| Some(10.0 * factor))
            .take(20)
            .find(|factor| factor * feature.std >= 1e4);
        let precision = precision.unwrap_or(1.0);
        let values = own.map(|value| {
            ((f64::from(*value) * feature.std + feature.mean) * precision).round() / precision + 0.0
        });
        let [last, low, high] = values.fold([0.0, f64::MAX, f64::MIN], |[_, low, high], value| {
            [value, low.min(value), high.max(value)]
        });
        format!("{}: {last} ({low} to {high})", feature.name)
    };
    Vec::from_iter(schema.contributors(answer.errors()).into_iter().map(describe)).join("; ")
}

impl Engine {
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
        let first_forecast = own[own.len().saturating_sub(POINTS_SHOWN)] as usize;
        for part in 0..own.len().div_ceil(self.eval_part()) {
            self.each_window(model, (&self.data.test, Some(own)), part, |answer| {
                let time = (windows.tick(answer.index) + how.horizon() as i64) as f64 * how.step_us as f64
                    / SECOND as f64;
                let Some([mean, std]) = units.first() else {
                    let alarm = self.data.table_schema().filter(|_| answer.score() >= threshold);
                    let values =
                        vec![time, answer.score(), threshold, windows.is_anomalous(answer.index).into()];
                    return rows.push((
                        values,
                        alarm.map(|schema| readings(schema, windows, &answer)).unwrap_or_default(),
                    ));
                };
                if answer.index < first_forecast {
                    return;
                }
                let Forecast { last, truth, yesterday, unit } = windows.forecast(answer.index, 0);
                let output = &answer.outputs[0];
                let radius = output.radius.unwrap_or(threshold);
                let [forecast, lower, upper] =
                    [0.0, -radius, radius].map(|shift| last + unit * (output.change + shift) as f32);
                let values = [truth, forecast, lower, upper, last, yesterday]
                    .map(|value| f64::from(value) * std + mean);
                rows.push(([time].into_iter().chain(values).collect(), String::new()));
            });
        }
        let names = self.data.train.owners().map_or(&[][..], |owners| &owners.names);
        Excerpt {
            site: names.get(windows.source(own[0] as usize).site as usize).cloned().unwrap_or_default(),
            column: how.targets().first().map_or("score", |(name, _)| name).to_owned(),
            has_dates: how.has_dates(),
            names: if units.is_empty() {
                &["time_s", "score", "threshold", "label"]
            } else {
                &["time_s", "truth", "forecast", "lower", "upper", "no_change", "yesterday"]
            },
            rows: rows
                .chunks(rows.len().div_ceil(POINTS_SHOWN))
                .filter_map(|some| some.iter().max_by(|a, b| a.0[1].total_cmp(&b.0[1])).cloned())
                .collect(),
        }
    }
}
