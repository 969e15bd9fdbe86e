//! The server, of any tier: collects its children's updates, folds them when its policy says so, and hands out
//! models. A local server is the same node with an `uplink` to its parent.
//!
//! A server does one thing at a time: while a fold runs, arrivals queue, so a policy never sees a half-made
//! commit.

mod algorithm;
mod claims;
mod failure;
mod inbox;
mod parent;
mod quorum;
mod rule;
mod state;
#[cfg(test)]
mod tests;
mod time;
mod trace;
mod update;

#[doc(hidden)]
pub use algorithm::AlgorithmConfig;
#[doc(hidden)]
pub use failure::FAILED_JOBS;
#[doc(hidden)]
pub use quorum::Quorum;
pub(super) use quorum::REPEAT;
pub use state::ServerState;

use super::kinds::{CANCEL, GO_ON, SEND};
use super::uplink::{self, Uplink, UplinkConfig};
use super::work::{OptState, Outcome, UpdateKind};
use super::{Actions, Cx, Event, Jobs, Node, NodeState};
use crate::attack::Lie;
use crate::policy::algorithm::Event as AlgorithmEvent;
use crate::policy::fold::{Counting, FoldRule};
use crate::policy::optimizer::ServerOptimizer;
use crate::policy::{Child, LocalMethod, Order, Policy, PolicyEvent, Verdict};
use hcddl_domain::behaviour::{Behaviour, Legacy};
use hcddl_domain::cache::prefetch;
use hcddl_domain::{ByUpdate, Era, Head, JobId, Message, NodeId, Params, Task, Token, Version};
use serde::{Deserialize, Serialize};
use state::Input;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use time::PolicyTime;

/// How a new model reaches the clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Traffic {
    /// The server sends it when its policy says so.
    #[default]
    Broadcast,
    /// The server announces it, and each client pulls it.
    Pull,
    /// Nodes that have it forward it over the links that were fastest so far (TSEngine).
    Relay,
    /// Like `relay`; clients also sum their updates on the way to the server.
    Overlay,
}

impl Traffic {
    /// Whether children talk to each other.
    #[must_use]
    pub fn is_between_children(self) -> bool {
        matches!(self, Self::Relay | Self::Overlay)
    }
}

/// What a server is told once.
#[derive(Clone)]
pub struct ServerConfig {
    /// Its children, ascending.
    pub children: Vec<NodeId>,
    /// Children that are not there at the start.
    pub absent: BTreeSet<NodeId>,
    /// How it combines updates.
    pub rule: Arc<dyn FoldRule>,
    /// What each of them counts.
    pub counting: Counting,
    /// How it applies the aggregate; `None` for a server that only forwards aggregates.
    pub apply: Option<Arc<dyn ServerOptimizer>>,
    /// What its children send.
    pub update: UpdateKind,
    /// What they do around their training jobs.
    pub method: Option<Arc<dyn LocalMethod>>,
    /// What it pushes to its parent; `None` at the root.
    pub uplink: Option<UplinkConfig>,
    /// How children get the new model.
    pub traffic: Traffic,
    /// Codec of updates from its children: index into the plan's codecs.
    pub codec_up: Option<u16>,
    /// Codec of models to its children.
    pub codec_down: Option<u16>,
    /// Largest Euclidean norm of an update; a longer one is shortened.
    pub max_norm: Option<f64>,
    /// Who of its children lies, and how; usually nobody.
    pub lies: Arc<[Lie]>,
    /// Commits after which the root ends the run.
    pub rounds: Option<u64>,
    /// Which of its lives this is: how often the server was started before.
    pub life: u32,
}

/// See the module.
pub struct Server {
    config: ServerConfig,
    state: ServerState,
    policy: Box<dyn Policy>,
    /// Beside the state, not in it: an uplink is its plan and what it knows, together or not at all.
    uplink: Option<Uplink>,
    /// At hand, so that a child's place can be guessed without waiting for memory.
    first_child: NodeId,
    quorum: Option<Box<(Quorum, String)>>,
    behaviour: Behaviour,
    /// Whether a round begins only when the children can have its model.
    has_barrier: bool,
    passes_steps: bool,
    algorithm: Option<Box<algorithm::Algorithm>>,
    names: Option<std::sync::Arc<[String]>>,
}

/// The policy's one timer.
const POLICY_TIMER: Token = Token(1);

/// Whether a server's timer can lead to more training. The others end a pause or belong to evaluations.
#[doc(hidden)]
#[must_use]
pub fn may_continue_training(timer: Token) -> bool {
    timer != quorum::PAUSE_TIMER && timer.0 & super::evaluation::OWN == 0
}

