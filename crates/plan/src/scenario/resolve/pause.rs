//! When a run waits for its workers.

use super::Resolver;
use crate::plan::Plan;
use hcddl_domain::Span;

const MAX_PAUSE: Span = Span::from_millis(3_600_000);

pub(super) fn complete(cx: &mut Resolver<'_>, plan: &mut Plan) {
    plan.evaluation.extension.max_pause =
        Some(cx.source.added.deploy.max_pause.map_or(MAX_PAUSE, |written| written.0));
    if plan.peers.is_some() || plan.learning.split.is_some() {
        cx.without_effect("deploy.max_pause", "peers and split learning do not pause");
        cx.without_effect(
            "deploy.min_workers",
            "peers and split learning obey it only when a deployment starts or resumes",
        );
    }
}
