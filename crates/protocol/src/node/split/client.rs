//! A client: makes its steps with its own layers, whoever else does.

use super::{
    Actions, Activations, BACK, Cx, Data, Detail, Event, Half, HalfMade, HalfStep, Head, JobId, Jobs, LAYERS,
    Message, Node, NodeId, NodeState, OUTPUTS, Outcome, Purpose, RETURN, SLOPE, SplitState, TURN, Version,
    Work,
};
use serde::{Deserialize, Serialize};

/// What a client is told once.
#[derive(Clone, Copy, Debug)]
pub struct ClientConfig {
    /// Its server.
    pub parent: NodeId,
    /// Steps of a turn.
    pub steps: u64,
    /// Batch of its shard that it starts with: not 0 after a restart.
    pub first_batch: u64,
}

/// Everything a client knows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClientState {
    /// Batches consumed.
    cursor: u64,
    turn: Option<Turn>,
    jobs: Jobs,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Turn {
    version: Version,
    own: Half,
    /// The last layers, where they lie here.
    last: Option<Half>,
    /// Steps that are done.
    done: u64,
    samples: u64,
    loss: f32,
    job: Option<JobId>,
}

/// See the module.
pub struct Client {
    config: ClientConfig,
    state: ClientState,
}

impl Client {
    /// A new client, or one that continues.
    #[must_use]
    pub fn new(config: ClientConfig, state: Option<ClientState>) -> Self {
        let state =
            state.unwrap_or(ClientState { cursor: config.first_batch, turn: None, jobs: Jobs::default() });
        Self { config, state }
    }

    fn forward(&mut self, out: &mut Actions) {
        let (cursor, job) = (self.state.cursor, self.state.jobs.fresh());
        let Some(turn) = &mut self.state.turn else { return };
        turn.job = Some(job);
        out.run(job, Work::Half(Box::new(HalfStep::Forward { own: turn.own.clone(), cursor })));
    }

    /// A part of a step is done, or the whole.
    fn done(&mut self, job: JobId, outcome: Outcome, out: &mut Actions) {
        let (cursor, parent) = (self.state.cursor, self.config.parent);
        let Some(turn) = self.state.turn.as_mut().filter(|turn| turn.job == Some(job)) else { return };
        match outcome {
            Outcome::Half(made) => {
                let Activations { values, targets, samples, steps } = match *made {
                    HalfMade::Forward(activations) => activations,
                    HalfMade::Middle { own, slope, loss } => {
                        (turn.last, turn.loss) = (Some(own), turn.loss + loss);
                        let head = Head { version: turn.version, ..Head::default() };
                        return out.send(parent, Message::with(BACK, head, "slope", Data::Dense(slope)));
                    }
                    HalfMade::Refused(_) => return,
                };
                turn.samples += u64::from(samples);
                let detail = Detail { long: cursor, short: 0 };
                let (samples, steps) = (u64::from(samples), u64::from(steps));
                let head = Head { version: turn.version, samples, steps, detail, ..Head::default() };
                // Not everybody knows what should come out, and who has the last layers keeps it.
                let targets = Some(targets).filter(|targets| !targets.is_empty() && turn.last.is_none());
                out.send(parent, Message::with(OUTPUTS, head, "outputs", Data::Dense(values)).and(targets));
            }
            Outcome::Trained(trained) => {
                turn.own = Half { params: trained.tensor, opt: trained.opt.unwrap_or_default() };
                turn.done += 1;
                self.state.cursor += 1;
                if turn.done < self.config.steps {
                    return self.forward(out);
                }
                let loss = turn.loss / turn.done as f32;
                let head = Head {
                    version: turn.version,
                    samples: turn.samples,
                    loss,
                    steps: turn.done,
                    ..Head::default()
                };
                let layers = Data::Dense(turn.own.params.clone());
                out.send(
                    parent,
                    Message::with(LAYERS, head, "layers", layers)
                        .and(turn.last.take().map(|last| last.params)),
                );
                self.state.turn = None;
            }
            _ => {}
        }
    }
}

impl Node for Client {
    crate::released_node_methods!();

    fn act(&mut self, _: &Cx, event: Event, out: &mut Actions) {
        match event {
            Event::Received { message, .. } if message.kind == TURN => {
                let (head, layers, mut last) = message.open();
                let Some(Data::Dense(layers)) = layers else { return };
                let (own, last, version) = (Half::new(layers), last.pop().map(Half::new), head.version);
                if let Detail { long: batch, short: 1 } = head.detail {
                    // All clients are to take the same one.
                    self.state.cursor = batch;
                }
                self.state.turn =
                    Some(Turn { version, own, last, done: 0, samples: 0, loss: 0.0, job: None });
                self.forward(out);
            }
            Event::Received { message, .. } if message.kind == RETURN => {
                let (cursor, job) = (self.state.cursor, self.state.jobs.fresh());
                let (head, values, _) = message.open();
                let (Some(turn), Some(Data::Dense(values))) = (&mut self.state.turn, values) else { return };
                if let Some(own) = turn.last.clone().filter(|_| turn.version == head.version) {
                    turn.job = Some(job);
                    out.run(job, Work::Half(Box::new(HalfStep::Last { own, cursor, values })));
                }
            }
            Event::Received { message, .. } if message.kind == SLOPE => {
                let (cursor, job) = (self.state.cursor, self.state.jobs.fresh());
                let (head, slope, _) = message.open();
                let (Some(turn), Some(Data::Dense(slope))) = (&mut self.state.turn, slope) else { return };
                if turn.version == head.version {
                    turn.loss += head.loss;
                    turn.job = Some(job);
                    let own = turn.own.clone();
                    out.run(job, Work::Half(Box::new(HalfStep::Backward { own, cursor, slope })));
                }
            }
            Event::Done { job, outcome } => self.done(job, outcome, out),
            Event::Down(_) => self.state.turn = None,
            _ => {}
        }
    }

    fn state(&self, _: Purpose) -> NodeState {
        NodeState::Split(Box::new(SplitState::Client(self.state.clone())))
    }
}
