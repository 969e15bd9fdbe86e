//! What several servers of one model need around them and their children.

use super::{Begin, Factory};
use crate::plan::{NodePlan, Role, TierPlan};
use hcddl_domain::{NodeId, OptionError};
use hcddl_protocol::node::parts::{
    ChildConfig, Cut, Divided, Holder, HolderConfig, Layered, LayeredConfig, Lead, PartsState, Slicer,
    SlicerState,
};
use hcddl_protocol::node::{Node, NodeState};
use std::ops::Range;

impl Factory<'_> {
    /// The node with what several servers of one model need around them and their children.
    pub(super) fn in_parts(
        &self,
        id: NodeId,
        plan: &NodePlan,
        node: Box<dyn Node>,
        state: Option<PartsState>,
    ) -> Box<dyn Node> {
        let Some(cut) = self.cut.clone() else { return node };
        let servers: Vec<NodeId> = self.plan.holders().collect();
        let (root, wanted) = (servers[0], self.plan.wanted());
        if id == root {
            let state = if let Some(PartsState::Lead(state)) = state { Some(state) } else { None };
            let lead = Lead::new(node, cut, servers[1..].to_vec(), wanted, state);
            return Box::new(lead.answering(self.plan.slices_at_holders()));
        }
        if plan.parent != Some(root) || self.plan.slices_at_holders() {
            return node;
        }
        let tier = self.tier_of(root);
        let codecs = |codec: Option<u16>| {
            codec.map(|codec| (0..servers.len()).map(|part| self.plan.codec_of(codec, part)).collect())
        };
        let (codecs_up, codecs_down) = (codecs(tier.compress_up), codecs(tier.compress_down));
        let state = if let Some(PartsState::Child(state)) = state { Some(state) } else { None };
        Box::new(Divided::new(node, ChildConfig { cut, servers, codecs_up, codecs_down }, state))
    }

    /// A server alone, with what workers that compute slice by slice need around it.
    pub(super) fn sliced(
        &self,
        plan: &NodePlan,
        node: Box<dyn Node>,
        state: Option<SlicerState>,
    ) -> Box<dyn Node> {
        let is_worker = |child: &NodeId| self.plan.nodes[child.index()].role == Role::Worker;
        let slices = self.plan.learning.overlap && !self.plan.slices_at_holders();
        match slices && matches!(plan.role, Role::Server(_)) && plan.children.iter().all(is_worker) {
            true => Box::new(Slicer::new(node, self.init.len(), state)),
            false => node,
        }
    }

    /// Where the parameters of each slice of the network lie.
    pub(super) fn slices(&self) -> Vec<Range<usize>> {
        let mut start = 0;
        let slices = self.learner.slices().into_iter().map(|slice| {
            start += slice.params;
            start - slice.params..start
        });
        slices.collect()
    }

    /// A worker that computes slice by slice.
    pub(super) fn layered(&self, id: NodeId, begin: Begin, life: u32) -> Box<dyn Node> {
        let servers: Vec<NodeId> = self.plan.holders().collect();
        let slices = self.slices();
        let (parts, servers) = match (self.plan.slices_at_holders(), self.plan.nodes[id.index()].parent) {
            (false, Some(parent)) => {
                let parts = Slicer::parts(self.init.len());
                let servers = vec![parent; parts.len()];
                (parts, servers)
            }
            _ => (Cut::parts(self.init.len(), servers.len()), servers),
        };
        let config = LayeredConfig { slices, parts, servers, first_batch: self.first_batch(id, life) };
        let state = if let Begin::Continue(NodeState::Layered(state)) = begin { Some(*state) } else { None };
        Box::new(Layered::new(config, state))
    }

    /// The codecs between a server and its children, as the server or a child knows them: children of several servers leave them to
    /// what is around them.
    pub(super) fn codecs(&self, server: NodeId, of_server: bool) -> (Option<u16>, Option<u16>) {
        if let Some(tier) =
            self.plan.extension().local_layers_tier.and(self.plan.nodes[server.index()].role.tier())
        {
            let up = (self.plan.codecs.len() + 2 * tier) as u16;
            return (Some(up), Some(up + 1));
        }
        let tier = self.tier_of(server);
        let part = self.cut.as_ref().and_then(|_| self.plan.holders().position(|holder| holder == server));
        let known = |codec: Option<u16>| match part {
            None => codec,
            Some(part) => codec.filter(|_| of_server).map(|codec| self.plan.codec_of(codec, part)),
        };
        (known(tier.compress_up), known(tier.compress_down))
    }

    /// Another server of the root's model than the first.
    pub(super) fn holder(
        &self,
        id: NodeId,
        tier: &TierPlan,
        begin: Begin,
    ) -> Result<Box<dyn Node>, OptionError> {
        let servers: Vec<NodeId> = self.plan.holders().collect();
        let place = servers.iter().position(|server| *server == id).expect("a holder");
        let cut = self.cut.as_ref().expect("only where several servers hold the model");
        let (row, choice) = self.registry.folds.resolve(&tier.fold)?;
        let (codec_up, codec_down) = self.codecs(id, true);
        let config = HolderConfig {
            lead: servers[0],
            children: self.plan.nodes[servers[0].index()].children.clone(),
            rule: (row.build)(&choice, self.registry)?,
            counting: self.counting(tier, &self.plan.nodes[servers[0].index()].children),
            apply: self.optimizer(tier)?,
            update: tier.update,
            codec_up,
            codec_down,
            lies: self.plan.attacks.as_slice().into(),
            wanted: self.plan.wanted(),
            answers: self.plan.slices_at_holders(),
        };
        let part = cut.part(place, &self.init);
        Ok(Box::new(match begin {
            Begin::Continue(NodeState::Holder(state)) => Holder::new(config, part, Some(*state)),
            Begin::Restart(Some(NodeState::Holder(state))) => Holder::restarted(config, *state),
            _ => Holder::new(config, part, None),
        }))
    }
}