impl Server {
    /// A new server with this model, or one that continues.
    #[must_use]
    pub fn new(
        mut config: ServerConfig,
        mut policy: Box<dyn Policy>,
        init: &Params,
        state: Option<ServerState>,
    ) -> Self {
        let mut state = state.unwrap_or_else(|| ServerState {
            model: init.clone(),
            version: Version(0),
            commits: 0,
            opt: OptState::default(),
            beside: vec![init.zeros(); config.method.as_ref().map_or(0, |m| m.vectors().served)],
            children: config.children.iter().map(|id| (*id, newcomer(&config, *id))).collect(),
            grants: config.children.iter().map(|id| (*id, None)).collect(),
            pending: ByUpdate::default(),
            held: ByUpdate::default(),
            inbox: inbox::Inbox::default(),
            folding: None,
            decoding: BTreeMap::new(),
            encoded: None,
            encoding: None,
            asked: BTreeMap::new(),
            contributors: Vec::new(),
            next_update: 0,
            jobs: Jobs::default(),
            finished: false,
            time: PolicyTime::default(),
            uplink: None,
            policy: String::new(),
            attendance: None,
            parent_models: 0,
            postponed: None,
            is_encoding_outdated: false,
            returning: None,
            parent_steps: 0,
            algorithm: None,
        });
        if !state.policy.is_empty() {
            policy.load(&state.policy).expect("a state that this policy saved");
        }
        policy.count_parent_models(state.parent_models);
        let saved = state.uplink.take();
        let uplink = config.uplink.take().map(|uplink| Uplink::new(uplink, config.update, init, saved));
        let first_child = config.children.first().copied().unwrap_or(NodeId(0));
        Self {
            config,
            state,
            policy,
            uplink,
            first_child,
            quorum: None,
            behaviour: Behaviour::default(),
            has_barrier: false,
            passes_steps: false,
            names: None,
            algorithm: None,
        }
    }

    /// A server that starts again from a durable state: its model and version survive, and what its policy has learned; its
    /// connections and running work do not.
    #[must_use]
    pub fn restarted(
        config: ServerConfig,
        policy: Box<dyn Policy>,
        init: &Params,
        saved: ServerState,
    ) -> Self {
        let mut server = Self::new(config, policy, init, None);
        // Where a run goes on under another policy, that one has nothing to recall.
        let _ = server.policy.recall(&saved.policy);
        server.state.model = saved.model;
        server.state.version = saved.version;
        server.state.commits = saved.commits;
        server.state.parent_models = saved.parent_models;
        server.policy.count_parent_models(saved.parent_models);
        server.state.opt = saved.opt;
        server.state.beside = saved.beside;
        server.state.jobs = saved.jobs;
        server.state.next_update = saved.next_update;
        server
    }

    /// Sets whether updates report the size of their sender's dataset. A push then reports the total size of its
    /// contributors, however often each has contributed.
    #[doc(hidden)]
    #[must_use]
    pub fn with_reported_sizes(mut self, reported: bool) -> Self {
        if let Some(uplink) = &mut self.uplink {
            uplink.reported_sizes = reported;
        }
        self
    }

    /// Sets the behaviour of a stored run, and whether the policy has rounds that end with one commit.
    #[doc(hidden)]
    #[must_use]
    pub fn with_rules(self, behaviour: Behaviour, has_barrier: bool) -> Self {
        Self { behaviour, has_barrier, ..self }
    }

    /// The part of the model that is exchanged in the round of a version.
    fn fragment(&self, version: Version) -> Range<usize> {
        let len = self.state.model.len();
        self.config.method.as_ref().map_or(0..len, |method| method.fragment(version.0, len))
    }

    fn prefetch_child(&self, child: NodeId) {
        let place = child.0.wrapping_sub(self.first_child.0) as usize;
        self.state.children.prefetch(place);
        self.state.grants.prefetch(place);
    }

    fn ask(&mut self, cx: &Cx, event: PolicyEvent) -> Verdict {
        self.ask_about(cx, AlgorithmEvent::Server(event))
    }

    #[inline]
    fn ask_about(&mut self, cx: &Cx, event: AlgorithmEvent) -> Verdict {
        match self.names.clone() {
            Some(names) => self.ask_traced(cx, event, &names),
            None => self.ask_untraced(cx, event),
        }
    }

