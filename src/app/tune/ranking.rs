//! The order of candidates. Costs are compared seed by seed, because some seeds are harder for all.

use super::Objective;
use super::state::{BASELINE, Run, State};
use hcddl_stats::quantile::mean;
use std::cmp::Ordering;

/// How far the logarithm of one run's cost is distrusted; n runs are distrusted by an n-th of it.
const DOUBT: f64 = 0.2;

/// Lower is better, field by field.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub struct Score {
    /// The fraction of the runs that missed the target.
    pub missed: f64,
    /// The mean logarithm of the other runs' costs, relative to a reference.
    pub log_ratio: f64,
    /// Orders candidates that never reached the target.
    error: f64,
}

impl Score {
    pub fn of(runs: &[&Run], reference: &[&Run], objective: Objective) -> Self {
        let relative = |run: &&Run| {
            let other = reference.iter().find(|other| other.seed == run.seed);
            run.log_cost(objective) - other.map_or(0.0, |other| other.log_cost(objective))
        };
        let ratios: Vec<f64> = runs.iter().filter(|run| run.reached).map(relative).collect();
        Self::new(&ratios, &runs.iter().map(|run| run.best_score).collect::<Vec<_>>())
    }

    /// From the logarithmic costs of the runs that reached the target, and the scores of all runs.
    pub fn new(log_costs: &[f64], scores: &[f64]) -> Self {
        let count = scores.len().max(1) as f64;
        Self {
            missed: 1.0 - log_costs.len() as f64 / count,
            log_ratio: if log_costs.is_empty() { f64::MAX } else { mean(log_costs) + DOUBT / count },
            error: 1.0 - scores.iter().sum::<f64>() / count,
        }
    }
}

/// The best first; equals keep their order.
pub fn sorted(scores: impl Iterator<Item = (usize, Score)>) -> Vec<(usize, Score)> {
    let mut scores: Vec<_> = scores.collect();
    scores.sort_by(|a, b| a.1.partial_cmp(&b.1).unwrap_or(Ordering::Equal));
    scores
}

impl State {
    /// The best of the candidates that have run on the most seeds.
    pub fn leader(&self, objective: Objective) -> usize {
        let runs = self.searched();
        let most = runs.iter().map(Vec::len).max().unwrap_or(0);
        let proven = runs.iter().enumerate().filter(|(_, runs)| runs.len() == most);
        sorted(proven.map(|(index, runs)| (index, Score::of(runs, &[], objective))))
            .first()
            .map_or(BASELINE, |best| best.0)
    }

    /// All candidates that have run, the leader first.
    pub fn ranking(&self, objective: Objective) -> Vec<(usize, Score)> {
        let (runs, leader) = (self.searched(), self.leader(objective));
        let tried = runs.iter().enumerate().filter(|(_, runs)| !runs.is_empty());
        let mut ranking = sorted(tried.map(|(index, own)| (index, Score::of(own, &runs[leader], objective))));
        ranking.sort_by_key(|(index, _)| *index != leader);
        ranking
    }
}
