//! A user's wrapper around a built-in node. Actions that are no [`Effect`](crate::node::Effect) pass by the wrapper.

use super::effect;
use crate::node::{Action, Actions, Cx, Effects, Event, Node, NodeState, Purpose};
use std::sync::mpsc::{Receiver, Sender, channel};

struct Inner(Box<dyn Node>, Sender<Action>);

impl Node for Inner {
    fn on(&mut self, cx: &Cx, event: Event, out: &mut Effects) {
        let mut actions = Actions::default();
        self.0.act(cx, event, &mut actions);
        for action in actions.0 {
            match effect(action.clone(), cx.me) {
                Some(effect) => out.push(effect),
                // The receiver lives as long as the wrapper does.
                None => drop(self.1.send(action)),
            }
        }
    }

    fn save(&self) -> NodeState {
        self.0.save()
    }
}

struct Outer(Box<dyn Node>, Receiver<Action>);

impl Node for Outer {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        let first = out.0.len();
        self.0.act(cx, event, out);
        out.0.splice(first..first, self.1.try_iter());
    }

    fn state(&self, _: Purpose) -> NodeState {
        self.0.save()
    }
}

#[must_use]
pub fn around(node: Box<dyn Node>, wrap: impl FnOnce(Box<dyn Node>) -> Box<dyn Node>) -> Box<dyn Node> {
    let (sender, receiver) = channel();
    Box::new(Outer(wrap(Box::new(Inner(node, sender))), receiver))
}
