//! Scores predictions against the labels of their input, by the tally and the metrics of a run.

use super::Predictions;
use hcddl_domain::math;
use hcddl_learn::EvalPart;
use hcddl_learn::data::raw::Inputs;
use hcddl_learn::data::table::Decoding;
use hcddl_learn::data::table::log::LogTask;
use hcddl_learn::saved::SavedModel;
use hcddl_learn::tally::{CLASSES_MAX, Statistics, Tally};
use hcddl_plan::measure::objective::{Objective, Task};
use hcddl_plan::measure::score::{self, BUILT_IN};
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;

/// Windows of a log that are so few steps apart err together.
const BLOCK_STEPS: i64 = 100;

/// How well a model has predicted the labelled rows of an input.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Scores {
    /// The number of those rows.
    pub rows: u64,
    /// The metric by which the model is judged.
    pub objective: String,
    /// By metric.
    pub values: BTreeMap<String, f64>,
    /// Approximate 95 % confidence intervals. They take the rows of a table for independent.
    pub intervals: BTreeMap<String, [f64; 2]>,
}

impl fmt::Display for Scores {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut lines =
            Vec::from_iter(BUILT_IN.iter().filter_map(|score| self.values.get_key_value(score.name)));
        lines.sort_by_key(|(name, _)| **name != self.objective);
        for (name, value) in lines {
            let rows = (*name == self.objective).then(|| format!(" on the {} with a known label", self.rows));
            let interval =
                self.intervals.get(name).map(|[low, high]| format!(" (95 %: {low:.3} to {high:.3})"));
            writeln!(
                f,
                "{name} {}{}{}",
                score::text(*value),
                rows.unwrap_or_default(),
                interval.unwrap_or_default()
            )?;
        }
        Ok(())
    }
}

#[derive(Default)]
pub(super) struct Scoring {
    tally: Tally,
    /// By device: the step that a forecast is for, and for each target the forecast and the reading that it started from.
    awaited: BTreeMap<usize, BTreeMap<i64, Vec<[f64; 2]>>>,
}

impl Scoring {
    fn count(&mut self, error: f64, block: Option<u8>) {
        self.tally.add_error(error, block);
        self.tally.merge(&EvalPart { loss_sum: 0.0, correct: f64::from(error == 0.0), count: 1 }.into());
    }

    /// For each target, the prediction, the truth and the unit of the error.
    fn count_numbers(&mut self, targets: &[[f64; 3]], block: Option<u8>) {
        if !targets.is_empty() && targets.iter().flatten().all(|value| value.is_finite()) {
            for (target, [own, truth, _]) in targets.iter().enumerate() {
                self.tally.add_number(target, *own, *truth);
            }
            self.count(targets.iter().map(|[own, truth, unit]| ((own - truth) / unit).powi(2)).sum(), block);
        }
    }

    /// Awaits a forecast, and counts those whose truth this row brings.
    fn add_forecast(&mut self, row: &Decoding, horizon: i64, own: Vec<[f64; 2]>, block: Option<u8>) {
        let awaited = self.awaited.entry(row.device).or_default();
        let held = Vec::from_iter(awaited.values().next_back().into_iter().flatten().map(|[_, last]| *last));
        awaited.insert(row.tick + horizon, own);
        let later = awaited.split_off(&row.tick);
        let passed = std::mem::replace(awaited, later).into_values().filter(|_| row.has_held);
        let (due, now) = (
            row.is_measured.then(|| awaited.remove(&row.tick)).flatten(),
            Vec::from_iter(row.outputs.iter().map(|[now, _]| *now)),
        );
        for (forecasts, truths) in passed.map(|own| (own, &held)).chain(due.map(|own| (own, &now))) {
            let pairs = || forecasts.iter().zip(truths);
            pairs()
                .for_each(|([_, last], truth)| self.tally.add_references([(last - truth).abs(), f64::NAN]));
            let targets =
                pairs().zip(&row.outputs).map(|(([own, _], truth), [_, unit])| [*own, *truth, *unit]);
            self.count_numbers(&Vec::from_iter(targets), block);
        }
    }

