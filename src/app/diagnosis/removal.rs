//! Simulates the start of a run without training, with and without one of its costs.

use hcddl_cluster::inject::{Change, Direction, Injection, Place};
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{NodeId, Span, Time};
use hcddl_learn::Learner;
use hcddl_plan::measure::outcome::{
    CommitRow, EvaluationRow, Observer, Progress, RunnerKind, SimOptions, TimelineSpan,
};
use hcddl_plan::measure::record::RunRecord;
use hcddl_plan::plan::{Changing, Plan, StopPlan, hop};
use hcddl_plan::registry::Registry;
use hcddl_protocol::node::Event;
use hcddl_report::run::diagnosis::{Diagnosis, Kind, Limit};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// About what a timeline holds.
const EVENTS_MAX: u64 = 200_000;
/// Where conditions never change, a simulation covers this many events, or one in `PART` of the run's.
const EVENTS_MIN: u64 = 2_000;
const PART: u64 = 50;
/// Fewer rounds would measure TCP's slow start.
const EVENTS_PER_NODE_MIN: u64 = 30;
/// A simulation stands for the run only if its commits come as fast, within this factor.
const PACE_TOLERANCE: f64 = 1.25;
/// Stands for an unlimited rate, with which the network's arithmetic stays finite.
const FASTER: f64 = 1e4;

pub(super) struct Baseline<'a> {
    registry: &'a Registry,
    learner: &'a Arc<dyn Learner>,
    plan: Plan,
    events_max: u64,
    times: Vec<Time>,
}

impl<'a> Baseline<'a> {
    /// `real` holds the seconds of the run's own commits. `None` if no simulation can stand for them.
    pub fn new(
        registry: &'a Registry,
        plan: &Plan,
        learner: &'a Arc<dyn Learner>,
        record: &RunRecord,
        real: &[f64],
    ) -> Option<Self> {
        let per_commit = record
            .totals
            .events
            .checked_div(record.totals.commits)
            .filter(|events| *events <= EVENTS_MAX)?
            .max(1);
        let least = EVENTS_MIN.max(EVENTS_PER_NODE_MIN * plan.nodes.len() as u64).max(4 * per_commit);
        let rounds = |events: u64| (events / per_commit).min(record.totals.commits);
        let end = *real.last()?;
        // A policy may change its ways, and a device may get hot.
        let is_typical = |events: &u64| {
            let count = (real.len() as u64 * rounds(*events) / record.totals.commits).max(1) as usize;
            is_close(real[count - 1] / count as f64, end / real.len() as f64)
        };
        let few = is_steady(plan).then(|| least.max(record.totals.events / PART).min(EVENTS_MAX));
        let events = few.into_iter().chain([EVENTS_MAX]).find(is_typical)?;
        let stop = StopPlan {
            rounds: Some(rounds(events)),
            time: Some(Span::from_seconds(2.0 * record.time_s.unwrap_or(0.0))),
            target_accuracy: None,
        };
        let mut plan = Plan { timing_only: true, stop, ..plan.clone() };
        let evaluation = &mut plan.evaluation;
        evaluation.metrics.clear();
        evaluation.baselines = false;
        evaluation.keep_models = false;
        evaluation.extension.target = None;
        // An asynchronous client would use up its budget at once, and accounting takes long.
        if let Some(privacy) = &mut plan.learning.rule.privacy {
            privacy.epsilon = None;
            privacy.accountant = Default::default();
        }
        let events_max = 4 * events.min(record.totals.events).max(EVENTS_MIN);
        let mut baseline = Self { registry, learner, plan, events_max, times: Vec::new() };
        baseline.times = baseline.commit_times(&baseline.plan)?;
        // Without training, a policy that reads losses decides otherwise.
        let (simulated, real) = baseline.times.iter().zip(real).next_back()?;
        is_close(simulated.seconds(), *real).then_some(baseline)
    }

    pub fn is_synchronous(&self) -> bool {
        self.plan.extension().is_synchronous
    }

    /// How many times as fast commits come without a cause, or without one limit of its links.
    pub fn gain(&self, cause: &Diagnosis, limit: Option<Limit>) -> Option<f64> {
        let plan = without(&self.plan, cause, limit, 0.0)?;
        let (before, after) = self.times.iter().zip(self.commit_times(&plan)?).next_back()?;
        Some(before.seconds() / after.seconds().max(1e-9))
    }

    fn commit_times(&self, plan: &Plan) -> Option<Vec<Time>> {
        Some(simulate(self.registry, plan, self.learner, self.events_max)?.0)
    }
}

