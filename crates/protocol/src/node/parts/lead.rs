//! Around the first server: tells the others what it has decided, and puts whole models together.

use super::{Chosen, Cut, Decision, GOT, PART, PartsState, Wanted, decided};
use crate::node::kinds::{ASSIGN, UPDATE};
use crate::node::work::{Fold, FoldInput, Work};
use crate::node::{Action, Actions, Commit, Cx, End, Event, Node, NodeState, Purpose};
use crate::policy::Why;
use crate::policy::fold::Sender;
use hcddl_domain::{Head, Message, NodeId, Params, Version};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// Everything it knows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LeadState {
    /// The newest version that was decided.
    version: Version,
    /// Models that were given so far: numbers them.
    gifts: u64,
    /// With which head each child got its last one: a holder that was lost may have to give its part again.
    given: BTreeMap<NodeId, Head>,
    /// The newest decisions, in order: a holder that was away carries them out when it is back.
    log: VecDeque<Decision>,
    /// Parts of the other servers, by version.
    parts: BTreeMap<NodeId, BTreeMap<Version, Params>>,
    /// Versions that are not declared yet, since another part is missing; those that nobody wants as a whole have no model.
    held: VecDeque<Commit>,
    /// All rounds are over, and the run is when the last version is declared.
    is_last: bool,
    finished: bool,
}

impl LeadState {
    pub(super) fn waiting(&self) -> u64 {
        self.held.iter().map(|commit| commit.contributors.len() as u64).sum()
    }

    pub(super) fn after_restart(self) -> Self {
        // Parts of versions that will be made anew would be taken for those.
        let (given, log, parts) = Default::default();
        Self { given, log, parts, is_last: false, finished: false, ..self }
    }
}

/// See the module.
pub struct Lead {
    inner: Box<dyn Node>,
    cut: Arc<Cut>,
    /// The other servers, in the order of their parts.
    holders: Vec<NodeId>,
    wanted: Wanted,
    /// Whether children want to know that a part has come.
    answers: bool,
    state: LeadState,
}

/// Parts that are kept of a server that is ahead: of a version that is older than these a later part is taken.
const KEPT: usize = 16;

impl Lead {
    /// Wraps a server whose model is the first part.
    #[must_use]
    pub fn new(
        inner: Box<dyn Node>,
        cut: Arc<Cut>,
        holders: Vec<NodeId>,
        wanted: Wanted,
        state: Option<LeadState>,
    ) -> Self {
        Self { inner, cut, holders, wanted, answers: false, state: state.unwrap_or_default() }
    }

    /// The same for children that want to know that a part has come.
    #[must_use]
    pub fn answering(self, answers: bool) -> Self {
        Self { answers, ..self }
    }

    fn pass_on(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        let starts = event == Event::Start;
        let mut decisions: Vec<_> =
            starts.then_some(Decision::Start(self.state.version)).into_iter().collect();
        let mut effects = Actions::default();
        self.inner.act(cx, event, &mut effects);
        for effect in effects.0 {
            match effect {
                Action::Run { job, work: Work::Fold(fold) } => {
                    self.state.version = self.state.version.next();
                    decisions.push(Decision::Fold(self.state.version, chosen(&fold)));
                    out.run(job, Work::Fold(fold));
                }
                Action::Send { to, mut message } if message.kind == ASSIGN => {
                    self.state.gifts += 1;
                    message.head.base = Version(self.state.gifts);
                    self.state.given.insert(to, message.head);
                    decisions.push(give(to, message.head));
                    out.send(to, message);
                }
                Action::Commit(mut commit) => {
                    if !self.wanted.is_wanted(commit.version) {
                        commit.model = Params::absent(0);
                    }
                    self.state.held.push_back(commit);
                    self.declare(out);
                }
                Action::Finish(End::Rounds) => self.state.is_last = true,
                effect => out.push(effect),
            }
        }
        if !decisions.is_empty() {
            let message = decided(&decisions);
            self.holders.iter().for_each(|holder| out.send(*holder, message.clone()));
            let lasting = decisions.into_iter().filter(|decision| !matches!(decision, Decision::Start(_)));
            self.state.log.extend(lasting);
            // While a holder is away no child gets a whole model, so that each has few updates to come.
            let most = 4 * self.state.given.len() + KEPT;
            self.state.log.drain(..self.state.log.len().saturating_sub(most));
        }
        self.end(out);
    }

