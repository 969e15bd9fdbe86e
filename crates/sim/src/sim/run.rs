//! Running a plan from beginning to end.

use super::bonds::Bonds;
use super::checkpoint::Checkpoint;
use super::conductor::Conductor;
use super::heap::{Heap, Pending};
use super::network::ModelledNetwork;
use super::order_gate::{Kept, Order, OrderGate};
use super::real_clock::RealClock;
use super::runner::AnyRunner;
use super::snapshots::Schedule;
use super::traces::Traces;
use hcddl_domain::digest::{Chain, of_values};
use hcddl_domain::{NodeId, Params, Time, Version};
use hcddl_learn::Learner;
use hcddl_learn::group::Groups;
use hcddl_learn::kernels::Isa;
use hcddl_plan::factory::{Begin, Delivery, Factory};
use hcddl_plan::measure::evaluation::{EvaluationSummary, untested};
use hcddl_plan::measure::outcome::{Clock, Observer, SimOptions, Summary};
use hcddl_plan::measure::privacy;
use hcddl_plan::measure::record::{RunRecord, Totals, decode_end};
use hcddl_plan::measure::review::{Evidence, FindingKind};
use hcddl_plan::plan::{Fault, Plan};
use hcddl_plan::registry::Registry;
use hcddl_protocol::node::kinds::UPDATE;
use hcddl_protocol::node::{NodeState, Reason};
use hcddl_runtime::run::RunError;
use hcddl_runtime::run::baselines;
use hcddl_runtime::run::carrier::{Core, Runner};
use hcddl_runtime::run::compute::Compute;
use hcddl_runtime::run::execute::Tools;
use hcddl_runtime::run::jobs::Jobs;
use hcddl_runtime::run::pool::Pool;
use hcddl_runtime::run::probe::{self, Probe};
use hcddl_runtime::run::rules::Chain as Rules;
use hcddl_runtime::run::rules::director::{Director, ScheduleDirector};
use hcddl_runtime::run::rules::recorded::Recorded;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Instant;

/// The result of a run.
#[derive(Clone, Debug)]
pub struct RunResult {
    /// Everything in numbers.
    pub summary: Summary,
    /// The final model of the root; for peers the mean of theirs.
    pub model: Params,
    /// The final models of the root or of every peer.
    pub models: BTreeMap<NodeId, Params>,
    /// The best model by the validation split ([`Summary::best`]), where there is one; for peers the mean of
    /// theirs.
    pub best: Option<Params>,
}

/// What a simulation produces, and [`RunResult`] is derived from.
#[doc(hidden)]
pub struct Simulated {
    pub record: RunRecord,
    pub model: Params,
    pub models: BTreeMap<NodeId, Params>,
    pub best: Option<Params>,
}

impl From<Simulated> for RunResult {
    fn from(Simulated { record, model, models, best }: Simulated) -> Self {
        Self { summary: record.summary(), model, models, best }
    }
}

/// Runs a plan to its end, or continues it from a checkpoint.
///
/// `interrupt` is looked at now and then; when it is set the run ends with [`Reason::Interrupted`] and, if there
/// is a checkpoint directory, a checkpoint.
///
/// # Errors
/// [`RunError`]; a run that ends because training cannot go on is not an error but a [`Reason`].
pub fn run(
    plan: &Plan,
    registry: &Registry,
    learner: Arc<dyn Learner>,
    options: &SimOptions,
    observer: &mut dyn Observer,
    interrupt: Arc<AtomicBool>,
    resume: Option<Checkpoint>,
) -> Result<RunResult, RunError> {
    record(plan, registry, learner, options, observer, interrupt, resume).map(RunResult::from)
}

/// As [`run`].
#[doc(hidden)]
pub fn record(
    plan: &Plan,
    registry: &Registry,
    learner: Arc<dyn Learner>,
    options: &SimOptions,
    observer: &mut dyn Observer,
    interrupt: Arc<AtomicBool>,
    resume: Option<Checkpoint>,
) -> Result<Simulated, RunError> {
    let mut scheduled = plan.schedule.as_ref().map(ScheduleDirector::new);
    let director = scheduled.as_mut().map(|scheduled| scheduled as &mut dyn Director);
    let learner = &learner;
    let start = resume.map_or(Start::New, |checkpoint| Start::Checkpoint(Box::new(checkpoint)));
    let parts = Parts { plan, registry, learner, options, observer, director, interrupt };
    to_the_end(carry(parts, start, Imposed::default())?)
}

