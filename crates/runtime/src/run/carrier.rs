//! Carrying nodes: each is told one event after the other, and what it wants done is done, in order. This is the one
//! place that knows every effect; a simulation, a process of a deployment and a replay differ in what time is, in how a
//! message gets from node to node and where a job's result comes from, which is what [`Carrier`] asks of them.

use super::RunError;
use super::execute::Tools;
use super::trace::Tracer;
use hcddl_domain::cache::prefetch;
use hcddl_domain::{JobId, Message, NodeId, Span, Time, Token};
use hcddl_plan::factory::{Begin, Factory};
use hcddl_plan::measure::account::Account;
use hcddl_plan::measure::ledger::Cohorts;
use hcddl_plan::plan::{NodePlan, Plan, Role};
use hcddl_protocol::node::evaluation::Notice;
use hcddl_protocol::node::job::JobSpec;
use hcddl_protocol::node::kinds::{ACK, ASSIGN, UPDATE};
use hcddl_protocol::node::work::{Outcome, Train, Trained};
use hcddl_protocol::node::{Action, Actions, Commit, Cx, Event, Node, NodeState, Pause, Purpose, Reason};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::vec::Drain;

/// How a carrier calls its nodes: plainly, or through an actor for each ([`super::actors`]). The order of events is the
/// carrier's business, so both give the same trace.
#[expect(
    async_fn_in_trait,
    reason = "a carrier stays on the thread of its loop: its futures need not be Send"
)]
pub trait Runner {
    /// Hands an event to a node. Its effects are in `out` after [`Runner::answer`].
    fn hand(&mut self, cx: &Cx, event: Event, out: &mut Actions);
    /// Waits for the node that was handed an event.
    async fn answer(&mut self, out: &mut Actions) -> Result<(), RunError>;
    /// Puts a node in its place, which must be empty.
    async fn place(&mut self, id: NodeId, node: Box<dyn Node>) -> Result<(), RunError>;
    /// Takes a node out, if it is there.
    async fn remove(&mut self, id: NodeId);
    /// A node's state, if it is there.
    async fn state(&mut self, id: NodeId, purpose: Purpose) -> Result<Option<NodeState>, RunError>;
    /// A state from which the node can be built again.
    async fn save(&mut self, id: NodeId) -> Result<Option<NodeState>, RunError> {
        self.state(id, Purpose::Checkpoint).await
    }
    /// A state that is only read.
    async fn inspect(&mut self, id: NodeId) -> Result<Option<NodeState>, RunError> {
        self.state(id, Purpose::Inspection).await
    }
    /// Asks for the memory that tells where a node lies.
    fn prefetch_place(&self, _id: NodeId) {}
    /// Asks for that of the node itself.
    fn prefetch(&self, _id: NodeId) {}
    /// See [`Node::prefetch`].
    fn prefetch_for(&self, _id: NodeId, _from: NodeId) {}
}

/// Plain calls: for sweeps and very many nodes.
#[derive(Default)]
pub struct Direct {
    nodes: Vec<Option<Box<dyn Node>>>,
}

impl Runner for Direct {
    #[inline]
    fn hand(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        if let Some(Some(node)) = self.nodes.get_mut(cx.me.index()) {
            node.act(cx, event, out);
        }
    }

    async fn answer(&mut self, _: &mut Actions) -> Result<(), RunError> {
        Ok(())
    }

    async fn place(&mut self, id: NodeId, node: Box<dyn Node>) -> Result<(), RunError> {
        if self.nodes.len() <= id.index() {
            self.nodes.resize_with(id.index() + 1, || None);
        }
        self.nodes[id.index()] = Some(node);
        Ok(())
    }

    async fn remove(&mut self, id: NodeId) {
        if let Some(place) = self.nodes.get_mut(id.index()) {
            *place = None;
        }
    }

    async fn state(&mut self, id: NodeId, purpose: Purpose) -> Result<Option<NodeState>, RunError> {
        Ok(self.nodes.get(id.index()).and_then(|n| n.as_ref()).map(|n| n.state(purpose)))
    }

    fn prefetch_place(&self, id: NodeId) {
        self.nodes.get(id.index()).into_iter().for_each(prefetch);
    }

    fn prefetch(&self, id: NodeId) {
        self.nodes.get(id.index()).into_iter().flatten().for_each(|node| prefetch(node.as_ref()));
    }

    fn prefetch_for(&self, id: NodeId, from: NodeId) {
        self.nodes.get(id.index()).into_iter().flatten().for_each(|node| node.prefetch(from));
    }
}

/// What every carrier has: the nodes, what their jobs need, and the books.
pub struct Core<'a, R> {
    pub plan: &'a Plan,
    pub factory: Factory<'a>,
    pub runner: R,
    pub tools: Arc<Tools>,
    pub account: Account,
    /// The largest sequence number of an update that was counted as sent, by directed pair: what is sent again because
    /// it may have got lost is one update all the same.
    pub counted: BTreeMap<(NodeId, NodeId), u64>,
    /// Unless a scenario asks for them, acknowledgements belong to the transport, as its heartbeats do.
    counts_acks: bool,
    pub tracer: Option<Box<Tracer<'a>>>,
    /// One buffer serves all events.
    effects: Actions,
    /// The incarnation and the sampling of each server.
    pub(super) servers: BTreeMap<NodeId, (u32, Cohorts)>,
}

