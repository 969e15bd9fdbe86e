//! The conductor: one event at a time, the earliest first.

use super::bonds::Bonds;
use super::heap::{Heap, Pending};
use super::jobs::{Job, Promise};
use super::network::{ModelledNetwork, Packet};
use super::order_gate::{Kept, OrderGate};
use super::real_clock::RealClock;
use super::snapshots::Schedule;
use super::stalls::Endless;
use super::traces::Traces;
use hcddl_cluster::net::FlowId;
use hcddl_domain::digest::Chain;
use hcddl_domain::{JobId, Message, NodeId, Params, Time, Token};
use hcddl_learn::group::Groups;
use hcddl_plan::factory::Begin;
use hcddl_plan::measure::outcome::{Observer, Progress, SimOptions};
use hcddl_plan::plan::Plan;
use hcddl_protocol::node::kinds::FAILED;
use hcddl_protocol::node::work::Outcome;
use hcddl_protocol::node::{Event, NodeState, Reason};
use hcddl_runtime::run::RunError;
use hcddl_runtime::run::carrier::{Carrier, Core, Runner};
use hcddl_runtime::run::compute::Compute;
use hcddl_runtime::run::jobs::Jobs;
use hcddl_runtime::run::pool::Pool;
use hcddl_runtime::run::probe::Probe;
use hcddl_runtime::run::rules::Chain as Rules;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Everything of a running simulation.
pub(super) struct Conductor<'a, R: Runner> {
    pub plan: &'a Plan,
    pub core: Core<'a, R>,
    pub network: ModelledNetwork<'a>,
    pub compute: Compute<'a>,
    pub heap: Heap,
    pub pool: Pool,
    pub groups: Groups,
    pub probe: Probe<'a>,
    pub observer: &'a mut dyn Observer,
    /// Decides what becomes of messages and how long jobs take.
    pub rules: Rules<'a>,
    pub interrupt: Arc<AtomicBool>,
    /// See `long_jobs.rs`.
    pub has_long_jobs: bool,
    /// Whether an interruption ends the jobs that are under way.
    pub abandons_jobs: bool,
    /// The first job was abandoned within the event that began it, where no checkpoint can be taken. Nothing was trained yet.
    pub must_restart: bool,
    /// What changes over time.
    pub traces: Traces,
    pub trace: Chain,
    pub now: Time,
    pub jobs: Jobs<Job>,
    pub timers: BTreeMap<(NodeId, Token), u64>,
    pub timers_set: u64,
    pub down: BTreeSet<NodeId>,
    /// Since when each of them is.
    pub gone: BTreeMap<NodeId, Time>,
    pub lives: BTreeMap<NodeId, u32>,
    pub bonds: Bonds,
    /// States of root servers that a fault will restart.
    pub durable: BTreeMap<NodeId, Option<NodeState>>,
    /// The last committed model of the root, or of each peer.
    pub models: BTreeMap<NodeId, Params>,
    pub finished_peers: BTreeSet<NodeId>,
    /// The peer that an evaluation last waited for: where to look first, which decides nothing.
    pub laggard: NodeId,
    /// The peers' models whose evaluation ended the run. Fast peers are further by then.
    pub at_target: Option<BTreeMap<NodeId, Params>>,
    pub finished: Option<Reason>,
    pub clock: RealClock,
    pub options: &'a SimOptions,
    pub last_checkpoint: Instant,
    pub schedule: Schedule,
    /// Events since the last look around.
    pub since_look: u64,
    /// Events when virtual time last went on.
    pub moved: u64,
    /// Keeps the order of a real run.
    pub gate: Option<OrderGate>,
    /// How the order was kept, when the gate is open again.
    pub kept: Option<Kept>,
}

/// Where the next event comes from.
enum Next {
    Heap,
    Transfer(FlowId),
    SharedJob(FlowId),
}

/// What is left of an event where a node has to be waited for. What comes before that is not `async`, since each future would copy the
/// event once more.
enum Rest {
    Nothing,
    /// A node was handed the event; what it wants is still to be done.
    Effects(NodeId),
    /// The two have to meet again before the message arrives.
    Meeting {
        from: NodeId,
        to: NodeId,
        message: Box<Message>,
    },
    // As those of [`Pending`].
    Fault(u32),
    Trace(u32),
    Notice {
        to: NodeId,
        about: NodeId,
        up: bool,
        turn: u32,
    },
    Listen {
        a: NodeId,
        b: NodeId,
    },
}

