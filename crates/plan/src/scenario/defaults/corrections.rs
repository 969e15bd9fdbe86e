//! Wrong results that a release has corrected. Runs from before a correction no longer reach their digests.

use super::Revision;
use crate::plan::Plan;
use hcddl_core::domain::work::UpdateKind;

struct Correction {
    /// The last revision with the wrong result.
    until: Revision,
    /// Whether the correction can change a plan's result.
    affects: fn(&Plan) -> bool,
    text: &'static str,
}

const CORRECTIONS: &[Correction] = &[
    Correction {
        until: Revision::FIRST,
        affects: |plan| plan.tiers.iter().any(|tier| tier.update != UpdateKind::Gradient),
        text: "deltas and models are weighted by the sender's shard size, not by the samples of its steps",
    },
    Correction {
        until: Revision::FIRST,
        affects: |plan| plan.loses_somebody() || !plan.faults.messages.is_empty(),
        text: "a failure voids the messages in flight at both ends, and transfers pause while their link is down",
    },
    Correction {
        until: Revision::SECOND,
        affects: |plan| plan.learning.learner.is_some(),
        text: "Flower clients are weighted by the number of examples that they report",
    },
];

/// The corrections since a revision that can change the result of this plan, each as a sentence.
#[must_use]
pub fn corrections(since: Revision, plan: &Plan) -> Vec<&'static str> {
    let later = CORRECTIONS.iter().filter(|correction| since <= correction.until);
    later.filter(|correction| (correction.affects)(plan)).map(|correction| correction.text).collect()
}
