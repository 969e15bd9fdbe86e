//! The runs of `hcddl tune`, which its study files ask for with the key `trial`.
//!
//! Such a run can be judged on the validation set, and stops at a cost limit. Its three seeds are equal, so that the
//! runs of one setting are independent of each other.

use super::file::StudyWritten;
use super::watch::Watch;
use crate::sim::{self, Simulated};
use hcddl_domain::error::UserError;
use hcddl_domain::{NodeId, Time, Version};
use hcddl_learn::Learner;
use hcddl_plan::measure::outcome::{CommitRow, EvaluationRow, Observer, Progress, SimOptions, TimelineSpan};
use hcddl_plan::plan::{Plan, Target};
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::Source;
use hcddl_protocol::node::Action;
use hcddl_protocol::node::end::End;
use hcddl_protocol::node::work::Work;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

pub(super) const KEY: &str = "trial";
/// The measures of differential privacy, which every run keeps whatever its metrics.
pub const EPSILONS: [&str; 2] = ["epsilon", "epsilon_clients"];

/// Measures of a trial: the best value of its target's metric, and when every site had contributed.
pub const BEST_SCORE: &str = "best_score";
pub const ALL_SITES_USED: &str = "all_sites_used_s";

/// How a run is judged, and where it is stopped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Trial {
    /// The validation set takes the place of the test set.
    pub on_validation: bool,
    pub time_s_max: Option<f64>,
    pub energy_j_max: Option<f64>,
    pub bytes_max: Option<f64>,
    /// Gradient steps of all nodes together.
    pub steps_max: Option<f64>,
}

impl Trial {
    /// Read from the text, because a new field would break users' literals of `StudyFile`.
    pub(super) fn of(study: &StudyWritten) -> Result<Option<Self>, UserError> {
        if !study.source.has(KEY) {
            return Ok(None);
        }
        let (source, mut value) = Source::read(&study.source.file, &study.text)?;
        source.below(KEY).typed(value[KEY].take())
    }

    /// As [`sim::run`]. A run that exceeds any limit ends as at a time limit.
    pub(super) fn run(
        self,
        plan: &Plan,
        registry: &Registry,
        learner: Arc<dyn Learner>,
        options: &SimOptions,
        watch: &mut Watch,
        interrupt: &AtomicBool,
    ) -> Result<Simulated, String> {
        if self.on_validation && !learner.has_validation() {
            return Err("the data have no validation set".to_owned());
        }
        let mut plan = plan.clone();
        plan.evaluation.on_validation = self.on_validation;
        let stop = Arc::new(AtomicBool::new(false));
        let unused = plan.learning.sites.iter().flat_map(|_| super::design::contributors(&plan)).collect();
        let mut pruner = Pruner {
            trial: self,
            watch,
            interrupt,
            stop: &stop,
            steps: 0,
            target: plan.target(),
            is_holding: false,
            best: None,
            unused,
            all_used: None,
        };
        let ran = sim::record(&plan, registry, learner, options, &mut pruner, Arc::clone(&stop), None);
        let mut ran = ran.map_err(|error| error.to_string())?;
        let measures = [(BEST_SCORE, pruner.best), (ALL_SITES_USED, pruner.all_used.map(Time::seconds))];
        watch
            .measured
            .extend(measures.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))));
        if ran.record.end == End::Interrupted && !interrupt.load(Ordering::SeqCst) {
            ran.record.end = End::TimeLimit;
        }
        Ok(ran)
    }
}

/// Stops a run at its limits. That is deterministic: the simulator reads `stop` before every event, and a run with a
/// target waits for each evaluation.
struct Pruner<'a> {
    trial: Trial,
    watch: &'a mut Watch,
    interrupt: &'a AtomicBool,
    stop: &'a AtomicBool,
    steps: u64,
    target: Option<Target>,
    /// The cost is settled once the target is met, so no limit applies while the run shows that it holds.
    is_holding: bool,
    best: Option<f64>,
    unused: BTreeSet<NodeId>,
    all_used: Option<Time>,
}

impl Pruner<'_> {
    fn check(&self, spent: f64, limit: Option<f64>) {
        if !self.is_holding && limit.is_some_and(|limit| spent > limit)
            || self.interrupt.load(Ordering::Relaxed)
        {
            self.stop.store(true, Ordering::Relaxed);
        }
    }
}

impl Observer for Pruner<'_> {
    fn commit(&mut self, row: &CommitRow) {
        self.watch.commit(row);
        for contribution in &row.contributors {
            if self.unused.remove(&contribution.node) && self.unused.is_empty() {
                self.all_used = Some(row.at);
            }
        }
    }

    fn evaluation(&mut self, row: &EvaluationRow) {
        self.watch.evaluation(row);
        if let Some(target) = &self.target {
            let value = target.assured(&row.values).filter(|value| value.is_finite());
            self.is_holding = value.is_some_and(|value| target.is_met_by(value));
            self.best = self
                .best
                .into_iter()
                .chain(value)
                .max_by(|a, b| target.margin(*a).total_cmp(&target.margin(*b)));
        }
        self.check(row.energy_j.unwrap_or(0.0), self.trial.energy_j_max);
        self.check(row.bytes.unwrap_or(0) as f64, self.trial.bytes_max);
    }

    fn actions(&mut self, now: Time, _: NodeId, effects: &[Action]) {
        for effect in effects {
            if let Action::Run { work: Work::Train(job), .. } = effect {
                self.steps = self.steps.saturating_add(job.steps);
            }
        }
        self.check(self.steps as f64, self.trial.steps_max);
        self.check(now.seconds(), self.trial.time_s_max);
    }

    fn wan_bytes(&mut self, version: Version, bytes: &dyn Fn() -> u64) {
        self.watch.wan_bytes(version, bytes);
    }

    fn span(&mut self, _: &TimelineSpan) {}

    fn progress(&mut self, progress: &Progress) {
        self.watch.progress(progress);
    }

    fn wants_spans(&self) -> bool {
        false
    }

    fn wants_events(&self) -> bool {
        true
    }
}
