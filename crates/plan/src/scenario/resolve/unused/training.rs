//! Settings of `training` that no node uses.

use super::{Resolver, Server};
use crate::plan::{LocalWork, Plan};
use hcddl_domain::error::UserError;
use hcddl_domain::work::UpdateKind;
use hcddl_protocol::node::split::Split;

pub(super) fn warn(cx: &mut Resolver<'_>, plan: &Plan, servers: &[Server<'_>]) -> Result<(), UserError> {
    let learning = &plan.learning;
    match learning.split {
        Some(split) => split_learning(cx, plan, split),
        None => local_steps(cx, plan, servers)?,
    }
    if learning.rule.privacy.is_some() && !learning.shuffle {
        cx.without_effect("training.shuffle", "DP-SGD samples each batch independently");
    }
    if learning.rule.privacy.is_some() && learning.drop_last {
        let text = "`training.drop_last` only rounds down the steps of an epoch: DP-SGD samples each batch independently";
        cx.warnings.push(text.to_owned());
    }
    if learning.learner.is_some() && !cx.registry.learner_reads_data(learning.learner.as_ref()) {
        for node in cx.file.training.nodes.keys() {
            cx.without_effect(
                &format!("training.nodes.{node}.batch"),
                "the `learner` replaces the model and data",
            );
        }
    }
    Ok(())
}

fn local_steps(cx: &mut Resolver<'_>, plan: &Plan, servers: &[Server<'_>]) -> Result<(), UserError> {
    let learning = &plan.learning;
    let above_workers = || servers.iter().filter(|server| server.clients.workers > 0);
    let optimizers = cx.local_optimizers(plan)?;
    if !plan.evaluation.baselines
        && plan.peers.is_none()
        && above_workers().all(|server| server.tier.update == UpdateKind::Gradient)
    {
        let paths = optimizers.iter().map(|(path, _)| path.as_str());
        for path in paths.chain(["training.schedule", "training.proximal"]) {
            cx.without_effect(
                path,
                "workers send plain gradients, and the server's optimiser takes the step",
            );
        }
        return Ok(());
    }
    for (path, optimizer) in &optimizers {
        if optimizer.persistent() && optimizer.moments() == 0 {
            cx.without_effect(&format!("{path}.persistent"), "without momentum, this optimiser has no state");
        }
    }
    let is_one_step = learning.local == LocalWork::Steps(1)
        && learning.own.values().all(|own| own.local.is_none())
        && above_workers()
            .all(|server| !server.composition.policy.assigns() && !server.composition.local.asks);
    if is_one_step && learning.rule.proximal > 0.0 {
        cx.without_effect(
            "training.proximal",
            "the term is 0 in the first step of a job, and a job is one step here",
        );
    }
    Ok(())
}

fn split_learning(cx: &mut Resolver<'_>, plan: &Plan, split: Split) {
    if plan.learning.overlap {
        cx.without_effect(
            "training.overlap",
            "in split learning, workers send activations instead of gradients",
        );
    }
    if split != Split::Columns {
        return;
    }
    let reason = "in vertical federated learning, all workers use the batches of the first";
    let first = plan.nodes.iter().find(|node| node.role.trains()).map(|node| node.name.as_str());
    for node in cx.file.training.nodes.keys() {
        let path = format!("training.nodes.{node}");
        if first == Some(node.as_str()) {
            cx.warnings.push(format!(
                "`{path}` overrides `training.local` or `training.batch_size` for every worker: {reason}"
            ));
        } else {
            cx.without_effect(&path, reason);
        }
    }
}
