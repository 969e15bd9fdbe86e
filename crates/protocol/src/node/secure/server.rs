//! Around a server: adds up what it cannot read.

use super::child::JOB_BIT;
use super::coded::Code;
use super::retry::{Retries, put_round, version_of};
use super::{
    BUNDLE, KEYS, LEAST, MASKED, OPEN, REVEAL, ROSTER, SHARES, Scheme, Secret, SecureConfig, SecureState,
    Unmask,
};
use super::{entries, entries_of, entry, keys, message, payload, shamir};
use crate::node::kinds::{ASSIGN, CANCEL, FAILED, UPDATE};
use crate::node::server::REPEAT;
use crate::node::{Action, Actions, Cx, End, Event, Node, NodeState, Outcome, Purpose, Work};
use crate::policy::Why;
use hcddl_domain::{Data, Head, JobId, Message, NodeId, Params, Progress, Strange, Task};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Everything it knows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct BlindState {
    round: Option<Round>,
    jobs: u64,
    #[serde(default)]
    retries: Retries,
}

impl BlindState {
    /// Masked updates that have come and are not in a sum yet.
    #[must_use]
    pub fn waiting(&self) -> u64 {
        self.round.as_ref().map_or(0, |round| round.masked.len() as u64)
    }
}

/// What it waits for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Phase {
    #[default]
    Keys,
    Shares,
    Updates,
    Opening,
    Unmasking,
}

/// One version of the model, and who makes something of it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Round {
    version: u64,
    phase: Phase,
    /// Values of an update.
    len: usize,
    /// Who takes part.
    members: BTreeSet<NodeId>,
    /// With which words each was given the model.
    given: BTreeMap<NodeId, Head>,
    /// Of these, who is gone.
    lost: BTreeSet<NodeId>,
    /// What each has said in this phase.
    heard: BTreeMap<NodeId, Vec<u8>>,
    /// The keys for masks, in the order of the shares' points.
    keys: BTreeMap<NodeId, Secret>,
    masked: BTreeMap<NodeId, (Head, Data)>,
    job: Option<JobId>,
}

impl Round {
    /// Those that are there.
    fn present(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.difference(&self.lost).copied()
    }
}

/// See the module.
pub struct Blind {
    inner: Box<dyn Node>,
    config: SecureConfig,
    state: BlindState,
    smallest_sum: Option<usize>,
}

impl Blind {
    /// Wraps a server.
    #[must_use]
    pub fn new(inner: Box<dyn Node>, config: SecureConfig, state: Option<BlindState>) -> Self {
        Self { inner, config, state: state.unwrap_or_default(), smallest_sum: None }
    }

    /// Repeats a round with fewer clients than this, instead of ending the run. The wrapped server needs a quorum.
    #[doc(hidden)]
    #[must_use]
    pub fn repeating_below(self, smallest_sum: Option<usize>) -> Self {
        Self { smallest_sum, ..self }
    }

    fn abandon(&mut self, cx: &Cx, why: String, out: &mut Actions) {
        let Some(round) = self.state.round.take() else { return };
        if self.smallest_sum.is_none() || !self.state.retries.abandon(round.version) {
            return out.push(Action::Finish(End::failed(why)));
        }
        round.masked.into_keys().for_each(|from| out.push(Action::Dropped { from, why: Why::Late }));
        for event in self.state.retries.take_postponed() {
            // Work that the policy hands out now belongs to the abandoned round.
            let mut effects = Actions::default();
            self.inner.act(cx, event, &mut effects);
            out.0.extend(
                effects.0.into_iter().filter(
                    |effect| !matches!(effect, Action::Send { message, .. } if message.kind == ASSIGN),
                ),
            );
        }
        self.pass_on(cx, Event::Timer(REPEAT), out);
    }

    fn neighbour_changed(&mut self, cx: &Cx, node: NodeId, is_there: bool, out: &mut Actions) {
        let round = self.smallest_sum.and(self.state.round.as_ref());
        match self.state.retries.note(
            node,
            is_there,
            round.is_some_and(|round| round.masked.contains_key(&node)),
        ) {
            Some(event) => self.pass_on(cx, event, out),
            None => self.advance(cx, out),
        }
    }

    fn pass_on(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        let mut effects = Actions::default();
        self.inner.act(cx, event, &mut effects);
        let mut late = Vec::new();
        for effect in effects.0 {
            match effect {
                Action::Send { to, mut message } if message.kind == ASSIGN => {
                    if self.takes_part(to, &mut message, out) {
                        out.send(to, message);
                    } else {
                        late.push((to, message.head));
                    }
                }
                Action::Send { to, message } if message.kind == CANCEL => {
                    self.lose(to);
                    out.send(to, message);
                }
                other => out.push(other),
            }
        }
        // Who comes when the others have exchanged their keys has no part in this version: it says at once that nothing came of it.
        for (child, head) in late {
            self.void(cx, child, head, out);
        }
        self.advance(cx, out);
    }

