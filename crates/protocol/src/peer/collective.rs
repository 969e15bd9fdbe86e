//! Training by collectives, which all of this family share: peers make gradients (or steps of their own), an exchange in
//! steps that are known beforehand makes one vector of all of theirs, and every peer lets its own optimiser apply it. All
//! start alike and get the same bits, so all stay alike: a model is nowhere but in these replicas.
//!
//! With `training.overlap` a gradient goes in buckets, as in PyTorch's DistributedDataParallel (Li et al., arXiv 2006.15704): some slices of
//! the network, the last layers first. The exchange of one bucket runs while the gradient of the next is computed.
//!
//! An algorithm of the family says who sends which part to whom in which step ([`Exchange`]), and how two vectors become
//! one (a sum; [`super::adasum`] has another rule).

use super::exchange::{Exchange, Step, Take, broadcast, broadcast_steps};
use super::{PeerAlgorithm, PeerSetup, Piece, piece};
use crate::node::backward::Backward;
use crate::node::peer::PeerState;
use crate::node::work::{Fold, FoldInput, Train, UpdateKind, Work};
use crate::node::{Action, Actions, Cx, End, Event, Folded, Node, NodeState, Outcome, Purpose};
use crate::policy::fold::{FoldRule, Sum};
use crate::policy::optimizer::ServerOptimizer;
use hcddl_domain::{Kind, Message, NodeId, OptionError, Params, Pick, Tables};
use serde::Deserialize;
use std::ops::Range;
use std::sync::Arc;

/// A part on its way.
const CHUNK: Kind = Kind::new("chunk");
/// The first peer's model on its way to all others.
const FIRST: Kind = Kind::new("first");
/// Values of a bucket at least, while there are more: 1 MB, PyTorch's first one. What is shorter takes longer to begin than to send.
const BUCKET: usize = 250_000;
/// Phases from here on are steps of the broadcast at the start.
const BROADCAST: u64 = 1 << 32;

/// Options shared by all all-reduce algorithms.
#[derive(Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Options {
    /// The optimiser that every peer applies to the aggregate. Default: `sgd(0.1)` for gradients, `sgd(1)` for model deltas.
    optimizer: Option<Pick<dyn ServerOptimizer>>,
    /// Number of local steps of `training.optimizer` before model deltas are aggregated (local SGD). With `{name: momentum, lr:
    /// 0.7, beta: 0.9, nesterov: true}` as `optimizer`, this is DiLoCo without a server. Default: gradients are aggregated.
    every: Option<u64>,
    /// Whether the first peer sends its model to all others at the start, as Horovod does. The initial weights are identical
    /// either way.
    broadcast: bool,
}

impl Options {
    /// The algorithm with this exchange, in which vectors are combined by `rule`; `mean`: it makes a sum.
    pub(super) fn algorithm(
        self,
        tables: &dyn Tables,
        exchange: impl Exchange + 'static,
        rule: Arc<dyn FoldRule>,
        mean: bool,
    ) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
        let Self { optimizer, every, broadcast } = self;
        OptionError::check(every != Some(0), "every", 0, "1 or more steps")?;
        let usual = if every.is_some() { "sgd(1)" } else { "sgd(0.1)" };
        let optimizer = optimizer.unwrap_or_else(|| Pick::text(usual));
        let optimizer = optimizer.build(tables).map_err(|error| error.below("optimizer"))?;
        Ok(Arc::new(Collective { exchange: Arc::new(exchange), rule, mean, optimizer, every, broadcast }))
    }

    /// Of an algorithm that adds up.
    pub(super) fn summing(
        self,
        tables: &dyn Tables,
        exchange: impl Exchange + 'static,
    ) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
        self.algorithm(tables, exchange, Arc::new(Sum), true)
    }
}

/// Vectors one behind the other.
fn joined(parts: &[Params]) -> Params {
    if let [part] = parts {
        return part.clone();
    }
    let values: Option<Vec<&[f32]>> = parts.iter().map(Params::values).collect();
    let len = || parts.iter().map(Params::len).sum();
    values.map_or_else(|| Params::absent(len()), |values| Params::new(values.concat()))
}

struct Collective {
    exchange: Arc<dyn Exchange>,
    rule: Arc<dyn FoldRule>,
    mean: bool,
    optimizer: Arc<dyn ServerOptimizer>,
    every: Option<u64>,
    broadcast: bool,
}

