//! What a local server does for its uplink: it adopts the parent's models, and begins a round only when it has one to hand out.

use super::Server;
use crate::node::uplink::{self, Below, Uplink};
use crate::node::{Actions, Cx};
use crate::policy::PolicyEvent;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{Message, Params, Task, Version};

impl Server {
    pub(super) fn children_wait(&self) -> bool {
        self.uplink.as_ref().is_some_and(Uplink::children_wait)
    }

    /// Keeps an event from the policy while the children wait for the parent. The timers that it sets for a round, and the times
    /// that it measures from its replies, then begin when the children get their model.
    pub(super) fn postpones(&mut self, event: PolicyEvent) -> bool {
        let postpones = self.children_wait() && !self.config.behaviour.has(Legacy::AdoptionsAreVersions);
        self.state.postponed = postpones.then_some(event);
        postpones
    }

    pub(super) fn heard_parent(&mut self, cx: &Cx, message: Message, out: &mut Actions) {
        let was_postponing = self.state.postponed.is_some();
        if message.kind == crate::node::kinds::ASSIGN {
            if self.config.passes_steps {
                self.state.parent_steps = message.head.steps;
                self.state.parent_part = Task::from(message.head.detail).part;
            }
            if let Some(algorithm) = self.algorithm.reporting() {
                algorithm.state.arriving = message.clone().open().2;
            }
        }
        self.tell_uplink(cx, uplink::Input::Heard(message), out);
        if was_postponing || self.algorithm.config.keeps_reports {
            self.pump(cx, out);
        }
    }

    /// Tells the uplink something, if there is one, and does what it answers.
    pub(super) fn tell_uplink(&mut self, cx: &Cx, input: uplink::Input<'_>, out: &mut Actions) {
        let Some(uplink) = &mut self.uplink else { return };
        let state = &mut self.state;
        let children = &state.children;
        let below = Below {
            model: &state.model,
            is_untouched: state.version == Version(0) && state.parent_models == 0,
            is_folding: state.folding.is_some(),
            clock: &|| children.slowest_clock(),
            jobs: &mut state.jobs,
        };
        match uplink.on(input, below, out) {
            uplink::Answer::Nothing => {}
            uplink::Answer::Fail(reason) => self.finish(reason, out),
            uplink::Answer::Adopt { model, waiting } => {
                self.adopt(model);
                self.adopt_values();
                for (child, assignment) in waiting {
                    self.grant(child, assignment, out);
                }
                match self.state.postponed.take() {
                    None => {}
                    Some(PolicyEvent::Folded) => self.tell_commit(cx, out),
                    Some(event) => self.tell(cx, event.into(), out),
                }
                self.tell_uplink(cx, uplink::Input::Adopted, out);
            }
        }
    }

    /// The version stays, so that staleness counts commits here as it does at a root.
    fn adopt(&mut self, model: Params) {
        let state = &mut self.state;
        state.model = model;
        state.parent_models += 1;
        self.policy.count_parent_models(state.parent_models);
        if self.config.behaviour.has(Legacy::AdoptionsAreVersions) {
            // A whole period, so that no fragment of the model misses its turn.
            let turns = self.config.method.as_ref().map_or(1, |method| method.period(state.model.len()));
            state.version = Version(state.version.0 + turns);
        } else {
            (state.encoded, state.is_encoding_outdated) = (None, state.encoding.is_some());
        }
    }
}
