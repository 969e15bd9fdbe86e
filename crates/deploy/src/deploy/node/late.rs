//! Injected and emulated delays at a deployed node: what it receives waits here, in the order of its lane, and is told to the node
//! later. The order log then has the later moment, so an execution again needs nothing of this.
//!
//! A receiver can make a message later, not earlier, and does not know how long it was on its way: `scale` and
//! `replace` count from the mean latency that the scenario gives this link, unless that is emulated too.

use crate::transport::links::Input;
use hcddl_cluster::net::PortId;
use hcddl_cluster::net::transfer::wire_bytes;
use hcddl_domain::{Lane, Message, NodeId, Span, Time};
use hcddl_plan::plan::Plan;
use hcddl_plan::plan::route::Route;
use hcddl_runtime::run::rules::{Chain, Sending};
use hcddl_runtime::run::trace::Delay;
use std::collections::{BTreeMap, BTreeSet};

/// See the module.
pub(super) struct Late<'a> {
    plan: &'a Plan,
    me: NodeId,
    /// When the last message of each lane is told: lanes keep their order.
    last: BTreeMap<(NodeId, Lane), Time>,
    /// By the moment when they are told, then as they came.
    waiting: BTreeMap<(Time, u64), (NodeId, Input)>,
    received: u64,
    /// If the run is traced, those of the messages that were not told yet, by sender and ordinal.
    pub delays: Option<BTreeMap<(NodeId, u64), Delay>>,
    /// When each emulated port has carried all that this node has received.
    free: BTreeMap<(PortId, Lane), Time>,
}

impl<'a> Late<'a> {
    pub fn new(plan: &'a Plan, me: NodeId) -> Self {
        Self {
            plan,
            me,
            last: BTreeMap::new(),
            waiting: BTreeMap::new(),
            received: 0,
            delays: hcddl_protocol::node::trace::is_on().then(BTreeMap::new),
            free: BTreeMap::new(),
        }
    }

    /// When a message that is here now is to be told; `None` for at once.
    pub fn until(
        &mut self,
        now: Time,
        from: NodeId,
        ordinal: u64,
        message: &Message,
        rules: &mut Chain<'_>,
    ) -> Option<Time> {
        let emulates = self.plan.extension().emulates_network;
        if !emulates && !rules.injects() {
            return None;
        }
        // Within a host nothing is delayed, as in a simulation.
        let route = self.plan.route(from, self.me)?;
        let (due, delay) = if emulates {
            let sending = Sending {
                now,
                from,
                to: self.me,
                number: ordinal,
                message,
                link: route.index,
                chances: (0.0, 0.0),
            };
            let (end, transfer) = self.transferred(now, &route, message);
            (end + rules.emulated(&sending), rules.last_delay(now, transfer))
        } else {
            let usual = route.link.latency.mean().unwrap_or_default();
            let added = rules.arrived(now, from, self.me, ordinal, usual).0.saturating_sub(usual.0);
            (now + Span(added), Delay { since: now, link: None, injection: added as i64 })
        };
        if let Some(delays) = &mut self.delays {
            delays.insert((from, ordinal), delay);
        }
        let lane = (from, message.lane());
        let before = self.last.get(&lane).copied().unwrap_or(Time::ZERO);
        let at = due.max(before);
        self.last.insert(lane, at);
        (at > now).then_some(at)
    }

    /// When the last byte would have passed every port, behind the earlier transfers to this node, and how long it takes alone.
    fn transferred(&mut self, now: Time, route: &Route<'_>, message: &Message) -> (Time, Span) {
        let bytes = wire_bytes(message.bytes(), route.link.efficiency) as f64;
        let mut end = now + Span::from_seconds(bytes / route.link.rate_max);
        let mut alone = end.since(now);
        // Both ends in one WiFi cell are the same port.
        for port in BTreeSet::from_iter(route.way().copied()) {
            let rate = self.plan.network.ports[port.0 as usize].bytes_per_second;
            let takes = Span::from_seconds(bytes * route.airtime * route.load(port) / rate);
            // Control messages pass the tensors.
            let free = self.free.entry((port, message.lane())).or_default();
            *free = now.max(*free) + takes;
            (end, alone) = (end.max(*free), alone.max(takes));
        }
        (end, alone)
    }

    /// Keeps an input until its moment.
    pub fn keep(&mut self, at: Time, from: NodeId, input: Input) {
        self.received += 1;
        self.waiting.insert((at, self.received), (from, input));
    }

    /// The moment of the first one.
    pub fn next(&self) -> Option<Time> {
        self.waiting.keys().next().map(|(at, _)| *at)
    }

    /// The first one, when its moment has come.
    pub fn take_due(&mut self, now: Time) -> Option<Input> {
        self.next().filter(|at| *at <= now)?;
        self.waiting.pop_first().map(|(_, (_, input))| input)
    }

    /// All that waits of a neighbour: what came before it was lost or came back is told before that is.
    pub fn take_of(&mut self, node: NodeId) -> Vec<Input> {
        let of = |(_, (from, _)): &(&(Time, u64), &(NodeId, Input))| *from == node;
        let keys: Vec<(Time, u64)> = self.waiting.iter().filter(of).map(|(key, _)| *key).collect();
        keys.into_iter().filter_map(|key| self.waiting.remove(&key)).map(|(_, input)| input).collect()
    }
}