    #[inline]
    fn ask_untraced(&mut self, cx: &Cx, event: AlgorithmEvent) -> Verdict {
        match event {
            AlgorithmEvent::Server(event) if self.algorithm.is_none() => {
                self.policy.on(event, &self.state.view(cx))
            }
            event => self.decide(cx, event),
        }
    }

    /// Hands queued inputs to the policy until a fold runs.
    ///
    /// Losses and returns queue with the updates, though they could be told at once: the policy hears everything in the
    /// order in which it happened, so an update of before a loss is not one of a child that is not there.
    fn pump(&mut self, cx: &Cx, out: &mut Actions) {
        let is_mixing = |uplink: &Option<Uplink>| uplink.as_ref().is_some_and(Uplink::is_mixing);
        while self.state.folding.is_none()
            && !self.state.finished
            && self.state.postponed.is_none()
            && !is_mixing(&self.uplink)
            && self.release(cx, out)
        {
            let Some(input) = self.state.inbox.pop_front() else { return };
            // A server that cannot keep up has heard of this child long ago.
            self.state.inbox.next_sender().into_iter().for_each(|next| self.prefetch_child(next));
            let event = match input {
                Input::Update { from, head, tensor, beside, arrived } => {
                    let arrived = arrived.unwrap_or_else(|| self.state.time.at(cx.now));
                    self.admit(arrived, from, &head, (tensor, beside))
                }
                Input::Event(PolicyEvent::Start) if self.postpones(PolicyEvent::Start) => return,
                Input::Event(event) => event,
                Input::Parent => {
                    let verdict = self.ask_about(cx, AlgorithmEvent::Parent);
                    self.obey(cx, verdict, out);
                    continue;
                }
                Input::Failed(child, era, version) => {
                    self.job_failed(cx, child, (era, version), out);
                    continue;
                }
                Input::Asked(child, version) => {
                    let known = &self.state.children[&child];
                    // Not one that was cancelled or lost since.
                    if known.busy && known.holds == version {
                        let verdict = self.policy.asked(child, &self.state.view(cx));
                        self.obey(cx, verdict, out);
                    }
                    continue;
                }
            };
            if let PolicyEvent::Joined(child) = event {
                if self.state.children[&child].alive {
                    // The news of its return is older than this server's own start, which counted it in.
                    continue;
                }
                self.readmit(child);
            }
            let verdict = self.ask(cx, event);
            self.obey(cx, verdict, out);
        }
    }

    fn obey(&mut self, cx: &Cx, verdict: Verdict, out: &mut Actions) {
        for (id, why) in verdict.dropped {
            self.drop_update(id, why, out);
        }
        // Before the replies, so that a child which is cancelled and gets new work is not cancelled in that. Few verdicts have any, and to
        // walk an empty tree is not free.
        if !(verdict.cancel.is_empty() && verdict.orders.is_empty()) {
            self.command(&verdict.cancel, &verdict.orders, out);
        }
        if self.algorithm.is_some() {
            self.obey_requests(cx, !verdict.fold.is_empty(), out);
        }
        if let Some(request) = verdict.timer {
            self.state.time.request(cx.now, request, out);
        }
        for (child, assignment) in verdict.replies {
            self.reply(child, assignment, out);
        }
        if !verdict.fold.is_empty() {
            self.aggregate(verdict.fold, out);
        }
    }

    /// Tells children to stop, to go on, or to send.
    fn command(&mut self, cancel: &BTreeSet<NodeId>, orders: &BTreeMap<NodeId, Order>, out: &mut Actions) {
        for &child in cancel {
            self.state.children.change(child, |known| known.busy = false);
            let known = &self.state.children[&child];
            if let Some(Some(grant)) = self.state.grants.get_mut(&child) {
                grant.offered = false;
            }
            if let Some(uplink) = self.uplink.as_mut().filter(|uplink| uplink.is_led_by_policy) {
                uplink.forget(child);
            }
            // Control messages may overtake models and be overtaken: say which work is meant.
            let head = Head { version: known.holds, ..Head::default() };
            out.send(child, Message::control(CANCEL, head));
        }
        for (&child, &order) in orders {
            let known = &self.state.children[&child];
            let head = Head {
                version: known.holds,
                detail: Task { part: 0, era: known.era }.into(),
                ..Head::default()
            };
            let kind = if order == Order::GoOn { GO_ON } else { SEND };
            out.send(child, Message::control(kind, head));
        }
    }

