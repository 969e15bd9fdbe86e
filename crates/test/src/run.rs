//! Runs a test on one seed or many.

use crate::load::Loaded;
use crate::{
    CommitRow, Error, EvaluationRow, Failure, Finding, FindingKind, Participation, Sim, Summary, UserError,
};
use hcddl_plan::measure::outcome::{Observer, Progress, RunnerKind, SimOptions, TimelineSpan};
use hcddl_plan::measure::review::Unfired;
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
    /// The texts of the findings. They are also printed.
    pub warnings: Vec<String>,
    /// What the review of the run has found, and the warnings about its scenario.
    pub findings: Vec<Finding>,
    /// The account by tier and by worker.
    pub participation: Participation,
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
        let (mut runs, mut warned, mut unfired) = (Vec::new(), BTreeSet::new(), Unfired::default());
        let run = |index: usize| {
            self.load(seeds[index], None).map(|loaded| {
                let mut findings = Vec::from_iter(
                    loaded.warnings.iter().map(|text| Finding::new(FindingKind::Scenario, text.clone())),
                );
                (self.simulate(&loaded, &mut findings), findings, loaded.failure(Vec::new(), None))
            })
        };
        in_order(&self.registry, seeds.len(), self.threads(), run, |result| {
            let (run, findings, failure) = result?;
            unfired.add_run(&findings);
            let reasons =
                if runs.len() + 1 == seeds.len() && run.is_ok() { unfired.failures() } else { Vec::new() };
            for Finding { kind, subject, text, .. } in findings {
                if !reasons.contains(&text) && warned.insert((kind, subject)) {
                    (self.warn)(&text);
                }
            }
            runs.push(run?);
            if reasons.is_empty() { Ok(true) } else { Err(Error::from(Failure { reasons, ..failure })) }
        })?;
        Ok(runs)
    }

    /// Also a run that fails leaves its findings, since they may say why.
    fn simulate(&self, loaded: &Loaded, findings: &mut Vec<Finding>) -> Result<Run, Error> {
        let (plan, learner, interrupt) =
            (&loaded.plan, Arc::clone(&loaded.learner), Arc::clone(&self.interrupt));
        let options = SimOptions { threads: 1, runner: RunnerKind::Direct, ..SimOptions::default() };
        let mut history = History::default();
        let mut result = caught(|| {
            hcddl_sim::sim::record(plan, &self.registry, learner, &options, &mut history, interrupt, None)
        })
        .map_err(|panic| loaded.failure(vec![format!("panicked: {panic}")], None))?
        .map_err(Error::of_simulator)?;
        result.record.note_scenario(loaded.warnings.iter().cloned());
        findings.clone_from(&result.record.findings);
        let summary = result.record.summary();
        let missed = self.failures(&plan.expect, &result.record);
        // An exception is the cause of whatever else went wrong.
        let reasons = self.registry.take_problem().map_or(missed, |problem| vec![problem]);
        if !reasons.is_empty() {
            return Err(loaded.failure(reasons, None).into());
        }
        Ok(Run {
            warnings: result.record.warnings,
            findings: result.record.findings,
            participation: result.record.participation,
            summary,
            commits: history.commits,
            evaluations: history.evaluations,
            nodes: plan.nodes.iter().map(|node| node.name.to_string()).collect(),
            weights: result.model.values().unwrap_or_default().to_vec(),
        })
    }
}
