//! A server whose clients train at the same time, each with copies of all layers.

use super::{
    Action, Actions, Activations, Commit, Contribution, Cx, Data, End, Event, Half, HalfMade, HalfStep, Head,
    JobId, Jobs, LAYERS, Message, Node, NodeId, NodeState, OUTPUTS, Outcome, Params, Purpose, SLOPE,
    ServerConfig, SplitState, Strange, TURN, Version, Work, joined,
};
use crate::node::work::{Fold, FoldInput};
use crate::policy::fold::FoldRule;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// Everything it knows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TogetherState {
    front: Params,
    top: Params,
    version: Version,
    lost: BTreeSet<NodeId>,
    /// Who takes part in this round.
    clients: BTreeMap<NodeId, Copies>,
    /// Outputs that wait for the server to have time.
    waiting: VecDeque<(NodeId, u64, Activations)>,
    /// Whose step is made.
    working: Option<(JobId, NodeId)>,
    folding: Option<(JobId, Vec<Contribution>)>,
    jobs: Jobs,
    finished: bool,
}

impl TogetherState {
    pub(super) fn model(&self) -> Params {
        joined([&self.front, &self.top])
    }
}

/// A client's copies of the layers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Copies {
    top: Half,
    /// What it has sent at the end: samples, loss and its layers.
    done: Option<(u64, f32, Params)>,
}

/// See the module.
pub struct Together {
    config: ServerConfig,
    /// How the copies become one model.
    rule: Arc<dyn FoldRule>,
    state: TogetherState,
}

impl Together {
    /// A new server with this model, or one that continues.
    #[must_use]
    pub fn new(
        config: ServerConfig,
        rule: Arc<dyn FoldRule>,
        init: &Params,
        state: Option<TogetherState>,
    ) -> Self {
        let state = state.unwrap_or_else(|| TogetherState {
            front: init.part(&(0..config.fronts[0])),
            top: init.part(&(config.fronts[0]..init.len())),
            version: Version(0),
            lost: config.absent.clone(),
            clients: BTreeMap::new(),
            waiting: VecDeque::new(),
            working: None,
            folding: None,
            jobs: Jobs::default(),
            finished: false,
        });
        Self { config, rule, state }
    }

    /// A server that starts again from a durable state: its model and version survive.
    #[must_use]
    pub fn restarted(config: ServerConfig, rule: Arc<dyn FoldRule>, saved: TogetherState) -> Self {
        let lost = config.absent.clone();
        let (clients, waiting, working, folding) = Default::default();
        Self { state: TogetherState { lost, clients, waiting, working, folding, ..saved }, config, rule }
    }

    /// Begins a round with all who are there; without any it waits for one.
    fn begin(&mut self, out: &mut Actions) {
        let state = &mut self.state;
        let here = self.config.clients.iter().filter(|client| !state.lost.contains(client));
        let copies = |client: &NodeId| (*client, Copies { top: Half::new(state.top.clone()), done: None });
        state.clients = here.map(copies).collect();
        state.waiting.clear();
        let head = Head { version: state.version, ..Head::default() };
        for client in state.clients.keys() {
            out.send(*client, Message::with(TURN, head, "layers", Data::Dense(state.front.clone())));
        }
    }

    /// Makes the next step that a client waits for, one at a time.
    fn work(&mut self, out: &mut Actions) {
        let state = &mut self.state;
        while state.working.is_none()
            && let Some((client, cursor, activations)) = state.waiting.pop_front()
        {
            let Some(Copies { top, .. }) = state.clients.get(&client) else { continue };
            let (own, job) = (top.clone(), state.jobs.fresh());
            state.working = Some((job, client));
            out.run(job, Work::Half(Box::new(HalfStep::Middle { own, client, cursor, activations })));
        }
    }

    fn stepped(&mut self, client: NodeId, made: HalfMade, out: &mut Actions) {
        match made {
            HalfMade::Middle { own, slope, loss } => {
                if let Some(copies) = self.state.clients.get_mut(&client) {
                    copies.top = own;
                    let head = Head { version: self.state.version, loss, ..Head::default() };
                    out.send(client, Message::with(SLOPE, head, "slope", Data::Dense(slope)));
                }
            }
            HalfMade::Refused(what) => self.refuse(client, what, out),
            HalfMade::Forward(_) => {}
        }
        self.work(out);
    }

