//! Chooses the winner on validation data, and measures its gain on test data.

use super::Objective;
use super::ranking::{Score, sorted};
use super::state::{BASELINE, Phase, Run, Stage, State};
use hcddl_domain::math;
use hcddl_stats::quantile::{deviation, mean};
use hcddl_stats::special::student_quantile;
use serde::Serialize;

/// What a search found.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum TuneVerdict {
    /// Other settings won, and the runs on test data confirm it.
    Improved,
    /// Other settings won on validation data, but the runs on test data do not confirm it.
    Unconfirmed,
    /// Nothing beat the given scenario.
    Unchanged,
    /// No setting reached the target on at least half of the fresh seeds.
    Unreached,
}

/// The cost of the given scenario divided by that of the tuned one.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Gain {
    /// The geometric mean over the seeds on which the tuned scenario reached the target.
    pub factor: f64,
    /// Its 95 % confidence interval, by Student's t on the logarithms of paired runs.
    pub interval: [f64; 2],
    /// Whether the given scenario missed the target on some of these seeds. Its cost until then was counted.
    pub is_lower_bound: bool,
}

/// `quantile` is that of the interval's upper end.
fn gain(baseline: &[&Run], tuned: &[&Run], objective: Objective, quantile: f64) -> Option<Gain> {
    let mut pairs = baseline.iter().zip(tuned).filter(|(_, tuned)| tuned.reached);
    let logs: Vec<f64> =
        pairs.clone().map(|(own, tuned)| own.log_cost(objective) - tuned.log_cost(objective)).collect();
    if logs.len() < 2 {
        return None;
    }
    let (count, centre) = (logs.len() as f64, mean(&logs));
    let margin = student_quantile(quantile, count - 1.0) * deviation(&logs) / count.sqrt();
    Some(Gain {
        factor: math::exp(centre),
        interval: [centre - margin, centre + margin].map(math::exp),
        is_lower_bound: pairs.any(|(own, _)| !own.reached),
    })
}

pub fn reached(runs: &[&Run]) -> usize {
    runs.iter().filter(|run| run.reached).count()
}

fn is_reliable(runs: &[&Run]) -> bool {
    2 * reached(runs) >= runs.len().max(1)
}

/// The geometric mean over the runs that reached the target; infinite if none did.
pub fn typical(runs: &[&Run], objective: Objective) -> f64 {
    let logs: Vec<f64> = runs.iter().filter(|run| run.reached).map(|run| run.log_cost(objective)).collect();
    if logs.is_empty() { f64::INFINITY } else { math::exp(mean(&logs)) }
}

/// The geometric mean of the time until a run knows that it has reached the target.
pub fn confirmed(runs: &[&Run]) -> f64 {
    let logs: Vec<f64> = runs
        .iter()
        .filter(|run| run.reached)
        .map(|run| math::ln(run.cost(Objective::Time) + run.lag_s))
        .collect();
    if logs.is_empty() { f64::INFINITY } else { math::exp(mean(&logs)) }
}

fn beats(tuned: &[&Run], baseline: &[&Run], objective: Objective, quantile: f64) -> bool {
    let is_cheaper = gain(baseline, tuned, objective, quantile).is_some_and(|gain| gain.interval[0] > 1.0);
    is_reliable(tuned) && (!is_reliable(baseline) || is_cheaper && reached(tuned) >= reached(baseline))
}

/// The best finalist that beats the user's scenario with 90 % confidence, or else that scenario if it works.
pub fn winner(last: &Stage, objective: Objective) -> Option<usize> {
    let baseline = last.runs_of(BASELINE);
    let ranked = sorted(
        last.candidates.iter().map(|index| (*index, Score::of(&last.runs_of(*index), &[], objective))),
    );
    let better = ranked
        .into_iter()
        .map(|(index, _)| index)
        .find(|index| beats(&last.runs_of(*index), &baseline, objective, 0.9));
    better.or(is_reliable(&baseline).then_some(BASELINE))
}

/// The outcome of a finished search.
pub struct Findings<'a> {
    pub objective: Objective,
    pub verdict: TuneVerdict,
    pub winner: Option<usize>,
    /// The runs of the last stage; `tuned` is empty unless that was a test.
    pub baseline: Vec<&'a Run>,
    pub tuned: Vec<&'a Run>,
    /// The best candidate of plain FedAvg with its runs in the test.
    pub reference: Option<(usize, Vec<&'a Run>)>,
}

impl<'a> Findings<'a> {
    pub fn of(state: &'a State, objective: Objective, reference: Option<usize>) -> Self {
        let winner = state.last_final().and_then(|stage| winner(stage, objective));
        let last = state.stages.last();
        let baseline = last.map(|stage| stage.runs_of(BASELINE)).unwrap_or_default();
        let test = last.filter(|stage| stage.phase == Phase::Test);
        let tuned = test.zip(winner).map(|(stage, winner)| stage.runs_of(winner)).unwrap_or_default();
        let verdict = match winner {
            None => TuneVerdict::Unreached,
            Some(BASELINE) => TuneVerdict::Unchanged,
            Some(_) if beats(&tuned, &baseline, objective, 0.975) => TuneVerdict::Improved,
            Some(_) => TuneVerdict::Unconfirmed,
        };
        let reference = test.zip(reference).map(|(stage, index)| (index, stage.runs_of(index)));
        Self { objective, verdict, winner, baseline, tuned, reference }
    }

    pub fn gain_over_reference(&self) -> Option<Gain> {
        gain(&self.reference.as_ref()?.1, &self.tuned, self.objective, 0.975)
    }

    pub fn gain(&self, objective: Objective) -> Option<Gain> {
        gain(&self.baseline, &self.tuned, objective, 0.975)
    }
}
