//! Around the children of several servers: cuts what goes up, puts together what comes down.

use super::{Cut, JOB_BIT, PART_MODEL, PART_UPDATE, PartsState, gift};
use crate::node::kinds::{ASSIGN, CANCEL, UPDATE};
use crate::node::{Action, Actions, Cx, Event, Node, NodeState, Outcome, Purpose, Work};
use hcddl_domain::{Body, Data, Head, JobId, Message, NodeId, Params, Progress, Version};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// What it is told once.
#[derive(Clone, Debug)]
pub struct ChildConfig {
    /// Who holds what.
    pub cut: Arc<Cut>,
    /// The servers, in the order of their parts; what is inside knows the first one.
    pub servers: Vec<NodeId>,
    /// Codecs of the updates for each server: indices into the plan's codecs.
    pub codecs_up: Option<Vec<u16>>,
    /// Codecs of the models of each.
    pub codecs_down: Option<Vec<u16>>,
}

/// Everything it knows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ChildState {
    /// The newest part of each server that is not in a whole model yet, decoded.
    came: BTreeMap<NodeId, Message>,
    /// The last gift that was whole.
    whole: (u32, u64),
    decoding: BTreeMap<JobId, (NodeId, Message)>,
    encoding: BTreeMap<JobId, (NodeId, Message)>,
    /// Error feedback of the codecs.
    residuals: BTreeMap<NodeId, Params>,
    /// Updates sent: numbers them.
    sent: u64,
    jobs: u64,
}

impl ChildState {
    pub(super) fn after_restart(self) -> Self {
        Self { residuals: self.residuals, ..Self::default() }
    }
}

/// See the module.
pub struct Divided {
    inner: Box<dyn Node>,
    config: ChildConfig,
    state: ChildState,
}

impl Divided {
    /// Wraps a worker or a local server that uses no codec towards its parent.
    #[must_use]
    pub fn new(inner: Box<dyn Node>, config: ChildConfig, state: Option<ChildState>) -> Self {
        Self { inner, config, state: state.unwrap_or_default() }
    }

    fn place(&self, server: NodeId) -> Option<usize> {
        self.config.servers.iter().position(|known| *known == server)
    }

    fn job(&mut self) -> JobId {
        self.state.jobs += 1;
        JobId(JOB_BIT | self.state.jobs)
    }

    fn pass_on(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        let mut effects = Actions::default();
        self.inner.act(cx, event, &mut effects);
        for effect in effects.0 {
            match effect {
                Action::Send { to, message } if to == self.config.servers[0] && message.kind == UPDATE => {
                    self.divide(&message, out);
                }
                other => out.push(other),
            }
        }
    }

    /// Sends each server its part of an update.
    fn divide(&mut self, update: &Message, out: &mut Actions) {
        self.state.sent += 1;
        let head = Head { root: Version(self.state.sent), ..update.head };
        for (place, server) in self.config.servers.clone().into_iter().enumerate() {
            let part = |body: &Body| {
                let data = match &body.data {
                    Data::Dense(whole) => Data::Dense(self.config.cut.part(place, whole)),
                    Data::Coded(coded) => Data::Coded(coded.clone()),
                };
                Body { name: body.name.clone(), data }
            };
            let bodies = update.bodies.iter().map(part).collect();
            let kind = if place == 0 { UPDATE } else { PART_UPDATE };
            self.send(server, place, Message { kind, head, bodies, ..update.clone() }, out);
        }
    }

    /// Codes the first tensor of a message, if there is a codec, and sends it.
    fn send(&mut self, server: NodeId, place: usize, message: Message, out: &mut Actions) {
        let codec = self.config.codecs_up.as_ref().map(|codecs| codecs[place]);
        // A void update is not coded: what its codec has held back must not get lost with it.
        match (codec.filter(|_| message.head.steps > 0), message.params().cloned()) {
            (Some(codec), Some(tensor)) => {
                let job = self.job();
                let residual = self.state.residuals.get(&server).cloned();
                let counter = Progress::from(message.head.detail).clock;
                self.state.encoding.insert(job, (server, message));
                out.run(job, Work::Encode { tensor, residual, codec, counter });
            }
            _ => out.send(server, message),
        }
    }

