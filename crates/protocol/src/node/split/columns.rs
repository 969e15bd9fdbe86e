//! A server whose clients know other features of the same samples. Nobody can go on without one of them: if one is lost, the round
//! begins anew when it is there again.

use super::{
    Action, Actions, Activations, Commit, Contribution, Cx, Data, Detail, End, Event, Half, HalfMade,
    HalfStep, Head, JobId, Jobs, LAYERS, Message, Node, NodeId, NodeState, OUTPUTS, Outcome, Params, Purpose,
    SLOPE, ServerConfig, SplitState, Strange, TURN, Version, Work, joined,
};
use crate::node::work::{Fold, FoldInput};
use crate::policy::fold::Sum;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Everything it knows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ColumnsState {
    /// Of each client its part of the first layer, as it was after the last round.
    parts: Vec<Params>,
    top: Params,
    version: Version,
    /// Rounds that were begun: what is said of an earlier one is void.
    begun: u64,
    /// Batches that all have consumed.
    cursor: u64,
    lost: BTreeSet<NodeId>,
    round: Option<Round>,
    jobs: Jobs,
    finished: bool,
}

impl ColumnsState {
    pub(super) fn model(&self) -> Params {
        joined(self.parts.iter().chain([&self.top]))
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Round {
    top: Half,
    /// Outputs for the batch whose turn it is.
    came: BTreeMap<NodeId, Activations>,
    /// These are added up, for the client that knows what should come out.
    adding: Option<(JobId, Activations)>,
    working: Option<JobId>,
    steps: u64,
    loss: f32,
    /// Samples behind a client's layers at the end, and these.
    done: BTreeMap<NodeId, (u64, Params)>,
}

/// See the module.
pub struct Columns {
    config: ServerConfig,
    state: ColumnsState,
}

impl Columns {
    /// A new server with this model, or one that continues.
    #[must_use]
    pub fn new(config: ServerConfig, init: &Params, state: Option<ColumnsState>) -> Self {
        let state = state.unwrap_or_else(|| {
            let mut from = 0;
            let parts = config.fronts.iter().map(|len| {
                from += len;
                init.part(&(from - len..from))
            });
            ColumnsState {
                parts: parts.collect(),
                top: init.part(&(config.fronts.iter().sum()..init.len())),
                version: Version(0),
                begun: 0,
                cursor: 0,
                lost: config.absent.clone(),
                round: None,
                jobs: Jobs::default(),
                finished: false,
            }
        });
        Self { config, state }
    }

    /// A server that starts again from a durable state: model, version and batches survive.
    #[must_use]
    pub fn restarted(config: ServerConfig, saved: ColumnsState) -> Self {
        let lost = config.absent.clone();
        Self { state: ColumnsState { lost, round: None, ..saved }, config }
    }

    /// Begins a round if everybody is there.
    fn begin(&mut self, out: &mut Actions) {
        let state = &mut self.state;
        state.round = None;
        if !state.lost.is_empty() {
            return;
        }
        state.begun += 1;
        state.round = Some(Round {
            top: Half::new(state.top.clone()),
            came: BTreeMap::new(),
            adding: None,
            working: None,
            steps: 0,
            loss: 0.0,
            done: BTreeMap::new(),
        });
        let detail = Detail { long: state.cursor, short: 1 };
        let head = Head { version: Version(state.begun), detail, ..Head::default() };
        for (client, part) in self.config.clients.iter().zip(&state.parts) {
            out.send(*client, Message::with(TURN, head, "layers", Data::Dense(part.clone())));
        }
    }

    /// A client's outputs have come; those of all are added up.
    fn outputs(&mut self, client: NodeId, message: Message, out: &mut Actions) {
        let Some((_, activations)) = super::outputs(message) else { return };
        let Some(round) = &mut self.state.round else { return };
        round.came.insert(client, activations);
        if round.came.len() < self.config.clients.len() {
            return;
        }
        let came = std::mem::take(&mut round.came);
        let labelled = came[&self.config.clients[0]].clone();
        let len = labelled.values.len();
        if let Some((client, other)) = came.iter().find(|(_, other)| other.values.len() != len) {
            return self.refuse(*client, Strange::Length(other.values.len()), out);
        }
        let (base, job) = (labelled.values.clone(), self.state.jobs.fresh());
        round.adding = Some((job, labelled));
        let inputs = came.into_values().map(|one| FoldInput::new(one.values, 1.0, 1)).collect();
        out.run(job, Work::Fold(Box::new(Fold::combination(Arc::new(Sum), inputs, base))));
    }

    /// The outputs of the first layer are there: the other layers make their step.
    fn added(&mut self, labelled: Activations, values: Params, out: &mut Actions) {
        let (client, job) = (self.config.clients[0], self.state.jobs.fresh());
        let Some(round) = &mut self.state.round else { return };
        round.working = Some(job);
        let (own, cursor) = (round.top.clone(), self.state.cursor + round.steps);
        let activations = Activations { values, ..labelled };
        out.run(job, Work::Half(Box::new(HalfStep::Middle { own, client, cursor, activations })));
    }

    fn stepped(&mut self, made: HalfMade, out: &mut Actions) {
        let Some(round) = &mut self.state.round else { return };
        match made {
            HalfMade::Middle { own, slope, loss } => {
                round.top = own;
                round.steps += 1;
                round.loss += loss;
                let head = Head { version: Version(self.state.begun), loss, ..Head::default() };
                for client in &self.config.clients {
                    out.send(*client, Message::with(SLOPE, head, "slope", Data::Dense(slope.clone())));
                }
            }
            HalfMade::Refused(what) => self.refuse(self.config.clients[0], what, out),
            HalfMade::Forward(_) => {}
        }
    }

    /// A client has made all its steps; when all have, there is a new version.
    fn turn_over(&mut self, client: NodeId, message: Message, out: &mut Actions) {
        let Some(place) = self.config.clients.iter().position(|known| *known == client) else { return };
        let (head, layers) = match super::layers(message, self.state.parts[place].len()) {
            Ok(found) => found,
            Err(what) => return self.refuse(client, what, out),
        };
        let state = &mut self.state;
        let Some(round) = &mut state.round else { return };
        round.done.insert(client, (head.samples, layers));
        if round.done.len() < self.config.clients.len() {
            return;
        }
        let Some(Round { top, steps, loss, done, .. }) = state.round.take() else { return };
        let base = state.version;
        let loss = loss / steps.max(1) as f32;
        let contribution = |(node, (samples, _)): (&NodeId, &(u64, Params))| Contribution {
            node: *node,
            base,
            weight: 1.0,
            samples: *samples,
            loss,
        };
        let contributors = done.iter().map(contribution).collect();
        (state.top, state.cursor, state.version) = (top.params, state.cursor + steps, base.next());
        state.parts = done.into_values().map(|(_, layers)| layers).collect();
        let model = state.model();
        out.push(Action::Commit(Commit { version: state.version, contributors, model }));
        if self.config.rounds.is_some_and(|rounds| state.version.0 >= rounds) {
            state.finished = true;
            return out.push(Action::Finish(End::Rounds));
        }
        self.begin(out);
    }

    /// Without a client's features nobody can go on, and these are of no use.
    fn refuse(&mut self, client: NodeId, what: Strange, out: &mut Actions) {
        out.push(Action::Noticed { from: client, what });
        self.state.finished = true;
        let why = format!("{client} sent unusable values, and no other worker holds its features");
        out.push(Action::Finish(End::failed(why)));
    }
}

impl Node for Columns {
    crate::released_node_methods!();

    fn act(&mut self, _: &Cx, event: Event, out: &mut Actions) {
        if self.state.finished {
            return;
        }
        match event {
            Event::Start => self.begin(out),
            Event::Received { from, message }
                if self.state.round.is_some() && message.head.version.0 == self.state.begun =>
            {
                if message.kind == OUTPUTS {
                    self.outputs(from, message, out);
                } else if message.kind == LAYERS {
                    self.turn_over(from, message, out);
                }
            }
            Event::Done { job, outcome: Outcome::Folded(folded) } => {
                let round = self.state.round.as_mut();
                let adding = round.and_then(|round| round.adding.take_if(|(mine, _)| *mine == job));
                if let (Some((_, labelled)), Some(values)) = (adding, folded.aggregate) {
                    self.added(labelled, values, out);
                }
            }
            Event::Done { job, outcome: Outcome::Half(made) } => {
                let round = self.state.round.as_mut();
                if round.and_then(|round| round.working.take_if(|mine| *mine == job)).is_some() {
                    self.stepped(*made, out);
                }
            }
            Event::Down(client) => {
                self.state.lost.insert(client);
                self.state.round = None;
            }
            Event::Up(client) => {
                self.state.lost.remove(&client);
                if self.state.round.is_none() {
                    self.begin(out);
                }
            }
            Event::Stop(reason) => {
                self.state.finished = true;
                out.push(Action::Finish(End::from(&reason)));
            }
            _ => {}
        }
    }

    fn state(&self, _: Purpose) -> NodeState {
        NodeState::Split(Box::new(SplitState::Columns(self.state.clone())))
    }
}
