//! What policies say about the steps of their children, beside what `training` says.

use super::Resolver;
use super::tiers::Tiers;
use crate::plan::TierPlan;
use hcddl_domain::Choice;
use hcddl_domain::error::UserError;
use hcddl_protocol::node::work::UpdateKind;
use hcddl_protocol::policy::fold::Assumed;
use hcddl_protocol::topology::{NodeKind, Topology};

/// Warns of what does not count or contradicts itself.
pub(super) fn check(cx: &mut Resolver<'_>, topology: &Topology, tiers: &Tiers) -> Result<(), UserError> {
    if topology.is_peer_graph() {
        return Ok(());
    }
    let tier_of = |server: u32| &tiers.plans[usize::from(tiers.of_node[server as usize])];
    let children = topology.nodes.iter().filter_map(|node| Some((node, tier_of(node.parent?))));
    let workers = || children.clone().filter(|(node, _)| node.kind == NodeKind::Worker);
    let says = |tier: &TierPlan| format!("`{}` sets the number of local steps", tier.policy.name);
    for (worker, tier) in workers().filter(|(_, tier)| tier.steps.is_some()) {
        for key in ["steps", "epochs"] {
            cx.without_effect(&format!("training.nodes.{}.{key}", worker.name), &says(tier));
        }
    }
    if let Some((_, tier)) = workers().next().filter(|_| workers().all(|(_, tier)| tier.steps.is_some())) {
        cx.without_effect("training.local", &says(tier));
    }
    let optimizer = cx.build(&cx.file.training.optimizer, "training.optimizer")?.1;
    for tier in &tiers.plans {
        let fail = |error| cx.source.option_error(&format!("tiers.{}.fold", tier.name), error);
        let (row, choice) = cx.registry.folds.resolve(&tier.fold).map_err(fail)?;
        let Some(assumed) = (row.build)(&choice, cx.registry).map_err(fail)?.assumes() else { continue };
        let by = if cx.source.has(&format!("tiers.{}.fold", tier.name)) { &tier.fold } else { &tier.policy };
        let mut below = children.clone().filter(|(_, above)| std::ptr::eq(*above, tier));
        let makes_steps = tier.update != UpdateKind::Gradient && !cx.file.timing_only;
        if makes_steps && below.any(|(node, _)| node.kind == NodeKind::Worker) {
            contradiction(cx, tier, by, assumed, &optimizer);
        }
    }
    Ok(())
}

/// Warns if the children's steps are not those that a formula is about.
fn contradiction(cx: &mut Resolver<'_>, tier: &TierPlan, by: &Choice, assumed: Assumed, optimizer: &Choice) {
    if assumed.counted && cx.file.training.proximal > 0.0 {
        cx.warnings.push(format!(
            "`{}` does not account for `training.proximal_mu`; set its option `mu` instead",
            by.name
        ));
    }
    if optimizer.name != "sgd" {
        cx.warnings.push(format!(
            "`tiers.{}`: `{}` assumes local steps of `sgd`, but `training.optimizer` is `{}`",
            tier.name, by.name, optimizer.name
        ));
        return;
    }
    let real = |key: &str, usual: f64| {
        optimizer.options.get(key).and_then(serde_json::Value::as_f64).unwrap_or(usual)
    };
    for (key, assumed, real) in
        [("lr", assumed.lr, real("lr", 0.1)), ("momentum", assumed.momentum, real("momentum", 0.0))]
    {
        if let Some(assumed) = assumed.filter(|assumed| *assumed != real) {
            cx.warnings.push(format!(
                "`tiers.{}`: `{}` assumes `{key}: {assumed}`, but `training.optimizer` has {real}; set both \
                 to the same value",
                tier.name, by.name
            ));
        }
    }
}
