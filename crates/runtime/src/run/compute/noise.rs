//! What privacy noise costs. It is drawn one value at a time, and often takes longer than the gradients.

use hcddl_cluster::device::JobCost;
use hcddl_domain::NodeId;
use hcddl_domain::behaviour::Legacy;
use hcddl_plan::plan::{NoiseMode, Plan};

/// A secret value is a sum of four draws from a cipher, and a seeded one a single cheaper draw.
const SEEDED_SHARE: f64 = 0.2;

/// Seconds in which a deployed node draws so many values.
pub fn noise_seconds(plan: &Plan, node: NodeId, values: f64) -> f64 {
    let host = plan.nodes[node.index()].host;
    let share = if plan.deploy.settings.noise == NoiseMode::Seeded { SEEDED_SHARE } else { 1.0 };
    share * values * plan.limits(host).noise_seconds(&plan.hosts[host.index()].device)
}

pub(super) fn add(plan: &Plan, node: NodeId, values: f64, cost: &mut JobCost) {
    if !plan.behaviour().has(Legacy::FreeNoise) {
        let device = &plan.hosts[plan.nodes[node.index()].host.index()].device;
        cost.predicted = Some(device.work_seconds(cost) + noise_seconds(plan, node, values));
    }
}
