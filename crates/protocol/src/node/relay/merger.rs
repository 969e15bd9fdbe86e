//! Around a child: holds its update back until its server says who gets it, and adds up what siblings pass to it.

use super::{BRING, CANNOT_MERGE, HOLDS, MERGED, OWN, PART, PASS, RelayState, SUM, about, child_of};
use crate::node::kinds::UPDATE;
use crate::node::work::{FoldInput, Work};
use crate::node::{Action, Actions, Cx, Event, Fold, Node, NodeState, Outcome, Purpose};
use crate::policy::fold::{Counting, Sum};
use hcddl_domain::{Data, Head, JobId, Message, NodeId, Params};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Jobs of its own have this bit.
const JOB_BIT: u64 = 1 << 60;

/// Everything it knows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MergerState {
    held: Option<Held>,
    /// Siblings that are lost now: nothing reaches them from here.
    lost: BTreeSet<NodeId>,
    jobs: u64,
}

/// An update that waits for its server's word.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Held {
    own: Message,
    /// The mean of its own and of what siblings have passed, and what it counts.
    mean: Params,
    weight: f64,
    /// Parts that were added.
    parts: u64,
    /// The part that is being added, whose it is, and in which job; others wait.
    adding: Option<(JobId, NodeId, f64)>,
    waiting: Vec<(NodeId, Message)>,
    /// Whom it was passed to.
    passed: Option<NodeId>,
}

/// See the module.
pub struct Merger {
    inner: Box<dyn Node>,
    server: NodeId,
    siblings: Vec<NodeId>,
    /// What its own update counts.
    counting: Counting,
    state: MergerState,
}

impl Merger {
    /// Wraps a child of this server, which has these other ones.
    #[must_use]
    pub fn new(
        inner: Box<dyn Node>,
        server: NodeId,
        siblings: Vec<NodeId>,
        counting: Counting,
        state: Option<MergerState>,
    ) -> Self {
        Self { inner, server, siblings, counting, state: state.unwrap_or_default() }
    }

    fn pass_on(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        let mut effects = Actions::default();
        self.inner.act(cx, event, &mut effects);
        for effect in effects.0 {
            match effect {
                Action::Send { to, message } if to == self.server && message.kind == UPDATE => {
                    self.hold(cx.me, message, out);
                }
                effect => out.push(effect),
            }
        }
    }

    /// Tells the server of an update instead of sending it.
    fn hold(&mut self, me: NodeId, own: Message, out: &mut Actions) {
        let mean = own.params().filter(|_| own.bodies.len() == 1 && own.head.steps > 0).cloned();
        let Some(mean) = mean else {
            self.state.held = None;
            return out.send(self.server, own);
        };
        let weight = self.counting.of(me, own.head.samples) as f64;
        out.send(self.server, Message::control(HOLDS, own.head));
        let (adding, passed, waiting) = (None, None, Vec::new());
        self.state.held = Some(Held { own, mean, weight, parts: 0, adding, waiting, passed });
    }

    /// What the server says to do with an update, if it is that one.
    fn told(&mut self, message: &Message, out: &mut Actions) {
        let head = message.head;
        let is_it = |held: &Held| (held.own.head.detail, held.own.head.base) == (head.detail, head.base);
        let Some(held) = self.state.held.as_mut().filter(|held| is_it(held)) else { return };
        let sum = |kind, held: &Held| {
            let (own, mean) = (held.own.head, held.mean.clone());
            let head = Head { loss: held.weight as f32, samples: held.parts, ..own };
            Message::with(kind, head, "sum", Data::Dense(mean))
        };
        if message.kind == OWN {
            out.send(self.server, held.own.clone());
            self.state.held = None;
        } else if message.kind == BRING {
            out.send(self.server, sum(SUM, held));
        } else {
            let to = child_of(&head);
            if !self.siblings.contains(&to) || self.state.lost.contains(&to) {
                return out.send(self.server, Message::control(CANNOT_MERGE, held.own.head));
            }
            held.passed = Some(to);
            out.send(to, sum(PART, held));
        }
    }

    /// A sibling passes its sum, of updates for the same model.
    fn part(&mut self, from: NodeId, message: Message, out: &mut Actions) {
        let Some(part) = message.params().cloned() else { return };
        let most = self.siblings.len();
        let fits =
            |held: &&mut Held| held.mean.len() == part.len() && held.own.head.base == message.head.base;
        let Some(held) = self.state.held.as_mut().filter(fits) else { return };
        if held.adding.is_some() {
            if held.waiting.len() < most {
                held.waiting.push((from, message));
            }
            return;
        }
        let weight = f64::from(message.head.loss).max(0.0);
        let (all, share) = (held.weight + weight, |weight: f64, all: f64| (weight / all.max(1e-9)) as f32);
        self.state.jobs += 1;
        let job = JobId(JOB_BIT | self.state.jobs);
        held.adding = Some((job, from, weight));
        let inputs = vec![
            FoldInput::new(held.mean.clone(), share(held.weight, all), 1),
            FoldInput::new(part, share(weight, all), 1),
        ];
        let fold = Fold::combination(Arc::new(Sum), inputs, held.mean.clone());
        out.run(job, Work::Fold(Box::new(fold)));
    }

    fn added(&mut self, job: JobId, outcome: Outcome, out: &mut Actions) {
        let Outcome::Folded(folded) = outcome else { return };
        let Some(held) = &mut self.state.held else { return };
        let Some((_, from, weight)) = held.adding.take_if(|(adding, ..)| *adding == job) else { return };
        held.mean = folded.aggregate.unwrap_or(folded.model);
        held.weight += weight;
        held.parts += 1;
        let next = (!held.waiting.is_empty()).then(|| held.waiting.remove(0));
        out.send(self.server, about(MERGED, held.own.head, from));
        if let Some((from, message)) = next {
            self.part(from, message, out);
        }
    }
}

impl Node for Merger {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        match event {
            Event::Received { from, message }
                if from == self.server && [BRING, PASS, OWN].contains(&message.kind) =>
            {
                self.told(&message, out);
            }
            Event::Received { from, message } if message.kind == PART && self.siblings.contains(&from) => {
                self.part(from, message, out);
            }
            Event::Done { job, outcome } if job.0 & JOB_BIT != 0 => self.added(job, outcome, out),
            event => {
                match &event {
                    Event::Down(node) if *node == self.server => self.state.held = None,
                    Event::Down(node) if self.siblings.contains(node) => {
                        self.state.lost.insert(*node);
                        let held = self.state.held.as_ref().filter(|held| held.passed == Some(*node));
                        if let Some(held) = held {
                            out.send(self.server, Message::control(CANNOT_MERGE, held.own.head));
                        }
                    }
                    Event::Up(node) | Event::Reconnected(node) => {
                        self.state.lost.remove(node);
                    }
                    _ => {}
                }
                self.pass_on(cx, event, out);
            }
        }
    }

    fn state(&self, purpose: Purpose) -> NodeState {
        NodeState::Relay(Box::new((RelayState::Merger(self.state.clone()), self.inner.state(purpose))))
    }
}
