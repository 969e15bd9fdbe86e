//! Around a worker: hides what it sends.

use super::coded::{Code, Pieces, What};
use super::keys::{self, SEALED};
use super::retry::{take_round, version_of};
use super::{BUNDLE, KEYS, Mask, OPEN, REVEAL, ROSTER, SHARES, Scheme, Secret, SecureConfig, SecureState};
use super::{entries, entries_of, entry, message, payload, shamir};
use crate::node::kinds::{ASSIGN, UPDATE};
use crate::node::{Action, Actions, Cx, Event, Node, NodeState, Outcome, Purpose, Work};
use hcddl_domain::{Data, Era, Head, JobId, Message, NodeId, Progress, Strange, Task};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Everything it knows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ChildState {
    round: Option<Round>,
    jobs: u64,
    /// The nonce of the last assignment.
    #[serde(default)]
    nonce: u64,
}

/// What it does about one version of its server's model.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Round {
    version: u64,
    /// Who takes part, and their public keys: for shares, and for masks.
    members: BTreeMap<NodeId, (Secret, Secret)>,
    /// Shares of the others' secrets: of their mask keys, and of their own masks.
    shares: BTreeMap<NodeId, (Secret, Secret)>,
    /// Values of an update, and whether there are any in this run.
    len: usize,
    is_real: bool,
    /// Coded pieces of masks: those of others as they came, and its own one.
    pieces: BTreeMap<NodeId, Arc<Vec<u8>>>,
    /// Work on pieces.
    coding: Option<JobId>,
    /// Whether all shares have come that will.
    is_ready: bool,
    /// The update, until it is masked.
    update: Option<Message>,
    masking: Option<(JobId, Head)>,
    /// Shares are shown once: of a child either these or those.
    has_revealed: bool,
    /// Masks are used once: two updates under the same ones would reveal their difference.
    #[serde(default)]
    has_masked: bool,
    /// Of the assignment. The worker may still be busy with that of an abandoned attempt.
    #[serde(default)]
    era: Option<Era>,
}

/// See the module.
pub struct Child {
    inner: Box<dyn Node>,
    parent: NodeId,
    config: SecureConfig,
    secret: Secret,
    state: ChildState,
    incarnation: u32,
}

/// Jobs of the wrapper have this bit.
pub(super) const JOB_BIT: u64 = 1 << 62;

impl Child {
    /// Wraps a worker. All its keys come from `secret`.
    #[must_use]
    pub fn new(
        inner: Box<dyn Node>,
        parent: NodeId,
        config: SecureConfig,
        secret: Secret,
        state: Option<ChildState>,
    ) -> Self {
        Self { inner, parent, config, secret, state: state.unwrap_or_default(), incarnation: 0 }
    }

    /// The same after so many restarts, with nonces that no earlier incarnation had.
    #[doc(hidden)]
    #[must_use]
    pub fn in_incarnation(self, incarnation: u32) -> Self {
        Self { incarnation, ..self }
    }

    /// A secret of this child for the current assignment. The version alone would not do: a resumed server repeats versions.
    fn own(&self, cx: &Cx, purpose: &str, version: u64) -> Secret {
        let secret = match self.state.nonce {
            // A round in a checkpoint of 0.1.0 ends with the keys that it has published.
            0 => self.secret,
            nonce => keys::derived(&self.secret, "assignment", [nonce, 0]),
        };
        keys::derived(&secret, purpose, [u64::from(cx.me.0), version])
    }

    fn pass_on(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        let mut effects = Actions::default();
        self.inner.act(cx, event, &mut effects);
        for effect in effects.0 {
            match effect {
                Action::Send { message, .. } if message.kind == UPDATE => {
                    let round = self.state.round.as_mut();
                    // An update of a version that the server has left behind is of use to nobody.
                    if let Some(round) = round.filter(|round| {
                        version_of(round.version) == message.head.version.0
                            && round.era.is_none_or(|era| era == Progress::from(message.head.detail).era)
                    }) {
                        round.update = Some(message);
                    }
                }
                other => out.push(other),
            }
        }
        self.mask(cx, out);
    }

    /// Another version begins: says which keys it has for that.
    fn begin(&mut self, cx: &Cx, assignment: &mut Message, out: &mut Actions) {
        let (version, era) = (take_round(&mut assignment.head), Some(Task::from(assignment.head.detail).era));
        let (len, is_real) = match assignment.bodies.first().map(|body| &body.data) {
            Some(Data::Dense(model)) => (model.len(), model.values().is_some()),
            Some(Data::Coded(coded)) => (coded.len, coded.payload.is_some()),
            None => (0, false),
        };
        self.state.nonce = self.state.nonce.max(u64::from(self.incarnation) << 32) + 1;
        self.state.round = Some(Round { version, len, is_real, era, ..Round::default() });
        let key = |purpose| keys::public(&self.own(cx, purpose, version));
        out.send(self.parent, message(KEYS, version, [key("shares"), key("masks")].concat()));
    }

