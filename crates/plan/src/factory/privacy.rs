//! How servers with a private aggregator sample their cohorts.

use super::Factory;
use crate::measure::ledger::Cohorts;
use crate::plan::TierPlan;
use hcddl_domain::NodeId;
use hcddl_domain::noise::NoiseSource;
use hcddl_protocol::policy::select::{Selector, Uniform};

impl Factory<'_> {
    /// The same with another source of privacy noise and sampling than the seeds.
    #[must_use]
    pub fn with_noise(self, noise: NoiseSource) -> Self {
        Self { noise, ..self }
    }

    /// The source of its nodes' privacy noise and sampling.
    #[must_use]
    pub fn noise(&self) -> &NoiseSource {
        &self.noise
    }

    pub(super) fn private_selector(&self, tier: &TierPlan, incarnation: u32) -> Option<Box<dyn Selector>> {
        tier.private.filter(|privacy| privacy.noise > 0.0)?;
        let source = self.noise.in_incarnation(incarnation);
        let Some(choice) = &tier.select else { return Uniform.with_noise(source) };
        let (row, choice) = self.registry.selectors.resolve(choice).ok()?;
        (row.build)(&choice, self.registry).ok()?.with_noise(source)
    }

    /// The sampling that the epsilon of a server's aggregator may count on.
    #[must_use]
    pub fn cohorts(&self, server: NodeId) -> Cohorts {
        self.hidden_cohorts(server).unwrap_or_default()
    }

    fn hidden_cohorts(&self, server: NodeId) -> Option<Cohorts> {
        let node = &self.plan.nodes[server.index()];
        let tier = &self.plan.tiers[node.role.tier()?];
        let selector = self.private_selector(tier, 0)?;
        let is_poisson = selector.is_poisson();
        let (row, choice) = self.registry.policies.resolve(&tier.policy).ok()?;
        let mut built = (row.build)(&choice, self.registry).ok()?;
        let is_sampled = built.claims.ignores_speed && built.policy.choose_by(selector);
        // A local server tells its parent the sample counts of each cohort, and server state such as FedDyn's depends on
        // the cohort's size. Under local servers, the root does not sample single clients.
        let is_flat = node.parent.is_none()
            && node.children.iter().all(|child| self.plan.nodes[child.index()].children.is_empty());
        if !is_sampled || !is_flat || tier.private?.is_tree || is_poisson && tier.remembers {
            return None;
        }
        Some(match is_poisson {
            true => Cohorts::Poisson { expected: built.policy.updates(node.children.len()) },
            false => Cohorts::Fixed,
        })
    }
}
