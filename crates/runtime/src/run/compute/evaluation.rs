//! What evaluations cost.

use crate::run::baselines::Baseline;
use hcddl_cluster::device::JobCost;
use hcddl_domain::NodeId;
use hcddl_learn::Learner;
use hcddl_plan::measure::evaluation::clients;
use hcddl_plan::plan::Plan;
use std::collections::BTreeMap;

/// The jobs of the sites, if the root asks them.
#[derive(Default)]
pub(super) struct SiteJobs {
    pub evaluations: BTreeMap<NodeId, JobCost>,
    pub baselines: BTreeMap<NodeId, Baseline>,
}

impl SiteJobs {
    pub fn of(plan: &Plan, learner: &dyn Learner) -> Self {
        if !plan.extension().asks_sites {
            return Self::default();
        }
        let evaluations = clients(plan).map(|site| (site, evaluation_cost(plan, learner, site))).collect();
        Self { evaluations, baselines: Baseline::of_sites(plan, learner) }
    }
}

/// One evaluation on one thread of a node: of its own samples at a site, and otherwise of the central ones.
pub fn evaluation_cost(plan: &Plan, learner: &dyn Learner, node: NodeId) -> JobCost {
    let Some(scoring) = learner.capabilities().scoring else { return JobCost::fold(0, 0) };
    let device = &plan.hosts[plan.nodes[node.index()].host.index()].device;
    let (cost, samples) = (learner.cost(), scoring.evaluated_len(plan.learning.sites.as_ref().map(|_| node)));
    // A private site clips what each record adds.
    let one = device.predicted(&scoring.evaluation(plan.privacy().site_scores.multiplier().is_none()));
    let predicted = one.map(|one| samples as f64 * one.step);
    JobCost { predicted, ..JobCost::coding((cost.forward_flops, cost.activation_bytes), samples) }
}