    /// Gives everybody else shares of its secrets.
    fn share(&mut self, cx: &Cx, roster: &[u8], out: &mut Actions) {
        let Some(version) = self.state.round.as_ref().map(|round| round.version) else { return };
        let members: BTreeMap<NodeId, (Secret, Secret)> = entries::<64>(roster)
            .map(|(node, keys)| {
                let (shares, masks) = keys.split_at(32);
                (node, (shares.try_into().expect("32 bytes"), masks.try_into().expect("32 bytes")))
            })
            .collect();
        let published = keys::public(&self.own(cx, "masks", version));
        if members.get(&cx.me).is_some_and(|(_, key)| *key != published) {
            // These are the keys of an earlier assignment, so masks would not cancel. The server excludes a client without shares.
            return out.send(self.parent, message(SHARES, version, Vec::new()));
        }
        if self.config.scheme == Scheme::Coded {
            return self.cut(cx, members, out);
        }
        let (count, needed) = (members.len(), self.config.needed(members.len()));
        let split = |purpose: &str, shares: &str| {
            let (secret, randomness) = (self.own(cx, purpose, version), self.own(cx, shares, version));
            shamir::split(&secret, count, needed, &randomness)
        };
        let (of_key, of_mask) = (split("masks", "masks' shares"), split("own mask", "own mask's shares"));
        let mine = self.own(cx, "shares", version);
        let mut sealed = Vec::new();
        let mut own = None;
        for ((node, (key, _)), shares) in members.iter().zip(of_key.into_iter().zip(of_mask)) {
            if *node == cx.me {
                own = Some(shares);
            } else {
                let key = keys::common(&mine, key, "shares");
                entry(&mut sealed, *node, &keys::seal(&key, cx.me, *node, [shares.0, shares.1]));
            }
        }
        let Some(round) = self.state.round.as_mut() else { return };
        round.shares.extend(own.map(|own| (cx.me, own)));
        round.members = members;
        out.send(self.parent, message(SHARES, version, sealed));
    }

    /// Work on pieces of masks.
    fn work_on(&mut self, cx: &Cx, what: What, out: &mut Actions) {
        self.state.jobs += 1;
        let job = JobId(JOB_BIT | self.state.jobs);
        let Some(round) = &mut self.state.round else { return };
        round.coding = Some(job);
        let code = Code::new(round.members.len(), self.config.needed(round.members.len()));
        let pieces = Pieces { code, len: round.len, is_real: round.is_real, me: cx.me, what };
        out.run(job, Work::Pieces(Box::new(pieces)));
    }

    /// Cuts its mask into pieces for everybody.
    fn cut(&mut self, cx: &Cx, members: BTreeMap<NodeId, (Secret, Secret)>, out: &mut Actions) {
        let Some(round) = &mut self.state.round else { return };
        let version = round.version;
        round.members = members;
        let readers = self.readers(cx, version);
        self.work_on(cx, What::Cut(self.own(cx, "own mask", version), readers), out);
    }

    /// The members, and the keys under which pieces go to them and come from them.
    fn readers(&self, cx: &Cx, version: u64) -> Vec<(NodeId, Option<Secret>)> {
        let mine = self.own(cx, "shares", version);
        let members = self.state.round.iter().flat_map(|round| &round.members);
        let key = |(node, (key, _)): (&NodeId, &(Secret, Secret))| {
            (*node, (*node != cx.me).then(|| keys::common(&mine, key, "shares")))
        };
        members.map(key).collect()
    }

    /// Pieces are cut, or added up.
    fn coded(&mut self, cx: &Cx, said: &[u8], out: &mut Actions) {
        let needed = |of: usize| self.config.needed(of);
        let Some(round) = &mut self.state.round else { return };
        round.coding = None;
        let version = round.version;
        if round.has_revealed {
            return out.send(self.parent, message(OPEN, version, said.to_vec()));
        }
        let own = 4 * Code::new(round.members.len(), needed(round.members.len())).piece(round.len);
        let (own, others) = said.split_at(own.min(said.len()));
        round.pieces.insert(cx.me, Arc::new(own.to_vec()));
        out.send(self.parent, message(SHARES, version, others.to_vec()));
    }

    /// Adds up the pieces of the masks of these members; says nothing if one is missing, which the server takes for a loss.
    fn add(&mut self, cx: &Cx, survivors: &[NodeId], out: &mut Actions) {
        let Some(round) = &self.state.round else { return };
        let version = round.version;
        let keys: BTreeMap<NodeId, Option<Secret>> = self.readers(cx, version).into_iter().collect();
        let piece = |node: &NodeId| Some((*node, *keys.get(node)?, Arc::clone(round.pieces.get(node)?)));
        match survivors.iter().map(piece).collect::<Option<Vec<_>>>() {
            Some(pieces) => self.work_on(cx, What::Add(pieces), out),
            None => out.send(self.parent, message(OPEN, version, Vec::new())),
        }
    }

