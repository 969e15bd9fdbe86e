//! By how much one setting is better than another, over runs with the same seeds.
//!
//! Everything is a cost, so lower is better: the logarithm of a time, a loss, or a negated score.

use crate::read::Study;
use crate::study::Criterion;
use hcddl_domain::math;
use hcddl_plan::measure::record::COARSE;
use hcddl_sim::study::cost;
use hcddl_stats::Interval;
use hcddl_stats::quantile::mean;

/// A stalled run would never finish. Among times, it counts as so many times its pair.
const STALLED_FACTOR: f64 = 10.0;
/// Differences below this come from rounding.
const NEGLIGIBLE: f64 = 1e-9;
/// A smaller saving would be printed as a factor of 1.00. Two codings of one method can differ steadily by microseconds.
const SAVING_MIN: f64 = 0.005;

/// What is known about a run's cost.
#[derive(Clone, Copy)]
enum Cost {
    /// The target was met after one evaluation and by the next. Other costs are exact.
    Between(f64, f64),
    /// The run ended without the target.
    Above(f64),
    /// It stalled or diverged.
    Never,
}

/// The runs of one setting.
pub struct Estimate {
    pub runs: usize,
    /// Those with a result.
    pub reached: usize,
    /// The mean cost, with runs that ended without the target at their ends. NaN if a run stalled.
    pub cost: f64,
    pub margin: Option<f64>,
    pub is_coarse: bool,
}

/// The cost of `second` minus that of `first`.
pub struct Contrast {
    pub first: usize,
    pub second: usize,
    pub gain: f64,
    /// `None` with one seed.
    pub interval: Option<Interval>,
    /// The least gain that can win.
    pub gain_min: f64,
}

impl Contrast {
    pub fn reversed(self) -> Self {
        let interval = self.interval.map(|ends| Interval { low: -ends.high, high: -ends.low });
        Self { first: self.second, second: self.first, gain: -self.gain, interval, ..self }
    }

    /// Whether every pair of runs has the same cost.
    pub fn is_tie(&self) -> bool {
        self.gain < NEGLIGIBLE && self.interval.is_none_or(|interval| interval.high < NEGLIGIBLE)
    }

    pub fn is_decided(&self) -> bool {
        self.gain >= self.gain_min && self.interval.is_some_and(|interval| interval.low > NEGLIGIBLE)
    }
}

pub(super) struct Judge<'a> {
    pub study: &'a Study,
    pub criterion: Criterion,
    /// What counts on the way to a target.
    pub rank_by: cost::Cost,
    /// Timing-only runs that end by the clock all take the same time, and differ in the work that they do.
    pub is_per_step: bool,
    /// The probability that a contrast's interval leaves out at each end.
    pub tail: f64,
    pub widening: f64,
}

impl Judge<'_> {
    fn cost(&self, index: usize) -> Cost {
        let run = &self.study.runs[index];
        let log = |seconds: f64| math::ln(seconds.max(1e-9));
        let steps = if self.is_per_step { run.value("gradient_steps") } else { 1.0 };
        let value = run.value(self.criterion.column()) / steps;
        let outcome = run.outcome();
        match &self.criterion {
            Criterion::Target if outcome.reached => Cost::Between(
                log(self.study.earliest_target(index, self.rank_by)),
                log(run.value(self.rank_by.column())),
            ),
            Criterion::Target if outcome.cost.is_finite() && self.rank_by != cost::Cost::Time => {
                let last = self.study.curves[index].len().checked_sub(1);
                Cost::Above(log(last.map_or(0.0, |at| self.study.spent(index, at, self.rank_by))))
            }
            Criterion::Target if outcome.cost.is_finite() => Cost::Above(log(outcome.cost)),
            Criterion::Time if run.status == "finished" && value.is_finite() => {
                Cost::Between(log(value), log(value))
            }
            Criterion::Score(by) if value.is_finite() => {
                Cost::Between(by.better.cost(value), by.better.cost(value))
            }
            _ => Cost::Never,
        }
    }

    pub fn estimate(&self, setting: usize) -> Estimate {
        let runs = self.study.of_setting(setting);
        let mut costs = Vec::new();
        let mut widths = Vec::new();
        for run in &runs {
            costs.push(match self.cost(*run) {
                Cost::Between(low, high) => {
                    widths.push(1.0 - math::exp(low - high));
                    high
                }
                Cost::Above(end) => end,
                Cost::Never => f64::NAN,
            });
        }
        let is_coarse = mean(&widths) > COARSE;
        let is_exact = widths.len() == runs.len() && !is_coarse;
        let margin = is_exact.then(|| self.study.design(&runs).student_margin(&costs, 0.025)).flatten();
        Estimate { runs: runs.len(), reached: widths.len(), cost: mean(&costs), margin, is_coarse }
    }

    /// With the better setting first. `None` if they share no seeds.
    pub fn contrast(&self, first: usize, second: usize) -> Option<Contrast> {
        let pairs = self.study.pairs(first, second);
        pairs.first()?;
        let design = self.study.design(&pairs.iter().map(|pair| pair.0).collect::<Vec<_>>());
        let gains: Vec<[f64; 3]> = pairs.iter().map(|(a, b)| gain(self.cost(*a), self.cost(*b))).collect();
        let [least, seen, most] =
            [0, 1, 2].map(|which| gains.iter().map(|gain| gain[which]).collect::<Vec<_>>());
        // The evaluations' uncertainty shifts the ends, and the seeds' widens them.
        let margin = design.student_margin(&seen, self.tail).map(|margin| self.widening * margin);
        let interval =
            margin.map(|margin| Interval { low: mean(&least) - margin, high: mean(&most) + margin });
        let gain_min = if matches!(self.criterion, Criterion::Score(_)) { 0.0 } else { SAVING_MIN };
        let contrast = Contrast { first, second, gain: mean(&seen), interval, gain_min };
        Some(if contrast.gain >= 0.0 { contrast } else { contrast.reversed() })
    }
}

/// `b - a`: at least, as seen, and at most. Where a run ended without the target, its pair counts only up to that time.
fn gain(a: Cost, b: Cost) -> [f64; 3] {
    match (a, b) {
        (Cost::Between(a_low, a_high), Cost::Between(b_low, b_high)) => {
            [b_low - a_high, b_high - a_high, b_high - a_low]
        }
        (Cost::Between(low, high), Cost::Above(end)) => [high, high, low].map(|time| (end - time).max(0.0)),
        (Cost::Between(..), Cost::Never) => [math::ln(STALLED_FACTOR); 3],
        (_, Cost::Between(..)) => {
            let [least, seen, most] = gain(b, a);
            [-most, -seen, -least]
        }
        _ => [0.0; 3],
    }
}
