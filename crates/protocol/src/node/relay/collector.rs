//! Around a server: which of its children add up their updates, and who brings the sum.

use super::ways::Ways;
use super::{BRING, CANNOT_MERGE, HOLDS, MERGED, OWN, PASS, RelayState, SUM, about, child_of};
use crate::node::kinds::{ASSIGN, CANCEL, UPDATE};
use crate::node::{Action, Actions, Cx, Event, Node, NodeState, Purpose};
use hcddl_domain::{Head, Message, NodeId, Span, Time, Token};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Somebody has waited long enough for those to whom it is the best way.
const TIMER: Token = Token(1 << 61);

/// Everything it knows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CollectorState {
    /// Updates that children hold, by child.
    held: BTreeMap<NodeId, Held>,
    /// Children that have a model and have not told of an update since.
    owe: BTreeSet<NodeId>,
    /// Of updates, each of which counts as one byte.
    ways: Ways,
}

/// An update that a child has told of.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Held {
    head: Head,
    since: Time,
    /// Whose updates are in the sum that it holds, besides its own, and in how many parts they came.
    with: Vec<NodeId>,
    parts: u64,
    doing: Doing,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
enum Doing {
    /// It waits to be told what to do with it.
    Waits,
    /// It brings it to the server.
    Brings(Time),
    /// It passes it to that one.
    Passes(NodeId, Time),
    /// It adds up what that one passes.
    Takes(NodeId),
    /// Its update is in the sum that that one holds.
    Is(NodeId),
}

/// See the module.
pub struct Collector {
    inner: Box<dyn Node>,
    state: CollectorState,
}

impl Collector {
    /// Wraps a server.
    #[must_use]
    pub fn new(inner: Box<dyn Node>, state: Option<CollectorState>) -> Self {
        Self { inner, state: state.unwrap_or_default() }
    }

    fn pass_on(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        let mut effects = Actions::default();
        self.inner.act(cx, event, &mut effects);
        for effect in effects.0 {
            if let Action::Send { to, message } = &effect {
                if message.kind == ASSIGN {
                    // The server does not wait for that update any more; it is to have it all the same.
                    self.give_up(*to, out);
                    self.state.owe.insert(*to);
                } else if message.kind == CANCEL {
                    self.state.owe.remove(to);
                }
            }
            out.push(effect);
        }
        self.arrange(cx, out);
    }

    /// Whom those who hold a sum give it to: one of them the server, the others each other, where that is no detour.
    fn arrange(&mut self, cx: &Cx, out: &mut Actions) {
        let waits = |held: &Held| held.doing == Doing::Waits;
        if !self.state.held.values().any(|held| matches!(held.doing, Doing::Brings(_)))
            && let Some(child) = self.bringer(cx, out)
            && let Some(held) = self.state.held.get_mut(&child)
        {
            held.doing = Doing::Brings(cx.now);
            out.send(child, Message::control(BRING, held.head));
        }
        let waiting = self.state.held.iter().filter(|(_, held)| waits(held));
        let home = |child: &NodeId| self.state.ways.expected(*child, cx.me, 1);
        let mut waiting: Vec<(f64, NodeId)> = waiting.map(|(child, _)| (home(child), *child)).collect();
        // Who has the longest way home passes on first.
        waiting.sort_by(|a, b| b.0.total_cmp(&a.0).then(a.1.cmp(&b.1)));
        while !waiting.is_empty() {
            let (own, giver) = waiting.remove(0);
            // Updates for one model are added up; those that come late have another one.
            let base =
                |child: &NodeId| self.state.held.get(child).map(|held| (held.head.base, held.head.root));
            let others = waiting.iter().filter(|(_, child)| base(child) == base(&giver));
            let ways = others.map(|(_, child)| (self.state.ways.expected(giver, *child, 1), *child));
            let nearest = ways.filter(|(way, _)| *way <= own).min_by(|a, b| a.0.total_cmp(&b.0));
            let Some((_, taker)) = nearest else { continue };
            waiting.retain(|(_, child)| *child != taker);
            if let Some(held) = self.state.held.get_mut(&giver) {
                held.doing = Doing::Passes(taker, cx.now);
                out.send(giver, about(PASS, held.head, taker));
            }
            if let Some(held) = self.state.held.get_mut(&taker) {
                held.doing = Doing::Takes(giver);
            }
        }
    }

    /// Who brings its sum now: who has the shortest way, of those who wait for nobody. To whom others had better pass their sums waits for
    /// these, and who had better pass its own to another one waits for that one; neither longer than that saves.
    fn bringer(&self, cx: &Cx, out: &mut Actions) -> Option<NodeId> {
        let home = |child: &NodeId| self.state.ways.expected(*child, cx.me, 1);
        let base = |child: &NodeId| self.state.held.get(child).map(|held| held.head.base);
        let waiting = self.state.held.iter().filter(|(_, held)| held.doing == Doing::Waits);
        let mut ready = Vec::new();
        let mut soonest = f64::INFINITY;
        for (child, held) in waiting {
            let comes = |other: &&NodeId| match self.state.held.get(other) {
                Some(held) => {
                    !matches!(held.doing, Doing::Is(_)) && base(other) == base(child) && *other != child
                }
                None => true,
            };
            let others = self.state.owe.iter().chain(self.state.held.keys()).filter(comes);
            let through = |a: &NodeId, b: &NodeId| home(a) - self.state.ways.expected(*a, *b, 1) - home(b);
            let is_away = |other: &NodeId| {
                matches!(
                    self.state.held.get(other),
                    Some(Held { doing: Doing::Brings(_) | Doing::Passes(..), .. })
                )
            };
            let saves = |other: &NodeId| {
                let own = if is_away(other) { 0.0 } else { through(child, other) };
                own.max(through(other, child))
            };
            let most = others.map(saves).fold(0.0, f64::max);
            let left = most - cx.now.since(held.since).seconds();
            if left > 1e-6 {
                soonest = soonest.min(left)
            } else {
                ready.push((home(child), held.with.len(), *child))
            }
        }
        ready.sort_by(|a, b| a.0.total_cmp(&b.0).then(b.1.cmp(&a.1)).then(a.2.cmp(&b.2)));
        if ready.is_empty() && soonest.is_finite() {
            out.push(Action::SetTimer { after: Span::from_seconds(soonest) + Span(1_000), token: TIMER });
        }
        ready.first().map(|(.., child)| *child)
    }