impl PeerAlgorithm for Collective {
    fn mixes(&self) -> bool {
        false
    }

    fn takes_back(&self) -> bool {
        false
    }

    fn node(&self, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node> {
        let state = state.unwrap_or_else(|| PeerState::new(&setup.init, &setup.neighbours, setup.restarted));
        let Self { exchange, rule, mean, optimizer, every, broadcast } = self;
        Box::new(Peer {
            rules: Self {
                exchange: Arc::clone(exchange),
                rule: Arc::clone(rule),
                mean: *mean,
                optimizer: Arc::clone(optimizer),
                every: *every,
                broadcast: *broadcast,
            },
            me: 0,
            buckets: buckets(&setup.slices, setup.init.len()),
            setup,
            state,
        })
    }

    fn agrees(&self) -> bool {
        true
    }

    fn averages(&self) -> bool {
        self.mean
    }

    fn own_steps(&self) -> Option<u64> {
        self.every
    }

    /// Not where the whole vector decides how two become one, nor where it is a change that several steps have made.
    fn overlaps(&self) -> bool {
        self.mean && self.every.is_none()
    }

    fn check(&self, neighbours: &[Vec<NodeId>]) -> Result<(), String> {
        self.exchange.check(neighbours)
    }
}

/// Where the buckets of a gradient lie, the last one first: whole slices, if it is computed slice by slice.
fn buckets(slices: &[Range<usize>], len: usize) -> Vec<Range<usize>> {
    let (mut buckets, mut end) = (Vec::new(), len);
    for slice in slices.iter().rev() {
        if end - slice.start >= BUCKET.min(end) && slice.start >= BUCKET {
            buckets.push(slice.start..end);
            end = slice.start;
        }
    }
    buckets.push(0..end);
    buckets
}

struct Peer {
    rules: Collective,
    buckets: Vec<Range<usize>>,
    /// Its place in the exchange.
    me: usize,
    setup: PeerSetup,
    state: PeerState,
}

impl Peer {
    /// Which bucket is exchanged in a phase.
    fn bucket(&self, phase: u64) -> usize {
        (phase / self.rules.exchange.steps(self.setup.peers).max(1)) as usize
    }

    /// Where parts lie in what is exchanged in a phase: part p of n of `len` values is [p len / n, (p + 1) len / n).
    fn range(&self, phase: u64, parts: &Range<usize>) -> Range<usize> {
        let bucket = self.buckets.get(self.bucket(phase)).filter(|_| phase < BROADCAST);
        let len = bucket.map_or(self.state.model.len(), Range::len);
        let n = self.parts();
        parts.start * len / n..parts.end * len / n
    }

    fn parts(&self) -> usize {
        self.rules.exchange.parts(self.setup.peers)
    }

    fn split(&self, vector: &Params) -> Vec<Params> {
        let part = |part: usize| vector.part(&self.range(self.state.phase, &(part..part + 1)));
        (0..self.parts()).map(part).collect()
    }

    /// Parts as one vector.
    fn join(&self, parts: &Range<usize>) -> Params {
        joined(&self.state.parts[parts.clone()])
    }

    /// Puts a vector in the place of these parts.
    fn put(&mut self, parts: &Range<usize>, vector: Params) {
        if parts.len() == 1 {
            self.state.parts[parts.start] = vector;
            return;
        }
        let phase = self.state.phase;
        let start = self.range(phase, parts).start;
        for part in parts.clone() {
            let range = self.range(phase, &(part..part + 1));
            self.state.parts[part] = match vector.values() {
                Some(values) => Params::new(values[range.start - start..range.end - start].to_vec()),
                None => Params::absent(range.len()),
            };
        }
    }

    /// Who has this place in the exchange.
    fn id(&self, place: usize) -> NodeId {
        if !self.rules.exchange.around() {
            return NodeId(place as u32);
        }
        let neighbours = &self.setup.neighbours;
        let next = (self.me + 1) % self.setup.peers == place;
        neighbours[if next { neighbours.len() - 1 } else { 0 }].0
    }

    /// What is done in a phase; `None` after the last one.
    fn step(&self, phase: u64) -> Option<Step> {
        let (exchange, me, peers) = (&self.rules.exchange, self.me, self.setup.peers);
        match phase.checked_sub(BROADCAST) {
            Some(step) => (step < broadcast_steps(exchange.around(), peers))
                .then(|| broadcast(exchange.around(), me, peers, step, self.parts())),
            None => {
                let steps = exchange.steps(peers);
                (phase < steps * self.buckets.len() as u64).then(|| exchange.step(me, peers, phase % steps))
            }
        }
    }

