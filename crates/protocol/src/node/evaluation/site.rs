//! A worker's part: it evaluates one model after another, beside its training.

use super::message::{Request, coded};
use super::{Evaluate, EvaluationState, OWN};
use crate::node::{Action, Actions, Cx, Event, Node, NodeState, Outcome, Purpose};
use hcddl_domain::digest::of_values;
use hcddl_domain::{Coded, JobId, NodeId, Version};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// More than any root waits for at once.
const REQUESTS_MAX: usize = 40;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct SiteState {
    /// The first is being computed.
    queue: VecDeque<Request>,
    jobs: u64,
    /// The latest noisy answers, by the version and digest of their model.
    answers: VecDeque<((Version, u64), Option<Coded>)>,
}

pub struct EvaluatingSite {
    inner: Box<dyn Node>,
    parent: NodeId,
    /// A request is repeated after a failure, and the same answer costs no more privacy.
    repeats_answers: bool,
    state: SiteState,
}

impl EvaluatingSite {
    #[must_use]
    pub fn new(
        inner: Box<dyn Node>,
        parent: NodeId,
        repeats_answers: bool,
        state: Option<EvaluationState>,
    ) -> Self {
        Self { inner, parent, repeats_answers, state: state.unwrap_or_default().site }
    }

    fn key(&self, request: &Request) -> Option<(Version, u64)> {
        let values = request.model.as_ref()?.values().filter(|_| self.repeats_answers)?;
        Some((request.id.version, of_values(values).0 as u64))
    }

    fn enqueue(&mut self, cx: &Cx, request: Request, out: &mut Actions) {
        let queue = &mut self.state.queue;
        if queue.iter().any(|known| known.id == request.id) {
            return;
        }
        queue.push_back(request);
        if queue.len() == 1 {
            self.start_next(cx, out);
        } else if queue.len() > REQUESTS_MAX {
            queue.remove(1);
        }
    }

    fn start_next(&mut self, cx: &Cx, out: &mut Actions) {
        while let Some(request) = self.state.queue.front() {
            let key = self.key(request);
            let Some((_, answer)) = self.state.answers.iter().find(|(known, _)| Some(*known) == key) else {
                self.state.jobs += 1;
                let request = Evaluate {
                    version: request.id.version,
                    is_baseline: request.id.is_baseline,
                    model: request.model.clone(),
                };
                return out.push(Action::Evaluate { job: JobId(OWN | self.state.jobs), request });
            };
            out.send(self.parent, request.id.result(cx.me, answer.clone()));
            self.state.queue.pop_front();
        }
    }

    fn answer(&mut self, cx: &Cx, report: Option<Coded>, out: &mut Actions) {
        let Some(request) = self.state.queue.pop_front() else { return };
        self.state.answers.extend(self.key(&request).map(|key| (key, report.clone())));
        if self.state.answers.len() > REQUESTS_MAX {
            self.state.answers.pop_front();
        }
        out.send(self.parent, request.id.result(cx.me, report));
        self.start_next(cx, out);
    }
}

impl Node for EvaluatingSite {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        match event {
            Event::Received { from, message } if from == self.parent => {
                let (request, rest) = Request::split(message);
                if let Some(message) = rest {
                    self.inner.act(cx, Event::Received { from, message }, out);
                }
                if let Some(request) = request {
                    self.enqueue(cx, request, out);
                }
            }
            Event::Done { job, outcome: Outcome::Encoded { data, .. } } if job.0 == OWN | self.state.jobs => {
                self.answer(cx, coded(data), out);
            }
            event => self.inner.act(cx, event, out),
        }
    }

    fn state(&self, purpose: Purpose) -> NodeState {
        EvaluationState { site: self.state.clone(), ..EvaluationState::default() }
            .around(self.inner.state(purpose))
    }
}
