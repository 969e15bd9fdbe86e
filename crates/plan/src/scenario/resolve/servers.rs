//! The distinct servers of a plan with their components built, for checks that span several sections.

use super::{Resolver, tiers};
use crate::plan::extension::Algorithm;
use crate::plan::{NodePlan, Plan, Role, TierPlan};
use hcddl_domain::NodeId;
use hcddl_domain::error::UserError;
use hcddl_protocol::policy::Composition;
use hcddl_protocol::policy::fold::FoldRule;
use hcddl_protocol::policy::select::Selector;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Stands for all servers with the same settings and the same kind of clients.
pub(super) struct Server<'p> {
    pub tier: &'p TierPlan,
    pub composition: Composition,
    pub algorithm: Option<Algorithm>,
    pub aggregator: Arc<dyn FoldRule>,
    /// The written selector, if the policy uses it.
    pub selector: Option<Box<dyn Selector>>,
    pub clients: Clients,
    /// Whether several servers hold the model of this tier.
    pub is_sharded: bool,
    pub keys: tiers::Keys,
}

/// What the checks need to know about a server's clients.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Clients {
    pub workers: usize,
    pub local_servers: usize,
    /// The attacks that any of them carries out, as indices into [`Plan::attacks`].
    pub attacks: Vec<usize>,
    /// A server at any depth below whose aggregator is differentially private.
    pub private_server: Option<NodeId>,
}

pub(super) fn of<'p>(cx: &Resolver<'_>, plan: &'p Plan) -> Result<Vec<Server<'p>>, UserError> {
    let private_servers = private_servers_below(plan);
    let (mut seen, mut servers) = (BTreeSet::new(), Vec::new());
    for (index, node) in plan.nodes.iter().enumerate() {
        let Role::Server(tier) = node.role else { continue };
        let workers = node.children.iter().filter(|child| plan.nodes[child.index()].role.trains()).count();
        let is_here = |attack: &usize| {
            node.children.iter().any(|child| plan.attacks[*attack].liars.binary_search(child).is_ok())
        };
        let clients = Clients {
            workers,
            local_servers: node.children.len() - workers,
            attacks: (0..plan.attacks.len()).filter(is_here).collect(),
            private_server: private_servers.get(&index).copied(),
        };
        if seen.insert((tier, clients.clone())) {
            servers.push(build(cx, plan, node, &plan.tiers[usize::from(tier)], clients)?);
        }
    }
    Ok(servers)
}

fn private_servers_below(plan: &Plan) -> BTreeMap<usize, NodeId> {
    let mut found = BTreeMap::new();
    // Children follow their parents, so this goes from the bottom up.
    for (index, node) in plan.nodes.iter().enumerate().rev() {
        let (Role::Server(tier), Some(parent)) = (node.role, node.parent) else { continue };
        let own = plan.tiers[usize::from(tier)].private.map(|_| NodeId(index as u32));
        if let Some(server) = own.or(found.get(&index).copied()) {
            found.insert(parent.index(), server);
        }
    }
    found
}

fn build<'p>(
    cx: &Resolver<'_>,
    plan: &Plan,
    node: &NodePlan,
    tier: &'p TierPlan,
    clients: Clients,
) -> Result<Server<'p>, UserError> {
    let keys = tiers::Keys::of_node(cx, node);
    let mut composition = cx.rebuild(&cx.registry.policies, &tier.policy, &keys.path("policy"))?;
    let aggregator = cx.rebuild(&cx.registry.folds, &tier.fold, &keys.path("fold"))?;
    let build_selector = |choice| cx.rebuild(&cx.registry.selectors, choice, &keys.path("select"));
    let mut selector = None;
    if let Some(choice) = &tier.select
        && composition.policy.choose_by(build_selector(choice)?)
    {
        selector = Some(build_selector(choice)?);
    }
    let is_sharded = node.parent.is_none() && plan.holders().count() > 1;
    let algorithm = node.role.tier().and_then(|tier| *plan.extension().algorithms.get(tier)?);
    Ok(Server { algorithm, tier, composition, aggregator, selector, clients, is_sharded, keys })
}
