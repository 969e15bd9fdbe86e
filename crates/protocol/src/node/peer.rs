//! What every peer knows and does, whatever its algorithm: gradients, linear combinations, rounds.

use super::work::{Fold, FoldInput, OptState, Outcome, Train, UpdateKind, Work};
use super::{Action, Actions, Commit, Contribution, End, Jobs};
use crate::policy::fold::{Demands, FoldRule};
use crate::policy::optimizer::Sgd;
use hcddl_domain::{Data, JobId, Message, NodeId, Params, Version};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// Everything a peer knows, whatever its algorithm.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PeerState {
    /// Its model.
    pub model: Params,
    /// State of its optimiser.
    pub opt: OptState,
    /// State of the optimiser that makes its own steps between two exchanges, if it is kept.
    pub local: Option<OptState>,
    /// Rounds finished.
    pub round: u64,
    /// Batches consumed.
    pub cursor: u64,
    /// Names of its jobs.
    pub jobs: Jobs,
    /// What it waits for; the algorithm's own numbering.
    pub phase: u64,
    /// The running job.
    pub job: Option<JobId>,
    /// This round's gradient and what is behind it.
    pub gradient: Option<Params>,
    /// Loss of this round's gradient.
    pub loss: f32,
    /// Samples behind this round's gradient.
    pub samples: u64,
    /// Messages that came early: by (round, step, sender).
    pub inbox: BTreeMap<(u64, u64, NodeId), Params>,
    /// Pieces of the model or gradient, for algorithms that split it.
    pub parts: Vec<Params>,
    /// Neighbours that are lost, or not met since a start without memory: nothing is sent to them.
    pub lost: std::collections::BTreeSet<NodeId>,
    /// The round from which each neighbour is waited for; one that is lost or was not heard of since its return
    /// or one's own is not.
    pub since: BTreeMap<NodeId, u64>,
    /// It has finished all its rounds, or has no model yet.
    pub idle: bool,
    /// What neighbours said early, by round and sender: a number and tensors.
    pub mail: BTreeMap<(u64, NodeId), (f64, Vec<Data>)>,
    /// What neighbours said in this round, once all of them have.
    pub heard: Vec<Heard>,
    /// What it says itself in this round; while a codec is at work the tensors that are coded already.
    pub said: Vec<Data>,
    /// The number that goes with it.
    pub said_number: f64,
    /// Whether it was sent.
    pub has_said: bool,
    /// To how many neighbours.
    pub told: u32,
    /// Whether `heard` is complete.
    pub has_heard: bool,
    /// Whether a neighbour was met in this round.
    pub has_met: bool,
    /// A number that the algorithm keeps from round to round: a step size, a weight.
    pub number: f64,
    /// Of an algorithm without rounds.
    pub pair: PairState,
    /// Of a collective.
    pub buckets: Buckets,
    /// What it remembers of its former life, until it has a model.
    pub memory: Option<Box<Memory>>,
    /// It waits for a neighbour that may have one.
    pub despairs: bool,
}

/// What a peer that was started again remembers: a deployed one has it from its checkpoint.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Memory {
    /// Its model.
    pub model: Params,
    /// Rounds behind it.
    pub round: u64,
    /// State of its optimiser.
    pub opt: OptState,
    /// Batches consumed.
    pub cursor: u64,
}

impl Memory {
    /// Of a peer in this state; one that had no model yet remembers what it remembered.
    #[must_use]
    pub fn of(state: PeerState) -> Option<Box<Self>> {
        let PeerState { model, round, opt, cursor, idle, memory, .. } = state;
        if idle && round == 0 { memory } else { Some(Box::new(Self { model, round, opt, cursor })) }
    }
}

/// What a collective exchanges one after the other: whole vectors, or gradients slice by slice.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Buckets {
    /// The gradient under way.
    pub backward: Option<super::backward::Backward>,
    /// Slices of it that are ready, of a bucket of which others are not, the last one first.
    pub slices: Vec<Params>,
    /// What is ready to be exchanged.
    pub ready: VecDeque<Params>,
    /// What all have combined.
    pub done: Vec<Params>,
}

/// What a peer without rounds knows of its talks with single neighbours.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PairState {
    /// Whom it has asked for the mean of their models; until the answer its own stays as it is.
    pub asked: Option<NodeId>,
    /// The combination under way, beside the training.
    pub sum: Option<JobId>,
    /// Whether the combination has the peer's own step in it.
    pub has_step: bool,
    /// Who waits for it, and what it was given.
    pub queue: VecDeque<(NodeId, Message)>,
    /// Whether it is time for a talk.
    pub is_due: bool,
    /// Talks that it has begun: names their draws.
    pub talks: u64,
    /// Whose models have come into its own since its last commit.
    pub met: Vec<NodeId>,
}

/// What was said in a round.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Heard {
    /// By whom.
    pub node: NodeId,
    /// Whether that is this peer itself: what its tensors became for the others when they were coded.
    pub own: bool,
    /// Its mixing weight.
    pub weight: f64,
    /// The number that it said.
    pub number: f64,
    /// The tensors that it said.
    pub data: Vec<Data>,
}

impl Heard {
    /// One of the tensors.
    pub(crate) fn tensor(&self, k: usize) -> Params {
        match self.data.get(k) {
            Some(Data::Dense(params)) => params.clone(),
            _ => unreachable!("it was checked, and decoded"),
        }
    }
}

