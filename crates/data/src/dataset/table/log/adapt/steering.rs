//! Blends a model's forecast with simple ones, by exponential weights on their recent errors (N. Cesa-Bianchi, G. Lugosi:
//! Prediction, learning, and games, 2006). All values are in units of the model's output.

use super::interval::Interval;
use super::season::Season;
use crate::dataset::table::log::LogTask;
use crate::dataset::table::schema::TableSchema;
use hcddl_domain::math;
use std::collections::VecDeque;

const CANDIDATES: usize = 6;
/// The positions of two of them.
const MODEL: usize = 0;
const UNBIASED: usize = 1;
/// The long memory, in horizons of at least four steps.
const MEMORY_HORIZONS: usize = 50;
/// The short memory is this share of it. The interval is steered after as many errors.
const SHORT: f64 = 0.1;
/// A candidate whose errors are 10 % above the least gets exp(-3) of its weight.
const SHARPNESS: f64 = 30.0;

pub struct Steered {
    pub change: f64,
    /// `None` until enough errors were seen. The radius of the validation windows applies then.
    pub radius: Option<f64>,
}

/// A forecast whose time has not passed yet.
struct Open {
    due: i64,
    last: f64,
    candidates: [f64; CANDIDATES],
    change: f64,
    radius: f64,
    truth: Option<f64>,
}

/// The state of one column of one device.
pub struct Steering {
    horizon: i64,
    memory: f64,
    count: f64,
    open: VecDeque<Open>,
    /// Mean absolute errors in the long and the short memory.
    errors: [[f64; 2]; CANDIDATES],
    /// The running median of the model's errors. It takes up the pull of a level that has drifted.
    bias: f64,
    levels: Season,
    changes: Season,
    interval: Interval,
}

impl Steering {
    /// `None` unless the model is a forecaster that adapts.
    #[must_use]
    pub fn new(schema: &TableSchema) -> Option<Self> {
        let how = schema.windowing().filter(|_| schema.adapts())?;
        let LogTask::Forecast { horizon, coverage, .. } = how.task else { return None };
        Some(Self {
            horizon: horizon as i64,
            memory: (MEMORY_HORIZONS * horizon.max(4)) as f64,
            count: 0.0,
            open: VecDeque::new(),
            errors: Default::default(),
            bias: 0.0,
            levels: Season::new(how),
            changes: Season::new(how),
            interval: Interval::new(how, coverage),
        })
    }

    /// Notes the value that was measured at a step. Only forecasts from later steps learn from it.
    pub fn observe(&mut self, tick: i64, value: f64) {
        if let Ok(at) = self.open.binary_search_by_key(&tick, |open| open.due) {
            self.open[at].truth = Some(value);
        }
    }

    /// Notes that the last reading has held until just before this step.
    pub fn hold_until(&mut self, tick: i64) {
        let last = self.open.back().map(|open| open.last);
        self.open
            .iter_mut()
            .take_while(|open| open.due < tick)
            .for_each(|open| open.truth = open.truth.or(last));
    }

    /// The forecast from the `last` reading, for which the model gave `output`.
    pub fn forecast(&mut self, tick: i64, last: f64, output: f64) -> Steered {
        while self.open.front().is_some_and(|open| open.due < tick) {
            self.learn_from_oldest();
        }
        let due = tick + self.horizon;
        // Another row of the same step, or a clock that fell back.
        self.open.truncate(self.open.partition_point(|open| open.due < due));
        let candidates = [
            output,
            output + self.bias,
            output / 2.0,
            0.0,
            self.levels.median(due).map_or(output, |level| level - last),
            self.changes.median(due).unwrap_or(output),
        ];
        let change = self.blend(candidates);
        let radius = self.interval.radius(due);
        self.open.push_back(Open { due, last, candidates, change, radius, truth: None });
        Steered { change, radius: self.has_settled().then_some(radius) }
    }

    /// Whether enough errors were seen to fill the short memory.
    #[must_use]
    pub fn has_settled(&self) -> bool {
        self.count >= SHORT * self.memory
    }

    fn blend(&self, candidates: [f64; CANDIDATES]) -> f64 {
        if self.count == 0.0 {
            return candidates[MODEL];
        }
        let errors = self.errors.map(|[long, short]| long + short + f64::EPSILON);
        let least = errors.into_iter().fold(f64::INFINITY, f64::min);
        // Few errors prove little, and the model has passed validation.
        let evidence = self.count / self.memory;
        let sharpness = SHARPNESS * evidence.min(1.0).sqrt();
        let mut weights = errors.map(|error| math::exp(sharpness * (1.0 - error / least)));
        weights[MODEL] *= 1.0 + 1.0 / evidence;
        weights.iter().zip(candidates).map(|(weight, change)| weight * change).sum::<f64>()
            / weights.iter().sum::<f64>()
    }

    fn learn_from_oldest(&mut self) {
        let Some(Open { due, last, candidates, change, radius, truth: Some(truth) }) = self.open.pop_front()
        else {
            return;
        };
        let actual = truth - last;
        self.count += 1.0;
        let rates = [self.memory, SHORT * self.memory].map(|memory| 1.0 / memory.min(self.count));
        // A glitch would drown the differences between the candidates.
        let damping = (10.0 * radius.max(1.0) / actual.abs()).min(1.0);
        for (means, candidate) in self.errors.iter_mut().zip(candidates) {
            let error = damping * (candidate - actual).abs();
            means.iter_mut().zip(rates).for_each(|(mean, rate)| *mean += rate * (error - *mean));
        }
        self.bias += (2.0 * self.errors[MODEL][0] / self.memory).copysign(actual - candidates[UNBIASED]);
        self.levels.record(due, truth);
        self.changes.record(due, actual);
        self.interval.learn(due, (change - actual).abs(), radius, rates[0]);
    }
}
