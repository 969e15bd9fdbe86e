//! The bound of stale synchronous parallel: nobody is given work while it is further ahead of the slowest than the
//! slack (Ho et al., NIPS 2013). Every policy with an option `slack` promises that.

use super::{At, Law, LawRow, World};
use hcddl_domain::{Era, Message, NodeId, Progress};
use hcddl_plan::plan::Role;
use hcddl_protocol::node::Event;
use hcddl_protocol::node::kinds::{ASSIGN, FAILED, READY, UPDATE};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const ROW: LawRow = LawRow {
    name: "slack",
    says: "under a policy with `slack`, a client that receives a model is at most `slack` updates ahead of the \
     slowest",
    build: |world| Box::new(Clocks::new(world)),
};

struct Clocks<'a> {
    world: World<'a>,
    /// Slack of each server that has one.
    slack: BTreeMap<NodeId, u64>,
    /// Updates finished, by server and child.
    clocks: BTreeMap<(NodeId, NodeId), u64>,
    /// How many the child said last that it has finished, and in which era: who was started again counts from 0.
    said: BTreeMap<(NodeId, NodeId), (Era, u64)>,
    /// Children that have come to a server, and got no model since.
    came: BTreeSet<(NodeId, NodeId)>,
    /// Children whose job has failed, and that got no model since.
    failed: BTreeSet<(NodeId, NodeId)>,
    /// Servers that have begun; from a second time on they do not know what was said before.
    begun: BTreeSet<NodeId>,
    again: BTreeSet<NodeId>,
    /// Who takes part, from its first model after it came until its loss, and the era that this model names: updates
    /// of a former one count no more.
    counted: BTreeMap<(NodeId, NodeId), Era>,
}

impl<'a> Clocks<'a> {
    fn new(world: World<'a>) -> Self {
        let mut slack = BTreeMap::new();
        for (i, node) in world.plan.nodes.iter().enumerate() {
            let Role::Server(tier) = node.role else { continue };
            let policy = &world.plan.tiers[usize::from(tier)].policy;
            slack.extend(world.claims(policy).slack.map(|slack| (NodeId(i as u32), slack)));
        }
        Self {
            world,
            slack,
            clocks: BTreeMap::new(),
            said: BTreeMap::new(),
            came: BTreeSet::new(),
            failed: BTreeSet::new(),
            begun: BTreeSet::new(),
            again: BTreeSet::new(),
            counted: BTreeMap::new(),
        }
    }

    /// The slowest child that takes part, and its clock.
    fn slowest(&self, server: NodeId) -> Option<(u64, NodeId)> {
        let of = |(s, child): &(NodeId, NodeId)| (*s == server).then_some(*child);
        self.counted.keys().filter_map(of).map(|child| (self.clock(server, child), child)).min()
    }

    fn fastest(&self, server: NodeId) -> u64 {
        let of = |((s, _), clock): (&(NodeId, NodeId), &u64)| (*s == server).then_some(*clock);
        self.clocks.iter().filter_map(of).max().unwrap_or(0)
    }

    fn catch_up(&mut self, server: NodeId, child: NodeId) {
        let start = self.slowest(server).map_or_else(|| self.fastest(server), |slowest| slowest.0);
        self.clocks.insert((server, child), self.clock(server, child).max(start));
    }

    fn clock(&self, server: NodeId, child: NodeId) -> u64 {
        self.clocks.get(&(server, child)).copied().unwrap_or(0)
    }
}

impl Law for Clocks<'_> {
    fn event(&mut self, at: At, event: &Event) -> Result<(), String> {
        match event {
            Event::Down(child) => {
                self.counted.remove(&(at.node, *child));
            }
            Event::Up(child) => {
                self.came.insert((at.node, *child));
            }
            Event::Start => {
                self.counted.retain(|(server, _), _| *server != at.node);
                self.clocks.retain(|(server, _), _| *server != at.node);
                self.said.retain(|(server, _), _| *server != at.node);
                if !self.begun.insert(at.node) {
                    self.again.insert(at.node);
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn delivered(&mut self, at: At, from: NodeId, message: &Message) -> Result<(), String> {
        let Progress { clock, era } = message.head.detail.into();
        // To a policy, a client whose job failed leaves and joins again.
        if message.kind == FAILED && self.counted.get(&(at.node, from)) == Some(&era) {
            self.counted.remove(&(at.node, from));
            // At once, because later updates can reach a busy server's queue before it answers.
            self.catch_up(at.node, from);
            self.counted.insert((at.node, from), era);
            self.failed.insert((at.node, from));
        }
        if message.kind == UPDATE && self.counted.get(&(at.node, from)) == Some(&era) {
            let new = match self.said.get(&(at.node, from)) {
                None if self.again.contains(&at.node) => 1,
                Some((_, last)) if *last <= clock => clock - last,
                // Repeated on its way, or overtaken.
                Some((before, _)) if *before == era => return Ok(()),
                _ => clock,
            };
            self.said.insert((at.node, from), (era, clock));
            *self.clocks.entry((at.node, from)).or_insert(0) += new;
        }
        Ok(())
    }

    fn sent(&mut self, at: At, to: NodeId, message: &Message) -> Result<(), String> {
        // Who comes starts with the slowest, or with the fastest of those who are away, from when it is offered a model. Not one
        // that was there from the start, and has waited for its first one.
        if [ASSIGN, READY].contains(&message.kind) && self.came.remove(&(at.node, to)) {
            self.catch_up(at.node, to);
        }
        let Some(slack) = self.slack.get(&at.node).copied().filter(|_| message.kind == ASSIGN) else {
            return Ok(());
        };
        let era = Progress::from(message.head.detail).era;
        let has_failed = self.failed.remove(&(at.node, to));
        if self.counted.insert((at.node, to), era).is_none() || has_failed {
            return Ok(());
        }
        let clock = self.clock(at.node, to);
        match self.slowest(at.node) {
            Some((slowest, who)) if clock > slowest.saturating_add(slack) => Err(format!(
                "{} gives {} work after {clock} updates, {} after those of {}: the slack is {slack}",
                self.world.name(at.node),
                self.world.name(to),
                clock - slowest,
                self.world.name(who),
            )),
            _ => Ok(()),
        }
    }
}