/// The plan without a cause, or without one limit of its links. Devices keep this share of their time.
pub(super) fn without(base: &Plan, cause: &Diagnosis, limit: Option<Limit>, share: f64) -> Option<Plan> {
    let ids: BTreeMap<&str, NodeId> =
        base.nodes.iter().map(|node| node.name.as_str()).zip((0..).map(NodeId)).collect();
    let members =
        cause.members.iter().map(|(from, to)| Some((*ids.get(from.as_str())?, *ids.get(to.as_str())?)));
    let members: Vec<_> = members.collect::<Option<_>>()?;
    let mut plan = base.clone();
    match limit {
        Some(limit) => remove(base, limit, &members, &mut plan)?,
        None if cause.kind == Kind::Link => plan.evaluation.extension.free_links.extend(members),
        None => members.iter().for_each(|(node, _)| plan.nodes[node.index()].slowdown *= share),
    }
    Some(plan)
}

/// `None` if there is nothing to remove.
fn remove(base: &Plan, limit: Limit, links: &[(NodeId, NodeId)], plan: &mut Plan) -> Option<()> {
    let routes: Vec<_> = links.iter().filter_map(|(from, to)| base.route(*from, *to)).collect();
    let kinds = routes.iter().map(|route| usize::from(route.index));
    match limit {
        _ if plan.behaviour().has(Legacy::OwnRoundTrips) => return None,
        Limit::Latency => {
            let mut places = Vec::new();
            for hop in links.iter().map(|(from, to)| hop(plan, *from, *to)) {
                // Every message is compared with every injection, so many links share one.
                let place = match links.len() {
                    ..=32 => (Place::Link(hop.from, hop.to), hop.direction.or(Some(Direction::Up))),
                    _ => (if hop.lan { Place::Lan } else { Place::Wan }, hop.direction),
                };
                if !places.contains(&place) {
                    places.push(place);
                }
            }
            plan.injections.extend(places.into_iter().map(|(place, direction)| Injection {
                place,
                direction,
                from: Time::ZERO,
                until: Time::MAX,
                bursts: None,
                change: Change::Scale(0.0),
            }));
        }
        Limit::Bandwidth => {
            let ports: BTreeSet<_> = routes.iter().flat_map(|route| route.way()).collect();
            ports.iter().for_each(|port| plan.network.ports[port.0 as usize].bytes_per_second *= FASTER);
            kinds.for_each(|kind| plan.network.links[kind].rate_max = f64::INFINITY);
            plan.traces
                .retain(|trace| !matches!(&trace.what, Changing::Rate(port, _) if ports.contains(port)));
        }
        Limit::Loss => {
            routes.iter().find(|route| route.link.loss > 0.0)?;
            kinds.for_each(|kind| plan.network.links[kind].loss = 0.0);
        }
    }
    Some(())
}

/// The times of its commits, and its record. It is interrupted after so many events.
pub(super) fn simulate(
    registry: &Registry,
    plan: &Plan,
    learner: &Arc<dyn Learner>,
    events_max: u64,
) -> Option<(Vec<Time>, RunRecord)> {
    let options = SimOptions { threads: 1, runner: RunnerKind::Direct, ..SimOptions::default() };
    let stop = Arc::new(AtomicBool::new(false));
    let mut commits = Commits { plan, stop: &stop, events_left: events_max, times: Vec::new() };
    let run = || {
        hcddl_sim::sim::record(
            plan,
            registry,
            Arc::clone(learner),
            &options,
            &mut commits,
            Arc::clone(&stop),
            None,
        )
    };
    // A user's policy may fail in an order of events that its own run never had.
    let ran = hcddl_sim::many::caught(|| tracing::dispatcher::with_default(&tracing::Dispatch::none(), run))
        .ok()?
        .ok()?;
    registry.take_problem().is_none().then_some((commits.times, ran.record))
}

fn is_close(a: f64, b: f64) -> bool {
    a.max(b) <= PACE_TOLERANCE * a.min(b)
}

/// Whether the scenario's conditions never change.
fn is_steady(plan: &Plan) -> bool {
    plan.injections.is_empty()
        && plan.traces.is_empty()
        && plan.faults.events.is_empty()
        && plan.faults.rules.is_empty()
}

/// When the root or the peers commit. Free clients of an asynchronous local server would go on without end, hence the limit.
struct Commits<'a> {
    plan: &'a Plan,
    stop: &'a AtomicBool,
    events_left: u64,
    times: Vec<Time>,
}

impl Observer for Commits<'_> {
    fn commit(&mut self, row: &CommitRow) {
        if self.events_left > 0 && self.plan.nodes[row.node.index()].parent.is_none() {
            self.times.push(row.at);
        }
    }

    fn event(&mut self, _: Time, _: NodeId, _: &Event) {
        self.events_left = self.events_left.saturating_sub(1);
        self.stop.store(self.events_left == 0, Ordering::Relaxed);
    }

    fn evaluation(&mut self, _: &EvaluationRow) {}
    fn span(&mut self, _: &TimelineSpan) {}
    fn progress(&mut self, _: &Progress) {}

    fn wants_events(&self) -> bool {
        true
    }

    fn wants_spans(&self) -> bool {
        false
    }
}
