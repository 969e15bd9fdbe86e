//! Says what set the time of a run, and what a deployment adds to a simulated time.

use crate::app::Context;
use hcddl_domain::{NodeId, Span};
use hcddl_learn::Learner;
use hcddl_plan::measure::evaluation::evaluates;
use hcddl_plan::measure::outcome::{
    CommitRow, EvaluationRow, Observer, Progress, RunnerKind, SimOptions, Summary, TimelineSpan,
};
use hcddl_plan::plan::{Plan, StopPlan};
use hcddl_plan::registry::Registry;
use hcddl_protocol::node::Reason;
use hcddl_report::run::diagnosis::{self, Diagnosis, Kind};
use hcddl_report::terminal::seconds;
use hcddl_runtime::record::RunDir;
use hcddl_runtime::run::compute::evaluation_cost;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A gain is simulated over as many commits as have this many events, which is about what a timeline holds.
const EVENTS_MAX: u64 = 200_000;

fn read(dir: &Path) -> Option<Diagnosis> {
    let (timeline, path) = diagnosis::read_path(dir)?;
    Diagnosis::of(&timeline, &path)
}

/// There is no gain, since the scenario's devices and links need not be those that ran it.
pub(super) fn of_deployment(cx: &Context<'_>, dir: &Path) {
    read(dir).into_iter().for_each(|diagnosis| cx.step("bottleneck", &diagnosis.to_string()));
}

/// Returns notes with their topics, to follow the results.
pub(super) fn of_simulation(
    cx: &Context<'_>,
    dir: &RunDir,
    plan: &Plan,
    learner: &Arc<dyn Learner>,
    summary: &Summary,
) -> anyhow::Result<Vec<(&'static str, String)>> {
    let mut notes = Vec::new();
    if let Some(mut diagnosis) = read(dir.path()) {
        diagnosis.gain = gain(cx, plan, learner, summary, &diagnosis);
        dir.write(diagnosis::FILE, &hcddl_files::json(&diagnosis))?;
        notes.push(("bottleneck", diagnosis.to_string()));
    }
    let central = CentralEvaluation::of(plan, learner.as_ref(), cx.registry);
    if central.each_s > 0.0 {
        let count =
            (1..summary.commits).filter(|version| plan.evaluation_schedule(1).is_due(*version)).count()
                + 1
                + usize::from(plan.evaluation.at_start);
        let (pause, after) = central.delays(count, summary.virtual_time_s);
        let pause = (pause > 0.0)
            .then(|| format!(" and pause training for {} (raise `evaluation.every`)", seconds(pause)));
        let text = format!(
            "takes no virtual time; on devices it would go on for {} after training{}",
            seconds(after),
            pause.unwrap_or_default()
        );
        notes.push(("evaluation", text));
    }
    Ok(notes)
}

/// Ends a simulation in which free clients of an asynchronous local server commit without end while the root waits.
struct Limit<'a>(&'a AtomicBool);

impl Observer for Limit<'_> {
    fn commit(&mut self, _: &CommitRow) {}
    fn evaluation(&mut self, _: &EvaluationRow) {}
    fn span(&mut self, _: &TimelineSpan) {}

    fn progress(&mut self, progress: &Progress) {
        self.0.store(progress.events > 2 * EVENTS_MAX, Ordering::Relaxed);
    }

    fn wants_spans(&self) -> bool {
        false
    }
}

/// Compares two timing-only simulations, the second without the cost of the bottleneck.
fn gain(
    cx: &Context<'_>,
    plan: &Plan,
    learner: &Arc<dyn Learner>,
    summary: &Summary,
    diagnosis: &Diagnosis,
) -> Option<f64> {
    let commits = (summary.commits.saturating_mul(EVENTS_MAX) / summary.events.max(1)).min(summary.commits);
    // A run without training cannot know the work that the user's code decides.
    let is_counted = learner.capabilities().counted_work.is_some() || plan.flower().is_some();
    if is_counted || commits == 0 || diagnosis.kind == Kind::Wait || plan.schedule.is_some() {
        return None;
    }
    // Users' Python code must see only the run that they asked for, so its components give no gain.
    let built_in = (cx.registry.host.is_some() || cx.registry.around.is_some()).then(Registry::default);
    let options = SimOptions { threads: 1, runner: RunnerKind::Direct, ..SimOptions::default() };
    let time = |plan: &Plan| {
        let registry = built_in.as_ref().unwrap_or(cx.registry);
        let stop = Arc::new(AtomicBool::new(false));
        let run = || {
            hcddl_sim::sim::run(
                plan,
                registry,
                Arc::clone(learner),
                &options,
                &mut Limit(&stop),
                Arc::clone(&stop),
                None,
            )
        };
        let summary = tracing::dispatcher::with_default(&tracing::Dispatch::none(), run).ok()?.summary;
        (summary.reason == Reason::Rounds).then_some(summary.virtual_time_s)
    };
    let stop = StopPlan {
        rounds: Some(commits),
        time: Some(Span::from_seconds(2.0 * summary.virtual_time_s)),
        target_accuracy: None,
    };
    let mut changed = Plan { timing_only: true, stop, ..plan.clone() };
    let evaluation = &mut changed.evaluation;
    (evaluation.metrics, evaluation.baselines, evaluation.keep_models, evaluation.extension.target) =
        (Vec::new(), false, false, None);
    // An asynchronous client would use up its budget at once, and accounting takes long.
    changed
        .learning
        .rule
        .privacy
        .iter_mut()
        .for_each(|privacy| (privacy.epsilon, privacy.accountant) = (None, Default::default()));
    let before = time(&changed)?;
    let ids: BTreeMap<&str, NodeId> =
        plan.nodes.iter().map(|node| node.name.as_str()).zip((0..).map(NodeId)).collect();
    for (from, to) in &diagnosis.members {
        let (from, to) = (*ids.get(from.as_str())?, *ids.get(to.as_str())?);
        match diagnosis.kind {
            Kind::Link => _ = changed.evaluation.extension.free_links.insert((from, to)),
            _ => changed.nodes[from.index()].slowdown = 0.0,
        }
    }
    Some(before / time(&changed)?.max(1e-9))
}

/// The evaluations that a deployed root or peer computes on a thread of its own, and a simulation outside virtual time.
#[derive(Clone, Copy)]
pub(super) struct CentralEvaluation {
    each_s: f64,
    backlog: usize,
    never_skips: bool,
}

impl CentralEvaluation {
    pub fn of(plan: &Plan, learner: &dyn Learner, registry: &Registry) -> Self {
        let (root, schedule) = (&plan.nodes[0], plan.evaluation_schedule(learner.params_len()));
        let each_s = match evaluates(plan, &registry.metrics) && !plan.extension().asks_sites {
            true => {
                root.slowdown
                    * plan.hosts[root.host.index()].device.work_seconds(&evaluation_cost(
                        plan,
                        learner,
                        NodeId(0),
                    ))
            }
            false => 0.0,
        };
        Self { each_s, backlog: schedule.backlog, never_skips: schedule.never_skips }
    }

    /// The seconds by which so many evenly spaced evaluations pause a run of this length, and those that they take after it.
    pub fn delays(self, count: usize, time_s: f64) -> (f64, f64) {
        let behind = (count as f64 * self.each_s - time_s).max(self.each_s);
        let after = behind.min(self.backlog as f64 * self.each_s);
        (if self.never_skips { behind - after } else { 0.0 }, after)
    }
}
