//! Runs a test on one seed or many.

use crate::load::Loaded;
use crate::{CommitRow, Error, EvaluationRow, Sim, Summary, UserError};
use hcddl_plan::measure::outcome::{Observer, Progress, RunnerKind, SimOptions, TimelineSpan};
use hcddl_sim::many::{caught, in_order};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A run that passed.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Run {
    /// The final scores, times, counts and digests.
    pub summary: Summary,
    /// Every commit of every server, or round of every peer.
    pub commits: Vec<CommitRow>,
    /// Every evaluation.
    pub evaluations: Vec<EvaluationRow>,
    /// The names of the nodes, by the numbers in `commits`.
    pub nodes: Vec<String>,
    /// The final trainable weights in flat order; for peers, their mean. Empty in a timing-only run.
    pub weights: Vec<f32>,
    /// Settings without effect and doubts about the data. They are also printed.
    pub warnings: Vec<String>,
}

#[derive(Default)]
struct History {
    commits: Vec<CommitRow>,
    evaluations: Vec<EvaluationRow>,
}

impl Observer for History {
    fn commit(&mut self, row: &CommitRow) {
        self.commits.push(row.clone());
    }

    fn evaluation(&mut self, row: &EvaluationRow) {
        self.evaluations.push(row.clone());
    }

    fn span(&mut self, _: &TimelineSpan) {}

    fn progress(&mut self, _: &Progress) {}

    fn wants_spans(&self) -> bool {
        false
    }
}

impl Sim {
    /// Runs the scenario once.
    ///
    /// # Errors
    /// It is invalid, stalls, panics or misses an expectation.
    pub fn run(&self) -> Result<Run, Error> {
        Ok(self.run_each(&[self.seed])?.remove(0))
    }

    /// Runs the scenario with each seed, on all cores.
    ///
    /// # Errors
    /// As [`Sim::run`], for the first seed that fails.
    pub fn seeds(&self, seeds: impl IntoIterator<Item = u64>) -> Result<Vec<Run>, Error> {
        self.run_each(&seeds.into_iter().map(Some).collect::<Vec<_>>())
    }

    fn run_each(&self, seeds: &[Option<u64>]) -> Result<Vec<Run>, Error> {
        if seeds.is_empty() {
            return Err(UserError::in_file(
                "seeds",
                "there are none, so nothing would be tested",
                "pass at least one",
            )
            .into());
        }
        let (mut runs, mut warned) = (Vec::new(), BTreeSet::new());
        let run = |index: usize| {
            self.load(seeds[index], None).map(|loaded| {
                let run = self.simulate(&loaded);
                let warnings = run.as_ref().map_or(loaded.warnings, |run| run.warnings.clone());
                (run, warnings)
            })
        };
        in_order(&self.registry, seeds.len(), self.threads(), run, |result| {
            let (run, warnings) = result?;
            warnings.iter().filter(|text| warned.insert((*text).clone())).for_each(|text| (self.warn)(text));
            runs.push(run?);
            Ok::<_, Error>(true)
        })?;
        Ok(runs)
    }

    fn simulate(&self, loaded: &Loaded) -> Result<Run, Error> {
        let (plan, learner, interrupt) =
            (&loaded.plan, Arc::clone(&loaded.learner), Arc::clone(&self.interrupt));
        let options = SimOptions { threads: 1, runner: RunnerKind::Direct, ..SimOptions::default() };
        let mut history = History::default();
        let result = caught(|| {
            hcddl_sim::sim::record(plan, &self.registry, learner, &options, &mut history, interrupt, None)
        })
        .map_err(|panic| loaded.failure(vec![format!("panicked: {panic}")], None))?
        .map_err(Error::of_simulator)?;
        let summary = result.record.summary();
        let missed = self.failures(&plan.expect, &summary);
        // An exception is the cause of whatever else went wrong.
        let reasons = self.registry.take_problem().map_or(missed, |problem| vec![problem]);
        if !reasons.is_empty() {
            return Err(loaded.failure(reasons, None).into());
        }
        Ok(Run {
            warnings: [loaded.warnings.clone(), result.record.warnings].concat(),
            summary,
            commits: history.commits,
            evaluations: history.evaluations,
            nodes: plan.nodes.iter().map(|node| node.name.to_string()).collect(),
            weights: result.model.values().unwrap_or_default().to_vec(),
        })
    }
}
