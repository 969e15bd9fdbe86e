//! How many workers each server needs.

use super::Factory;
use crate::plan::{Role, TierPlan};
use hcddl_domain::NodeId;
use hcddl_protocol::node::secure::LEAST;
use hcddl_protocol::node::server::Quorum;
use hcddl_protocol::policy::Policy;

impl Factory<'_> {
    fn workers_below(&self, id: NodeId) -> u64 {
        let node = &self.plan.nodes[id.index()];
        u64::from(node.role == Role::Worker)
            + node.children.iter().map(|child| self.workers_below(*child)).sum::<u64>()
    }

    /// A server's part of `deploy.min_workers`: what the rest of the tree cannot make up for.
    fn minimum(&self, id: NodeId) -> Option<u64> {
        let written = u64::from(self.plan.deploy.settings.min_workers?);
        Some(self.workers_below(id).saturating_sub(self.workers_below(NodeId(0)).saturating_sub(written)))
    }

    pub(super) fn quorum(
        &self,
        id: NodeId,
        tier: &TierPlan,
        policy: &dyn Policy,
        has_rounds: bool,
    ) -> Option<Quorum> {
        let (limit, node, minimum) =
            (self.plan.extension().max_pause?, &self.plan.nodes[id.index()], self.minimum(id));
        let children = node.children.len();
        let for_masks = tier.secure.map(|_| {
            (LEAST..children).find(|living| policy.updates(*living) >= LEAST).unwrap_or(children) as u64
        });
        // Commits that are always smaller have drawn a warning, and a pause would not help them.
        let least = node.role.tier().map(|tier| self.plan.updates_min(tier));
        let least = least.filter(|least| {
            (2..=policy.updates(children)).contains(least) && has_rounds && !policy.commits_within_rounds()
        });
        let clients_min =
            least.and_then(|least| (least..=children).find(|living| policy.updates(*living) >= least));
        // A simulation knows by itself when no worker will return.
        let for_deployment = (self.is_deployed && node.parent.is_none()).then_some(1);
        let servers =
            node.children.iter().filter(|child| self.plan.nodes[child.index()].role != Role::Worker);
        Some(Quorum {
            needed: minimum.max(for_masks).max(for_deployment).or(least.and(Some(0)))?,
            clients_min: clients_min.unwrap_or(0),
            updates_min: least.unwrap_or(0),
            clusters: servers.map(|child| (*child, self.workers_below(*child))).collect(),
            reports_to: minimum.and(node.parent),
            // Discarding small cohorts would void the accounting of client sampling, and masked rounds decide for themselves.
            repeats: has_rounds && minimum.is_some() && tier.private.is_none() && tier.secure.is_none(),
            limit,
            cause: self.plan.pause_cause(id),
        })
    }

    /// The fewest clients whose sum a server unmasks. Discarding a smaller sum later would not do: the server could subtract it
    /// from that of the repeated round.
    pub(super) fn smallest_sum(&self, id: NodeId, tier: &TierPlan) -> Option<usize> {
        self.plan.extension().max_pause?;
        let (row, choice) = self.registry.policies.resolve(&tier.policy).ok()?;
        let policy = (row.build)(&choice, self.registry).ok()?.policy;
        Some(policy.updates(self.minimum(id).unwrap_or(1).max(1) as usize).max(LEAST))
    }
}