    fn turn_over(&mut self, client: NodeId, message: Message, out: &mut Actions) {
        match super::layers(message, self.state.front.len()) {
            Ok((Head { samples, loss, .. }, layers)) => {
                if let Some(copies) = self.state.clients.get_mut(&client) {
                    copies.done = Some((samples, loss, layers));
                }
                self.combine(out);
            }
            Err(what) => self.refuse(client, what, out),
        }
    }

    /// When everybody has answered, the mean of the copies is the next model, each by its samples.
    fn combine(&mut self, out: &mut Actions) {
        let state = &mut self.state;
        if state.folding.is_some() || state.clients.is_empty() {
            return;
        }
        let answer = |(client, copies): (&NodeId, &Copies)| {
            let (samples, loss, front) = copies.done.as_ref()?;
            let model = joined([front, &copies.top.params]);
            let base = state.version;
            let contribution =
                Contribution { node: *client, base, weight: 1.0, samples: *samples, loss: *loss };
            let counts = self.config.counting.of(*client, *samples);
            Some((FoldInput { counts, ..FoldInput::new(model, 1.0, *samples) }, contribution))
        };
        let answers: Option<Vec<_>> = state.clients.iter().map(answer).collect();
        let Some(answers) = answers else { return };
        let (inputs, contributions) = answers.into_iter().unzip();
        let (job, base) = (state.jobs.fresh(), joined([&state.front, &state.top]));
        state.folding = Some((job, contributions));
        out.run(job, Work::Fold(Box::new(Fold::combination(Arc::clone(&self.rule), inputs, base))));
    }

    fn commit(
        &mut self,
        mut contributors: Vec<Contribution>,
        weights: &[f32],
        model: Params,
        out: &mut Actions,
    ) {
        let state = &mut self.state;
        contributors.iter_mut().zip(weights).for_each(|(part, weight)| part.weight = *weight);
        let front = state.front.len();
        state.front = model.part(&(0..front));
        state.top = model.part(&(front..model.len()));
        state.version = state.version.next();
        out.push(Action::Commit(Commit { version: state.version, contributors, model }));
        if self.config.rounds.is_some_and(|rounds| state.version.0 >= rounds) {
            state.finished = true;
            return out.push(Action::Finish(End::Rounds));
        }
        self.begin(out);
    }

    /// A client that sends what would spoil the model takes no part any more.
    fn refuse(&mut self, client: NodeId, what: Strange, out: &mut Actions) {
        out.push(Action::Noticed { from: client, what });
        self.lost(client, out);
    }

    /// The others go on without it.
    fn lost(&mut self, client: NodeId, out: &mut Actions) {
        self.state.lost.insert(client);
        if self.state.clients.remove(&client).is_some() && self.state.folding.is_none() {
            if self.state.clients.is_empty() { self.begin(out) } else { self.combine(out) }
        }
    }
}

impl Node for Together {
    crate::released_node_methods!();

    fn act(&mut self, _: &Cx, event: Event, out: &mut Actions) {
        if self.state.finished {
            return;
        }
        match event {
            Event::Start => self.begin(out),
            Event::Received { from, message }
                if self.state.clients.contains_key(&from) && message.head.version == self.state.version =>
            {
                if message.kind == OUTPUTS {
                    let came = super::outputs(message);
                    self.state.waiting.extend(came.map(|(cursor, values)| (from, cursor, values)));
                    self.work(out);
                } else if message.kind == LAYERS {
                    self.turn_over(from, message, out);
                }
            }
            Event::Done { job, outcome: Outcome::Half(made) } => {
                if let Some((_, client)) = self.state.working.take_if(|(mine, _)| *mine == job) {
                    self.stepped(client, *made, out);
                }
            }
            Event::Done { job, outcome: Outcome::Folded(folded) } => {
                let contributors = self.state.folding.take_if(|(mine, _)| *mine == job);
                if let (Some((_, contributors)), Some(model)) = (contributors, folded.aggregate) {
                    self.commit(contributors, &folded.weights, model, out);
                }
            }
            Event::Down(client) => self.lost(client, out),
            Event::Up(client) => {
                self.state.lost.remove(&client);
                if self.state.clients.is_empty() && self.state.folding.is_none() {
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
        NodeState::Split(Box::new(SplitState::Together(self.state.clone())))
    }
}
