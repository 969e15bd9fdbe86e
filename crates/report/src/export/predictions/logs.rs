//! The columns of forecasts and of anomalies.

use super::Predictions;
use super::scores::{Scores, Scoring};
use hcddl_learn::data::table::log::{Drift, LogTask, Steered, Steering};
use hcddl_learn::data::table::{Decoding, TableSchema};
use hcddl_learn::saved::SavedModel;
use hcddl_learn::tally::anomaly_score;
use hcddl_plan::measure::objective::Objective;
use hcddl_plan::measure::review::ALARM_EXCESS;
use std::collections::BTreeMap;
/// Among fewer windows, a single event would make alarms look frequent.
const WINDOWS_MIN: usize = 200;

type Places<'a> = &'a [(u64, Option<Decoding>)];

/// What the predictions for one input have learned from its rows so far.
#[derive(Default)]
pub struct History {
    /// By device and column.
    steerings: BTreeMap<(usize, usize), Option<Steering>>,
    drifts: BTreeMap<usize, Option<Drift>>,
    /// The windows that a detector has judged, and those that raised an alarm.
    windows: usize,
    alarms: usize,
    pub(super) scoring: Scoring,
}

impl History {
    #[must_use]
    pub fn scores(&self, model: &SavedModel, of_run: Option<&Objective>) -> Option<Scores> {
        self.scoring.scores(model, of_run)
    }

    /// Why the run's scores may not hold for this input. Ask after its last row.
    #[must_use]
    pub fn warnings(&self, schema: &TableSchema) -> Vec<String> {
        let mut warnings = Vec::new();
        let has_settled = self.steerings.values().flatten().all(Steering::has_settled)
            && self.drifts.values().flatten().all(Drift::has_settled);
        if !has_settled {
            let text = "a device has too few rows for the model to adapt, so its predictions can be worse than the run's scores; \
                        include earlier rows, ideally a week or more";
            warnings.push(text.to_owned());
        }
        if let Some(LogTask::Anomalies { false_alarm_rate, .. }) = schema.windowing().map(|how| &how.task) {
            let rate = self.alarms as f64 / self.windows.max(1) as f64;
            if self.windows >= WINDOWS_MIN && rate > ALARM_EXCESS * false_alarm_rate {
                warnings.push(format!(
                    "{:.1} % of the windows raise an alarm, not {:.2} %: they hold anomalies, or the training rows do not show \
                     all normal conditions",
                    100.0 * rate,
                    100.0 * false_alarm_rate
                ));
            }
        }
        warnings
    }

    fn errors(
        &mut self,
        schema: &TableSchema,
        row: &Decoding,
        outputs: impl Iterator<Item = f64>,
    ) -> Vec<f64> {
        let mut errors = Vec::from_iter(
            row.outputs.iter().zip(outputs).map(|([offset, factor], output)| offset + factor * output),
        );
        if let Some(drift) = self.drifts.entry(row.device).or_insert_with(|| Drift::new(schema)) {
            drift.correct(row.tick, &row.hung, &mut errors);
        }
        errors
    }

    /// The forecast and the ends of its interval.
    fn forecast(
        &mut self,
        schema: &TableSchema,
        row: &Decoding,
        (target, output): (usize, f64),
        threshold: f64,
    ) -> [f64; 3] {
        let [last, unit] = row.outputs[target];
        let Steered { change, radius } =
            match self.steerings.entry((row.device, target)).or_insert_with(|| Steering::new(schema)) {
                Some(steering) => {
                    if row.has_held {
                        steering.hold_until(row.tick);
                    }
                    if row.is_measured {
                        steering.observe(row.tick, last / unit);
                    }
                    steering.forecast(row.tick, last / unit, output)
                }
                None => Steered { change: output, radius: None },
            };
        let radius = radius.unwrap_or(threshold);
        [0.0, -radius, radius].map(|shift| last + unit * (change + shift))
    }
}

impl Predictions {
    /// Replaces the model's outputs by forecasts.
    pub(super) fn decode_forecasts(
        &mut self,
        schema: &TableSchema,
        places: Places<'_>,
        threshold: Option<f64>,
        history: &mut History,
    ) {
        let names = if threshold.is_some() { &["prediction", "lower", "upper"][..] } else { &["prediction"] };
        for (target, (heading, outputs)) in std::mem::take(&mut self.numbers).into_iter().enumerate() {
            let rows = Vec::from_iter(places.iter().zip(outputs).map(|((_, row), output)| match row {
                Some(row) => history.forecast(schema, row, (target, output), threshold.unwrap_or(f64::NAN)),
                None => [f64::NAN; 3],
            }));
            for (at, name) in names.iter().enumerate() {
                self.numbers.push((
                    heading.replacen("prediction", name, 1),
                    rows.iter().map(|row| row[at]).collect(),
                ));
            }
        }
    }

    /// Replaces the model's outputs by scores and alarms.
    pub(super) fn decode_anomalies(
        &mut self,
        schema: &TableSchema,
        places: Places<'_>,
        threshold: Option<f64>,
        history: &mut History,
    ) {
        let outputs = std::mem::take(&mut self.numbers);
        let rows = Vec::from_iter(places.iter().enumerate().map(|(at, (_, row))| match row {
            Some(row) => history.errors(schema, row, outputs.iter().map(|(_, column)| column[at])),
            None => Vec::new(),
        }));
        let errors = |row: usize| rows[row].iter().copied();
        let scores: Vec<f64> = (0..places.len()).map(|row| anomaly_score(errors(row))).collect();
        if let Some(threshold) = threshold {
            for (_, score) in rows.iter().zip(&scores).filter(|(errors, _)| !errors.is_empty()) {
                history.windows += 1;
                history.alarms += usize::from(*score >= threshold);
            }
            let alarms = scores.iter().map(|score| u8::from(*score >= threshold).to_string());
            self.text.push(("prediction".to_owned(), alarms.collect()));
            let named = |row: usize| {
                let features =
                    if scores[row] >= threshold { schema.contributors(errors(row)) } else { Vec::new() };
                Vec::from_iter(features.into_iter().map(|at| schema.features[at].name.as_str())).join("; ")
            };
            self.text.push(("columns".to_owned(), (0..places.len()).map(named).collect()));
        }
        self.numbers.push(("score".to_owned(), scores));
    }
}