    pub fn add(&mut self, model: &SavedModel, inputs: &Inputs, all: &Predictions) {
        let task = model.signature.log().map(|(_, how)| &how.task);
        let is_detailed = all.numbers.len() <= CLASSES_MAX;
        let wanted =
            if is_detailed { Statistics::default().with("auroc").with("f1") } else { Statistics::default() };
        for row in 0..all.rows() {
            let label = inputs.labels.get(row).copied().flatten().map(usize::from);
            let window = task.and(inputs.places.get(row)).and_then(|(_, window)| window.as_ref());
            let block = window.map(|window| (window.tick / BLOCK_STEPS) as u8);
            let predicted = all
                .numbers
                .iter()
                .filter(|(name, _)| name.starts_with("prediction"))
                .map(|(_, column)| column[row]);
            match (task, window, label) {
                (Some(LogTask::Forecast { horizon, .. }), Some(window), _) => {
                    let own = predicted.zip(&window.outputs).map(|(forecast, [last, _])| [forecast, *last]);
                    self.add_forecast(window, *horizon as i64, own.collect(), block);
                }
                (Some(LogTask::Anomalies { .. }), Some(_), Some(label)) => {
                    self.tally.add_deviation(all.numbers[0].1[row], label == 1);
                    self.tally.merge(&EvalPart { loss_sum: 0.0, correct: 0.0, count: 1 }.into());
                }
                (_, _, Some(label)) if model.is_classifier() => {
                    let logits =
                        Vec::from_iter(all.numbers.iter().enumerate().map(|(class, (_, column))| {
                            math::ln(column[row].max(1e-300) * model.class_weight(class)) as f32
                        }));
                    let shifts = Vec::from_iter(
                        (0..logits.len()).map(|class| math::ln(model.class_weight(class)) as f32),
                    );
                    self.tally.add_shifted_logits(wanted, &logits, &shifts, label);
                    let best = (0..logits.len())
                        .fold(0, |best, class| if logits[class] > logits[best] { class } else { best });
                    self.count(f64::from(best != label), block);
                }
                (None, ..) => {
                    let truths = inputs.targets.iter().skip(row * all.numbers.len());
                    let unscaled = predicted.zip(truths).enumerate().map(|(target, (own, truth))| {
                        let (unit, offset) = model.signature.output_scale(target);
                        [own, f64::from(*truth) * unit + offset, unit]
                    });
                    self.count_numbers(&Vec::from_iter(unscaled), None);
                }
                _ => {}
            }
        }
    }

    /// `of_run` is the objective of the run that trained the model, where that is known.
    pub fn scores(&self, model: &SavedModel, of_run: Option<&Objective>) -> Option<Scores> {
        let rows = Some(self.tally.sums().count).filter(|rows| *rows > 0)?;
        // A detector's scores are tallied as odds.
        let threshold =
            model.threshold.map(|own| if model.is_classifier() { own } else { own / (1.0 + own) });
        let tally = threshold
            .and_then(|threshold| self.tally.at_threshold(threshold))
            .unwrap_or_else(|| self.tally.clone());
        let classes = if model.is_classifier() { model.signature.output_names().len() } else { 2 };
        let names = hcddl_plan::measure::evaluation::DETAILED
            .into_iter()
            .filter(|name| *name != "r2" || model.signature.log().is_none())
            .chain(model.is_classifier().then_some("accuracy"));
        let values =
            names.filter_map(|name| Some((name, tally.score(name, classes)?))).chain(tally.references());
        let values = BTreeMap::from_iter(values.map(|(name, value)| (name.to_owned(), value)));
        let task = Task::of(model.threshold.is_some(), tally.trivial("accuracy", classes));
        let objective = match of_run.map(|own| own.score().name).filter(|name| values.contains_key(*name)) {
            Some(name) => name.to_owned(),
            None => Objective::for_task(task, |name| values.contains_key(name))?.metric,
        };
        let intervals =
            values.keys().filter_map(|name| Some((name.clone(), tally.interval(name, classes)?))).collect();
        Some(Scores { rows, objective, values, intervals })
    }
}
