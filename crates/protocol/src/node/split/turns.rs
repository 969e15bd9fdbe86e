//! A server whose clients take turns.

use super::{
    Action, Actions, Activations, BACK, Commit, Contribution, Cx, Data, End, Event, Half, HalfMade, HalfStep,
    Head, JobId, Jobs, LAYERS, Message, Node, NodeId, NodeState, OUTPUTS, Outcome, Params, Purpose, RETURN,
    SLOPE, ServerConfig, SplitState, Strange, TURN, Version, Work, joined,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Everything a server knows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ServerState {
    front: Params,
    top: Half,
    /// The last layers, where clients have them in their turns.
    end: Option<Params>,
    /// Then the batch whose way back is still to come.
    open: Option<(u64, Activations)>,
    version: Version,
    lost: BTreeSet<NodeId>,
    /// Whose turn it is.
    client: Option<NodeId>,
    /// Who had the last one.
    last: Option<NodeId>,
    job: Option<JobId>,
    jobs: Jobs,
    finished: bool,
}

impl ServerState {
    pub(super) fn model(&self) -> Params {
        joined([&self.front, &self.top.params].into_iter().chain(&self.end))
    }
}

/// See the module.
pub struct Server {
    config: ServerConfig,
    state: ServerState,
}

impl Server {
    /// A new server with this model, or one that continues.
    #[must_use]
    pub fn new(config: ServerConfig, init: &Params, state: Option<ServerState>) -> Self {
        let end = init.len() - config.last.unwrap_or(0);
        let state = state.unwrap_or_else(|| ServerState {
            front: init.part(&(0..config.fronts[0])),
            top: Half::new(init.part(&(config.fronts[0]..end))),
            end: config.last.map(|_| init.part(&(end..init.len()))),
            open: None,
            version: Version(0),
            lost: config.absent.clone(),
            client: None,
            last: None,
            job: None,
            jobs: Jobs::default(),
            finished: false,
        });
        Self { config, state }
    }

    /// A server that starts again from a durable state: its layers and their version survive.
    #[must_use]
    pub fn restarted(config: ServerConfig, saved: ServerState) -> Self {
        let (client, job, lost) = (None, None, config.absent.clone());
        Self { state: ServerState { client, job, lost, ..saved }, config }
    }

    /// Gives the next client its turn; without any it waits for one.
    fn next(&mut self, out: &mut Actions) {
        let state = &mut self.state;
        let here = |client: &&NodeId| !state.lost.contains(client);
        let after = self.config.clients.iter().filter(|client| state.last.is_none_or(|last| **client > last));
        let client = after.chain(&self.config.clients).find(here).copied();
        (state.client, state.open) = (client, None);
        state.top.opt = Default::default();
        let Some(client) = client else { return };
        let head = Head { version: state.version, ..Head::default() };
        out.send(
            client,
            Message::with(TURN, head, "layers", Data::Dense(state.front.clone())).and(state.end.clone()),
        );
    }

    /// Outputs of the client's layers have come.
    fn outputs(&mut self, client: NodeId, message: Message, out: &mut Actions) {
        let Some((cursor, activations)) = super::outputs(message) else { return };
        let own = self.state.top.clone();
        if self.state.end.is_none() {
            return self.run(HalfStep::Middle { own, client, cursor, activations }, out);
        }
        self.state.open = Some((cursor, activations.clone()));
        self.run(HalfStep::Between { own, client, cursor, activations, slope: None }, out);
    }

    /// The client's last layers have made their step.
    fn back(&mut self, client: NodeId, message: Message, out: &mut Actions) {
        let (Some((cursor, activations)), (_, Some(Data::Dense(slope)), _)) =
            (self.state.open.take(), message.open())
        else {
            return self.refuse(client, Strange::Length(0), out);
        };
        let own = self.state.top.clone();
        self.run(HalfStep::Between { own, client, cursor, activations, slope: Some(slope) }, out);
    }

    fn run(&mut self, step: HalfStep, out: &mut Actions) {
        let job = self.state.jobs.fresh();
        self.state.job = Some(job);
        out.run(job, Work::Half(Box::new(step)));
    }

    /// What a client says of its turn, its first layers and its last ones.
    fn layers(&self, message: Message) -> Result<(Head, Params, Option<Params>), Strange> {
        let end = message.clone().open().2.pop().unwrap_or(Params::absent(0));
        let end = self.config.last.map(|len| super::checked(end, len)).transpose()?;
        let (head, front) = super::layers(message, self.state.front.len())?;
        Ok((head, front, end))
    }

    /// A turn is over.
    fn turn_over(&mut self, client: NodeId, message: Message, out: &mut Actions) {
        let (Head { samples, loss, .. }, front, end) = match self.layers(message) {
            Ok(found) => found,
            Err(what) => return self.refuse(client, what, out),
        };
        let state = &mut self.state;
        (state.front, state.end) = (front, end);
        (state.last, state.client) = (Some(client), None);
        let base = state.version;
        state.version = base.next();
        let contributors = vec![Contribution { node: client, base, weight: 1.0, samples, loss }];
        let model = state.model();
        out.push(Action::Commit(Commit { version: state.version, contributors, model }));
        if self.config.rounds.is_some_and(|rounds| state.version.0 >= rounds) {
            state.finished = true;
            return out.push(Action::Finish(End::Rounds));
        }
        self.next(out);
    }

    /// A client that sends what would spoil the model gets no more turns.
    fn refuse(&mut self, client: NodeId, what: Strange, out: &mut Actions) {
        out.push(Action::Noticed { from: client, what });
        self.lost(client, out);
    }

    /// The next one goes on with the layers of the last turn that ended.
    fn lost(&mut self, client: NodeId, out: &mut Actions) {
        self.state.lost.insert(client);
        if self.state.client == Some(client) {
            (self.state.last, self.state.job) = (Some(client), None);
            self.next(out);
        }
    }
}

impl Node for Server {
    crate::released_node_methods!();

    fn act(&mut self, _: &Cx, event: Event, out: &mut Actions) {
        if self.state.finished {
            return;
        }
        match event {
            Event::Start => self.next(out),
            Event::Received { from, message }
                if self.state.client == Some(from) && message.head.version == self.state.version =>
            {
                if message.kind == OUTPUTS {
                    self.outputs(from, message, out);
                } else if message.kind == BACK {
                    self.back(from, message, out);
                } else if message.kind == LAYERS {
                    self.turn_over(from, message, out);
                }
            }
            Event::Done { job, outcome: Outcome::Half(made) } if self.state.job == Some(job) => {
                let Some(client) = self.state.client else { return };
                let (own, slope, loss) = match *made {
                    HalfMade::Middle { own, slope, loss } => (own, slope, loss),
                    HalfMade::Refused(what) => return self.refuse(client, what, out),
                    HalfMade::Forward(Activations { values, .. }) => {
                        let head = Head { version: self.state.version, ..Head::default() };
                        return out.send(client, Message::with(RETURN, head, "outputs", Data::Dense(values)));
                    }
                };
                self.state.top = own;
                let head = Head { version: self.state.version, loss, ..Head::default() };
                out.send(client, Message::with(SLOPE, head, "slope", Data::Dense(slope)));
            }
            Event::Down(client) => self.lost(client, out),
            Event::Up(client) => {
                self.state.lost.remove(&client);
                if self.state.client.is_none() {
                    self.next(out);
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
        NodeState::Split(Box::new(SplitState::Server(self.state.clone())))
    }
}
