//! When a run waits for its workers, or for an emulated network.

use super::Resolver;
use crate::plan::Plan;

pub(super) fn complete(cx: &mut Resolver<'_>, plan: &mut Plan) {
    plan.evaluation.extension.max_pause = Some(cx.source.added().deploy.max_pause.0);
    plan.evaluation.extension.emulates_network = cx.source.added().deploy.emulate_network;
    if plan.peers.is_some() || plan.learning.split.is_some() {
        cx.without_effect(
            "deploy.min_workers",
            "peers and split learning obey it only when a deployment starts or resumes",
        );
    }
}
