//! Servers whose policy is a whole algorithm, or whose aggregator is a server rule.

use super::Factory;
use crate::plan::{TierPlan, Traffic};
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{NodeId, Params, Stream};
use hcddl_protocol::node::server::AlgorithmConfig;
use hcddl_protocol::policy::algorithm::Layout;
use hcddl_protocol::policy::fold::{FoldRule, Names};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Factory<'_> {
    pub(super) fn algorithm(&self, id: NodeId, tier: &TierPlan, rule: &dyn FoldRule) -> AlgorithmConfig {
        let (plan, learner, rule) = (self.plan, self.learner, rule.as_server_rule());
        let node = &plan.nodes[id.index()];
        if plan.algorithm(id).is_none() && rule.is_none() {
            return AlgorithmConfig { parent: node.parent, ..AlgorithmConfig::default() };
        }
        let mut abilities = plan.algorithm(id).unwrap_or_default().abilities;
        abilities.uses_start |= rule.is_some_and(|rule| rule.uses_start(tier.update));
        abilities.collects = self.may_collect(id);
        let children = || node.children.iter().copied();
        let layout = Arc::new(Layout::new(learner.params_len(), learner.tensors(), learner.statistics()));
        let initial = |index: usize| match index {
            0 => layout.split(&self.init),
            // Users' code may pass a seed to NumPy, which takes 32 bits.
            _ => layout.split(&Params::new(
                learner.init(Stream::new(plan.seeds.init, "initial models", index as u64, 0).word() >> 32),
            )),
        };
        AlgorithmConfig {
            keeps_reports: true,
            abilities,
            initial_models: (0..abilities.initial_models).map(initial).collect(),
            layout,
            names: Names {
                behaviour: plan.behaviour(),
                clients: rule.map(|_| self.client_numbers(&node.children)).unwrap_or_default(),
                hides_losses: plan.is_private(),
                seed: (!self.noise.is_secret()).then_some(plan.seeds.data),
            },
            dataset_sizes: children().map(|child| (child, self.samples_below(child))).collect(),
            has_reported_sizes: self.has_reported_sizes(),
            servers: children().filter(|child| !plan.nodes[child.index()].role.trains()).collect(),
            partners: children()
                .filter(|child| self.exchange_values(id, *child))
                .chain(node.parent.filter(|parent| self.exchange_values(*parent, id)))
                .collect(),
            parent: node.parent,
        }
    }

    /// A policy that declares nothing may collect jobs wherever they can end between two steps.
    pub(super) fn may_collect(&self, server: NodeId) -> bool {
        let is_possible = || {
            self.cut.is_none()
                && !self.plan.learning.overlap
                && self.tier_of(server).traffic != Traffic::Overlay
                && !self.learner.capabilities().has_own_loop
        };
        self.plan
            .algorithm(server)
            .is_some_and(|own| own.abilities.collects || !own.is_declared && is_possible())
    }

    fn exchange_values(&self, server: NodeId, child: NodeId) -> bool {
        let Some(above) = self.plan.algorithm(server) else { return false };
        let is_read = match self.plan.nodes[child.index()].role.trains() {
            true => above.has_client,
            false => self.plan.algorithm(child).is_some(),
        };
        let is_sharded = self.cut.is_some() && server == NodeId(0);
        is_read && !is_sharded && matches!(self.tier_of(server).traffic, Traffic::Broadcast | Traffic::Pull)
    }

    /// A worker's shard, and a local server's position. If two of them are equal, the local servers follow all shards.
    fn client_numbers(&self, children: &[NodeId]) -> BTreeMap<NodeId, usize> {
        let from = |first: usize| {
            let shard = |child: &NodeId| self.plan.nodes[child.index()].shard.map(|shard| shard as usize);
            children.iter().zip(first..).map(move |(child, place)| (*child, shard(child).unwrap_or(place)))
        };
        let stay = BTreeSet::from_iter(from(0).map(|(_, number)| number)).len() == children.len()
            || self.plan.behaviour().has(Legacy::PartialAlgorithmsInTrees);
        from(if stay { 0 } else { self.plan.learning.shards }).collect()
    }

    /// Built-in policies leave the amount of training to the lowest servers, and draw a warning.
    pub(super) fn passes_steps(&self, server: NodeId) -> bool {
        let Some(parent) = self.plan.nodes[server.index()].parent else { return false };
        !self.plan.behaviour().has(Legacy::PartialAlgorithmsInTrees)
            && (self.plan.algorithm(parent).is_some() || self.passes_steps(parent))
    }
}
