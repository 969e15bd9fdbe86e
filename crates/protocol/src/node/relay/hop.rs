//! Around a child: takes its server's models from whoever passes them on, and does so itself.

use super::{AGAIN, CANNOT, GIVE, GOT, RelayState, about, child_of, gift};
use crate::node::kinds::ASSIGN;
use crate::node::{Actions, Cx, Event, Node, NodeState, Purpose};
use hcddl_domain::{Head, Message, NodeId, Version};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Everything it knows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HopState {
    /// The newest model.
    model: Option<Message>,
    /// Whether the server was lost since that came, or a sibling brought it meanwhile: what comes of it is lost.
    void: bool,
    /// Whether the server is lost now.
    alone: bool,
    /// What it has passed on to whom last.
    passed: BTreeMap<NodeId, Head>,
    /// Siblings that are lost now: nothing reaches them from here.
    lost: BTreeSet<NodeId>,
}

/// See the module.
pub struct Hop {
    inner: Box<dyn Node>,
    server: NodeId,
    siblings: Vec<NodeId>,
    state: HopState,
}

impl Hop {
    /// Wraps a child of this server, which has these other ones.
    #[must_use]
    pub fn new(inner: Box<dyn Node>, server: NodeId, siblings: Vec<NodeId>, state: Option<HopState>) -> Self {
        Self { inner, server, siblings, state: state.unwrap_or_default() }
    }

    /// A model has come, from whomever; one that came before, another way, is no news.
    fn came(&mut self, cx: &Cx, from: NodeId, message: Message, out: &mut Actions) {
        let before = self.state.model.as_ref().map(|model| gift(&model.head));
        if before.is_some_and(|before| gift(&message.head) <= before) {
            // The first answer may have got lost with whom it went to.
            return out.send(self.server, about(GOT, message.head, cx.me));
        }
        self.state.model = Some(message.clone());
        self.state.void = self.state.alone && from != self.server;
        out.send(self.server, about(GOT, message.head, cx.me));
        let head = Head { base: Version::default(), ..message.head };
        self.inner.act(cx, Event::Received { from: self.server, message: Message { head, ..message } }, out);
    }

    /// Passes the model on, if it is that one.
    fn pass(&mut self, head: Head, out: &mut Actions) {
        let child = child_of(&head);
        let is_it = |model: &&Message| (model.head.version, model.head.root) == (head.version, head.root);
        match self.state.model.as_ref().filter(is_it) {
            Some(model) if self.siblings.contains(&child) && !self.state.lost.contains(&child) => {
                let own = Head { samples: 0, loss: f32::NAN, ..head };
                out.send(child, Message { head: own, ..model.clone() });
                self.state.passed.insert(child, head);
            }
            _ => out.send(self.server, Message::control(CANNOT, head)),
        }
    }
}

impl Node for Hop {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        match event {
            Event::Received { from, message }
                if message.kind == ASSIGN && (from == self.server || self.siblings.contains(&from)) =>
            {
                self.came(cx, from, message, out);
            }
            Event::Received { from, message } if from == self.server && message.kind == GIVE => {
                self.pass(message.head, out);
            }
            // What is inside knows nobody but the server.
            Event::Down(node) if self.siblings.contains(&node) => {
                self.state.lost.insert(node);
                if let Some(head) = self.state.passed.remove(&node) {
                    out.send(self.server, Message::control(CANNOT, head));
                }
            }
            // A sibling may have passed on a model of the time after a loss before this node heard of that, and gave the model up.
            Event::Down(node) if node == self.server => {
                (self.state.void, self.state.alone) = (true, true);
                self.inner.act(cx, event, out);
            }
            Event::Up(node) if node == self.server => {
                self.state.alone = false;
                if self.state.void {
                    self.inner.act(cx, Event::Down(node), out);
                }
                self.inner.act(cx, event, out);
                if let Some(model) = self.state.model.as_ref().filter(|_| self.state.void) {
                    out.send(self.server, about(AGAIN, model.head, cx.me));
                }
            }
            Event::Up(node) | Event::Reconnected(node) if self.siblings.contains(&node) => {
                self.state.lost.remove(&node);
            }
            event => self.inner.act(cx, event, out),
        }
    }

    fn state(&self, purpose: Purpose) -> NodeState {
        NodeState::Relay(Box::new((RelayState::Hop(self.state.clone()), self.inner.state(purpose))))
    }
}
