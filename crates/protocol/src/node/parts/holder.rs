//! A server that holds a part of the model and does with it what the first server decides.

use super::{Chosen, DECIDED, Decision, GOT, PART, PART_MODEL, PART_UPDATE, Wanted, decisions, update_name};
use crate::attack::Lie;
use crate::node::work::{Fold, FoldInput, Folded, OptState, UpdateKind, Work};
use crate::node::{Action, Actions, Commit, Cx, Event, Jobs, Node, NodeState, Outcome, Purpose};
use crate::policy::fold::{Counting, Demands, FoldRule, Liars, Sender};
use crate::policy::optimizer::ServerOptimizer;
use hcddl_domain::{Data, Head, JobId, Message, NodeId, Params, Strange, Version};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// What it is told once.
#[derive(Clone)]
pub struct HolderConfig {
    /// The first server.
    pub lead: NodeId,
    /// Its children.
    pub children: Vec<NodeId>,
    /// How updates are combined.
    pub rule: Arc<dyn FoldRule>,
    /// What each of them counts.
    pub counting: Counting,
    /// How the aggregate is applied.
    pub apply: Option<Arc<dyn ServerOptimizer>>,
    /// What children send.
    pub update: UpdateKind,
    /// Codec of updates: index into the plan's codecs.
    pub codec_up: Option<u16>,
    /// Codec of models.
    pub codec_down: Option<u16>,
    /// Who of the children lies, and how; usually nobody.
    pub lies: Arc<[Lie]>,
    /// Of which versions the first server wants its part.
    pub wanted: Wanted,
    /// Whether children want to know that a part has come.
    pub answers: bool,
}

/// Everything it knows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HolderState {
    model: Params,
    opt: OptState,
    version: Version,
    /// What is to be done, in order.
    decided: VecDeque<Decision>,
    /// Parts of updates that wait for a decision, as they came.
    updates: BTreeMap<NodeId, BTreeMap<Name, Update>>,
    /// The last update whose part has come from each child: one before it that is missing will not come any more.
    newest: BTreeMap<NodeId, Name>,
    /// Children from whom nothing has come since they were lost: no update that is missing will come any more.
    silent: BTreeSet<NodeId>,
    /// The first server has begun with it, or found it in a later life.
    met: bool,
    /// With which head each child got its last model: it may have got lost.
    given: BTreeMap<NodeId, Head>,
    /// What it got, if the fold needs that.
    snapshots: BTreeMap<NodeId, Params>,
    folding: Option<(JobId, Version, Vec<NodeId>)>,
    decoding: BTreeMap<JobId, (NodeId, Name)>,
    encoding: Option<JobId>,
    /// The model of now, coded.
    encoded: Option<Data>,
    /// The last part that the first server wanted.
    brought: Option<(Version, Params)>,
    jobs: Jobs,
}

