//! Rounds: what all synchronous decentralised algorithms share, so that the file of each one states only its formulas. A
//! peer sends its neighbours what the formula says, waits for theirs of the same round (Jacobi), and goes on. Neighbours
//! that are lost are not waited for; one that was started again takes the model of the first neighbour it hears.

mod restart;

use super::formula::{Formula, Links, Lot, MODEL, Round, Step};
use super::{PeerSetup, Piece};
use crate::node::peer::{Heard, PeerState};
use crate::node::work::Work;
use crate::node::{Action, Actions, Cx, End, Event, Node, NodeState, Outcome, Purpose};
use hcddl_domain::{Body, Data, Head, Kind, Message, NodeId, Params, Seeds, Token, Version};
use std::sync::Arc;

/// What a peer says in a round.
const SAID: Kind = Kind::new("model");
/// A model for one that was started again, of a round in which nothing was exchanged yet.
const GIVEN: Kind = Kind::new("given");
/// A peer that was started again says that it has no model yet.
const BLANK: Kind = Kind::new("blank");
/// The round from which a neighbour without a model is waited for.
const NEVER: u64 = u64::MAX;
const PATIENCE_TIMER: Token = Token(1);
/// Rounds ahead in which a link that is drawn is looked for.
const DRAWN_MAX: u64 = 1 << 12;