/// As [`run`] from the beginning, but `director` decides delays and fates; the plan's own schedule is not looked at.
///
/// # Errors
/// As [`run`].
pub fn run_directed(
    plan: &Plan,
    registry: &Registry,
    learner: Arc<dyn Learner>,
    options: &SimOptions,
    observer: &mut dyn Observer,
    director: &mut dyn Director,
    interrupt: Arc<AtomicBool>,
) -> Result<RunResult, RunError> {
    record_directed(plan, registry, learner, options, observer, director, interrupt).map(RunResult::from)
}

pub(crate) fn record_directed(
    plan: &Plan,
    registry: &Registry,
    learner: Arc<dyn Learner>,
    options: &SimOptions,
    observer: &mut dyn Observer,
    director: &mut dyn Director,
    interrupt: Arc<AtomicBool>,
) -> Result<Simulated, RunError> {
    let learner = &learner;
    // The cast lets it live as long as the other parts do.
    let director = Some(director as &mut dyn Director);
    let parts = Parts { plan, registry, learner, options, observer, director, interrupt };
    to_the_end(carry(parts, Start::New, Imposed::default())?)
}

/// Runs a plan as a real run of it went: in its order until some point, or with its durations, or both. The second value
/// says how well the order was kept.
///
/// # Errors
/// As [`run`].
pub fn run_imposed(parts: Parts<'_>, start: Start, imposed: Imposed) -> Result<(Ended, Kept), RunError> {
    carry(parts, start, imposed)
}

fn to_the_end((ended, _): (Ended, Kept)) -> Result<Simulated, RunError> {
    match ended {
        Ended::Result(result) => Ok(*result),
        Ended::Reached(_) => unreachable!("no order was imposed"),
    }
}

fn carry(parts: Parts<'_>, start: Start, imposed: Imposed) -> Result<(Ended, Kept), RunError> {
    let (plan, learner) = (parts.plan, parts.learner);
    let (mut ended, kept) = if let Some(app) = learner.capabilities().app {
        (Ended::Result(Box::new(super::driven::run(parts, app)?)), Kept::default())
    } else {
        let runtime = tokio::runtime::Builder::new_current_thread().build().map_err(RunError::Runtime)?;
        let runner = AnyRunner::new(parts.options.runner, plan.nodes.len());
        runtime.block_on(drive(parts, start, imposed, runner))?
    };
    if let Ended::Result(result) = &mut ended {
        let are_clients_tested =
            plan.extension().is_personal && untested(plan, learner.as_ref()).len() < plan.learning.shards;
        result.record.conclude(plan, are_clients_tested, || learner.classes());
    }
    Ok((ended, kept))
}

/// What a simulation is made of.
pub struct Parts<'a> {
    pub plan: &'a Plan,
    pub registry: &'a Registry,
    pub learner: &'a Arc<dyn Learner>,
    pub options: &'a SimOptions,
    pub observer: &'a mut dyn Observer,
    /// Decides delays and fates, if anybody does.
    pub director: Option<&'a mut dyn Director>,
    pub interrupt: Arc<AtomicBool>,
}

/// Where a run begins.
pub enum Start {
    /// At its beginning.
    New,
    /// Where it was interrupted.
    Checkpoint(Box<Checkpoint>),
    /// Where another one came to ([`Ended::Reached`]), with another plan for the same nodes: other policies, another
    /// network, another end. The servers `changed` start anew with their models, as if they had been stopped and started
    /// with the new settings at that moment; transfers under way begin anew.
    Elsewhere {
        /// Where the other one came to.
        from: Box<Checkpoint>,
        /// Servers whose settings differ.
        changed: Vec<NodeId>,
    },
}

/// What of a real run is imposed on a simulation.
#[derive(Clone, Debug, Default)]
pub struct Imposed {
    /// What each node was told, in order; none when the order follows from the times.
    pub order: Option<Order>,
    /// How long jobs and messages took; none when they take as long as modelled.
    pub durations: Option<Arc<Recorded>>,
    /// Nodes talk over streams that lose nothing, as deployed ones do.
    pub streams: bool,
}

/// Where a run has come to.
pub enum Ended {
    /// To its end.
    Result(Box<Simulated>),
    /// To the point until which an order was imposed.
    Reached(Box<Checkpoint>),
}

