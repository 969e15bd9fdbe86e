//! Around a server: who gets its model next, and from whom.

use super::ways::Ways;
use super::{AGAIN, CANNOT, GIVE, GOT, RelayState, about, child_of, gift};
use crate::node::kinds::ASSIGN;
use crate::node::{Action, Actions, Cx, Event, Node, NodeState, Purpose};
use hcddl_domain::{Head, Message, NodeId, Time, Version};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Everything it knows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SourceState {
    /// Models given so far: numbers them.
    gifts: u64,
    /// Which model is handed out: version, that of the root, bytes.
    model: (Version, Version, u64),
    /// Children that have it.
    has: BTreeSet<NodeId>,
    /// Who waits for it.
    wanting: BTreeMap<NodeId, Message>,
    /// Who is being given a model.
    under_way: BTreeMap<NodeId, Gift>,
    /// The newest gift to each child.
    newest: BTreeMap<NodeId, (u32, u64)>,
    ways: Ways,
}

/// A model on its way to a child.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Gift {
    by: NodeId,
    since: Time,
    message: Message,
}

/// See the module.
pub struct Source {
    inner: Box<dyn Node>,
    state: SourceState,
}

impl Source {
    /// Wraps a server.
    #[must_use]
    pub fn new(inner: Box<dyn Node>, state: Option<SourceState>) -> Self {
        Self { inner, state: state.unwrap_or_default() }
    }

    fn pass_on(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        let mut effects = Actions::default();
        self.inner.act(cx, event, &mut effects);
        for effect in effects.0 {
            match effect {
                Action::Send { to, message } if message.kind == ASSIGN => self.want(cx, to, message, out),
                effect => out.push(effect),
            }
        }
        self.hand_out(cx, out);
    }

    /// A child is to get a model.
    fn want(&mut self, cx: &Cx, child: NodeId, mut message: Message, out: &mut Actions) {
        self.state.gifts += 1;
        message.head.base = Version(self.state.gifts);
        self.state.newest.insert(child, gift(&message.head));
        let model = (message.head.version, message.head.root, message.bytes());
        if self.state.model != model {
            // Who still waits for an older one gets it at once.
            for (child, message) in std::mem::take(&mut self.state.wanting) {
                self.give(cx, cx.me, child, message, out);
            }
            self.state.model = model;
            self.state.has.clear();
        }
        self.state.wanting.insert(child, message);
    }

    /// Lets everybody who has the model and nothing to do give it to somebody.
    fn hand_out(&mut self, cx: &Cx, out: &mut Actions) {
        while let Some((giver, child)) = self.next(cx) {
            let message = self.state.wanting.remove(&child).expect("one of those who wait");
            self.give(cx, giver, child, message, out);
        }
    }

    /// Who gives whom the model now: of those children that get it soonest from somebody who has nothing else to do, the one on which the
    /// last of the others depends.
    fn next(&self, cx: &Cx) -> Option<(NodeId, NodeId)> {
        if self.state.wanting.is_empty() {
            return None;
        }
        let routes = self.routes(cx);
        // When the last child has the model that gets it through this one.
        let mut last: BTreeMap<NodeId, f64> = BTreeMap::new();
        for (child, (end, _)) in &routes {
            let mut at = *child;
            while let Some((_, Some(giver))) = routes.get(&at) {
                let latest = last.entry(at).or_insert(0.0);
                *latest = latest.max(*end);
                at = *giver;
            }
        }
        let has = |giver: &NodeId| {
            *giver == cx.me || self.state.has.contains(giver) && !self.state.wanting.contains_key(giver)
        };
        let ready = self.state.wanting.keys().filter_map(|child| {
            let giver = routes[child].1.filter(|giver| has(giver) && self.busy(cx, *giver).is_none())?;
            Some((giver, *child))
        });
        ready.reduce(|a, b| if last[&b.1] > last[&a.1] { b } else { a })
    }

    /// How long somebody will still be giving, if at all.
    fn busy(&self, cx: &Cx, giver: NodeId) -> Option<f64> {
        let gifts = self.state.under_way.iter().filter(|(_, gift)| gift.by == giver);
        gifts.map(|(child, gift)| self.left(cx, *child, gift)).reduce(f64::max)
    }

    /// How long a gift will still be on its way.
    fn left(&self, cx: &Cx, child: NodeId, gift: &Gift) -> f64 {
        let expected = self.state.ways.expected(gift.by, child, gift.message.bytes());
        (expected - cx.now.since(gift.since).seconds()).max(0.0)
    }