    /// Tells a holder that was not there what it has to know to go on.
    fn brief(&self, holder: NodeId, out: &mut Actions) {
        let log = &self.state.log;
        let first = log.iter().find_map(|decision| match decision {
            Decision::Fold(version, _) => Some(Version(version.0 - 1)),
            _ => None,
        });
        let is_logged = |child: NodeId| {
            log.iter().any(|decision| matches!(decision, Decision::Give(to, _) if *to == child))
        };
        let older = self.state.given.iter().filter(|(child, _)| !is_logged(**child));
        let decisions = std::iter::once(Decision::GoOn(first.unwrap_or(self.state.version)))
            .chain(older.map(|(child, head)| give(*child, *head)))
            .chain(log.iter().cloned());
        out.send(holder, decided(&decisions.collect::<Vec<_>>()));
    }

    fn came(&mut self, from: NodeId, message: &Message) {
        let parts = self.state.parts.entry(from).or_default();
        if let Some(part) = message.params() {
            parts.insert(message.head.version, part.clone());
        }
        while parts.len() > KEPT {
            parts.pop_first();
        }
    }

    /// Declares the versions of which everything that is wanted is there, in order.
    fn declare(&mut self, out: &mut Actions) {
        while let Some(Commit { version, model, .. }) = self.state.held.front() {
            let version = *version;
            let whole = match self.wanted.is_wanted(version) {
                true => self.whole(version, model),
                false => Some(model.clone()),
            };
            let Some(model) = whole else { return };
            let commit = self.state.held.pop_front().expect("just seen");
            // Parts of older versions are of no use any more.
            self.state.parts.values_mut().for_each(|parts| *parts = parts.split_off(&version));
            out.push(Action::Commit(Commit { model, ..commit }));
        }
    }

    /// Ends the run when all rounds are over and their versions are declared.
    fn end(&mut self, out: &mut Actions) {
        if self.state.is_last && self.state.held.is_empty() {
            self.state.finished = true;
            out.push(Action::Finish(End::Rounds));
        }
    }

    /// The whole model of a version: of each other server the first part that is not older.
    fn whole(&self, version: Version, own: &Params) -> Option<Params> {
        let part = |holder: &NodeId| Some(self.state.parts.get(holder)?.range(version..).next()?.1);
        let others = self.holders.iter().map(part);
        let parts: Option<Vec<&Params>> = std::iter::once(Some(own)).chain(others).collect();
        Some(self.cut.whole(&parts?))
    }
}

fn give(child: NodeId, head: Head) -> Decision {
    // JSON has no NaN, which says that it is not known; holders do not need it.
    Decision::Give(child, Head { loss: 0.0, ..head })
}

fn chosen(fold: &Fold) -> Vec<Chosen> {
    let inputs = fold.senders.iter().zip(&fold.inputs);
    let chosen = |(sender, input): (&Sender, &FoldInput)| Chosen {
        from: *sender,
        weight: input.weight.into(),
        samples: input.samples,
        steps: input.steps,
    };
    inputs.map(chosen).collect()
}

impl Node for Lead {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        if self.state.finished {
            return;
        }
        if let Event::Received { from, message } = &event
            && self.answers
            && message.kind == UPDATE
        {
            out.send(*from, Message::control(GOT, Head::default()));
        }
        match event {
            Event::Received { from, message } if self.holders.contains(&from) => {
                if message.kind == PART {
                    self.came(from, &message);
                    self.declare(out);
                    self.end(out);
                }
            }
            Event::Up(node) if self.holders.contains(&node) => self.brief(node, out),
            Event::Down(node) | Event::Reconnected(node) if self.holders.contains(&node) => {}
            // The server inside has ended, while the last version is not whole yet.
            Event::Received { from, message } if self.state.is_last && message.kind == UPDATE => {
                out.push(Action::Dropped { from, why: Why::Late });
            }
            event => self.pass_on(cx, event, out),
        }
    }

    fn state(&self, purpose: Purpose) -> NodeState {
        NodeState::Parts(Box::new((PartsState::Lead(self.state.clone()), self.inner.state(purpose))))
    }
}