    /// Answers an assignment with an update of no steps, in the place of a child that has no part in the sum.
    fn void(&mut self, cx: &Cx, child: NodeId, given: Head, out: &mut Actions) {
        let detail = Progress { clock: 0, era: Task::from(given.detail).era }.into();
        let head = Head { base: given.version, samples: 0, steps: 0, detail, ..given };
        let len = self.state.round.as_ref().map_or(0, |round| round.len);
        self.tell(cx, child, head, Params::new(vec![0.0; len]), out);
    }

    /// Leaves out a child that has sent what is of no use.
    fn exclude(&mut self, cx: &Cx, child: NodeId, values: usize, out: &mut Actions) {
        out.push(Action::Noticed { from: child, what: Strange::Length(values) });
        self.lose(child);
        let given = self.state.round.as_ref().and_then(|round| round.given.get(&child).copied());
        if let Some(given) = given {
            self.void(cx, child, given, out);
        }
    }

    /// Hands the server inside an update.
    fn tell(&mut self, cx: &Cx, from: NodeId, head: Head, tensor: Params, out: &mut Actions) {
        let message = Message::with(UPDATE, head, "mean", Data::Dense(tensor));
        self.pass_on(cx, Event::Received { from, message }, out);
    }

    /// A child is given a model; says whether it can still join the others on this version.
    fn takes_part(&mut self, child: NodeId, assignment: &mut Message, out: &mut Actions) -> bool {
        let version = self.state.retries.round(assignment.head.version.0);
        put_round(&mut assignment.head, version);
        let round = self.state.round.get_or_insert_default();
        if round.version != version || round.members.is_empty() {
            let len = match assignment.bodies.first().map(|body| &body.data) {
                Some(Data::Dense(model)) => model.len(),
                Some(Data::Coded(coded)) => coded.len,
                None => 0,
            };
            let before = std::mem::replace(round, Round { version, len, ..Round::default() });
            let given_up = before.masked.into_keys();
            given_up.for_each(|from| out.push(Action::Dropped { from, why: Why::Late }));
        }
        if round.phase == Phase::Keys {
            round.members.insert(child);
            round.lost.remove(&child);
            round.given.insert(child, assignment.head);
        }
        round.phase == Phase::Keys
    }

    fn lose(&mut self, child: NodeId) {
        if let Some(round) = self.state.round.as_mut().filter(|round| round.members.contains(&child)) {
            round.lost.insert(child);
            // Of a later life it would have other keys.
            if round.phase <= Phase::Shares {
                round.heard.remove(&child);
            }
        }
    }

    /// Goes on as soon as everybody has said what this phase is about.
    fn advance(&mut self, cx: &Cx, out: &mut Actions) {
        while let Some(round) = &mut self.state.round {
            let all = |has: &dyn Fn(&NodeId) -> bool| round.members.difference(&round.lost).all(has);
            let next = match round.phase {
                _ if round.members.is_empty() => return,
                Phase::Keys | Phase::Shares => all(&|node| round.heard.contains_key(node)),
                Phase::Updates => all(&|node| round.masked.contains_key(node)),
                Phase::Opening => round.heard.len() >= self.config.needed(round.keys.len()),
                Phase::Unmasking => false,
            };
            let enough = match round.phase {
                Phase::Keys => LEAST,
                _ => self.config.needed(round.keys.len()).max(2),
            };
            let enough = enough.max(self.smallest_sum.filter(|_| round.phase < Phase::Opening).unwrap_or(0));
            let left = match round.phase {
                Phase::Unmasking => return,
                // Who has answered is needed no more.
                Phase::Opening => {
                    round.heard.len() + round.present().filter(|node| !round.heard.contains_key(node)).count()
                }
                _ => round.present().count(),
            };
            if left < enough {
                let (version, of) = (version_of(round.version), round.members.len());
                let why = format!(
                    "secure aggregation of version {version} needs {enough} clients, and {left} of {of} are left"
                );
                return self.abandon(cx, why, out);
            }
            if !next {
                return;
            }
            match round.phase {
                Phase::Keys => Self::publish(round, out),
                Phase::Shares => Self::hand_on(round, self.config.sealed(round), out),
                Phase::Updates => Self::ask(round, out),
                Phase::Opening => return self.unmask(cx, out),
                Phase::Unmasking => return,
            }
        }
    }

