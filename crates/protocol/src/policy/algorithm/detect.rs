//! Finds a rule that its policy has not declared. Rust cannot ask whether a trait's method is overridden, so it is called.

use super::{AlgorithmError, Context, Weights};
use crate::policy::{Policy, ServerView};
use hcddl_domain::quiet::QuietPanics;
use hcddl_domain::{NodeId, Seeds, Time, Version};
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The call may change the policy, so pass one that no server will use.
pub fn has_rule(spare: &mut dyn Policy) -> bool {
    if let Some(known) = spare.has_rule() {
        return known;
    }
    let view = ServerView {
        now: Time::ZERO,
        version: Version(0),
        commits: 0,
        children: &std::iter::empty().collect(),
        pending: &Default::default(),
        contributors: &[],
        seeds: Seeds { data: 0, init: 0, interleaving: 0 },
        me: NodeId(0),
    };
    let server = Context {
        view: &view,
        layout: &Default::default(),
        dataset_sizes: &Default::default(),
        is_root: true,
        servers: &Default::default(),
        extra: &Default::default(),
        initial_models: &[],
        seed: None,
        reports: &Default::default(),
    };
    // A rule may well panic without updates, which shows just as well that it is there.
    let _quiet = QuietPanics::begin();
    let answer = catch_unwind(AssertUnwindSafe(|| spare.rule(&Weights::new(Vec::new(), None), &[], &server)));
    !matches!(answer, Ok(Err(AlgorithmError::NoRule)))
}