    /// A job ended: one of the server's own, or of its uplink.
    fn done(&mut self, cx: &Cx, job: JobId, outcome: Outcome, out: &mut Actions) {
        let state = &mut self.state;
        let outcome = match outcome {
            Outcome::Folded(folded) => match state.folding.take_if(|folding| folding.job == job) {
                Some(folding) => return self.folded(cx, folding, *folded, out),
                None => Outcome::Folded(folded),
            },
            Outcome::Decoded(tensor) => match state.decoding.remove(&job) {
                Some((from, head, beside)) => return self.got(cx, from, head, (tensor, beside), out),
                None => Outcome::Decoded(tensor),
            },
            Outcome::Encoded { data, residual } => match state.encoding.take_if(|(mine, _)| *mine == job) {
                Some((_, version)) => return self.encoded(data, version, out),
                None => Outcome::Encoded { data, residual },
            },
            other => other,
        };
        self.tell_uplink(cx, uplink::Input::Done(job, outcome), out);
        self.pump(cx, out);
    }

    /// A neighbour is lost or back. A child gets nothing more from the moment of its loss, and something again only
    /// once the policy has heard of both.
    fn neighbour_changed(&mut self, cx: &Cx, child: NodeId, alive: bool, out: &mut Actions) {
        self.note_presence(cx, child, alive, out);
        if !self.state.children.contains_key(&child) {
            if !alive {
                self.tell_uplink(cx, uplink::Input::Lost, out);
                self.pump(cx, out);
            }
            return;
        }
        let event = if alive { PolicyEvent::Joined(child) } else { PolicyEvent::Lost(child) };
        let mut is_news = true;
        if !alive {
            // A child that is lost once more before the policy has heard of its return never came back to that.
            self.state.inbox.forget_return(child);
            self.state.returning.take_if(|returning| *returning == child);
            is_news = self.state.children.change(child, |known| {
                (known.busy, known.era) = (false, known.era.next());
                std::mem::take(&mut known.alive)
            });
            if let Some(uplink) = &mut self.uplink {
                uplink.forget(child);
            }
            self.state.asked.remove(&child);
            if let Some(Some(grant)) = self.state.grants.get_mut(&child) {
                grant.offered = false;
            }
        }
        if is_news {
            self.state.inbox.push_back(Input::Event(event));
        }
        self.pump(cx, out);
    }
}

fn newcomer(config: &ServerConfig, child: NodeId) -> Child {
    let (alive, era) = (!config.absent.contains(&child), Era::new(config.life, 0));
    let said = (config.life == 0).then_some((era, 0));
    Child { alive, busy: false, clock: 0, said, holds: Version(0), era }
}

impl Node for Server {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        if self.state.finished {
            return;
        }
        if let Some(algorithm) = &mut self.algorithm {
            algorithm.now = cx.now;
        }
        match event {
            Event::Start => {
                self.count_workers(cx, out);
                self.state.inbox.push_back(Input::Event(PolicyEvent::Start));
                self.pump(cx, out);
            }
            Event::Received { from, message } if self.state.children.contains_key(&from) => {
                self.heard_child(cx, from, message, out);
            }
            Event::Received { message, .. } => self.heard_parent(cx, message, out),
            Event::Done { job, outcome } => self.done(cx, job, outcome, out),
            Event::Timer(quorum::PAUSE_TIMER) => self.stop_waiting(out),
            Event::Timer(REPEAT) => {
                self.abandon_round();
                self.pump(cx, out);
            }
            Event::Timer(_) if !self.state.time.is_due() => {}
            Event::Timer(_) => {
                self.state.inbox.push_back(Input::Event(PolicyEvent::Timer));
                self.pump(cx, out);
            }
            Event::Up(node) => self.neighbour_changed(cx, node, true, out),
            Event::Down(node) => self.neighbour_changed(cx, node, false, out),
            Event::Stop(reason) => self.finish((&reason).into(), out),
            Event::Reconnected(_) => {}
        }
        if self.behaviour.has(Legacy::AdoptionsAreVersions) {
            self.state.time.follow(cx.now, self.children_wait(), out);
        }
    }

    fn prefetch(&self, from: NodeId) {
        self.prefetch_child(from);
        self.state.pending.prefetch();
        self.state.held.prefetch();
        self.state.inbox.prefetch();
        prefetch(self.policy.as_ref());
    }

    fn save(&self) -> NodeState {
        let (policy, uplink) = (self.policy.save(), self.uplink.as_ref().map(Uplink::save));
        let mut state =
            ServerState { policy, uplink, algorithm: self.saved_algorithm(), ..self.state.clone() };
        if let Some(rule) = self.config.rule.as_server_rule() {
            rule.store(&mut state.opt);
        }
        NodeState::Server(Box::new(state))
    }
}