    /// Shares of the others have come; who has none here does not take part any more.
    fn keep(&mut self, cx: &Cx, bundle: &[u8], out: &mut Actions) {
        let Some(version) = self.state.round.as_ref().map(|round| round.version) else { return };
        let mine = self.own(cx, "shares", version);
        let Some(round) = self.state.round.as_mut() else { return };
        let open = |(node, sealed): (NodeId, [u8; SEALED])| {
            let key = keys::common(&mine, &round.members.get(&node)?.0, "shares");
            let [of_key, of_mask] = keys::unseal(&key, node, cx.me, &sealed)?;
            Some((node, (of_key, of_mask)))
        };
        match self.config.scheme {
            Scheme::Pairwise => round.shares.extend(entries(bundle).filter_map(open).collect::<Vec<_>>()),
            Scheme::Coded => {
                let code = Code::new(round.members.len(), self.config.needed(round.members.len()));
                let pieces = entries_of(bundle, code.sealed(round.len));
                round.pieces.extend(pieces.map(|(node, sealed)| (node, Arc::new(sealed.to_vec()))));
            }
        }
        round.is_ready = true;
        self.mask(cx, out);
    }

    /// Masks the update, once it is there and everybody has the shares.
    fn mask(&mut self, cx: &Cx, out: &mut Actions) {
        let Some(round) = self.state.round.as_mut().filter(|round| round.is_ready && !round.has_masked)
        else {
            return;
        };
        let Some(update) = round.update.take() else { return };
        round.has_masked = true;
        let version = round.version;
        let others: Vec<(NodeId, Secret)> = round
            .members
            .iter()
            .filter(|(node, _)| **node != cx.me && round.shares.contains_key(node))
            .map(|(node, (_, key))| (*node, *key))
            .collect();
        let (mine, own) = (self.own(cx, "masks", version), self.own(cx, "own mask", version));
        let common = others.into_iter().map(|(node, key)| (keys::common(&mine, &key, "mask"), node < cx.me));
        let masks = std::iter::once((own, false)).chain(common).collect();
        let (head, tensor, _) = update.open();
        let Some(Data::Dense(tensor)) = tensor else { return };
        self.state.jobs += 1;
        let job = JobId(JOB_BIT | self.state.jobs);
        if let Some(round) = &mut self.state.round {
            round.masking = Some((job, head));
        }
        let (weight, grid) = (self.config.weight(cx.me, &head), self.config.grid);
        let is_coded = self.config.scheme == Scheme::Coded;
        out.run(job, Work::Mask(Box::new(Mask { tensor, weight, grid, masks, is_coded })));
    }

    /// Shows the shares that unmask the sum: of who has sent an update those of its own mask, of the others those of the key of
    /// their common masks.
    fn reveal(&mut self, cx: &Cx, survivors: &[u8], out: &mut Actions) {
        let Some(round) = self.state.round.as_mut().filter(|round| !round.has_revealed) else { return };
        round.has_revealed = true;
        let survivors: Vec<NodeId> = entries::<0>(survivors).map(|(node, _)| node).collect();
        if self.config.scheme == Scheme::Coded {
            return self.add(cx, &survivors, out);
        }
        let mut shown = Vec::new();
        for (node, (of_key, of_mask)) in &round.shares {
            entry(&mut shown, *node, if survivors.contains(node) { of_mask } else { of_key });
        }
        let version = round.version;
        out.send(self.parent, message(OPEN, version, shown));
    }
}

impl Node for Child {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        let current = self.state.round.as_ref().map(|round| round.version);
        match event {
            Event::Received { from, mut message } if message.kind == ASSIGN => {
                self.begin(cx, &mut message, out);
                self.pass_on(cx, Event::Received { from, message }, out);
            }
            Event::Received { message, .. } if [ROSTER, BUNDLE, REVEAL].contains(&message.kind) => {
                if current != Some(message.head.version.0) {
                    return;
                }
                match &message.kind {
                    kind if *kind == ROSTER => self.share(cx, payload(&message), out),
                    kind if *kind == BUNDLE => self.keep(cx, payload(&message), out),
                    _ => self.reveal(cx, payload(&message), out),
                }
            }
            Event::Done { job, outcome: Outcome::Encoded { data: Data::Coded(said), .. } }
                if self.state.round.as_ref().is_some_and(|round| round.coding == Some(job)) =>
            {
                self.coded(cx, said.payload.as_deref().map_or(&[], Vec::as_slice), out);
            }
            Event::Done { job, outcome } if job.0 & JOB_BIT != 0 => {
                let masking = self
                    .state
                    .round
                    .as_mut()
                    .and_then(|round| round.masking.take_if(|(mine, _)| *mine == job));
                if let (Some((_, head)), Outcome::Encoded { data, residual }) = (masking, outcome) {
                    if let Some(cut) = residual {
                        out.push(Action::Noticed { from: cx.me, what: Strange::Cut(cut.len()) });
                    }
                    out.send(self.parent, Message::with(UPDATE, head, "masked", data));
                }
            }
            Event::Down(node) => {
                self.state.round = None;
                self.pass_on(cx, Event::Down(node), out);
            }
            event => self.pass_on(cx, event, out),
        }
    }

    fn state(&self, purpose: Purpose) -> NodeState {
        NodeState::Secure(Box::new((SecureState::Child(self.state.clone()), self.inner.state(purpose))))
    }
}
