//! Gossip: peers train without rounds, and now and then one talks to a neighbour drawn by lot. With `push` and `pull` half
//! of a peer's weight travels with its model, (x, w) <- ((w x + w' x')/(w + w'), w + w'), so that the mean by weight is
//! kept (GoSGD: Blot et al., Gossip training for deep learning, arXiv 1611.09726); with `push_pull` both take the mean of
//! their models.
//!
//! Nobody waits for long: who is asked for a mean while it waits for somebody else's answer says no at once, and two who
//! ask each other have their answers already. So there is no deadlock, on odd rings either.

use super::{PATIENCE, PeerAlgorithm, PeerRow, PeerSetup, Piece, RECOLLECTION, StepSize, Training};
use crate::node::peer::{PairState, PeerState};
use crate::node::work::{Train, UpdateKind, Work};
use crate::node::{Action, Actions, Cx, End, Event, Node, NodeState, Outcome, Purpose};
use hcddl_domain::units::Duration;
use hcddl_domain::{
    Choice, Data, Head, Kind, Message, NodeId, OptionError, Params, Span, Tables, Token, Version, options,
};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: PeerRow = PeerRow {
    name: "gossip",
    summary: "asynchronous gossip: peers train and exchange models with one neighbour at a time",
    example: "{name: gossip, lr: 0.1, way: push_pull, every: 100ms}",
    positional: &["lr"],
    options: options::<Options>,
    build,
};

#[derive(Clone, Copy, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Learning rate. Default: 0.1, unless `training` sets an optimizer, schedule or proximal term, which then determine the
    /// step.
    lr: Option<f32>,
    /// Direction of each exchange.
    way: Way,
    /// Time between the exchanges that a peer starts. Default: one exchange after each step.
    every: Option<Duration>,
}

