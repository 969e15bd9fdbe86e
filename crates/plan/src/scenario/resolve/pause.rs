//! When a run waits for its workers, or for an emulated network.

use super::Resolver;
use crate::plan::{Plan, TierPlan};

pub(super) fn complete(cx: &mut Resolver<'_>, plan: &mut Plan) {
    let (written, extension) = (cx.source.added().deploy, &mut plan.evaluation.extension);
    (extension.max_pause, extension.emulates_network) = (Some(written.max_pause.0), written.emulate_network);
    (extension.node_log.log, extension.node_log.log_format) =
        (written.log, written.log_format.unwrap_or_default());
    let least = |tier: &TierPlan| {
        let rule = cx.rebuild(&cx.registry.folds, &tier.fold, "").ok();
        rule.filter(|rule| !rule.judges_alone()).map_or(1, |rule| rule.least().max(1))
    };
    extension.updates_min = plan.tiers.iter().map(least).collect();
    if plan.peers.is_some() || plan.learning.split.is_some() {
        cx.without_effect(
            "deploy.min_workers",
            "peers and split learning obey it only when a deployment starts or resumes",
        );
    }
}