    /// All keys are there: everybody gets them.
    fn publish(round: &mut Round, out: &mut Actions) {
        round.members = round.present().collect();
        let mut roster = Vec::new();
        for (node, said) in std::mem::take(&mut round.heard) {
            let Ok(both) = <[u8; 64]>::try_from(said) else { continue };
            if round.members.contains(&node) {
                entry(&mut roster, node, &both);
                round.keys.insert(node, both[32..].try_into().expect("32 bytes"));
            }
        }
        round.members.iter().for_each(|node| out.send(*node, message(ROSTER, round.version, roster.clone())));
        round.phase = Phase::Shares;
    }

    /// All shares are there: each goes to whom it is for.
    fn hand_on(round: &mut Round, sealed: usize, out: &mut Actions) {
        round.members = round.present().collect();
        let mut bundles: BTreeMap<NodeId, Vec<u8>> =
            round.members.iter().map(|node| (*node, Vec::new())).collect();
        for (from, said) in std::mem::take(&mut round.heard) {
            if !round.members.contains(&from) {
                continue;
            }
            for (to, sealed) in entries_of(&said, sealed) {
                if let Some(bundle) = bundles.get_mut(&to) {
                    entry(bundle, from, sealed);
                }
            }
        }
        for (node, bundle) in bundles {
            out.send(node, message(BUNDLE, round.version, bundle));
        }
        round.phase = Phase::Updates;
    }

    /// All masked updates are there that will come: asks for what unmasks their sum.
    fn ask(round: &mut Round, out: &mut Actions) {
        let mut survivors = Vec::new();
        round.masked.keys().for_each(|node| entry(&mut survivors, *node, &[]));
        for node in round.present().collect::<Vec<_>>() {
            out.send(node, message(REVEAL, round.version, survivors.clone()));
        }
        round.phase = Phase::Opening;
    }

    /// Enough shares are there: what is left of the masks in the sum is worked out and taken away.
    fn unmask(&mut self, _: &Cx, out: &mut Actions) {
        let needed = self.state.round.as_ref().map_or(0, |round| self.config.needed(round.keys.len()));
        let Some(round) = &mut self.state.round else { return };
        let place = |node: &NodeId| round.keys.keys().position(|known| known == node);
        let pieces = (self.config.scheme == Scheme::Coded).then(|| {
            let sums = round.heard.iter().filter_map(|(from, sum)| Some((place(from)?, sum.clone())));
            (self.config.code(round), sums.take(needed).collect())
        });
        let point = |node: &NodeId| place(node).map(|at| at as u8 + 1);
        let mut shares: BTreeMap<NodeId, Vec<(u8, Secret)>> = BTreeMap::new();
        for (from, said) in round.heard.iter().filter(|_| pieces.is_none()) {
            let Some(point) = point(from) else { continue };
            for (of, share) in entries::<32>(said) {
                shares.entry(of).or_default().push((point, share));
            }
        }
        let mut masks = Vec::new();
        for (node, shares) in shares.into_iter().filter(|(node, _)| round.members.contains(node)) {
            if shares.len() < needed {
                continue;
            }
            let secret = shamir::join(&shares[..needed]);
            if round.masked.contains_key(&node) {
                masks.push((secret, true));
                continue;
            }
            // The masks that the others have in common with who is missing; each has added it or subtracted it.
            for other in round.masked.keys() {
                let common = keys::common(&secret, &round.keys[other], "mask");
                masks.push((common, node > *other));
            }
        }
        self.state.jobs += 1;
        let job = JobId(JOB_BIT | self.state.jobs);
        (round.phase, round.job) = (Phase::Unmasking, Some(job));
        let weights = round.masked.iter().map(|(child, (head, _))| self.config.weight(*child, head)).sum();
        let inputs = round.masked.values().map(|(_, data)| data.clone()).collect();
        let (len, grid) = (round.len, self.config.grid);
        out.run(job, Work::Unmask(Box::new(Unmask { inputs, len, weights, grid, masks, pieces })));
    }

    /// The mean of all is known, and counts as what each of them has sent.
    fn unmasked(&mut self, cx: &Cx, mean: &Params, out: &mut Actions) {
        let Some(round) = self.state.round.take() else { return };
        for (child, (head, _)) in round.masked {
            self.tell(cx, child, head, mean.clone(), out);
        }
        self.state.retries.take_postponed().into_iter().for_each(|event| self.pass_on(cx, event, out));
    }

