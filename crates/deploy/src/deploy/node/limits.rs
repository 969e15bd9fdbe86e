//! How large the messages of a run can be. A receiver refuses larger ones before it allocates for them, so this must know every
//! kind of message that is not bounded by the model.

use crate::transport::wire::Limits;
use hcddl_domain::NodeId;
use hcddl_domain::message::{BODY_HEAD_BYTES, HEAD_BYTES};
use hcddl_learn::Learner;
use hcddl_plan::plan::{Plan, Role};
use hcddl_protocol::node::secure;

/// Values of the longest tensor that a frame can hold.
const ELEMENTS_MAX: usize = u32::MAX as usize / 4;

/// The same in every process of a run.
pub(super) fn of(plan: &Plan, learner: &dyn Learner) -> Limits {
    let params = learner.params_len();
    // Outputs of a batch are mostly longer than a network of convolutions.
    let outputs = learner.halves().map_or(0, |sizes| {
        let batches = (0..plan.nodes.len() as u32).map(|node| learner.batch_of(NodeId(node)));
        sizes.sent_max.saturating_mul(batches.max().unwrap_or(0)).min(ELEMENTS_MAX)
    });
    let shares = plan.nodes.iter().filter_map(|node| {
        let Role::Server(tier) = node.role else { return None };
        let how = plan.tiers[usize::from(tier)].secure?;
        Some(secure::shares_max(how.scheme, how.threshold, node.children.len(), params))
    });
    // An algorithm may send a few models, or one for each node.
    let may_send_values = plan.algorithms().any(|algorithm| algorithm.has_client || plan.tiers.len() > 1);
    let values = if may_send_values {
        params.saturating_mul(16 + plan.nodes.len()).clamp(1 << 20, ELEMENTS_MAX)
    } else {
        0
    };
    let limits = Limits::for_model(params.max(outputs).max(values));
    let frame_bytes = limits.frame_bytes.max(HEAD_BYTES + BODY_HEAD_BYTES + shares.max().unwrap_or(0));
    let scoring = learner.capabilities().scoring.filter(|_| plan.learning.sites.is_some());
    // A site's report holds one full tally, and less than that besides.
    let report =
        scoring.map_or(0, |scoring| HEAD_BYTES + BODY_HEAD_BYTES + 2 * scoring.task().tally_bytes_max());
    // A model can carry the request to evaluate it.
    Limits {
        frame_bytes: frame_bytes.max(report),
        bodies: limits.bodies + usize::from(scoring.is_some()),
        ..limits
    }
}
