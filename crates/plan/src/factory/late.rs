//! Sites that join after the start. Servers cannot know their sizes in advance, so every update then reports its sender's.

use super::Factory;
use crate::plan::{Plan, TierPlan};
use crate::registry::Registry;
use hcddl_protocol::node::work::UpdateKind;

/// Why no site can join this plan late.
#[must_use]
pub fn late_obstacle(plan: &Plan, registry: &Registry) -> Option<&'static str> {
    let draws_by_size = |tier: &TierPlan| {
        let found = tier.select.as_ref().and_then(|choice| registry.selectors.resolve(choice).ok());
        found.is_some_and(|(row, choice)| {
            (row.build)(&choice, registry).is_ok_and(|own| own.draws_by_samples())
        })
    };
    let weighs_by_size =
        |tier: &TierPlan| tier.update != UpdateKind::Gradient && counts_samples(tier, registry);
    let obstacles = [
        (plan.tiers.iter().any(|tier| tier.secure.is_some()), "secure aggregation"),
        (plan.learning.split.is_some(), "split learning"),
        (plan.tiers.iter().any(draws_by_size), "selection by size"),
        (
            has_gradients(plan) && plan.tiers.iter().any(weighs_by_size),
            "a tree that averages both gradients and models",
        ),
    ];
    obstacles.into_iter().find_map(|(holds, what)| holds.then_some(what))
}

fn has_gradients(plan: &Plan) -> bool {
    plan.tiers.iter().any(|tier| tier.update == UpdateKind::Gradient)
}

pub(super) fn counts_samples(tier: &TierPlan, registry: &Registry) -> bool {
    let fold = registry.folds.resolve(&tier.fold).and_then(|(row, choice)| (row.build)(&choice, registry));
    !tier.alike && fold.is_ok_and(|rule| rule.counts_samples())
}

impl Factory<'_> {
    /// Gradients count by their batches, whoever is late.
    pub(super) fn workers_report_sizes(&self) -> bool {
        self.plan.extension().has_late_sites
            && !has_gradients(self.plan)
            && late_obstacle(self.plan, self.registry).is_none()
    }

    pub(super) fn has_reported_sizes(&self) -> bool {
        self.learner.capabilities().reported_sizes.is_some() || self.workers_report_sizes()
    }
}