    /// A masked update; one that cannot be added to the others is as if its child were gone.
    fn masked(&mut self, cx: &Cx, from: NodeId, message: Message, out: &mut Actions) {
        let late = Action::Dropped { from, why: Why::Late };
        let Some(round) = &mut self.state.round else { return out.push(late) };
        let (head, data, _) = message.open();
        let fits = |data: &Data| match data {
            Data::Coded(coded) => {
                let bytes = coded.payload.as_ref().map_or(4 * round.len, |payload| payload.len());
                coded.codec == MASKED && coded.len == round.len && bytes == 4 * round.len
            }
            Data::Dense(_) => false,
        };
        let is_of_another_attempt = self
            .smallest_sum
            .and(round.given.get(&from))
            .is_some_and(|given| Task::from(given.detail).era != Progress::from(head.detail).era);
        let current = round.phase == Phase::Updates
            && head.version.0 == version_of(round.version)
            && !is_of_another_attempt;
        match data {
            Some(data) if current && round.members.contains(&from) && fits(&data) => {
                round.masked.insert(from, (head, data));
            }
            data if current => {
                let found = data.map_or(0, |data| (data.bytes() / 4) as usize);
                self.exclude(cx, from, found, out);
            }
            _ => out.push(late),
        }
        self.advance(cx, out);
    }
}

impl SecureConfig {
    fn code(&self, round: &Round) -> Code {
        Code::new(round.keys.len(), self.needed(round.keys.len()))
    }

    /// Bytes that each child has for each other one.
    fn sealed(&self, round: &Round) -> usize {
        match self.scheme {
            Scheme::Pairwise => keys::SEALED,
            Scheme::Coded => self.code(round).sealed(round.len),
        }
    }

    /// Whether a child has said what it should: a key for shares and one for masks; a part for each of the others; a sum.
    fn fits(&self, round: &Round, from: NodeId, said: &[u8]) -> bool {
        match (round.phase, self.scheme) {
            (Phase::Keys, _) => said.len() == 64,
            (Phase::Shares, _) => {
                let for_whom: BTreeSet<NodeId> =
                    entries_of(said, self.sealed(round)).map(|entry| entry.0).collect();
                round.keys.keys().all(|node| *node == from || for_whom.contains(node))
            }
            (_, Scheme::Coded) => said.len() == 4 * self.code(round).piece(round.len),
            (_, Scheme::Pairwise) => true,
        }
    }

    /// How many of so many children must answer.
    pub(super) fn needed(&self, of: usize) -> usize {
        super::needed(of, self.threshold)
    }
}

impl Node for Blind {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        match event {
            Event::Received { from, message } if [KEYS, SHARES, OPEN].contains(&message.kind) => {
                let Some(round) = &mut self.state.round else { return };
                let expected = match round.phase {
                    Phase::Keys => KEYS,
                    Phase::Shares => SHARES,
                    _ => OPEN,
                };
                let counts = message.kind == expected && message.head.version.0 == round.version;
                if !counts || !round.members.contains(&from) {
                    return;
                }
                let said = payload(&message).to_vec();
                if self.config.fits(round, from, &said) {
                    round.heard.insert(from, said);
                    self.advance(cx, out);
                } else if round.phase > Phase::Updates {
                    // Its update is in the sum; others must unmask that.
                    out.push(Action::Noticed { from, what: Strange::Length(said.len() / 4) });
                    round.lost.insert(from);
                    self.advance(cx, out);
                } else {
                    self.exclude(cx, from, said.len() / 4, out);
                }
            }
            Event::Received { from, message } if message.kind == UPDATE => {
                self.masked(cx, from, message, out)
            }
            Event::Received { from, message } if message.kind == FAILED => {
                let job = |head: &Head| (head.version, Task::from(head.detail).era);
                let given = self.state.round.as_ref().and_then(|round| round.given.get(&from));
                if given.map(job) == Some(job(&message.head)) {
                    self.lose(from);
                }
                self.pass_on(cx, Event::Received { from, message }, out);
            }
            Event::Done { job, outcome } if job.0 & JOB_BIT != 0 => {
                let is_ours = self.state.round.as_ref().is_some_and(|round| round.job == Some(job));
                if let (true, Outcome::Decoded(mean)) = (is_ours, outcome) {
                    self.unmasked(cx, &mean, out);
                }
            }
            Event::Down(node) => {
                self.lose(node);
                self.neighbour_changed(cx, node, false, out);
            }
            Event::Up(node) => self.neighbour_changed(cx, node, true, out),
            event => self.pass_on(cx, event, out),
        }
    }

    fn state(&self, purpose: Purpose) -> NodeState {
        NodeState::Secure(Box::new((SecureState::Server(self.state.clone()), self.inner.state(purpose))))
    }
}