    fn begin(&mut self, out: &mut Actions) {
        if self.rules.broadcast && self.state.round == 0 {
            self.state.phase = BROADCAST;
            self.state.parts = self.split(&self.state.model);
            self.send(out);
            self.advance(out);
        } else {
            self.train(out);
        }
    }

    fn train(&mut self, out: &mut Actions) {
        let state = &mut self.state;
        if !self.setup.slices.is_empty() {
            let (model, cursor) = (&state.model, state.cursor);
            let backward = Backward::new(model, &self.setup.slices, cursor, &mut state.jobs, out);
            state.buckets.backward = Some(backward);
            return;
        }
        let Some(steps) = self.rules.every else { return state.start_gradient(self.setup.steps, out) };
        let job = Train::new(state.model.clone(), steps, UpdateKind::Delta);
        let train = Train { cursor: state.cursor, opt: state.local.clone(), ..job };
        state.run(Work::Train(train), out);
    }

    /// Sends what is to be sent in the current phase.
    fn send(&self, out: &mut Actions) {
        let phase = self.state.phase;
        let Some((to, parts)) = self.step(phase).and_then(|step| step.send) else { return };
        let kind = if phase >= BROADCAST { FIRST } else { CHUNK };
        let place = Piece { step: phase % BROADCAST, chunk: parts.start as u32 };
        out.send(self.id(to), piece(kind, "chunk", self.state.round, place, self.join(&parts)));
    }

    fn received(&mut self, from: NodeId, message: &Message, out: &mut Actions) {
        let (round, step) = (message.head.version.0, Piece::from(message.head.detail).step);
        let phase = if message.kind == FIRST { BROADCAST.saturating_add(step) } else { step };
        let got = message.params().map_or(0, Params::len);
        // Nobody can be further than the next round: it needs what this one has not sent yet. Nor can it be behind.
        let mine = self.state.round;
        let due = self.step(phase).and_then(|step| step.receive).filter(|(who, ..)| self.id(*who) == from);
        let is_first = phase < BROADCAST || self.rules.broadcast && round == 0;
        let is_due = due.is_some() && (mine..=mine + 1).contains(&round) && is_first && step < BROADCAST;
        let expected = due.map_or(0, |(_, parts, _)| self.range(phase, &parts).len());
        match message.params().filter(|_| is_due && got == expected) {
            Some(vector) => _ = self.state.inbox.insert((round, phase, from), vector.clone()),
            None => {
                let what = format!(
                    "{got} values of round {round}, step {step}, expected {expected} of round {mine} or the next"
                );
                PeerState::misfit(self.setup.name(from), &what, out);
                return;
            }
        }
        self.advance(out);
    }

    /// Goes on as long as what the current step needs is there.
    fn advance(&mut self, out: &mut Actions) {
        while self.state.job.is_none() {
            if self.state.parts.is_empty() {
                // The next bucket, if it is ready.
                let Some(bucket) = self.state.buckets.ready.pop_front() else { return };
                self.state.parts = self.split(&bucket);
                self.send(out);
            }
            let Some(step) = self.step(self.state.phase) else { return self.combined(out) };
            if let Some((from, parts, take)) = step.receive {
                let key = (self.state.round, self.state.phase, self.id(from));
                let Some(theirs) = self.state.inbox.remove(&key) else { return };
                if take == Take::Combine {
                    let mine = self.join(&parts);
                    return self.state.start_fold(
                        Arc::clone(&self.rules.rule),
                        vec![(theirs, 1.0), (mine, 1.0)],
                        out,
                    );
                }
                self.put(&parts, theirs);
            }
            self.next_step(out);
        }
    }

    fn next_step(&mut self, out: &mut Actions) {
        let before = self.bucket(self.state.phase);
        self.state.phase += 1;
        if self.state.phase < BROADCAST && self.bucket(self.state.phase) > before {
            let bucket = self.join(&(0..self.parts()));
            self.state.parts.clear();
            self.state.buckets.done.push(bucket);
            if self.state.buckets.done.len() == self.buckets.len() {
                return self.combined(out);
            }
            return;
        }
        self.send(out);
    }

