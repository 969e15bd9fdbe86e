//! Scores of forecasts and of anomalies.

use super::Engine;
use crate::batch::Targets;
use crate::data::table::TableSchema;
use crate::data::table::log::{Drift, LogTask, Standstill, Steered, Steering};
use crate::data::{Forecast, Samples, Windows};
use crate::tally::{Statistics, Tally, anomaly_score};
use std::collections::BTreeMap;

/// What a model makes of one window, in units of its outputs.
pub(super) struct Answer<'a> {
    pub index: usize,
    pub outputs: &'a [Steered],
    errors: &'a [f64],
}

impl Answer<'_> {
    pub fn errors(&self) -> impl ExactSizeIterator<Item = f64> {
        self.errors.iter().copied()
    }

    pub fn score(&self) -> f64 {
        anomaly_score(self.errors())
    }
}

/// Calculates as `predict` does, so that both give the same bits.
fn steer(
    steering: &mut Steering,
    windows: &Windows,
    (index, target): (usize, usize),
    [mean, std]: [f64; 2],
    output: f64,
) -> Steered {
    let Forecast { last, truth, unit, .. } = windows.forecast(index, target);
    let [last, truth] = [last, truth].map(|value| (f64::from(value) * std + mean) / (f64::from(unit) * std));
    let tick = windows.tick(index);
    let steered = steering.forecast(tick, last, output);
    steering.observe(tick + windows.windowing().horizon() as i64, truth);
    steered
}

impl Engine {
    pub(super) fn log_task(&self) -> Option<&LogTask> {
        Some(&self.data.train.windows()?.windowing().task).filter(|task| **task != LogTask::Classes)
    }

    pub(super) fn target_units(&self) -> Vec<[f64; 2]> {
        self.data.table_schema().map(TableSchema::target_units).unwrap_or_default()
    }

    /// Visits each window of a part. Only test windows adapt: validation judges the network, and sets what `predict` starts from.
    pub(super) fn each_window(
        &self,
        model: &[f32],
        samples: (&Samples, Option<&[u32]>),
        part: usize,
        mut visit: impl FnMut(Answer<'_>),
    ) -> Tally {
        let Some(windows) = samples.0.windows() else { return Tally::default() };
        let adapting = self.data.table_schema().filter(|_| std::ptr::eq(samples.0, &self.data.test));
        let (width, units) = (self.data.shape.output_len(), self.target_units());
        let mut next = (part * self.eval_part()..).map(|at| samples.1.map_or(at, |own| own[at] as usize));
        let (mut steerings, mut drifts) = (BTreeMap::new(), BTreeMap::new());
        let (mut own, mut errors) = (Vec::new(), Vec::new());
        let sums = self.evaluated_on(model, samples, part, |outputs, targets| {
            let Targets::Values(targets) = targets else { return };
            for ((outputs, targets), index) in
                outputs.chunks_exact(width).zip(targets.chunks_exact(width)).zip(&mut next)
            {
                let source = windows.source(index);
                own.clear();
                own.extend(outputs.iter().map(|output| Steered { change: (*output).into(), radius: None }));
                for (target, unit) in units.iter().enumerate() {
                    let steering = steerings.entry((source, target));
                    if let Some(steering) = steering.or_insert_with(|| adapting.and_then(Steering::new)) {
                        own[target] = steer(steering, windows, (index, target), *unit, own[target].change);
                    }
                }
                errors.clear();
                errors.extend(
                    own.iter().zip(targets).map(|(output, target)| output.change - f64::from(*target)),
                );
                let new = || {
                    Some((
                        Drift::new(adapting?)?,
                        Standstill::new(adapting?, windows.windowing().scale(source.site as usize)),
                    ))
                };
                if let Some((drift, standstill)) = drifts.entry(source).or_insert_with(new) {
                    let tick = windows.tick(index);
                    drift.correct(tick, &standstill.hung(tick, windows.readings(index)), &mut errors);
                }
                visit(Answer { index, outputs: &own, errors: &errors });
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
        let sums = self.each_window(model, samples, part, |answer| {
            if units.is_empty() {
                return tally.add_deviation(answer.score(), windows.is_anomalous(answer.index));
            }
            for (output, error) in answer.outputs.iter().zip(answer.errors()) {
                // A steered interval holds or misses whatever the threshold will be.
                let deviation = match output.radius {
                    Some(radius) if error.abs() <= radius => 0.0,
                    Some(_) => f32::INFINITY,
                    None => error.abs() as f32,
                };
                tally.add_deviation(deviation.into(), false);
            }
            if wanted.residuals {
                tally.add_error(answer.score().powi(2), samples.0.block(answer.index));
                for (target, (output, [_, std])) in answer.outputs.iter().zip(&units).enumerate() {
                    let Forecast { last, truth, yesterday, unit } = windows.forecast(answer.index, target);
                    let [last, truth, yesterday, unit] =
                        [last, truth, yesterday, unit].map(|value| f64::from(value) * std);
                    tally.add_number(target, last + unit * output.change, truth);
                    tally.add_references([last, yesterday].map(|guess| (guess - truth).abs()));
                }
            }
        });
        tally.merge(&sums);
        Some(tally)
    }
}
