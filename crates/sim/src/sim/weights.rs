//! Notices a user's policy whose weights were meant for another aggregator.

use hcddl_domain::NodeId;
use hcddl_plan::plan::Plan;
use hcddl_protocol::node::Commit;
use std::collections::BTreeMap;

/// Fewer commits may have such weights by chance.
const COMMITS_MIN: u64 = 2;
/// A mean weight above this is a count, not a share.
const WEIGHT_MAX: f32 = 4.0;

#[derive(Default)]
struct Commits {
    of_several: u64,
    normalized: u64,
    inflated: u64,
}

/// By tier.
pub(super) struct WeightCheck(BTreeMap<usize, Commits>);

impl WeightCheck {
    pub fn new(plan: &Plan) -> Self {
        let built_in = hcddl_protocol::policy::table();
        let is_own = |name: &str| built_in.rows().iter().all(|row| row.name != name);
        let tiers = plan.tiers.iter().enumerate();
        let own = tiers.filter(|(index, tier)| {
            let has_rule = plan
                .extension()
                .algorithms
                .get(*index)
                .copied()
                .flatten()
                .is_some_and(|own| own.abilities.rule);
            !has_rule && matches!(tier.fold.name.as_str(), "mean" | "weighted") && is_own(&tier.policy.name)
        });
        Self(own.map(|(index, _)| (index, Commits::default())).collect())
    }

    pub fn commit(&mut self, plan: &Plan, node: NodeId, commit: &Commit) {
        let commits = plan.nodes[node.index()].role.tier().and_then(|tier| self.0.get_mut(&tier));
        let (Some(commits), count @ 2..) = (commits, commit.contributors.len()) else { return };
        let total: f32 = commit.contributors.iter().map(|part| part.weight).sum();
        commits.of_several += 1;
        commits.normalized += u64::from((total * count as f32 - 1.0).abs() < 1e-4);
        commits.inflated += u64::from(total > WEIGHT_MAX);
    }

    pub fn warnings(&self, plan: &Plan) -> impl Iterator<Item = String> {
        self.0.iter().filter(|(_, commits)| commits.of_several >= COMMITS_MIN).filter_map(|(tier, commits)| {
            let tier = &plan.tiers[*tier];
            let problem = match commits.of_several {
                all if all == commits.normalized => "add up to 1, and are divided once more by",
                all if all == commits.inflated => "are far above 1, and are not divided by their sum under",
                _ => return None,
            };
            Some(format!(
                "the weights of the policy `{}` {problem} the aggregator `{}`; for a weighted mean, set the policy's `fold` to \
                 \"normalized\"",
                tier.policy.name, tier.fold.name
            ))
        })
    }
}