    /// A part has come, decoded or not.
    fn came(&mut self, cx: &Cx, (server, place): (NodeId, usize), message: Message, out: &mut Actions) {
        // A server that was lost gives again what may have been got.
        let before = self.state.came.get(&server).map_or(self.state.whole, |part| gift(&part.head));
        if gift(&message.head) <= before.max(self.state.whole) {
            return;
        }
        // Only the newest of each server counts.
        self.state.decoding.retain(|_, (from, _)| *from != server);
        let codec = self.config.codecs_down.as_ref().map(|codecs| codecs[place]);
        match (codec, message.bodies.first().map(|body| &body.data)) {
            (Some(codec), Some(data @ Data::Coded(_))) => {
                let (job, data) = (self.job(), data.clone());
                self.state.decoding.insert(job, (server, message));
                out.run(job, Work::Decode { data, codec });
            }
            _ => self.has(cx, server, message, out),
        }
    }

    /// A part is there; if it was the last one that was missing, so is a model.
    fn has(&mut self, cx: &Cx, server: NodeId, message: Message, out: &mut Actions) {
        let gift = gift(&message.head);
        self.state.came.insert(server, message);
        let belongs = |server: &NodeId| {
            self.state.came.get(server).filter(|message| super::gift(&message.head) == gift)
        };
        let parts: Option<Vec<&Message>> = self.config.servers.iter().map(belongs).collect();
        let Some(parts) = parts else { return };
        let dense = |message: &&Message| match message.params() {
            Some(part) => part.clone(),
            // Refused by its length.
            None => Params::absent(usize::MAX),
        };
        let dense: Vec<Params> = parts.iter().map(dense).collect();
        let data = Data::Dense(self.config.cut.whole(&dense.iter().collect::<Vec<_>>()));
        let mut message = parts[0].clone();
        message.head.base = Version::default();
        message.bodies.iter_mut().take(1).for_each(|body| body.data = data.clone());
        self.state.came.clear();
        self.state.whole = gift;
        let from = self.config.servers[0];
        self.pass_on(cx, Event::Received { from, message }, out);
    }

    fn done(&mut self, cx: &Cx, job: JobId, outcome: Outcome, out: &mut Actions) {
        match outcome {
            Outcome::Decoded(part) => {
                let Some((server, mut message)) = self.state.decoding.remove(&job) else { return };
                message.bodies[0].data = Data::Dense(part);
                self.has(cx, server, message, out);
            }
            Outcome::Encoded { data, residual } => {
                let Some((server, mut message)) = self.state.encoding.remove(&job) else { return };
                message.bodies[0].data = data;
                self.state.residuals.extend(residual.map(|residual| (server, residual)));
                out.send(server, message);
            }
            _ => {}
        }
    }
}

impl Node for Divided {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        let lead = self.config.servers[0];
        match event {
            Event::Received { from, message } if message.kind == ASSIGN || message.kind == PART_MODEL => {
                if let Some(place) = self.place(from) {
                    self.came(cx, (from, place), message, out);
                }
            }
            // The first server decides, also about who is there.
            Event::Up(node) | Event::Down(node) | Event::Reconnected(node)
                if node != lead && self.place(node).is_some() => {}
            Event::Done { job, outcome } if job.0 & JOB_BIT != 0 => self.done(cx, job, outcome, out),
            event => {
                match &event {
                    // Others may have given their parts of its next life's first model before this was heard.
                    Event::Down(node) if *node == lead => {
                        self.state.came.remove(&lead);
                        self.state.decoding.retain(|_, (from, _)| *from != lead);
                    }
                    Event::Received { message, .. } if message.kind == CANCEL => {
                        let cancelled = message.head.version;
                        self.state.came.retain(|_, part| part.head.version > cancelled);
                    }
                    _ => {}
                }
                self.pass_on(cx, event, out);
            }
        }
    }

    fn state(&self, purpose: Purpose) -> NodeState {
        NodeState::Parts(Box::new((PartsState::Child(self.state.clone()), self.inner.state(purpose))))
    }
}
