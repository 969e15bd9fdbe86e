//! The wrapper of a server: it separates the events of evaluations from those of training.

use super::message::{RESULT, Request, read_result};
use super::relay::{Relay, RelayState, TICK};
use super::root::{JUDGED, Root, RootConfig, RootState};
use super::{EvaluationState, OWN};
use crate::node::kinds::UPDATE;
use crate::node::{Actions, Cx, Event, Node, NodeState, Purpose};
use hcddl_domain::{NodeId, Params, Time, Token, Version};
use std::collections::{BTreeMap, BTreeSet};

/// Wakes a dormant root. As a timer it is in the order log, so a replay knows which incarnations evaluated.
pub const ENABLE: Token = Token(OWN | 2);

/// A server's place in the tree.
#[derive(Clone, Debug)]
pub struct Routes {
    pub parent: Option<NodeId>,
    /// The child that leads to each site below it.
    pub sites: BTreeMap<NodeId, NodeId>,
    /// The number of sites in the whole tree.
    pub all_sites: u64,
}

pub struct EvaluatingServer {
    inner: Box<dyn Node>,
    relay: Relay,
    root: Option<Root>,
}

impl EvaluationState {
    /// Replaces a model wherever it is held. Checkpoints leave out copies of the server's own.
    fn replace_model(&mut self, from: &Params, to: &Params) {
        let asked = self.relay.open.iter_mut().filter_map(|open| open.request.model.as_mut());
        let all = asked.chain(self.root.unevaluated.as_mut().map(|(_, model)| model));
        all.filter(|model| *model == from).for_each(|model| *model = to.clone());
    }
}

impl EvaluatingServer {
    /// A server that continues from a state. Any other needs [`Self::starting`] too.
    #[must_use]
    pub fn new(
        inner: Box<dyn Node>,
        routes: Routes,
        root: Option<RootConfig>,
        saved: Option<EvaluationState>,
    ) -> Self {
        let (wrapped, is_new) = (inner.state(Purpose::Inspection), saved.is_none());
        let mut state = saved.unwrap_or_default();
        if let Some(model) = wrapped.model() {
            state.replace_model(&Params::absent(0), &model);
        }
        if let Some(config) = root.as_ref().filter(|_| is_new) {
            state.root.unevaluated = match wrapped.version() {
                Some(Version(0)) | None => Some((Version(0), config.init.clone())),
                version => version.zip(wrapped.model()),
            };
        }
        Self {
            inner,
            relay: Relay { routes, state: state.relay },
            root: root.map(|config| Root { config, state: state.root }),
        }
    }

    /// Begins an incarnation without the nodes that are `down`. A root asks again about what was unfinished.
    #[must_use]
    pub fn starting(mut self, down: &BTreeSet<NodeId>) -> Self {
        let RelayState { open, .. } = std::mem::take(&mut self.relay.state);
        let absent = self.relay.routes.sites.values().filter(|child| down.contains(child));
        self.relay.state.lost = absent.map(|child| (*child, Time::ZERO)).collect();
        if let Some(Root { state, .. }) = &mut self.root {
            state.inherited.get_or_insert(open);
            state.is_being_judged = false;
            state.held.clear();
        }
        self
    }

    /// Gives an event to the wrapped node, and sends a request of the parent along with its effects.
    fn pass(&mut self, cx: &Cx, event: Option<Event>, request: Option<Request>, out: &mut Actions) {
        let mut effects = Actions::default();
        match (event, &mut self.root) {
            (Some(event), Some(Root { state: state @ RootState { ending: Some(_), .. }, .. })) => {
                state.unread_updates +=
                    u64::from(matches!(event, Event::Received { message, .. } if message.kind == UPDATE));
            }
            (Some(event), _) => self.inner.act(cx, event, &mut effects),
            (None, _) => {}
        }
        self.relay.serve_pulls(&mut effects);
        if let Some(request) = request {
            self.relay.ask(cx.now, request, &mut effects);
        }
        if let Some(root) = &mut self.root {
            root.begin(cx, &mut self.relay, &mut effects);
            root.watch(cx, &mut self.relay, &mut effects);
        }
        out.0.append(&mut effects.0);
    }

    fn route(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        match event {
            Event::Down(node) => self.relay.lost(node, cx.now),
            Event::Up(node) => self.relay.returned(node, out),
            _ => {}
        }
        match (event, &mut self.root) {
            (Event::Received { from, message }, _) if message.kind == RESULT => {
                self.relay.answered(from, read_result(message), out);
            }
            (Event::Received { from, message }, _) if Some(from) == self.relay.routes.parent => {
                let (request, rest) = Request::split(message);
                self.pass(cx, rest.map(|message| Event::Received { from, message }), request, out);
            }
            (Event::Timer(TICK), _) => self.relay.tick(cx.now, out),
            (Event::Timer(JUDGED), Some(root)) => root.state.is_being_judged = false,
            (Event::Stop(reason), Some(root)) if reason.is_complete() => {
                root.begin(cx, &mut self.relay, out);
                root.end_training(cx, reason, &mut self.relay, out);
            }
            (event @ Event::Done { .. }, Some(root)) if root.config.schedule.never_skips => {
                root.state.held.push_back(event)
            }
            (event, _) => self.pass(cx, Some(event), None, out),
        }
    }
}

impl Node for EvaluatingServer {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        match (&mut self.root, event) {
            (Some(root), Event::Timer(ENABLE)) => return root.config.is_dormant = false,
            (Some(root), event) if root.config.is_dormant => return self.inner.act(cx, event, out),
            (_, event) => self.route(cx, event, out),
        }
        while let Some(root) = &mut self.root {
            root.advance(cx, &mut self.relay, out);
            if root.state.held.is_empty() || root.state.ending.is_some() || root.is_full(&self.relay) {
                return;
            }
            let event = root.state.held.pop_front();
            self.pass(cx, event, None, out);
        }
    }

    fn state(&self, purpose: Purpose) -> NodeState {
        let inner = self.inner.state(purpose);
        let root = match &self.root {
            Some(root) if root.config.is_dormant => return inner,
            root => root.as_ref().map(|root| root.state.clone()).unwrap_or_default(),
        };
        let mut state =
            EvaluationState { relay: self.relay.state.clone(), root, ..EvaluationState::default() };
        if let Some(model) = inner.model() {
            state.replace_model(&model, &Params::absent(0));
        }
        state.around(inner)
    }
}