    /// When each child can have the model, and from whom: the shortest ways from all who have it, by Dijkstra's algorithm. Who is getting
    /// it now can pass it on, too.
    fn routes(&self, cx: &Cx) -> BTreeMap<NodeId, (f64, Option<NodeId>)> {
        let bytes = self.state.model.2;
        let has = std::iter::once(cx.me).chain(self.state.has.iter().copied());
        let has = has.map(|node| (node, (self.busy(cx, node).unwrap_or_default(), None)));
        let gets =
            self.state.under_way.iter().map(|(child, gift)| (*child, (self.left(cx, *child, gift), None)));
        let wants = self.state.wanting.keys().map(|child| (*child, (f64::INFINITY, None)));
        let mut open: BTreeMap<NodeId, (f64, Option<NodeId>)> = has.chain(gets).chain(wants).collect();
        let mut routes = BTreeMap::new();
        while let Some(next) =
            open.keys().copied().min_by(|a, b| open[a].0.total_cmp(&open[b].0).then(a.cmp(b)))
        {
            let Some((end, giver)) = open.remove(&next) else { break };
            routes.insert(next, (end, giver));
            for (child, route) in &mut open {
                let through = end + self.state.ways.expected(next, *child, bytes);
                if through < route.0 && self.state.wanting.contains_key(child) {
                    *route = (through, Some(next));
                }
            }
        }
        routes
    }

    fn give(&mut self, cx: &Cx, by: NodeId, child: NodeId, message: Message, out: &mut Actions) {
        match by == cx.me {
            true => out.send(child, message.clone()),
            false => out.send(by, about(GIVE, message.head, child)),
        }
        self.state.under_way.insert(child, Gift { by, since: cx.now, message });
    }

    /// A model has come to a child.
    fn got(&mut self, cx: &Cx, child: NodeId, head: &Head, out: &mut Actions) {
        let is_it = |given: &&Gift| gift(&given.message.head) == gift(head);
        let Some(given) = self.state.under_way.get(&child).filter(is_it).cloned() else { return };
        self.state.under_way.remove(&child);
        self.state.ways.took(given.by, child, given.message.bytes(), cx.now.since(given.since));
        let Head { version, root, .. } = given.message.head;
        if self.state.model == (version, root, given.message.bytes()) {
            self.state.has.insert(child);
        }
        self.hand_out(cx, out);
    }

    /// A child cannot pass a model on: the server does.
    fn instead(&mut self, cx: &Cx, giver: NodeId, head: &Head, out: &mut Actions) {
        let child = child_of(head);
        let is_it = |given: &&Gift| given.by == giver && gift(&given.message.head) == gift(head);
        let Some(given) = self.state.under_way.get(&child).filter(is_it).cloned() else { return };
        self.state.ways.failed(giver, child);
        self.give(cx, cx.me, child, given.message, out);
    }

    /// What a lost child was to pass on comes from the server.
    fn lost(&mut self, cx: &Cx, child: NodeId, out: &mut Actions) {
        self.state.wanting.remove(&child);
        self.state.under_way.remove(&child);
        self.state.has.remove(&child);
        let left: Vec<(NodeId, Gift)> = self
            .state
            .under_way
            .iter()
            .filter(|(_, gift)| gift.by == child)
            .map(|(to, gift)| (*to, gift.clone()))
            .collect();
        for (to, Gift { message, .. }) in left {
            self.give(cx, cx.me, to, message, out);
        }
    }
}

impl Node for Source {
    crate::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        match event {
            Event::Received { from, message } if message.kind == GOT => {
                self.got(cx, from, &message.head, out)
            }
            Event::Received { from, message } if message.kind == CANNOT => {
                self.instead(cx, from, &message.head, out);
            }
            Event::Received { from, message } if message.kind == AGAIN => {
                // What it has done with that model is lost: as if it had been lost itself.
                if self.state.newest.get(&from) == Some(&gift(&message.head)) {
                    self.lost(cx, from, out);
                    self.pass_on(cx, Event::Down(from), out);
                    self.pass_on(cx, Event::Up(from), out);
                }
            }
            event => {
                if let Event::Down(child) = &event {
                    self.lost(cx, *child, out);
                }
                self.pass_on(cx, event, out);
            }
        }
    }

    fn state(&self, purpose: Purpose) -> NodeState {
        NodeState::Relay(Box::new((RelayState::Source(self.state.clone()), self.inner.state(purpose))))
    }
}
