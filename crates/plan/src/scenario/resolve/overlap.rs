//! Nodes that compute slice by slice, while what is ready travels.

use super::Resolver;
use super::tiers::Tiers;
use crate::plan::{LocalWork, OwnWork, PeerPlan, TierPlan};
use hcddl_core::domain::OptionError;
use hcddl_core::error::UserError;
use hcddl_core::node::work::UpdateKind;
use hcddl_core::topology::{NodeKind, Topology};
use hcddl_learn::local::NotFinite;
use std::collections::BTreeMap;
use std::collections::BTreeSet;

/// Whether nodes do so.
///
/// # Errors
/// Settings that need whole gradients at the nodes that compute them.
pub(super) fn resolve(
    cx: &mut Resolver<'_>,
    topology: &Topology,
    (tiers, peers): (&Tiers, Option<&PeerPlan>),
    local: LocalWork,
    own: &BTreeMap<u32, OwnWork>,
) -> Result<bool, UserError> {
    let training = &cx.file.training;
    if !training.overlap {
        return Ok(false);
    }
    let one_step = |work: LocalWork| work == LocalWork::Steps(1);
    let steps = !one_step(local) || !own.values().filter_map(|own| own.local).all(one_step);
    let above = match peers {
        Some(peers) => exchanges(cx, peers),
        None => servers(cx, topology, tiers),
    };
    let above = above.map_err(|error| cx.source.option_error("training.overlap", error))?;
    let problems = [
        (steps, "a job of several steps".to_owned()),
        (training.clip_norm.is_some(), "`training.clip_norm`".to_owned()),
        (training.privacy.is_some(), "`training.privacy`".to_owned()),
        (training.not_finite != NotFinite::Stop, "`training.not_finite: skip`".to_owned()),
        (cx.source.has("attacks"), "`attacks`".to_owned()),
        (cx.source.has("environment") || cx.source.has("learner"), "a learner without layers".to_owned()),
    ];
    let problem = problems.into_iter().find(|(is_there, _)| *is_there).map(|(_, what)| what).or(above);
    if let Some(what) = problem {
        let message =
            format!("`training.overlap` cannot be combined with {what}, which needs the whole gradient");
        let allowed = "policies that take plain gradients, such as `sync` and `async`, and all-reduces, one step at a time";
        return Err(cx.source.error("training.overlap", message, allowed, "remove one of the two settings"));
    }
    if cx.source.has("tiers.global.whole_below") {
        let why = "with `training.overlap` servers hold shards of equal size";
        cx.without_effect("tiers.global.whole_below", why);
    }
    Ok(true)
}

/// What of peers needs whole gradients.
fn exchanges(cx: &Resolver<'_>, peers: &PeerPlan) -> Result<Option<String>, OptionError> {
    let (row, choice) = cx.registry.peers.resolve(&peers.algorithm)?;
    let algorithm = (row.build)(&choice, cx.registry)?;
    Ok((!algorithm.overlaps()).then(|| format!("`{}`", choice.name)))
}

/// What of the servers above workers does.
fn servers(cx: &Resolver<'_>, topology: &Topology, tiers: &Tiers) -> Result<Option<String>, OptionError> {
    let several = topology.nodes.iter().any(|node| node.kind == NodeKind::Part);
    let parents_of = |kind: NodeKind| -> BTreeSet<usize> {
        let children = topology.nodes.iter().filter(|node| node.kind == kind);
        children.filter_map(|node| Some(node.parent? as usize)).collect()
    };
    let above_servers = parents_of(NodeKind::Server);
    for server in parents_of(NodeKind::Worker) {
        let tier: &TierPlan = &tiers.plans[usize::from(tiers.of_node[server])];
        let method = cx.registry.local(&tier.policy)?;
        let problems = [
            (tier.update != UpdateKind::Gradient || method.asks || method.method.is_some(), "this policy"),
            (tier.compress_up.is_some() || tier.compress_down.is_some(), "compression"),
            (tier.traffic.is_between_children(), "`traffic` relayed between clients"),
            (tier.secure.is_some(), "secure aggregation"),
            (above_servers.contains(&server), "a local server beside the workers"),
            (several && server == 0 && tier.max_norm.is_some(), "`max_norm`"),
        ];
        if let Some((_, what)) = problems.into_iter().find(|(is_there, _)| *is_there) {
            return Ok(Some(what.to_owned()));
        }
    }
    Ok(None)
}
