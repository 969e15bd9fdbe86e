//! Says what set the time of a run, and what a deployment adds to a simulated time.

mod removal;
mod search;
mod target;

use crate::app::Context;
use hcddl_domain::NodeId;
use hcddl_learn::Learner;
use hcddl_plan::measure::evaluation::evaluates;
use hcddl_plan::measure::record::RunRecord;
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;
use hcddl_report::read::commits::Commits;
use hcddl_report::run::diagnosis::{self, Diagnosis, Kind, Measure};
use hcddl_report::terminal::seconds;
use hcddl_runtime::record::RunDir;
use hcddl_runtime::record::rundir::file;
use hcddl_runtime::run::compute::evaluation_cost;
use removal::Baseline;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

/// Under barriers the target takes the same commits however fast they come.
fn measure(plan: &Plan) -> Measure {
    if plan.target().is_some() && !plan.extension().is_synchronous {
        Measure::Target
    } else {
        Measure::Commits
    }
}

fn bottleneck(
    registry: &Registry,
    dir: &Path,
    plan: &Plan,
    learner: &Arc<dyn Learner>,
    record: &RunRecord,
) -> Option<Diagnosis> {
    let (timeline, path) = diagnosis::read_path(dir)?;
    let measure = measure(plan);
    let proposed = Diagnosis { measure, ..Diagnosis::of(&timeline, &path)? };
    // A run without training cannot know the work that the user's code decides.
    let is_counted = learner.capabilities().counted_work.is_some()
        || plan.flower().is_some()
        || measure == Measure::Commits && plan.algorithms().any(|algorithm| algorithm.reads_tensors());
    if is_counted || proposed.kind == Kind::Wait || plan.schedule.is_some() {
        return Some(proposed);
    }
    let real = commit_times(dir, plan)?;
    let simulate = |registry: &Registry| match measure {
        Measure::Target => target::best(registry, (plan, record), learner, (&timeline, &path)),
        Measure::Commits => {
            search::best(&Baseline::new(registry, plan, learner, record, &real)?, &timeline, &path)
        }
    };
    // Users' code and their trace must see only the run that they asked for.
    let _untraced = tracing::subscriber::set_default(tracing::subscriber::NoSubscriber::new());
    let unwatched = Registry { around: None, ..registry.clone() };
    let simulated = match &registry.host {
        None => simulate(&unwatched),
        Some(host) => simulate(&Registry::default()).or_else(|| {
            serde_json::from_str(&host.isolated(&|| hcddl_files::json(&simulate(&unwatched)))?).ok()?
        }),
    };
    simulated.or(Some(proposed))
}

/// When the root or the peers committed.
fn commit_times(dir: &Path, plan: &Plan) -> Option<Vec<f64>> {
    let tops: BTreeSet<&str> =
        plan.nodes.iter().filter(|node| node.parent.is_none()).map(|node| node.name.as_str()).collect();
    let commits = Commits::read(&dir.join(file::COMMITS), "").ok()?;
    Some(commits.iter().filter(|commit| tops.contains(commit.node)).map(|commit| commit.time).collect())
}

/// There is no gain, since the scenario's devices and links need not be those that ran it.
pub(super) fn of_deployment(cx: &Context<'_>, dir: &Path, plan: &Plan) {
    let found = diagnosis::read_path(dir).and_then(|(timeline, path)| Diagnosis::of(&timeline, &path));
    if let Some(found) = found {
        cx.step("bottleneck", &Diagnosis { measure: measure(plan), ..found }.to_string());
    }
}

/// Returns notes with their topics, to follow the results.
pub(super) fn of_simulation(
    cx: &Context<'_>,
    dir: &RunDir,
    plan: &Plan,
    learner: &Arc<dyn Learner>,
    record: &RunRecord,
) -> anyhow::Result<Vec<(&'static str, String)>> {
    let mut notes = Vec::new();
    if let Some(diagnosis) = bottleneck(cx.registry, dir.path(), plan, learner, record) {
        dir.write(diagnosis::FILE, &hcddl_files::json(&diagnosis))?;
        notes.push(("bottleneck", diagnosis.to_string()));
    }
    let central = CentralEvaluation::of(plan, learner.as_ref(), cx.registry);
    if central.each_s > 0.0 {
        let rows = std::fs::read_to_string(dir.join(hcddl_runtime::record::rundir::file::METRICS))?;
        let count = rows.lines().skip(1).count();
        let (pause, after) = central.delays(count, record.time_s.unwrap_or(0.0));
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
