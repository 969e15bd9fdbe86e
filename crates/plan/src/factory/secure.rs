//! What secure aggregation needs around servers and workers.

use super::Factory;
use crate::plan::{Role, Secure};
use hcddl_domain::NodeId;
use hcddl_protocol::node::Node;
use hcddl_protocol::node::secure::{Blind, Child, Grid, SecureConfig, SecureState};
use hcddl_protocol::policy::fold::Counting;

impl Factory<'_> {
    /// The node with secure aggregation around it, if its tier has that.
    pub(super) fn secured(
        &self,
        id: NodeId,
        node: Box<dyn Node>,
        state: Option<SecureState>,
        life: u32,
    ) -> Box<dyn Node> {
        let plan = &self.plan.nodes[id.index()];
        let tier = match (plan.role, plan.parent) {
            (Role::Server(tier), _) => &self.plan.tiers[usize::from(tier)],
            (Role::Worker, Some(parent)) => self.tier_of(parent),
            _ => return node,
        };
        let Some(Secure { threshold, range, scheme }) = tier.secure else { return node };
        let siblings = match plan.role {
            Role::Server(_) => &plan.children,
            _ => &self.plan.nodes[plan.parent.expect("a worker has a server").index()].children,
        };
        let counting = self.counting(tier, siblings);
        if counting != Counting::Alike
            && let Some(sizes) = self.learner.capabilities().reported_sizes
        {
            sizes.need_in_advance(
                "secure aggregation fixes the weights before clients train; set the tier's `fold: mean` for an \
                 unweighted mean, or remove `secure`",
            );
        }
        let behind = |child: &NodeId| self.learner.batch_of(*child) as u64 * self.steps(*child);
        let most = siblings.iter().map(|child| counting.of(*child, behind(child))).max().unwrap_or(1);
        let grid = Grid { range, clients: siblings.len() as u32 };
        let config = SecureConfig { scheme, grid, threshold, counting, most };
        match (plan.role, state) {
            (Role::Server(_), Some(SecureState::Server(state))) => {
                Box::new(Blind::new(node, config, Some(state)).repeating_below(self.smallest_sum(id, tier)))
            }
            (Role::Server(_), _) => {
                Box::new(Blind::new(node, config, None).repeating_below(self.smallest_sum(id, tier)))
            }
            (_, state) => {
                let state = match state {
                    Some(SecureState::Child(state)) => Some(state),
                    _ => None,
                };
                let parent = plan.parent.expect("a worker has a server");
                Box::new(Child::new(node, parent, config, self.secret, state).in_incarnation(life))
            }
        }
    }
}