impl Default for Options {
    fn default() -> Self {
        Self { lr: None, way: Way::PushPull, every: None }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Way {
    /// The peer sends its model to the neighbour.
    Push,
    /// The peer fetches the neighbour's model.
    Pull,
    /// Both get the mean.
    PushPull,
}

#[derive(Clone, Copy)]
pub(super) struct Gossip {
    pub lr: Option<f32>,
    pub way: Way,
    pub every: Option<Span>,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
    let Options { lr, way, every } = choice.options()?;
    StepSize::new(lr.unwrap_or(0.1), 0.0)?;
    let every = every.map(|every| every.0);
    OptionError::check(every != Some(Span::ZERO), "every", "0", "above 0")?;
    Ok(Arc::new(Gossip { lr, way, every }))
}

impl PeerAlgorithm for Gossip {
    fn mixes(&self) -> bool {
        false
    }

    fn node(&self, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node> {
        let state = state.unwrap_or_else(|| PeerState {
            number: 1.0,
            // Without rounds nobody is waited for, so who was started again need not meet anybody first.
            lost: Default::default(),
            ..setup.first()
        });
        Box::new(Peer { rule: *self, setup, state })
    }

    fn training(&self) -> Training {
        if self.lr.is_some() { Training::Gradients } else { Training::Either }
    }

    /// What a neighbour takes from a peer after its last step does not count as a commit of the peer.
    fn averages(&self) -> bool {
        false
    }
}

/// Asks for the mean of two models, with one's own.
const ASK: Kind = Kind::new("ask");
/// The model with which the asked peer has taken the mean.
const ANSWER: Kind = Kind::new("answer");
/// No: the asked peer waits for somebody else.
const BUSY: Kind = Kind::new("busy");
/// A model with a weight.
const GIFT: Kind = Kind::new("gift");
/// One of a peer that has made all its steps, which counts as much as that of whoever gets it.
const LOAN: Kind = Kind::new("loan");
/// The weight of a gift to such a one, with its model.
const BACK: Kind = Kind::new("back");
/// Asks for one.
const WISH: Kind = Kind::new("wish");
/// A peer that was started again asks for a model to begin with.
const BLANK: Kind = Kind::new("blank");
/// One for it.
const GIVEN: Kind = Kind::new("given");

const TALK: Token = Token(1);
const PATIENCE_TIMER: Token = Token(2);

/// The weight that travels with a model.
fn weight_of(message: &Message) -> f64 {
    f64::from_bits(Piece::from(message.head.detail).step)
}

struct Peer {
    rule: Gossip,
    setup: PeerSetup,
    state: PeerState,
}

/// What has less weight is not shared any more.
const LIGHTEST: f64 = 1e-100;

/// Gifts of one neighbour that wait to be taken in; of more the weight is lost, with the model.
const GIFTS_MAX: usize = 16;

/// Why a combination was started.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Of {
    OwnStep,
    Others,
}

impl Peer {
    fn pair(&mut self) -> &mut PairState {
        &mut self.state.pair
    }

    fn train(&mut self, out: &mut Actions) {
        let kind = if self.setup.local_steps { UpdateKind::Delta } else { UpdateKind::Gradient };
        let opt = (self.state.opt.step > 0).then(|| self.state.opt.clone());
        let job = Train::new(self.state.model.clone(), self.setup.steps, kind);
        self.state.run(Work::Train(Train { cursor: self.state.cursor, opt, ..job }), out);
    }

    /// The peer's own step as a term of a combination, if it is there.
    fn step(&self) -> Option<(Params, f32)> {
        let factor = if self.setup.local_steps { 1.0 } else { -self.rule.lr.unwrap_or(0.1) };
        Some((self.state.gradient.clone()?, factor))
    }

    /// Does what can be done: one combination at a time, and none while the own model lies with somebody who was asked.
    fn go_on(&mut self, cx: &Cx, out: &mut Actions) {
        while !self.state.idle && self.state.pair.sum.is_none() && self.state.pair.asked.is_none() {
            if std::mem::take(&mut self.pair().is_due) {
                self.talk(cx, out);
            } else if self.state.gradient.is_some() {
                self.combine(Vec::new(), 1.0, Of::OwnStep, out);
            } else if let Some((from, message)) = self.pair().queue.pop_front() {
                self.serve(from, &message, out);
            } else {
                return;
            }
        }
    }

    /// Begins a talk with a neighbour of this moment, drawn by lot.
    fn talk(&mut self, cx: &Cx, out: &mut Actions) {
        let neighbours = self.setup.neighbours_at(self.state.round).iter().map(|(neighbour, _)| *neighbour);
        let there: Vec<NodeId> = neighbours.filter(|n| !self.state.lost.contains(n)).collect();
        if there.is_empty() {
            return;
        }
        self.pair().talks += 1;
        let drawn = cx.stream("gossip", self.state.pair.talks).below(there.len() as u64);
        let other = there[drawn as usize];
        let queue = &mut self.state.pair.queue;
        if let Some(at) = queue.iter().position(|(from, message)| *from == other && message.kind == ASK) {
            // It waits for this one already.
            let asked = queue.remove(at).and_then(|(_, message)| message.params().cloned());
            out.send(other, self.with_model(ANSWER));
            return self.answered(other, asked.expect("it was looked at"), out);
        }
        match self.rule.way {
            Way::Push => self.give(other, out),
            Way::Pull => out.send(other, Message::control(WISH, Head::default())),
            Way::PushPull => {
                self.pair().asked = Some(other);
                out.send(other, self.with_model(ASK));
            }
        }
    }

    fn with_model(&self, kind: Kind) -> Message {
        let piece = Piece { step: self.state.number.to_bits(), chunk: 0 };
        let version = Version(self.state.round);
        let head = Head { version, loss: f32::NAN, detail: piece.into(), ..Head::default() };
        Message::with(kind, head, "model", Data::Dense(self.state.model.clone()))
    }

    /// Gives away half of the weight with the model.
    fn give(&mut self, to: NodeId, out: &mut Actions) {
        // Who gives and never gets would have no weight left in the end.
        if self.state.number < LIGHTEST {
            return;
        }
        self.state.number *= 0.5;
        out.send(to, self.with_model(GIFT));
    }

    /// Answers somebody, or takes in what it gave.
    fn serve(&mut self, from: NodeId, message: &Message, out: &mut Actions) {
        if message.kind == WISH {
            return self.give(from, out);
        }
        let Some(model) = message.params().cloned() else { return };
        self.pair().met.push(from);
        if message.kind == ASK {
            out.send(from, self.with_model(ANSWER));
            return self.combine(vec![(model, 0.5)], 0.5, Of::Others, out);
        }
        if message.kind == LOAN {
            return self.combine(vec![(model, 0.5)], 0.5, Of::Others, out);
        }
        let weight = weight_of(message);
        let all = self.state.number + weight;
        let own = self.state.number / all;
        self.state.number = all;
        self.combine(vec![(model, (1.0 - own) as f32)], own as f32, Of::Others, out);
    }

    /// own x + others, and the own step if it is there.
    fn combine(&mut self, others: Vec<(Params, f32)>, own: f32, of: Of, out: &mut Actions) {
        let step = self.step().filter(|_| of == Of::OwnStep);
        let mut terms = vec![(self.state.model.clone(), own)];
        terms.extend(others);
        self.pair().has_step = step.is_some();
        terms.extend(step);
        // The training job goes on beside it.
        let training = self.state.job.take();
        self.state.start_combination(terms, out);
        self.pair().sum = std::mem::replace(&mut self.state.job, training);
    }

    /// The neighbour that was asked has answered: the mean, and the gradient of before.
    fn answered(&mut self, from: NodeId, model: Params, out: &mut Actions) {
        self.pair().asked = None;
        self.pair().met.push(from);
        self.combine(vec![(model, 0.5)], 0.5, Of::OwnStep, out);
    }

    fn combined(&mut self, me: NodeId, model: Params, out: &mut Actions) {
        self.pair().sum = None;
        self.state.model = model;
        if !std::mem::take(&mut self.pair().has_step) {
            return;
        }
        self.state.gradient = None;
        let mut met = std::mem::take(&mut self.pair().met);
        met.sort_unstable();
        met.dedup();
        if self.state.commit(me, &met, self.setup.rounds, out) {
            self.train(out);
        } else {
            // Who waits must not wait for ever.
            let queue = std::mem::take(&mut self.pair().queue);
            queue.into_iter().for_each(|(from, message)| self.lend(from, &message, out));
        }
    }

    /// Of a peer that has made all its steps: its model does not change any more, but slower ones still learn from it.
    fn lend(&mut self, to: NodeId, asked: &Message, out: &mut Actions) {
        if asked.kind == ASK {
            out.send(to, self.with_model(ANSWER));
        } else if asked.kind == WISH {
            out.send(to, self.with_model(LOAN));
        } else if asked.kind == GIFT {
            // The weight goes back: it would be lost here, and the giver's would come to nothing.
            let mut back = self.with_model(BACK);
            back.head.detail = Piece { step: weight_of(asked).to_bits(), chunk: 0 }.into();
            out.send(to, back);
        } else if asked.kind == BACK {
            // The giver is done as well.
            self.state.number += weight_of(asked);
        }
    }

    fn refuse(&self, from: NodeId, message: &Message, out: &mut Actions) {
        if message.kind == ASK {
            // With an empty tensor, so that it stays in order with the models: an ask that follows is another talk.
            out.send(
                from,
                Message::with(BUSY, Head::default(), "model", Data::Dense(Params::new(Vec::new()))),
            );
        }
    }

    fn is_blank(&self) -> bool {
        self.setup.restarted && self.state.idle && self.state.round == 0
    }

    /// A peer that was started again begins with this model, or with its own if that is nearly as new.
    fn begin(&mut self, mut model: Params, mut round: u64, out: &mut Actions) {
        out.push(Action::ClearTimer(PATIENCE_TIMER));
        if let Some(memory) = self.state.recall(round, self.setup.peers) {
            (model, round) = (memory.model, memory.round);
            (self.state.opt, self.state.cursor) = (memory.opt, memory.cursor);
        }
        self.state.memory = None;
        self.state.model = model;
        self.state.round = self.setup.rounds.map_or(round, |rounds| round.min(rounds.saturating_sub(1)));
        self.state.idle = false;
        self.start(out);
    }

    fn start(&mut self, out: &mut Actions) {
        if let Some(after) = self.rule.every {
            out.push(Action::SetTimer { after, token: TALK });
        }
        self.train(out);
    }

    /// Whether a message has the model that belongs to it; ends the run if not.
    fn is_sound(&self, from: NodeId, message: &Message, out: &mut Actions) -> bool {
        let carries = [ASK, ANSWER, GIFT, LOAN, BACK, GIVEN].contains(&message.kind);
        let (got, expected) = (message.params().map_or(0, Params::len), self.state.model.len());
        let weight = weight_of(message);
        let what = match () {
            () if carries && got != expected => format!("a model of {got} values, expected {expected}"),
            () if carries && !(weight.is_finite() && weight > 0.0) => format!("a weight of {weight}"),
            () => return true,
        };
        PeerState::misfit(self.setup.name(from), &what, out);
        false
    }

    fn received(&mut self, from: NodeId, message: Message, out: &mut Actions) {
        if !self.is_sound(from, &message, out) {
            return;
        }
        self.state.lost.remove(&from);
        let (kind, model) = (message.kind.clone(), message.params().cloned());
        if self.is_blank() {
            self.refuse(from, &message, out);
            if let Some(model) = model {
                self.begin(model, message.head.version.0, out);
            }
        } else if kind == BLANK {
            out.send(from, self.with_model(GIVEN));
        } else if self.state.idle {
            self.lend(from, &message, out);
        } else if self.state.pair.asked == Some(from) && (kind == ANSWER || kind == ASK) {
            // Who asks the one that asks it has sent what it was asked for.
            self.answered(from, model.expect("it was looked at"), out);
        } else if self.state.pair.asked == Some(from) && kind == BUSY {
            self.pair().asked = None;
        } else if self.state.pair.asked.is_some() && kind == ASK {
            self.refuse(from, &message, out);
        } else if [ASK, GIFT, LOAN, BACK, WISH].contains(&kind) {
            let queue = &mut self.state.pair.queue;
            let waiting = queue.iter().filter(|(id, waiting)| *id == from && waiting.kind == kind).count();
            if waiting < if [GIFT, BACK].contains(&kind) { GIFTS_MAX } else { 1 } {
                queue.push_back((from, message));
            }
        }
    }

    fn done(&mut self, cx: &Cx, job: hcddl_domain::JobId, outcome: Outcome, out: &mut Actions) {
        match outcome {
            Outcome::Folded(folded) if self.state.pair.sum == Some(job) => {
                let model = folded.aggregate.expect("the combination was asked for");
                self.combined(cx.me, model, out);
            }
            outcome => {
                if let Some(Outcome::Trained(trained)) = self.state.finished(job, outcome) {
                    self.state.cursor += trained.steps;
                    self.state.loss = trained.loss;
                    self.state.samples = trained.samples;
                    self.state.opt = trained.opt.unwrap_or_default();
                    self.state.gradient = Some(trained.tensor);
                    self.pair().is_due |= self.rule.every.is_none();
                }
            }
        }
    }
}

impl Node for Peer {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        match event {
            Event::Start if !self.state.idle => self.start(out),
            Event::Start if !self.is_blank() => out.push(Action::Finish(End::Rounds)),
            Event::Start => {
                for (neighbour, _) in &self.setup.neighbours {
                    out.send(*neighbour, Message::control(BLANK, Head::default()));
                }
                let after = if self.state.memory.is_some() { RECOLLECTION } else { PATIENCE };
                out.push(Action::SetTimer { after, token: PATIENCE_TIMER });
            }
            Event::Received { from, message } => self.received(from, message, out),
            Event::Done { job, outcome } => self.done(cx, job, outcome, out),
            Event::Timer(TALK) if !self.state.idle => {
                self.pair().is_due = true;
                out.push(Action::SetTimer { after: self.rule.every.unwrap_or(PATIENCE), token: TALK });
            }
            Event::Timer(PATIENCE_TIMER) if self.is_blank() => self.begin(self.setup.init.clone(), 0, out),
            Event::Down(neighbour) => {
                self.state.lost.insert(neighbour);
                self.pair().asked.take_if(|asked| *asked == neighbour);
                self.pair().queue.retain(|(from, _)| *from != neighbour);
            }
            Event::Up(neighbour) => {
                self.state.lost.remove(&neighbour);
                if self.is_blank() {
                    out.send(neighbour, Message::control(BLANK, Head::default()));
                }
            }
            _ => {}
        }
        self.go_on(cx, out);
    }

    fn state(&self, _: Purpose) -> NodeState {
        NodeState::Peer(Box::new(self.state.clone()))
    }
}