    /// Who holds the sum that a child's update is in, or goes to.
    fn holder(&self, child: NodeId) -> NodeId {
        match self.state.held.get(&child).map(|held| held.doing) {
            Some(Doing::Is(holder)) => self.holder(holder),
            _ => child,
        }
    }

    /// Gives up the sum that a child's update is in: all others whose updates are in it bring their own.
    fn scatter(&mut self, child: NodeId, out: &mut Actions) {
        let holder = self.holder(child);
        let Some(held) = self.state.held.remove(&holder) else { return };
        if let Doing::Passes(other, _) | Doing::Takes(other) = held.doing
            && let Some(other) = self.state.held.get_mut(&other)
        {
            other.doing = Doing::Waits;
        }
        for member in held.with.into_iter().chain([holder]) {
            let head = self.state.held.remove(&member).map_or(held.head, |held| held.head);
            if member != child {
                out.send(member, Message::control(OWN, head));
            }
        }
    }

    /// The same, and the child itself brings its own as well.
    fn give_up(&mut self, child: NodeId, out: &mut Actions) {
        let Some(head) = self.state.held.get(&child).map(|held| held.head) else { return };
        self.scatter(child, out);
        out.send(child, Message::control(OWN, head));
    }

    /// A child has added up what another one passed to it.
    fn merged(&mut self, cx: &Cx, taker: NodeId, head: &Head, out: &mut Actions) {
        let giver = child_of(head);
        let since = match self.state.held.get(&giver).map(|held| held.doing) {
            Some(Doing::Passes(to, since)) if to == taker => since,
            // It came too late, so this sum is one that nobody wants.
            _ => {
                self.give_up(taker, out);
                return self.arrange(cx, out);
            }
        };
        self.state.ways.took(giver, taker, 1, cx.now.since(since));
        let Some(given) = self.state.held.get_mut(&giver) else { return };
        given.doing = Doing::Is(taker);
        let with = std::mem::take(&mut given.with);
        if let Some(held) = self.state.held.get_mut(&taker) {
            held.with.push(giver);
            held.with.extend(with);
            held.parts += 1;
            held.doing = Doing::Waits;
        }
        self.arrange(cx, out);
    }

    /// A sum has come: each update in it counts as their mean.
    fn sum(&mut self, cx: &Cx, from: NodeId, message: &Message, out: &mut Actions) {
        let Some(held) = self.state.held.get(&from).cloned() else { return };
        let Doing::Brings(since) = held.doing else { return };
        if held.head.detail != message.head.detail {
            return;
        }
        self.state.ways.took(from, cx.me, 1, cx.now.since(since));
        if held.parts != message.head.samples {
            self.give_up(from, out);
            return self.arrange(cx, out);
        }
        let mut members = held.with;
        members.push(from);
        members.sort_unstable();
        for member in members {
            let Some(Held { head, .. }) = self.state.held.remove(&member) else { continue };
            let update = Message { kind: UPDATE, head, ..message.clone() };
            self.pass_on(cx, Event::Received { from: member, message: update }, out);
        }
        self.arrange(cx, out);
    }
}

impl Node for Collector {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        match event {
            Event::Received { from, message } if message.kind == HOLDS => {
                self.scatter(from, out);
                self.state.owe.remove(&from);
                let held = Held {
                    head: message.head,
                    since: cx.now,
                    with: Vec::new(),
                    parts: 0,
                    doing: Doing::Waits,
                };
                self.state.held.insert(from, held);
                self.arrange(cx, out);
            }
            Event::Received { from, message } if message.kind == MERGED => {
                self.merged(cx, from, &message.head, out);
            }
            Event::Received { from, message } if message.kind == CANNOT_MERGE => {
                // It does not reach the other one.
                if matches!(self.state.held.get(&from), Some(Held { doing: Doing::Passes(..), .. })) {
                    self.give_up(from, out);
                    self.arrange(cx, out);
                }
            }
            Event::Received { from, message } if message.kind == SUM => self.sum(cx, from, &message, out),
            Event::Timer(TIMER) => self.arrange(cx, out),
            event => {
                if let Event::Received { from, .. } | Event::Down(from) = &event {
                    self.state.owe.remove(from);
                }
                if let Event::Down(child) = &event {
                    self.scatter(*child, out);
                }
                self.pass_on(cx, event, out);
            }
        }
    }

    fn state(&self, purpose: Purpose) -> NodeState {
        NodeState::Relay(Box::new((RelayState::Collector(self.state.clone()), self.inner.state(purpose))))
    }
}