impl HolderState {
    pub(in crate::node) fn model(&self) -> Params {
        self.model.clone()
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Update {
    /// Nothing, if it was of no use.
    tensor: Option<Params>,
    snapshot: Option<Params>,
}

/// See [`super::update_name`].
type Name = (u32, u64);

/// Updates of one child that are kept while no decision names them: the policy may have dropped them.
const UPDATES_MAX: usize = 64;

/// See the module.
pub struct Holder {
    config: HolderConfig,
    state: HolderState,
}

impl Holder {
    /// A new one with this part of the model, or one that continues.
    #[must_use]
    pub fn new(config: HolderConfig, part: Params, state: Option<HolderState>) -> Self {
        let state = state.unwrap_or_else(|| HolderState {
            model: part,
            opt: OptState::default(),
            version: Version(0),
            decided: VecDeque::new(),
            updates: BTreeMap::new(),
            newest: BTreeMap::new(),
            silent: BTreeSet::new(),
            met: false,
            given: BTreeMap::new(),
            snapshots: BTreeMap::new(),
            folding: None,
            decoding: BTreeMap::new(),
            encoding: None,
            encoded: None,
            brought: None,
            jobs: Jobs::default(),
        });
        Self { config, state }
    }

    /// One that starts again from a durable state: its part survives, and what its optimiser knows.
    #[must_use]
    pub fn restarted(config: HolderConfig, saved: HolderState) -> Self {
        let HolderState { model, opt, version, brought, jobs, .. } = saved;
        // Whatever the children have sent to its former self is gone.
        let silent = config.children.iter().copied().collect();
        let Self { config, state } = Self::new(config, model, None);
        Self { config, state: HolderState { opt, version, brought, jobs, silent, met: true, ..state } }
    }

    /// Does what can be done by now.
    fn advance(&mut self, out: &mut Actions) {
        while self.state.folding.is_none() {
            let is_done = match self.state.decided.front().cloned() {
                None => return,
                // Done before the first server was lost.
                Some(Decision::Fold(version, _)) if version <= self.state.version => true,
                Some(Decision::Fold(version, chosen)) => self.fold(version, &chosen, out),
                Some(Decision::Give(child, head)) => self.give(child, head, out),
                Some(Decision::Start(version)) => {
                    (self.state.version, self.state.encoded) = (version, None);
                    true
                }
                Some(Decision::GoOn(version)) => {
                    if version > self.state.version {
                        // Too long away: what made these versions is not known any more.
                        out.push(Action::Noticed { from: self.config.lead, what: Strange::Missing });
                        self.reach(version, out);
                    } else {
                        self.bring(out);
                    }
                    true
                }
            };
            if !is_done {
                return;
            }
            self.state.decided.pop_front();
        }
    }

    /// Folds these updates, or says that one of them is still to come.
    fn fold(&mut self, version: Version, chosen: &[Chosen], out: &mut Actions) -> bool {
        if chosen.iter().any(|one| self.is_to_come(one)) {
            return false;
        }
        let (mut inputs, mut senders) = (Vec::new(), Vec::new());
        for (one, update) in chosen.iter().zip(self.take(chosen)) {
            let Some(update) = update else {
                out.push(Action::Noticed { from: one.from.node, what: Strange::Missing });
                continue;
            };
            let Update { tensor: Some(tensor), snapshot } = update else { continue };
            let input = FoldInput::new(tensor, one.weight as f32, one.samples);
            let counts = self.config.counting.of(one.from.node, one.samples);
            inputs.push(FoldInput { snapshot, steps: one.steps, counts, ..input });
            senders.push(one.from);
        }
        if inputs.is_empty() {
            self.reach(version, out);
            return true;
        }
        let job = self.state.jobs.fresh();
        self.state.folding = Some((job, version, senders.iter().map(|sender| sender.node).collect()));
        let fold = Fold {
            apply: self.config.apply.clone(),
            opt: std::mem::take(&mut self.state.opt),
            kind: self.config.update,
            keep_aggregate: false,
            demands: Some(Demands::default()),
            liars: Liars::among(&self.config.lies, &senders),
            ..Fold::combination(Arc::clone(&self.config.rule), inputs, self.state.model.clone())
        };
        out.run(job, Work::Fold(Box::new(fold)));
        true
    }

    /// Whether the part of an update is still on its way, or being decoded.
    fn is_to_come(&self, Chosen { from: Sender { node, update, .. }, .. }: &Chosen) -> bool {
        let is_there = self.state.updates.get(node).is_some_and(|updates| updates.contains_key(update));
        let is_decoded = self.state.decoding.values().any(|coded| coded == &(*node, *update));
        let is_lost = self.state.silent.contains(node) || self.state.newest.get(node) >= Some(update);
        !is_there && (is_decoded || !is_lost)
    }

    /// The parts of the updates that are meant. What a child has sent before the last of them, and is not among them, was dropped.
    fn take(&mut self, chosen: &[Chosen]) -> Vec<Option<Update>> {
        let take = |one: &Chosen| self.state.updates.get_mut(&one.from.node)?.remove(&one.from.update);
        let taken = chosen.iter().map(take).collect();
        for Sender { node, update, .. } in chosen.iter().map(|one| one.from) {
            if let Some(updates) = self.state.updates.get_mut(&node) {
                *updates = updates.split_off(&update);
            }
        }
        taken
    }

    fn folded(&mut self, version: Version, senders: &[NodeId], folded: Folded, out: &mut Actions) {
        for (place, what) in &folded.strange {
            out.push(Action::Noticed { from: senders[*place], what: *what });
        }
        (self.state.model, self.state.opt) = (folded.model, folded.opt);
        self.reach(version, out);
        self.advance(out);
    }

    /// A version is there.
    fn reach(&mut self, version: Version, out: &mut Actions) {
        let model = self.state.model.clone();
        (self.state.version, self.state.encoded) = (version, None);
        if self.config.wanted.is_wanted(version) {
            self.state.brought = Some((version, model.clone()));
            self.bring(out);
        }
        // Who contributed is in the first server's commit.
        out.push(Action::Commit(Commit { version, contributors: Vec::new(), model }));
    }

    fn bring(&self, out: &mut Actions) {
        if let Some((version, part)) = &self.state.brought {
            let head = Head { version: *version, ..Head::default() };
            out.send(self.config.lead, Message::with(PART, head, "model", Data::Dense(part.clone())));
        }
    }

    /// Sends a child the part, unless that has to be coded first, or it is an old one and another is to follow.
    fn give(&mut self, child: NodeId, head: Head, out: &mut Actions) -> bool {
        let is_due = |decision: &Decision| matches!(decision, Decision::Give(to, _) if *to == child);
        if self.state.version > head.version && self.state.decided.iter().skip(1).any(is_due) {
            return true;
        }
        let data = match (&self.state.encoded, self.config.codec_down) {
            (Some(data), Some(_)) => data.clone(),
            (None, Some(codec)) => {
                if self.state.encoding.is_none() {
                    let job = self.state.jobs.fresh();
                    self.state.encoding = Some(job);
                    let (tensor, counter) = (self.state.model.clone(), self.state.version.0);
                    out.run(job, Work::Encode { tensor, residual: None, codec, counter });
                }
                return false;
            }
            (_, None) => Data::Dense(self.state.model.clone()),
        };
        self.state.given.insert(child, head);
        if self.config.rule.needs_snapshots() {
            self.state.snapshots.insert(child, self.state.model.clone());
        }
        out.send(child, Message::with(PART_MODEL, head, "model", data));
        true
    }

    /// A part of an update is there and decoded.
    fn got(&mut self, from: NodeId, name: Name, tensor: Params, out: &mut Actions) {
        let fits = tensor.len() == self.state.model.len();
        if !fits {
            out.push(Action::Noticed { from, what: Strange::Length(tensor.len()) });
        }
        let snapshot = self.state.snapshots.get(&from).cloned();
        let updates = self.state.updates.entry(from).or_default();
        updates.insert(name, Update { tensor: Some(tensor).filter(|_| fits), snapshot });
        if updates.len() > UPDATES_MAX {
            updates.pop_first();
        }
        self.advance(out);
    }

    fn heard(&mut self, from: NodeId, message: Message, out: &mut Actions) {
        if from == self.config.lead && message.kind == DECIDED {
            let decisions = decisions(&message);
            if let Some(Decision::Start(_) | Decision::GoOn(_)) = decisions.first() {
                (self.state.decided, self.state.given) = Default::default();
            }
            match decisions.first() {
                Some(Decision::Start(_)) => self.state.updates.clear(),
                // It is a new life without a durable state: whatever the children have sent to its former self is gone.
                Some(Decision::GoOn(_)) if !self.state.met => {
                    let unheard = |child: &&NodeId| !self.state.newest.contains_key(child);
                    self.state.silent.extend(self.config.children.iter().filter(unheard));
                }
                _ => {}
            }
            self.state.met = true;
            self.state.decided.extend(decisions);
            self.advance(out);
        } else if message.kind == PART_UPDATE {
            if self.config.answers {
                out.send(from, Message::control(GOT, Head::default()));
            }
            let (head, tensor, _) = message.open();
            let name = update_name(&head);
            self.state.silent.remove(&from);
            self.state.newest.insert(from, name);
            match (tensor, self.config.codec_up) {
                (Some(Data::Dense(tensor)), _) => self.got(from, name, tensor, out),
                (Some(data), Some(codec)) => {
                    let job = self.state.jobs.fresh();
                    self.state.decoding.insert(job, (from, name));
                    out.run(job, Work::Decode { data, codec });
                }
                _ => self.got(from, name, Params::absent(0), out),
            }
        }
    }

    fn done(&mut self, job: JobId, outcome: Outcome, out: &mut Actions) {
        match outcome {
            Outcome::Folded(folded) => {
                let folding = self.state.folding.take_if(|(mine, ..)| *mine == job);
                if let Some((_, version, senders)) = folding {
                    self.folded(version, &senders, *folded, out);
                }
            }
            Outcome::Decoded(tensor) => {
                if let Some((from, name)) = self.state.decoding.remove(&job) {
                    self.got(from, name, tensor, out);
                }
            }
            Outcome::Encoded { data, .. } if self.state.encoding.take_if(|mine| *mine == job).is_some() => {
                self.state.encoded = Some(data);
                self.advance(out);
            }
            _ => {}
        }
    }

    fn lost(&mut self, child: NodeId, out: &mut Actions) {
        self.state.silent.insert(child);
        self.advance(out);
    }

    /// What a child was given last may have got lost with the connection.
    fn back(&mut self, child: NodeId, out: &mut Actions) {
        let is_due = |decision: &Decision| matches!(decision, Decision::Give(to, _) if *to == child);
        if let Some(head) = self.state.given.get(&child)
            && !self.state.decided.iter().any(is_due)
        {
            self.state.decided.push_back(Decision::Give(child, *head));
            self.advance(out);
        }
    }
}

impl Node for Holder {
    crate::released_node_methods!();

    fn act(&mut self, _: &Cx, event: Event, out: &mut Actions) {
        match event {
            Event::Received { from, message } => self.heard(from, message, out),
            Event::Done { job, outcome } => self.done(job, outcome, out),
            Event::Up(node) if node == self.config.lead => self.bring(out),
            Event::Up(child) => self.back(child, out),
            Event::Down(node) if node != self.config.lead => self.lost(node, out),
            _ => {}
        }
    }

    fn state(&self, _: Purpose) -> NodeState {
        NodeState::Holder(Box::new(self.state.clone()))
    }
}