impl PeerState {
    /// Before its first round; `asleep` until it has heard a neighbour.
    pub(crate) fn new(init: &Params, neighbours: &[(NodeId, f64)], asleep: bool) -> Self {
        Self {
            model: init.clone(),
            opt: OptState::default(),
            local: None,
            round: 0,
            cursor: 0,
            jobs: Jobs::default(),
            phase: 0,
            job: None,
            gradient: None,
            loss: f32::NAN,
            samples: 0,
            inbox: BTreeMap::new(),
            parts: Vec::new(),
            // Nothing is kept for those whom a peer that was started again has not met yet: it may be long.
            lost: match asleep {
                true => neighbours.iter().map(|(neighbour, _)| *neighbour).collect(),
                false => std::collections::BTreeSet::new(),
            },
            since: match asleep {
                true => BTreeMap::new(),
                false => neighbours.iter().map(|(neighbour, _)| (*neighbour, 0)).collect(),
            },
            idle: asleep,
            mail: BTreeMap::new(),
            heard: Vec::new(),
            said: Vec::new(),
            said_number: 0.0,
            has_said: false,
            told: 0,
            has_heard: false,
            has_met: false,
            number: 0.0,
            pair: PairState::default(),
            buckets: Buckets::default(),
            memory: None,
            despairs: false,
        }
    }

    /// What it remembers, if a neighbour in this round is not far ahead of that: its model is then worth more than its own.
    pub(crate) fn recall(&mut self, round: u64, peers: usize) -> Option<Memory> {
        let is_near = |memory: &mut Box<Memory>| round <= memory.round.saturating_add(peers as u64);
        self.memory.take_if(is_near).map(|memory| *memory)
    }

    pub(crate) fn run(&mut self, mut work: Work, out: &mut Actions) {
        if let Work::Train(train) = &mut work {
            (train.version, train.round) = (self.round, self.round);
        }
        let job = self.jobs.fresh();
        self.job = Some(job);
        out.run(job, work);
    }

    /// Starts the gradient of this round at the current model.
    pub(crate) fn start_gradient(&mut self, steps: u64, out: &mut Actions) {
        let train = Train {
            cursor: self.cursor,
            opt: self.local.clone(),
            ..Train::new(self.model.clone(), steps, UpdateKind::Gradient)
        };
        self.run(Work::Train(train), out);
    }

    /// Starts the linear combination of these tensors; its result comes as the aggregate of the fold.
    pub(crate) fn start_combination(&mut self, terms: Vec<(Params, f32)>, out: &mut Actions) {
        self.start_fold(Arc::new(crate::policy::fold::Sum), terms, out);
    }

    /// Starts what a rule makes of these tensors; its result comes as the aggregate of the fold.
    pub(crate) fn start_fold(
        &mut self,
        rule: Arc<dyn FoldRule>,
        terms: Vec<(Params, f32)>,
        out: &mut Actions,
    ) {
        let inputs = terms.into_iter().map(|(tensor, weight)| FoldInput::new(tensor, weight, 1)).collect();
        let fold = Fold::combination(rule, inputs, self.model.clone());
        self.run(Work::Fold(Box::new(fold)), out);
    }

    /// Starts what a rule makes of these models and the peer's own, by their differences from that; its result is the new model.
    /// Models that are not finite have no part in it.
    pub(crate) fn start_meeting(&mut self, rule: Arc<dyn FoldRule>, models: Vec<Params>, out: &mut Actions) {
        let all = std::iter::once(self.model.clone()).chain(models);
        let inputs = all.map(|model| FoldInput::new(model, 1.0, 1)).collect();
        let fold = Fold {
            apply: Some(Arc::new(Sgd { lr: 1.0 })),
            kind: UpdateKind::Model,
            demands: Some(Demands::default()),
            keep_aggregate: false,
            ..Fold::combination(rule, inputs, self.model.clone())
        };
        self.run(Work::Fold(Box::new(fold)), out);
    }

    /// Ends the run when a neighbour has sent something else than was agreed: peers cannot go on without what it should
    /// have sent, and there is no server to do without it.
    pub(crate) fn misfit(from: &str, what: &str, out: &mut Actions) {
        let why = format!("{from} sent {what}: it runs another version of hcddl, or is broken");
        out.push(Action::Finish(End::failed(why)));
    }

    /// The outcome of the running job; `None` for one of a former life.
    pub(crate) fn finished(&mut self, job: JobId, outcome: Outcome) -> Option<Outcome> {
        (self.job == Some(job)).then(|| {
            self.job = None;
            outcome
        })
    }

    /// Declares the round finished; true if another one follows.
    pub(crate) fn commit(
        &mut self,
        me: NodeId,
        contributors: &[NodeId],
        rounds: Option<u64>,
        out: &mut Actions,
    ) -> bool {
        let base = Version(self.round);
        self.round += 1;
        let weight = 1.0 / (contributors.len() + 1) as f32;
        let own = Contribution { node: me, base, weight, samples: self.samples, loss: self.loss };
        let others = contributors.iter().map(|node| Contribution {
            node: *node,
            base,
            weight,
            samples: 0,
            loss: f32::NAN,
        });
        out.push(Action::Commit(Commit {
            version: Version(self.round),
            contributors: std::iter::once(own).chain(others).collect(),
            model: self.model.clone(),
        }));
        if rounds.is_some_and(|rounds| self.round >= rounds) {
            self.idle = true;
            out.push(Action::Finish(End::Rounds));
        }
        !self.idle
    }
}
