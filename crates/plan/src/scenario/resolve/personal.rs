//! What follows from a policy under which clients have models of their own.

use super::Resolver;
use crate::measure::evaluation::clients;
use crate::plan::Plan;
use hcddl_domain::behaviour::Legacy;
use hcddl_protocol::node::server::Traffic;
use std::collections::BTreeSet;

pub(super) fn complete(cx: &mut Resolver<'_>, plan: &mut Plan) {
    if cx.source.behaviour.has(Legacy::PersonalLayersSent) {
        return;
    }
    let method = |tier: usize| cx.registry.method_of_tier(&plan.tiers[tier]).ok().flatten();
    let is_personal = (0..plan.tiers.len()).filter_map(method).any(|own| own.personal());
    let has_clients = |plan: &Plan| plan.evaluation.metrics.iter().any(|name| name == "clients");
    plan.evaluation.extension.is_personal = is_personal || plan.evaluation.fine_tune > 0 && has_clients(plan);
    let has_own_tests = cx.source.has("partition.test_share")
        && !plan.is_private()
        && !cx.source.behaviour.has(Legacy::SeparateHeadlines);
    if (0..plan.tiers.len())
        .filter_map(method)
        .any(|own| (own.client().is_some() || has_own_tests) && own.personal())
        && plan.learning.sites.is_none()
        && !cx.source.has("evaluation.metrics")
        && !has_clients(plan)
    {
        plan.evaluation.metrics.push("clients".to_owned());
    }
    let Some(tier) =
        (0..plan.tiers.len()).find(|tier| method(*tier).is_some_and(|own| own.local_ranges().is_some()))
    else {
        return;
    };
    let of_workers: BTreeSet<usize> = clients(plan)
        .filter_map(|id| plan.nodes[plan.nodes[id.index()].parent?.index()].role.tier())
        .collect();
    let obstacles = [
        (
            of_workers.iter().any(|other| plan.tiers[*other].policy != plan.tiers[tier].policy),
            "workers under another policy",
        ),
        (plan.tiers.iter().any(|tier| tier.secure.is_some()), "secure aggregation"),
        (plan.holders().nth(1).is_some(), "a sharded model"),
        (
            plan.tiers.iter().any(|tier| matches!(tier.traffic, Traffic::Relay | Traffic::Overlay)),
            "relayed traffic",
        ),
    ];
    match obstacles.into_iter().find(|(applies, _)| *applies) {
        Some((_, what)) => cx.warnings.push(format!(
            "with {what}, messages have the size of the whole model, personal layers included"
        )),
        None => plan.evaluation.extension.local_layers_tier = Some(tier),
    }
    // The server's model has untrained personal layers, so its score says little. Flower clients need not be able to evaluate.
    if plan.learning.learner.as_ref().is_some_and(|learner| !learner.name.starts_with("flower_"))
        && plan.learning.sites.is_none()
        && !plan.is_private()
        && !cx.source.has("evaluation.metrics")
        && !has_clients(plan)
    {
        plan.evaluation.metrics.push("clients".to_owned());
    }
}