async fn drive(
    parts: Parts<'_>,
    start: Start,
    imposed: Imposed,
    runner: AnyRunner,
) -> Result<(Ended, Kept), RunError> {
    let started = Instant::now();
    let init = initial_model(parts.plan, parts.learner.as_ref());
    let mut conductor = Conductor::assemble(parts, runner, &init)?;
    if let Some(durations) = &imposed.durations {
        conductor.rules.follow(durations);
    }
    if imposed.streams {
        conductor.core.factory.deliver_over_streams();
    }
    conductor.gate = imposed.order.map(OrderGate::new);
    if conductor.gate.is_some() {
        conductor.rules.keep_order();
        conductor.probe.follows_deployment = true;
        conductor.probe.may_overshoot = conductor.plan.peers.is_none();
    }
    match start {
        Start::New => conductor.begin_run(&init).await?,
        Start::Checkpoint(checkpoint) => conductor.resume(*checkpoint).await?,
        Start::Elsewhere { from, changed } => {
            conductor.resume_elsewhere(*from, &changed).await?;
            // Its tiers and faults were those of another plan.
            conductor.core.account.activity = Default::default();
        }
    }
    conductor.show_snapshot();
    conductor.conduct().await?;
    if let Some(kept) = conductor.kept.take() {
        return Ok((Ended::Reached(Box::new(conductor.snapshot().await?)), kept));
    }
    if conductor.finished == Some(Reason::Interrupted) && conductor.options.checkpoint_dir.is_some() {
        conductor.checkpoint().await?;
    }
    if let Some(why) = conductor.core.tools.problem() {
        conductor.finished = Some(Reason::Failed(why));
    }
    let kept = conductor.gate.as_mut().map(OrderGate::judged).unwrap_or_default();
    Ok((Ended::Result(Box::new(conductor.end(&init, started).await?)), kept))
}

fn initial_model(plan: &Plan, learner: &dyn Learner) -> Params {
    if plan.timing_only {
        Params::absent(learner.params_len())
    } else {
        Params::new(learner.init(plan.seeds.init))
    }
}

/// Servers that a fault will restart and whose last commit must be kept.
fn durable_nodes(plan: &Plan) -> BTreeMap<NodeId, Option<NodeState>> {
    let restarts =
        |node: &NodeId| plan.faults.events.iter().any(|event| event.fault == Fault::Restart(*node));
    let nodes = (0..plan.nodes.len() as u32).map(NodeId);
    nodes.filter(|node| plan.is_durable(*node)).filter(restarts).map(|node| (node, None)).collect()
}

impl<'a, R: Runner> Conductor<'a, R> {
    /// A conductor before its first event.
    pub(super) fn assemble(parts: Parts<'a>, runner: R, init: &Params) -> Result<Self, RunError> {
        let Parts { plan, registry, learner, options, observer, director, interrupt } = parts;
        let tools = Tools::new(plan, registry, Arc::clone(learner)).map_err(RunError::Build)?;
        // Without a checkpoint, an interrupted run is asked for its scores: it may have reached a limit of a search.
        let has_long_jobs = learner.capabilities().pretrained.is_some()
            && options.checkpoint_dir.is_some()
            && options.clock == Clock::Virtual
            && !plan.timing_only;
        let pool = match options.clock {
            Clock::Virtual if has_long_jobs => Pool::watched(options.threads)?,
            Clock::Virtual => Pool::new(options.threads)?,
            Clock::Real => Pool::detached(options.threads)?,
        };
        learner.offer_threads(pool.threads());
        let absent = plan.nodes.iter().enumerate().filter(|(_, n)| n.joins_later);
        let gone: BTreeMap<NodeId, Time> = absent.map(|(i, _)| (NodeId(i as u32), Time::ZERO)).collect();
        Ok(Self {
            plan,
            network: ModelledNetwork::new(plan),
            compute: Compute::new(plan, learner.as_ref(), &tools.codecs),
            heap: Heap::with_capacity(plan.nodes.len() + 1),
            groups: Groups::new(pool.threads()),
            pool,
            probe: Probe::new(plan, &registry.metrics, tools.clone()).of_all(),
            core: Core::new(
                plan,
                Factory::new(plan, registry, learner.as_ref(), init.clone()),
                runner,
                tools,
            ),
            observer,
            rules: Rules::new(plan, director),
            interrupt,
            has_long_jobs,
            abandons_jobs: has_long_jobs
                || learner.capabilities().user_code.is_some() && options.clock == Clock::Virtual,
            must_restart: false,
            traces: Traces::new(plan),
            trace: Chain::default(),
            now: Time::ZERO,
            jobs: Jobs::new(plan.nodes.len()),
            timers: BTreeMap::new(),
            timers_set: 0,
            down: gone.keys().copied().collect(),
            gone,
            lives: BTreeMap::new(),
            bonds: Bonds::default(),
            durable: durable_nodes(plan),
            models: BTreeMap::new(),
            finished_peers: BTreeSet::new(),
            laggard: NodeId(0),
            at_target: None,
            finished: None,
            clock: RealClock::new(options.clock),
            options,
            last_checkpoint: Instant::now(),
            schedule: Schedule::new(),
            since_look: 0,
            moved: 0,
            gate: None,
            kept: None,
        })
    }