    /// All is combined: one step of the optimiser with what all have made, or the first peer's model is here.
    fn combined(&mut self, out: &mut Actions) {
        let vector = if self.state.phase >= BROADCAST {
            self.join(&(0..self.parts()))
        } else {
            self.state.buckets.done.reverse();
            joined(&std::mem::take(&mut self.state.buckets.done))
        };
        self.state.parts.clear();
        if self.state.phase >= BROADCAST {
            self.state.model = vector;
            self.state.phase = 0;
            return self.train(out);
        }
        let weight = if self.rules.mean { 1.0 / self.setup.peers as f32 } else { 1.0 };
        let fold = Fold {
            apply: Some(Arc::clone(&self.rules.optimizer)),
            opt: self.state.opt.clone(),
            kind: if self.rules.every.is_some() { UpdateKind::Delta } else { UpdateKind::Gradient },
            keep_aggregate: false,
            ..Fold::combination(
                Arc::new(Sum),
                vec![FoldInput::new(vector, weight, 1)],
                self.state.model.clone(),
            )
        };
        self.state.run(Work::Fold(Box::new(fold)), out);
    }

    /// More of the gradient is there.
    fn backward(&mut self, outcome: Outcome, out: &mut Actions) {
        let state = &mut self.state;
        let Some(backward) = &mut state.buckets.backward else { return };
        let gradient = backward.done(outcome, &mut state.jobs, out);
        let start = backward.left().checked_sub(1).map_or(0, |last| self.setup.slices[last].end);
        if backward.is_over() {
            (state.samples, state.loss) = (backward.samples, backward.loss);
            state.cursor += 1;
            state.buckets.backward = None;
        }
        state.buckets.slices.extend(gradient);
        if self.buckets.iter().any(|bucket| bucket.start == start) && !state.buckets.slices.is_empty() {
            state.buckets.slices.reverse();
            state.buckets.ready.push_back(joined(&std::mem::take(&mut state.buckets.slices)));
            self.advance(out);
        }
    }

    fn folded(&mut self, me: NodeId, folded: Folded, out: &mut Actions) {
        let receive = self.step(self.state.phase).and_then(|step| step.receive);
        if let Some((_, parts, _)) = receive {
            let vector = folded.aggregate.expect("the combination was asked for");
            self.put(&parts, vector);
            self.next_step(out);
            return self.advance(out);
        }
        self.state.model = folded.model;
        self.state.opt = folded.opt;
        self.state.phase = 0;
        let others: Vec<NodeId> = self.setup.neighbours.iter().map(|(id, _)| *id).take(1).collect();
        if self.state.commit(me, &others, self.setup.rounds, out) {
            self.train(out);
        }
    }
}

impl Node for Peer {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        self.me = if self.rules.exchange.around() { self.setup.position } else { cx.me.index() };
        match event {
            Event::Start if self.setup.restarted => out.push(Action::Finish(End::failed(
                "a peer of an all-reduce restarted: its partial sum is lost, so it cannot rejoin"
                    .to_owned(),
            ))),
            Event::Start => self.begin(out),
            Event::Received { from, message } if [CHUNK, FIRST].contains(&message.kind) => {
                self.received(from, &message, out);
            }
            Event::Done { job, outcome }
                if self.state.buckets.backward.as_ref().is_some_and(|backward| backward.is_running(job)) =>
            {
                self.backward(outcome, out);
            }
            Event::Done { job, outcome } => match self.state.finished(job, outcome) {
                Some(Outcome::Trained(trained)) => {
                    self.state.cursor += trained.steps;
                    self.state.loss = trained.loss;
                    self.state.samples = trained.samples;
                    self.state.local = trained.opt;
                    self.state.buckets.ready.push_back(trained.tensor);
                    self.advance(out);
                }
                Some(Outcome::Folded(folded)) => self.folded(cx.me, *folded, out),
                _ => {}
            },
            Event::Down(lost) if !self.state.idle => out.push(Action::Finish(End::failed(format!(
                "{} is lost, and an all-reduce cannot continue without it; use d_psgd or a parameter server to tolerate failures",
                self.setup.name(lost)
            )))),
            _ => {}
        }
    }

    fn state(&self, _: Purpose) -> NodeState {
        NodeState::Peer(Box::new(self.state.clone()))
    }
}