/// Events between two looks at the checkpoint timer and the progress bar.
const LOOK_EVERY: u64 = 1024;
/// A job that was really computed counts as so many: it may take long.
pub(super) const REAL_JOB: u64 = 64;

impl<R: Runner> Conductor<'_, R> {
    /// Handles events until the run is over.
    pub async fn conduct(&mut self) -> Result<(), RunError> {
        self.moved = self.core.account.events;
        let limit = self.plan.stop.time.map_or(Time::MAX, |limit| Time(limit.0));
        while self.finished.is_none() {
            if let Some(endless) = self.endless() {
                let why = match endless {
                    Endless::TimeIsStuck(why) => why,
                    Endless::WithoutCommit(events) => self.stall_with_waits(Some(events)).await?,
                };
                self.finished = Some(Reason::Stalled(why));
                break;
            }
            self.since_look += 1;
            if self.since_look >= LOOK_EVERY
                || self.clock.started.is_some()
                || self.interrupt.load(Ordering::Relaxed)
            {
                self.since_look = 0;
                self.look_around().await?;
            }
            let Some((time, next)) = self.next_event() else {
                if self.wait_for_real_job(None) {
                    continue;
                }
                self.finished = Some(self.nothing_more().await?);
                break;
            };
            if self.clock.started.is_some() && self.wait_for_real_job(Some(time)) {
                continue;
            }
            if self.abandons_jobs && matches!(next, Next::Heap) && !self.await_first_event().await? {
                continue;
            }
            if time > self.now
                && let Some(version) = self.probe.admit_deferred(time)
                && self.evaluate_deferred(version)
            {
                break;
            }
            if time >= limit && matches!((&next, self.heap.first()), (Next::Heap, Some(Pending::TimeLimit))) {
                self.look_before_limit(time).await?;
                if self.finished.is_some() {
                    break;
                }
            }
            if time > self.now {
                let next_frame = &self.schedule.next_frame;
                if time.0 > next_frame.time.0 && self.core.account.events >= next_frame.events {
                    self.show_frame(time);
                }
                self.moved = self.core.account.events;
                self.now = time;
            }
            if self.gate.is_some() && matches!(next, Next::Heap) {
                self.step_in_order().await?;
                continue;
            }
            match self.step(next) {
                Rest::Nothing => {}
                Rest::Effects(node) => self.obey(self.now, node).await?,
                rest => self.end_event(rest).await?,
            }
        }
        Ok(())
    }

    /// Returns false if the run was interrupted first.
    async fn await_first_event(&mut self) -> Result<bool, RunError> {
        while !self.is_first_event_ready() {
            self.look_around().await?;
            if self.finished.is_some() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The earliest event; at the same moment the heap goes first.
    fn next_event(&mut self) -> Option<(Time, Next)> {
        let heap = self.heap.peek();
        if heap == Some(self.now) {
            return Some((self.now, Next::Heap));
        }
        let mut best = heap.map(|time| (time, Next::Heap));
        let earlier = |time, best: &Option<(Time, Next)>| best.as_ref().is_none_or(|(at, _)| time < *at);
        if let Some((time, job)) = self.compute.next_end().filter(|(time, _)| earlier(*time, &best)) {
            best = Some((time, Next::SharedJob(job)));
        }
        // At the same moment a transfer goes before a job.
        let horizon = best.as_ref().map(|(time, next)| match next {
            Next::SharedJob(_) => Time(time.0 + 1),
            _ => *time,
        });
        if let Some((time, flow)) = self.network.next(horizon) {
            best = Some((time, Next::Transfer(flow)));
        }
        best
    }

    fn step(&mut self, next: Next) -> Rest {
        match next {
            Next::Transfer(flow) => {
                if self.looks_ahead() {
                    self.network.look_ahead();
                }
                let arrival = self.network.complete(self.now, flow, &mut self.heap);
                self.show_transfer(arrival);
                Rest::Nothing
            }
            Next::SharedJob(flow) => {
                let key = self.compute.complete(self.now, flow);
                if let Some(job) = self.jobs.get(key) {
                    self.heap.push(self.now, Pending::JobDone { node: job.node, job: job.job, key });
                }
                Rest::Nothing
            }
            Next::Heap => {
                if self.looks_ahead() {
                    self.look_ahead();
                }
                let pending = self.heap.pop().expect("the heap has a first event");
                self.begin_event(pending)
            }
        }
    }

    /// The heap's first event, where an order is imposed on what nodes are told.
    async fn step_in_order(&mut self) -> Result<(), RunError> {
        let pending = self.heap.pop().expect("the heap has a first event");
        match pending.to() {
            Some(node) => self.at_gate(node, pending).await,
            None => self.happen(pending).await,
        }
    }

    pub(super) async fn happen(&mut self, pending: Pending) -> Result<(), RunError> {
        let rest = self.begin_event(pending);
        self.end_event(rest).await
    }

    #[inline]
    fn begin_event(&mut self, pending: Pending) -> Rest {
        match pending {
            Pending::Fault(index) => Rest::Fault(index),
            Pending::Trace(index) => Rest::Trace(index),
            Pending::Start(node) => self.hand(node, Event::Start, [0, 0]),
            Pending::Notice { to, about, up, turn } => Rest::Notice { to, about, up, turn },
            Pending::Listen { a, b } => Rest::Listen { a, b },
            Pending::Behind { from, to } => {
                let arrival = self.network.go_on_behind(self.now, (from, to), &mut self.heap);
                arrival.into_iter().for_each(|arrival| self.show_transfer(arrival));
                Rest::Nothing
            }
            Pending::Deliver { from, to, number, message } => self.deliver(from, to, number, message),
            Pending::Missed { server, child, head } => {
                let event = Event::Received { from: child, message: Message::control(FAILED, head) };
                self.hand(server, event, [u64::from(child.0), head.version.0])
            }
            Pending::JobDone { node, job, key } => self.job_done(node, job, key),
            Pending::Timer { node, token, set } => {
                if self.timers.get(&(node, token)) != Some(&set) {
                    return Rest::Nothing;
                }
                self.timers.remove(&(node, token));
                self.hand(node, Event::Timer(token), [token.0, 0])
            }
            Pending::Stop { node, reason } => self.hand(node, Event::Stop(reason), [0, 0]),
            Pending::TimeLimit => {
                self.end_training(Reason::TimeLimit);
                Rest::Nothing
            }
        }
    }

    async fn end_event(&mut self, rest: Rest) -> Result<(), RunError> {
        match rest {
            Rest::Nothing => Ok(()),
            Rest::Effects(node) => self.obey(self.now, node).await,
            Rest::Fault(index) => self.fault(index).await,
            Rest::Trace(index) => self.trace_changes(index).await,
            Rest::Notice { to, about, up, turn } => self.noticed(to, about, up, turn).await,
            Rest::Listen { a, b } => self.listen(a, b).await,
            Rest::Meeting { from, to, message } => {
                self.meet(from, to).await?;
                let rest = self.receive(from, to, *message);
                self.obey_if(rest).await
            }
        }
    }

    async fn obey_if(&mut self, rest: Rest) -> Result<(), RunError> {
        if let Rest::Effects(node) = rest { self.obey(self.now, node).await } else { Ok(()) }
    }

    #[inline]
    fn deliver(&mut self, from: NodeId, to: NodeId, number: u64, message: Message) -> Rest {
        let is_behind = message.lane().is_behind();
        if !is_behind {
            self.core.account.departed(self.now, from);
        }
        if self.network.is_void(from, to, number) {
            return Rest::Nothing;
        }
        let is_cut = self.network.is_cut(from, to);
        if is_cut || self.down.contains(&to) {
            if !is_behind && (is_cut || self.bonds.waits_for(from, to)) {
                self.network.hold(Packet { from, to, number, message });
            }
            return Rest::Nothing;
        }
        if let Some(tracer) = &mut self.core.tracer {
            tracer.delay = self.network.delays.as_mut().and_then(|delays| delays.remove(&(from, to, number)));
        }
        // Who gets through is there.
        if self.bonds.are_apart(from, to) {
            return Rest::Meeting { from, to, message: Box::new(message) };
        }
        self.receive(from, to, message)
    }

    #[inline]
    fn receive(&mut self, from: NodeId, to: NodeId, message: Message) -> Rest {
        if self.down.contains(&from) && self.bonds.has_lost(to, from) {
            // It left, and its last words come after that was known.
            return Rest::Nothing;
        }
        self.core.account.arrived(self.now, to);
        let words = [u64::from(from.0), message.head.version.0 ^ (message.bytes() << 32)];
        self.hand(to, Event::Received { from, message }, words)
    }

    #[inline]
    pub(super) fn outcome_of(&mut self, result: Promise) -> Outcome {
        match result {
            Promise::Ready(outcome) => outcome,
            Promise::Long(job) => {
                self.since_look += REAL_JOB;
                job.complete(&mut self.pool, &self.core.tools)
            }
            Promise::Running(handle) => {
                self.since_look += REAL_JOB;
                self.blocked_by(|conductor| conductor.pool.wait(handle))
            }
        }
    }

    fn job_done(&mut self, node: NodeId, job: JobId, key: u64) -> Rest {
        if self.jobs.get(key).is_some_and(|entry| entry.open.is_some())
            && let Some(rest) = self.close(key).filter(|rest| rest.0 > 0)
        {
            self.schedule_end(key, rest);
            return Rest::Nothing;
        }
        let Some(entry) = self.jobs.remove(key) else { return Rest::Nothing };
        self.show_job(&entry);
        let outcome = self.outcome_of(entry.result);
        if let Err(why) = self.core.job_ended(self.now, node, job, &outcome) {
            self.finished = Some(Reason::Failed(why));
            return Rest::Nothing;
        }
        if let Outcome::Trained(trained) = &outcome {
            self.probe.note_kept(node, trained);
        }
        self.hand(node, Event::Done { job, outcome }, [job.0, entry.duration.0])
    }

    /// Hands one event to one node and does what it wants.
    pub(super) async fn dispatch(
        &mut self,
        node: NodeId,
        event: Event,
        words: [u64; 2],
    ) -> Result<(), RunError> {
        let rest = self.hand(node, event, words);
        self.obey_if(rest).await
    }

    /// Notes an event in the trace, and hands it to its node if that is there.
    #[inline]
    fn hand(&mut self, node: NodeId, event: Event, words: [u64; 2]) -> Rest {
        if self.down.contains(&node) {
            return Rest::Nothing;
        }
        let class = match &event {
            Event::Start => 0,
            Event::Received { .. } => 1,
            Event::Done { .. } => 2,
            Event::Timer(_) => 3,
            Event::Up(_) => 4,
            Event::Down(_) => 5,
            Event::Stop(_) => 6,
            Event::Reconnected(_) => 8,
        };
        self.trace.push(&[self.now.0, u64::from(node.0) | (class << 32), words[0], words[1]]);
        if self.observer.wants_events() {
            self.observer.event(self.now, node, &event);
        }
        self.core.hand(self.now, node, event);
        Rest::Effects(node)
    }

    /// Things that need not be looked at for every event.
    async fn look_around(&mut self) -> Result<(), RunError> {
        if self.interrupt.load(Ordering::Relaxed) {
            self.finished = Some(self.core.tools.problem().map_or(Reason::Interrupted, Reason::Failed));
        }
        self.probe.collect(&mut self.pool, self.observer, false);
        let commits = self.commits();
        self.observer.progress(&Progress {
            now: self.now,
            commits,
            events: self.core.account.events,
            accuracy: self.probe.accuracy(),
        });
        self.show_snapshot_if_due();
        let every = Duration::from_nanos(self.options.checkpoint_every.0);
        if self.options.checkpoint_dir.is_some() && self.last_checkpoint.elapsed() >= every {
            self.checkpoint().await?;
            self.last_checkpoint = Instant::now();
        }
        Ok(())
    }

    /// Commits of the root, or rounds that every peer has finished.
    pub(super) fn commits(&self) -> u64 {
        if self.plan.peers.is_some() {
            self.probe.rounds_finished(&self.down)
        } else {
            self.core.account.commits
        }
    }

    /// Which of its lives a node is in.
    pub(super) fn life(&self, node: NodeId) -> u32 {
        self.lives.get(&node).copied().unwrap_or(0)
    }

    /// Puts a node (back) in its place.
    pub(super) async fn place(&mut self, node: NodeId, how: Begin) -> Result<(), RunError> {
        let life = self.life(node);
        self.core.place(node, how, life, &self.down).await
    }
}