    /// Puts every node in its place and the first events on the heap.
    pub(super) async fn begin_run(&mut self, init: &Params) -> Result<(), RunError> {
        for id in (0..self.plan.nodes.len() as u32).map(NodeId) {
            if !self.down.contains(&id) {
                self.place(id, Begin::New).await?;
                self.heap.push(Time::ZERO, Pending::Start(id));
            }
            if self.core.is_top(id) {
                self.models.insert(id, init.clone());
            }
        }
        self.begin_apart();
        if self.gate.is_none() {
            self.plan_ahead();
        }
        if self.plan.evaluation.at_start && !self.probe.asks_sites {
            let models = self.models.clone();
            self.evaluate(Version(0), &models);
        }
        Ok(())
    }

    /// Puts what the plan brings from now on on the heap: traces, faults, the time limit.
    pub(super) fn plan_ahead(&mut self) {
        self.trace_ahead();
        let mut earliest = self.now;
        for (i, event) in self.plan.faults.events.iter().enumerate() {
            if event.at < self.now {
                let (at, now) = (event.at, self.now);
                tracing::warn!("`faults.events.{i}` at {at} is skipped: the run continues from {now}");
                continue;
            }
            // Faults keep their order: who is there at each of them has been checked.
            earliest = self.rules.fault(i as u32, event.at).max(earliest);
            self.heap.push(earliest, Pending::Fault(i as u32));
        }
        if let Some(limit) = self.plan.stop.time {
            self.heap.push(Time(limit.0).max(self.now), Pending::TimeLimit);
        }
    }

    pub(super) async fn end(mut self, init: &Params, started: Instant) -> Result<Simulated, RunError> {
        let commits = self.evaluate_end();
        self.show_snapshot();
        let mut unfinished: Vec<u64> = self.jobs.iter_mut().map(|(key, _)| key).collect();
        // As they began: their places depend on whether the run was resumed.
        unfinished.sort_unstable();
        for job in unfinished.into_iter().filter_map(|key| self.jobs.remove(key)).collect::<Vec<_>>() {
            self.show_job(&job);
        }
        for (node, since) in std::mem::take(&mut self.gone) {
            self.show_absence(node, since);
        }
        if let Some(why) = self.probe.not_finite()
            && !self
                .finished
                .as_ref()
                .is_some_and(|reason| reason.problem().is_some() || *reason == Reason::Interrupted)
        {
            self.finished = Some(Reason::Failed(why));
        }
        let mut models = self.last_models();
        let mut model = probe::mean(&models).unwrap_or_else(|| init.clone());
        let weights = match models.len() {
            0 | 1 => model.values().map_or(of_values(&[]), of_values),
            _ => {
                let all: Vec<f32> = models.values().filter_map(Params::values).flatten().copied().collect();
                of_values(&all)
            }
        };
        if let Some(best) = self.finished.as_mut().and_then(|reason| self.probe.settle(reason)) {
            (models, model) = (BTreeMap::from([(NodeId(0), best.clone())]), best);
        }
        self.models.extend(self.probe.personal_models(&model));
        let further = self.core.further_models(NodeId(0)).await?;
        self.probe.score_further_models(&mut self.pool, &further);
        self.observer.further_models(&further);
        let lost_updates = self.lost_updates().await?;
        let (bytes_up, bytes_down, bytes_by_tier) = self.core.account.bytes();
        let time_split = self.core.account.time_split(self.plan, self.now);
        let (energy_j, energy_marginal_j, energy_by_host_j) = self.core.account.energy(self.plan, self.now);
        let last = self.probe.state.last.clone();
        let mut metrics = std::mem::take(&mut self.core.account.metrics);
        metrics.extend(last.clone());
        let time = self.probe.training_time(self.now, self.commits(), &mut metrics);
        let reason = self.finished.clone().expect("the run is over");
        let evaluation = self.evaluation_summary(&models);
        let totals = Totals {
            wall_time_s: started.elapsed().as_secs_f64(),
            commits,
            client_fits: self.core.account.client_fits,
            gradient_steps: self.core.account.gradient_steps,
            events: self.core.account.events,
            staleness: self.core.account.staleness(),
            bytes_up,
            bytes_down,
            bytes_by_tier,
            messages: self.core.account.messages,
            dropped_updates: self.core.account.dropped.clone(),
            lost_updates,
            time_split,
            energy_j,
            energy_marginal_j,
            energy_by_host_j,
            trace_digest: self.trace.digest().to_string(),
            weight_digest: weights.to_string(),
            kernels: Isa::best().name().to_owned(),
            ..Totals::of(self.plan)
        };
        let end = decode_end(&reason, evaluation.as_ref());
        let mut record = RunRecord {
            evaluation,
            time_s: Some(time.seconds()),
            time_to_target_s: self.probe.state.target_reached.map(Time::seconds),
            best: self.probe.state.best.as_ref().map(|(best, _)| best.clone()),
            ..RunRecord::new(end, metrics, totals)
        };
        if let Some(text) = self.compute.uncounted(self.core.tools.learner.as_ref()) {
            record.warn(FindingKind::UserCode, text);
        }
        let mut activity = std::mem::take(&mut self.core.account.activity);
        self.rules.note_applied(&mut activity);
        activity.cut_off = self.cut_off();
        let course = std::mem::take(&mut self.probe.state.course);
        record.evidence = Evidence { activity, course, lost: self.down.iter().copied().collect() };
        // Jobs after the last evaluation count too.
        if let Some(nodes) = privacy::counted(self.plan, self.core.tools.learner.as_ref(), &self.core.account)
            && let Some(epsilon) = privacy::largest(self.plan, nodes.iter().copied())
        {
            privacy::report_samples(&mut record, self.plan, epsilon, Some(&nodes), false);
        }
        privacy::report_clients(&mut record, self.plan, &self.core.account.ledgers);
        let best = self.probe.state.best.take().map(|(_, model)| model);
        Ok(Simulated { record, model, models: self.models, best })
    }