/// A peer of a formula.
pub(super) fn peer(formula: Arc<dyn Formula>, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node> {
    let state = state.unwrap_or_else(|| setup.first());
    Box::new(Peer {
        formula,
        setup,
        state,
        lot: Lot { me: NodeId(0), seeds: Seeds::all(0) },
        awaited: Vec::new(),
    })
}

struct Peer {
    formula: Arc<dyn Formula>,
    setup: PeerSetup,
    state: PeerState,
    /// As the event said that is being handled.
    lot: Lot,
    /// Who had not spoken at the last look, and in which round: a hub that looked at all its neighbours for each message
    /// would take quadratic time. It follows from the state, and is not saved.
    awaited: Vec<(u64, NodeId)>,
}

impl Peer {
    fn next(&self) -> Step {
        self.formula.next(self.state.phase, &Round { state: &self.state, setup: &self.setup, lot: self.lot })
    }

    fn links(&self, round: u64) -> Links {
        self.formula.links(&self.setup, self.lot, round)
    }

    /// Goes through the steps until one has to be waited for.
    fn advance(&mut self, out: &mut Actions) {
        while !self.state.idle && self.state.job.is_none() {
            match self.next() {
                Step::Exchange { tensors, number, train } => {
                    if !self.say(tensors, number, out) {
                        return;
                    }
                    if let Some(train) = train.filter(|_| self.state.gradient.is_none()) {
                        self.state.run(Work::Train(train), out);
                        return;
                    }
                    if !self.listen(out) {
                        return;
                    }
                }
                Step::Tell(tensors) => {
                    self.state.said = tensors.into_iter().map(Data::Dense).collect();
                    self.tell(|me, neighbour| neighbour > me, out);
                }
                Step::Train(train) => {
                    self.state.run(Work::Train(train), out);
                    return;
                }
                Step::Sum(_, terms) => {
                    self.state.start_combination(terms, out);
                    return;
                }
                Step::Fold(rule, models) => {
                    self.state.start_meeting(rule, models, out);
                    return;
                }
                Step::Keep(tensors) => tensors.into_iter().for_each(|(at, tensor)| self.keep(at, tensor)),
                Step::End(number) => {
                    self.end(number, out);
                    continue;
                }
            }
            self.state.phase += 1;
        }
    }

    fn keep(&mut self, at: usize, tensor: Params) {
        if at == MODEL {
            self.state.model = tensor;
            return;
        }
        if self.state.parts.len() <= at {
            self.state.parts.resize(at + 1, Params::absent(0));
        }
        self.state.parts[at] = tensor;
    }

    /// Tells the neighbours of this round; false while a codec is at work.
    fn say(&mut self, tensors: Vec<Params>, number: f64, out: &mut Actions) -> bool {
        if self.state.has_said {
            return true;
        }
        let coded = self.state.said.len();
        match self.setup.codec {
            Some(codec) if coded < tensors.len() => {
                let counter = self.state.round * tensors.len() as u64 + coded as u64;
                let tensor = tensors[coded].clone();
                self.state.run(Work::Encode { tensor, residual: None, codec, counter }, out);
                return false;
            }
            Some(_) => {}
            None => self.state.said = tensors.into_iter().map(Data::Dense).collect(),
        }
        self.state.said_number = number;
        self.state.has_said = true;
        let in_place = self.formula.in_place();
        self.state.told = 0;
        self.tell(|me, neighbour| !in_place || neighbour < me, out);
        true
    }

    fn tell(&mut self, whom: impl Fn(NodeId, NodeId) -> bool, out: &mut Actions) {
        for neighbour in self.links(self.state.round).told {
            if !self.state.lost.contains(&neighbour) && whom(self.lot.me, neighbour) {
                out.send(neighbour, self.word());
                self.state.told += 1;
            }
        }
    }

    /// What this peer says in this round.
    fn word(&self) -> Message {
        let bodies = self.formula.names().iter().zip(&self.state.said);
        let bodies = bodies.map(|(name, data)| Body { name: (*name).into(), data: data.clone() }).collect();
        let piece = Piece { step: self.state.said_number.to_bits(), chunk: 0 };
        let version = Version(self.state.round);
        let head = Head { version, loss: f32::NAN, detail: piece.into(), ..Head::default() };
        Message { kind: SAID, head, bodies, sequence: 0 }
    }

    /// Moves what the neighbours of this round said from the mail to what is heard; false as long as something is missing.
    fn open_mail(&mut self) -> bool {
        let PeerState { round, ref since, ref mail, .. } = self.state;
        let is_late = |n: &NodeId| {
            since.get(n).is_some_and(|since| *since <= round) && !mail.contains_key(&(round, *n))
        };
        while let Some((of_round, neighbour)) = self.awaited.last() {
            if *of_round == round && is_late(neighbour) {
                return false;
            }
            self.awaited.pop();
        }
        let links = self.links(round);
        self.awaited.extend(links.heard.iter().filter(|(n, _)| is_late(n)).map(|(n, _)| (round, *n)));
        if !self.awaited.is_empty() {
            return false;
        }
        let state = &mut self.state;
        if self.setup.codec.is_some() {
            let data = state.said.clone();
            state.heard.push(Heard { node: self.lot.me, own: true, weight: 0.0, number: 0.0, data });
        }
        let counts = |said: &u64| *said == round || self.formula.counts_late() && *said < round;
        let mut rounds: Vec<u64> = state.mail.keys().map(|key| key.0).filter(counts).collect();
        rounds.dedup();
        for (node, weight) in links.heard {
            for (number, data) in rounds.iter().filter_map(|said| state.mail.remove(&(*said, node))) {
                state.heard.push(Heard { node, own: false, weight, number, data });
            }
        }
        state.has_heard = true;
        true
    }

    /// Takes what the neighbours of this round said, and decodes it; false as long as something is missing.
    fn listen(&mut self, out: &mut Actions) -> bool {
        if !self.state.has_heard && !self.open_mail() {
            return false;
        }
        let data = self.state.heard.iter().flat_map(|heard| &heard.data);
        if let (Some(codec), Some(data)) =
            (self.setup.codec, data.into_iter().find(|data| matches!(data, Data::Coded(_))))
        {
            let work = Work::Decode { data: data.clone(), codec };
            self.state.run(work, out);
            return false;
        }
        true
    }

    /// Puts a decoded tensor in the place of the first coded one.
    fn decoded(&mut self, tensor: Params, out: &mut Actions) {
        let expected = self.state.model.len();
        for heard in &mut self.state.heard {
            if let Some(data) = heard.data.iter_mut().find(|data| matches!(data, Data::Coded(_))) {
                if tensor.len() != expected {
                    let what = format!("a tensor that cannot be decoded to {expected} values");
                    PeerState::misfit(self.setup.name(heard.node), &what, out);
                }
                *data = Data::Dense(tensor);
                return;
            }
        }
    }

    fn end(&mut self, number: f64, out: &mut Actions) {
        let state = &mut self.state;
        let round = state.round;
        let senders: Vec<NodeId> = state.heard.iter().filter(|heard| !heard.own).map(|h| h.node).collect();
        if !self.formula.counts_late() {
            state.mail.retain(|key, _| key.0 > round);
        }
        if std::mem::take(&mut state.has_met) {
            self.formula.met(&mut state.parts);
        }
        state.number = number;
        state.gradient = None;
        state.phase = 0;
        (state.has_said, state.has_heard) = (false, false);
        state.said.clear();
        state.heard.clear();
        state.commit(self.lot.me, &senders, self.setup.rounds, out);
    }

    /// The first round from this one on in which a neighbour is heard.
    fn meets(&self, neighbour: NodeId, from: u64) -> u64 {
        if !self.formula.draws() {
            return self.setup.meets(neighbour, from);
        }
        let is_heard = |round: &u64| self.links(*round).heard.iter().any(|(id, _)| *id == neighbour);
        (from..from.saturating_add(DRAWN_MAX)).find(is_heard).unwrap_or(u64::MAX)
    }

    /// What a neighbour said in a round, or the model that it gave: its tensors, if they are what was agreed.
    fn checked(&self, from: NodeId, message: Message, out: &mut Actions) -> Option<Vec<Data>> {
        let expected = self.state.model.len();
        let count = if message.kind == GIVEN { 1 } else { self.formula.names().len() };
        let may_be_coded = message.kind == SAID && self.setup.codec.is_some();
        let len = |data: &Data| match data {
            Data::Dense(params) if !may_be_coded => params.len(),
            Data::Coded(coded) if may_be_coded => coded.len,
            _ => 0,
        };
        let mut got = message.bodies.iter().map(|body| len(&body.data));
        let misfit = match message.bodies.len() == count {
            true => got.find(|got| *got != expected),
            false => Some(got.next().filter(|got| *got != expected).unwrap_or(0)),
        };
        if let Some(got) = misfit {
            let what = format!("a model of {got} values, expected {expected}");
            PeerState::misfit(self.setup.name(from), &what, out);
            return None;
        }
        Some(message.bodies.into_iter().map(|body| body.data).collect())
    }

    fn received(&mut self, from: NodeId, message: Message, out: &mut Actions) {
        let (round, is_given) = (message.head.version.0, message.kind == GIVEN);
        let number = f64::from_bits(Piece::from(message.head.detail).step);
        let Some(data) = self.checked(from, message, out) else { return };
        if !(number.is_finite() && number >= 0.0) {
            return PeerState::misfit(self.setup.name(from), &format!("a weight of {number}"), out);
        }
        // Who is heard is there, also if this peer has not met it since its own start.
        let is_back = self.state.lost.remove(&from);
        if self.is_blank()
            && let Some(memory) = self.state.recall(round, self.setup.peers)
        {
            self.remember(memory, round, out);
        }
        if self.is_blank() {
            match data.first() {
                Some(Data::Dense(model)) if is_given || self.says_models() => {
                    self.adopt(model.clone(), round, out);
                }
                _ => return,
            }
        } else if is_back {
            self.greet(from, out);
        }
        if round < self.state.round {
            if self.formula.counts_late() && !is_given {
                self.state.mail.insert((round, from), (number, data));
            }
            // One that was lost, or is new, and that nobody waits for would be as far behind for ever.
            if self.state.since.get(&from).is_none_or(|since| *since == NEVER) {
                self.state.has_met = true;
                self.state.since.insert(from, self.state.round + 1);
            }
            return;
        }
        let since = self.state.since.entry(from).or_insert(round);
        *since = if *since == NEVER { round } else { *since };
        if is_given {
            return self.advance(out);
        }
        let now = self.state.round;
        if round > self.meets(from, self.meets(from, now).saturating_add(1)) {
            // It goes on without this peer, which was lost to it: of what it says only the newest is kept, and it
            // counts from there.
            if !self.formula.counts_late() {
                self.state.mail.retain(|key, _| key.1 != from || key.0 <= now);
            }
            self.state.since.insert(from, round);
        }
        self.state.mail.insert((round, from), (number, data));
        self.advance(out);
    }

    fn done(&mut self, outcome: Outcome, out: &mut Actions) {
        match outcome {
            Outcome::Trained(trained) => {
                self.state.cursor += trained.steps;
                self.state.loss = trained.loss;
                self.state.samples = trained.samples;
                // A job that only takes a gradient returns no optimiser state, and must not reset it.
                if let Some(opt) = trained.opt {
                    self.state.opt = opt;
                }
                let meanwhile = matches!(self.next(), Step::Exchange { .. });
                self.state.gradient = Some(trained.tensor);
                self.state.phase += u64::from(!meanwhile);
            }
            Outcome::Folded(folded) => {
                match self.next() {
                    Step::Sum(at, _) => {
                        self.keep(at, folded.aggregate.expect("the combination was asked for"));
                    }
                    _ => self.state.model = folded.model,
                }
                self.state.phase += 1;
            }
            Outcome::Encoded { data, .. } => self.state.said.push(data),
            Outcome::Decoded(tensor) => self.decoded(tensor, out),
            Outcome::Half(_) | Outcome::Slice(_) | Outcome::Failed(_) => return,
        }
        self.advance(out);
    }
}

impl Node for Peer {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        self.lot = Lot { me: cx.me, seeds: cx.seeds };
        match event {
            Event::Start if !self.state.idle => self.advance(out),
            Event::Start if !self.is_blank() => out.push(Action::Finish(End::Rounds)),
            Event::Start => {
                for (neighbour, _) in &self.setup.neighbours {
                    out.send(*neighbour, Message::control(BLANK, Head::default()));
                }
            }
            Event::Received { from, message } if message.kind == BLANK => self.asked(from, out),
            Event::Received { from, message } if message.kind == SAID || message.kind == GIVEN => {
                self.received(from, message, out);
            }
            Event::Timer(PATIENCE_TIMER) => self.give_up(out),
            Event::Done { job, outcome } => {
                if let Some(outcome) = self.state.finished(job, outcome) {
                    self.done(outcome, out);
                }
            }
            Event::Down(neighbour) => {
                self.state.lost.insert(neighbour);
                self.state.since.remove(&neighbour);
                if self.is_blank() {
                    self.despair(out);
                }
                self.advance(out);
            }
            // It counts again from its first message of a round that is not over; ours tells it where we are.
            Event::Up(neighbour) => {
                self.state.lost.remove(&neighbour);
                // Who has no model yet waits for a neighbour's.
                if self.is_blank() {
                    out.send(neighbour, Message::control(BLANK, Head::default()));
                    self.despair(out);
                } else {
                    self.greet(neighbour, out);
                }
            }
            _ => {}
        }
    }

    fn state(&self, _: Purpose) -> NodeState {
        NodeState::Peer(Box::new(self.state.clone()))
    }
}
