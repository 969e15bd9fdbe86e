//! Wraps the nodes of a tree whose sites evaluate.

use super::{Begin, Factory};
use crate::plan::Role;
use hcddl_domain::NodeId;
use hcddl_domain::behaviour::Legacy;
use hcddl_protocol::node::Node;
use hcddl_protocol::node::evaluation::{
    EvaluatingServer, EvaluatingSite, EvaluationState, RootConfig, Routes,
};
use std::collections::{BTreeMap, BTreeSet};

/// How the wrapper begins.
pub(super) struct Saved {
    state: Option<EvaluationState>,
    continues: bool,
}

pub(super) fn unwrapped(begin: Begin) -> (Begin, Saved) {
    match begin {
        Begin::Continue(both) => {
            let (state, inner) = EvaluationState::split(both);
            (Begin::Continue(inner), Saved { state, continues: true })
        }
        Begin::Restart(Some(both)) => {
            let (state, inner) = EvaluationState::split(both);
            (Begin::Restart(Some(inner)), Saved { state, continues: false })
        }
        begin => (begin, Saved { state: None, continues: false }),
    }
}

impl Factory<'_> {
    pub(super) fn evaluating(
        &self,
        id: NodeId,
        node: Box<dyn Node>,
        saved: Saved,
        incarnation: u32,
        down: &BTreeSet<NodeId>,
    ) -> Box<dyn Node> {
        let (plan, own, Saved { state, continues }) = (self.plan, &self.plan.nodes[id.index()], saved);
        match (own.role, own.parent) {
            _ if !plan.extension().asks_sites => node,
            (Role::Worker, Some(parent)) => {
                let is_noisy = plan.privacy().site_scores.multiplier().is_some();
                Box::new(EvaluatingSite::new(node, parent, is_noisy, state.filter(|_| continues)))
            }
            (Role::Server(_), parent) => {
                let root = parent.is_none().then(|| RootConfig {
                    schedule: plan.evaluation_schedule(self.init.len()),
                    has_target: plan.target().is_some() || plan.extension().selection.patience.is_some(),
                    has_baselines: plan.evaluation.baselines,
                    pairs_baselines: plan.evaluation.baselines
                        && !plan.behaviour().has(Legacy::SeparateHeadlines),
                    incarnation,
                    init: self.init.clone(),
                    is_dormant: plan.behaviour().has(Legacy::FreeSiteEvaluation),
                });
                let routes =
                    Routes { parent, sites: self.sites_below(id), all_sites: plan.learning.shards as u64 };
                let server = EvaluatingServer::new(node, routes, root, state);
                Box::new(if continues { server } else { server.starting(down) })
            }
            _ => node,
        }
    }

    fn sites_below(&self, server: NodeId) -> BTreeMap<NodeId, NodeId> {
        let mut sites = BTreeMap::new();
        for &child in &self.plan.nodes[server.index()].children {
            let own = self.plan.nodes[child.index()].shard.map(|_| child);
            sites.extend(self.sites_below(child).into_keys().chain(own).map(|site| (site, child)));
        }
        sites
    }
}