    /// The details of the last evaluation. A complete run trains its baselines here, outside virtual time.
    fn evaluation_summary(&mut self, models: &BTreeMap<NodeId, Params>) -> Option<EvaluationSummary> {
        let mut summary = self.probe.state.summary.take();
        summary.iter_mut().for_each(|summary| summary.count_commits(self.plan, &self.core.account.parts));
        if self.plan.evaluation.baselines && self.finished.as_ref().is_some_and(Reason::is_complete) {
            let summary = summary.get_or_insert_default();
            let state = &self.probe.state;
            let last =
                state.reached.as_ref().map(|reached| reached.version).or(state.evaluated).unwrap_or_default();
            if !summary.is_best {
                summary.version = last;
            }
            baselines::simulate(
                self.plan,
                &self.core.tools.learner,
                models,
                &mut self.pool,
                &self.interrupt,
                (last.0, &state.last),
                summary,
            );
        }
        summary
    }

    /// Updates that were sent, but are neither committed, dropped by a policy, waiting nor on their way.
    async fn lost_updates(&mut self) -> Result<u64, RunError> {
        if self.plan.peers.is_some() {
            return Ok(0);
        }
        let mut known = self.core.account.updates_committed + self.core.account.dropped.values().sum::<u64>();
        if self.core.factory.delivery() != Delivery::Plain {
            known += self.resending().await?;
        } else {
            known += self.network.updates_in_transit();
            let update =
                |p: &&Pending| matches!(p, Pending::Deliver { message, .. } if message.kind == UPDATE);
            known += self.heap.iter().filter(update).count() as u64;
        }
        for (i, node) in self.plan.nodes.iter().enumerate() {
            if node.role.tier().is_some() {
                let state = self.core.runner.inspect(NodeId(i as u32)).await?;
                known += state.map_or(0, |state| state.waiting());
            }
        }
        Ok(self.core.account.updates_sent.saturating_sub(known))
    }

    /// Updates that reliable delivery still has to bring to their servers: on their way or lost underway, but
    /// to be sent again.
    async fn resending(&mut self) -> Result<u64, RunError> {
        let mut count = 0;
        for (i, node) in self.plan.nodes.iter().enumerate() {
            if node.children.is_empty() {
                continue;
            }
            // Once for all its children: a state is a copy, as large as they are many.
            let parent = NodeId(i as u32);
            let Some(NodeState::Reliable(its)) = self.core.runner.inspect(parent).await? else { continue };
            for child in &node.children {
                if let Some(NodeState::Reliable(own)) = self.core.runner.inspect(*child).await? {
                    count += own.0.undelivered(*child, parent, &its.0, &UPDATE);
                }
            }
        }
        Ok(count)
    }
}
