//! The server, of any tier: collects its children's updates, folds them when its policy says so, and hands out
//! models. A local server is the same node with an `uplink` to its parent.
//!
//! A server does one thing at a time: while a fold runs, arrivals queue, so a policy never sees a half-made
//! commit.

mod algorithm;
mod claims;
mod decision;
mod failure;
mod inbox;
mod parent;
mod quorum;
mod rule;
mod settings;
mod state;
#[cfg(test)]
mod tests;
mod time;
mod trace;
mod update;

pub use super::released::ServerConfig;
#[doc(hidden)]
pub use algorithm::AlgorithmConfig;
#[doc(hidden)]
pub use failure::FAILED_JOBS;
#[doc(hidden)]
pub use quorum::Quorum;
pub(super) use quorum::REPEAT;
#[doc(hidden)]
pub use settings::ServerSettings;
pub use settings::Traffic;
pub use state::ServerState;

use super::uplink::{self, Uplink};
use super::work::Outcome;
use super::{Action, Actions, Cx, Event, Node, NodeState, Purpose, Warning};
use crate::policy::algorithm::Event as AlgorithmEvent;
use crate::policy::{Policy, PolicyEvent, StoredState, UnreadableState};
use algorithm::Algorithm;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::cache::prefetch;
use hcddl_domain::{JobId, NodeId, Params, Token, Version};
use state::Input;
use std::ops::Range;

/// See the module.
pub struct Server {
    config: ServerSettings,
    state: ServerState,
    policy: Box<dyn Policy>,
    /// Beside the state, not in it: an uplink is its plan and what it knows, together or not at all.
    uplink: Option<Uplink>,
    algorithm: Algorithm,
    /// At hand, so that a child's place can be guessed without waiting for memory.
    first_child: NodeId,
    /// The policy's state before the start, where a quorum may repeat a round.
    unstarted: Vec<u8>,
    /// Why a restarted policy has recalled nothing, until that is reported.
    unreadable: Option<UnreadableState>,
    /// Each kind is reported once.
    tolerated: Vec<std::mem::Discriminant<crate::policy::InvalidDecision>>,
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
    /// A new server with this model.
    #[doc(hidden)]
    #[must_use]
    pub fn start(config: ServerSettings, policy: Box<dyn Policy>, init: &Params) -> Self {
        let state = ServerState::new(&config, init);
        Self::assemble(config, policy, init, state)
    }

    /// A server that continues as if nothing had happened.
    #[doc(hidden)]
    pub fn resume(
        config: ServerSettings,
        policy: Box<dyn Policy>,
        init: &Params,
        mut state: ServerState,
    ) -> Result<Self, UnreadableState> {
        let StoredState(stored) = std::mem::take(&mut state.policy);
        let mut server = Self::assemble(config, policy, init, state);
        if !stored.is_empty() {
            server.policy.load_bytes(&stored)?;
            server.policy.count_parent_models(server.state.parent_models);
        }
        Ok(server)
    }

    /// See [`Server::restarted`].
    #[doc(hidden)]
    #[must_use]
    pub fn restart(
        config: ServerSettings,
        policy: Box<dyn Policy>,
        init: &Params,
        saved: ServerState,
    ) -> Self {
        let ServerState { model, version, commits, parent_models, opt, beside, jobs, next_update, .. } =
            saved;
        let new = ServerState::new(&config, init);
        let state =
            ServerState { model, version, commits, parent_models, opt, beside, jobs, next_update, ..new };
        let mut server = Self::assemble(config, policy, init, state);
        // A built-in policy fails only where the run goes on under another one, which has nothing to recall.
        server.unreadable =
            server.policy.recall_bytes(&saved.policy.0).err().filter(|_| !server.policy.reads_only_view());
        server.policy.count_parent_models(parent_models);
        server
    }

    fn assemble(
        mut config: ServerSettings,
        mut policy: Box<dyn Policy>,
        init: &Params,
        mut state: ServerState,
    ) -> Self {
        let mut unstarted = Vec::new();
        if config.quorum.is_some() {
            unstarted = policy.save_bytes();
            state.attendance.get_or_insert_with(|| Box::new(quorum::Attendance::of(&state.children)));
        }
        policy.count_parent_models(state.parent_models);
        let saved = state.uplink.take();
        Self {
            uplink: config.uplink.take().map(|uplink| Uplink::new(uplink, config.update, init, saved)),
            algorithm: Algorithm::new(
                std::mem::take(&mut config.algorithm),
                *state.algorithm.take().unwrap_or_default(),
            ),
            first_child: config.children.first().copied().unwrap_or(NodeId(0)),
            config,
            state,
            policy,
            unstarted,
            unreadable: None,
            tolerated: Vec::new(),
        }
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
                    self.tell(cx, AlgorithmEvent::Parent, out);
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
                        let mut decision = self.policy.asked(child, &self.state.view(cx)).into();
                        self.validate(&mut decision, out);
                        self.obey(cx, decision, out);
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
            self.tell(cx, event.into(), out);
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

impl Node for Server {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        if self.state.finished {
            return;
        }
        self.algorithm.now = cx.now;
        match event {
            Event::Start => {
                out.0.extend(
                    self.unreadable.take().map(|error| Action::Warn(Warning::StateLost(error.to_string()))),
                );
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
        if self.config.behaviour.has(Legacy::AdoptionsAreVersions) {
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

    fn state(&self, purpose: Purpose) -> NodeState {
        let uplink = self.uplink.as_ref().map(Uplink::save);
        let mut state = ServerState { uplink, algorithm: self.saved_algorithm(), ..self.state.clone() };
        if purpose == Purpose::Checkpoint {
            state.policy = StoredState(self.policy.save_bytes());
            if let Some(rule) = self.config.rule.as_server_rule() {
                rule.store(&mut state.opt);
            }
        }
        NodeState::Server(Box::new(state))
    }
}