impl<'a, R: Runner> Core<'a, R> {
    /// No nodes yet.
    pub fn new(plan: &'a Plan, factory: Factory<'a>, runner: R, tools: Tools) -> Self {
        let (account, counted, effects) = (Account::new(plan), BTreeMap::new(), Actions::default());
        Self {
            plan,
            factory,
            runner,
            tools: Arc::new(tools),
            account,
            counted,
            counts_acks: plan.network.reliable,
            tracer: Tracer::new(plan),
            effects,
            servers: BTreeMap::new(),
        }
    }

    /// A node of the plan.
    pub fn node(&self, id: NodeId) -> &'a NodePlan {
        &self.plan.nodes[id.index()]
    }

    /// What a node is called.
    pub fn name(&self, id: NodeId) -> &'a str {
        &self.node(id).name
    }

    /// Whether a node's commits are the run's: the root, or one of the peers.
    pub fn is_top(&self, id: NodeId) -> bool {
        let node = self.node(id);
        node.parent.is_none() && matches!(node.role, Role::Server(_) | Role::Peer)
    }

    /// The models that a node's policy has besides the server's, if it is the root.
    pub async fn further_models(
        &mut self,
        id: NodeId,
    ) -> Result<Vec<(String, hcddl_domain::Params)>, RunError> {
        if !self.is_top(id)
            || !self.plan.algorithm(id).is_some_and(|algorithm| algorithm.abilities.has_further_models)
        {
            return Ok(Vec::new());
        }
        let state = self.runner.inspect(id).await?;
        Ok(state
            .as_ref()
            .and_then(|state| state.server())
            .map(|server| server.further_models().to_vec())
            .unwrap_or_default())
    }

    /// Puts a node in its place; who is `down` is not there for it.
    pub async fn place(
        &mut self,
        id: NodeId,
        how: Begin,
        life: u32,
        down: &BTreeSet<NodeId>,
    ) -> Result<(), RunError> {
        self.prepare_privacy(id, life, down);
        let node = self.factory.node(id, how, life, down).map_err(RunError::Build)?;
        self.runner.place(id, node).await
    }

    /// Hands one event to one node; [`Carrier::obey`] must follow.
    #[inline]
    pub fn hand(&mut self, now: Time, node: NodeId, event: Event) {
        self.account.events += 1;
        if let Some(tracer) = &mut self.tracer
            && (self.counts_acks || !matches!(&event, Event::Received { message, .. } if message.kind == ACK))
        {
            tracer.event(now, node, &event);
        }
        if let Event::Up(other) | Event::Down(other) = &event {
            self.note_absence(node, *other, matches!(event, Event::Down(_)));
        }
        self.runner.hand(&Cx { now, me: node, seeds: self.plan.seeds }, event, &mut self.effects);
    }

    fn sent(&mut self, now: Time, from: NodeId, to: NodeId, message: &Message) {
        if !self.counts_acks && message.kind == ACK {
            return self.account.carried(self.plan, now, from, to, message.bytes());
        }
        if let Some(tracer) = &self.tracer {
            tracer.sent("send", now, (from, to), message);
        }
        if message.kind == UPDATE {
            let is_new = message.sequence == 0 || {
                let counted = self.counted.entry((from, to)).or_insert(0);
                message.sequence > std::mem::replace(counted, message.sequence.max(*counted))
            };
            self.account.updates_sent += u64::from(is_new);
        } else if message.kind == ASSIGN {
            self.account.activity.give_work(now, to);
        }
        self.account.sent(self.plan, now, from, to, message.bytes());
    }

    /// Takes note of a job's end.
    ///
    /// # Errors
    /// The job failed, which ends the run: whose it was, when, and why.
    pub fn job_ended(
        &mut self,
        now: Time,
        node: NodeId,
        job: JobId,
        outcome: &Outcome,
    ) -> Result<(), String> {
        self.account.job_ended(now, node);
        match outcome {
            Outcome::Failed(why) => Err(format!("{}, job {} at {now}: {why}", self.name(node), job.0)),
            Outcome::Trained(trained) => {
                self.trained(now, node, job, trained);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn trained(&mut self, now: Time, node: NodeId, job: JobId, trained: &Trained) {
        self.account.trained(node, trained);
        let Some(step) = trained.skipped else { return };
        if self.account.skipped(node) == 1 {
            tracing::warn!(
                "{} skips job {} at {now}: not finite at step {step}; later ones of {0} are only counted",
                self.name(node),
                job.0
            );
        }
    }
}

/// What carriers differ in. `now` is the moment of the event of which the node wants something.
#[expect(
    async_fn_in_trait,
    reason = "a carrier stays on the thread of its loop: its futures need not be Send"
)]
pub trait Carrier<'a> {
    type Runner: Runner;
    type Error: From<RunError>;

    fn core(&mut self) -> &mut Core<'a, Self::Runner>;

    /// Looks at what a node wants before any of it is done.
    fn look(&mut self, _now: Time, _node: NodeId, _effects: &[Action]) {}
    /// Says what the user should know of the run.
    fn warn(&mut self, text: &str) {
        tracing::warn!("{text}");
    }

    /// A server pauses or continues.
    fn note_pause(&mut self, _now: Time, _server: NodeId, _is_paused: bool) {}

    /// The root says how the evaluations at its sites go.
    fn note_evaluation(&mut self, _now: Time, _root: NodeId, _notice: Notice) {}

    /// See [`super::probe::Probe::kept_model`].
    fn kept_model(&self) -> Option<hcddl_domain::Params> {
        None
    }

    fn start_job(&mut self, now: Time, node: NodeId, job: JobId, work: JobSpec);
    /// Gives a job up; with `keep_partial` its result still comes, with the steps that it has finished.
    fn cancel_job(&mut self, now: Time, node: NodeId, job: JobId, keep_partial: Option<Box<Train>>);
    fn send(&mut self, now: Time, from: NodeId, to: NodeId, message: Message);
    fn set_timer(&mut self, now: Time, node: NodeId, after: Span, token: Token);
    fn clear_timer(&mut self, node: NodeId, token: Token);
    async fn commit(&mut self, now: Time, node: NodeId, commit: Commit) -> Result<(), Self::Error>;
    fn finish(&mut self, now: Time, node: NodeId, reason: Reason);

    /// Hands one event to one node and does what it wants.
    async fn tell(&mut self, now: Time, node: NodeId, event: Event) -> Result<(), Self::Error> {
        self.core().hand(now, node, event);
        self.obey(now, node).await
    }

    /// Does what the node wants that was [handed](Core::hand) an event.
    async fn obey(&mut self, now: Time, node: NodeId) -> Result<(), Self::Error> {
        let core = self.core();
        core.runner.answer(&mut core.effects).await?;
        let mut effects = std::mem::take(&mut core.effects);
        if let Some(why) = core.tools.problem() {
            effects.0.clear();
            core.effects = effects;
            self.finish(now, node, Reason::Failed(why));
            return Ok(());
        }
        if let Some(tracer) = &mut core.tracer {
            tracer.actions(now, node, &effects.0);
        }
        self.look(now, node, &effects.0);
        let mut left = effects.0.drain(..);
        while let Some(commit) = self.obey_until_commit(now, node, &mut left) {
            self.commit(now, node, commit).await?;
        }
        drop(left);
        self.core().effects = effects;
        Ok(())
    }

    /// Only a commit may have to wait; the other effects need not be moved into a future.
    fn obey_until_commit(
        &mut self,
        now: Time,
        node: NodeId,
        effects: &mut Drain<'_, Action>,
    ) -> Option<Commit> {
        for effect in effects {
            match effect {
                Action::Run { job, work } => self.begin_job(now, node, job, JobSpec::Work(work)),
                Action::Evaluate { job, request } => {
                    self.begin_job(now, node, job, JobSpec::Evaluate(request))
                }
                Action::Cancel { job, keep_partial } => self.cancel_job(now, node, job, keep_partial),
                Action::Notify(notice) => self.note_evaluation(now, node, notice),
                Action::Send { to, mut message } => {
                    hcddl_protocol::node::evaluation::insert_kept_model(&mut message, || self.kept_model());
                    self.core().sent(now, node, to, &message);
                    self.send(now, node, to, message);
                }
                Action::SetTimer { after, token } => self.set_timer(now, node, after, token),
                Action::ClearTimer(token) => self.clear_timer(node, token),
                Action::Commit(commit) => return Some(commit),
                Action::Dropped { from, why } => {
                    self.core().account.dropped(why);
                    self.core().account.activity.drop_update(from, why);
                }
                Action::Noticed { from, what } => {
                    let core = self.core();
                    let (from, to) = (core.name(from), core.name(node));
                    if let Some(text) = core.account.noticed(from, to, what) {
                        self.warn(&text);
                    }
                }
                Action::Record(metric) => self.core().account.counted(metric),
                Action::Pause(pause) => {
                    self.note_pause(now, node, pause == Pause::Begins);
                    self.core().account.counted(pause.metric());
                }
                Action::Warn(warning) => {
                    let core = self.core();
                    core.account.activity.warn(core.name(node), now, &warning);
                }
                Action::Finish(end) => self.finish(now, node, end.into()),
            }
        }
        None
    }

    #[inline]
    fn begin_job(&mut self, now: Time, node: NodeId, job: JobId, mut work: JobSpec) {
        // A relayed model does not come from the server.
        if work.training().is_some() {
            self.core().account.activity.give_work(now, node);
        }
        self.core().record_job(node, &mut work);
        self.core().account.job_started(now, node);
        self.start_job(now, node, job, work);
    }
}
