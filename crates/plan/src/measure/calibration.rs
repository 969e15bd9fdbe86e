//! Fits each node's noise to the privacy budget, and finds the budgets that a run's work does not fit.

use super::evaluation::clients;
use crate::plan::{Plan, Push};
use hcddl_domain::NodeId;
use hcddl_learn::Learner;
use hcddl_learn::privacy::{Privacy, rate};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

/// Every job asks for its multiplier, and finding one takes a dozen runs of the accountant.
static KNOWN: Mutex<BTreeMap<[u64; 6], Option<f64>>> = Mutex::new(BTreeMap::new());

/// The jobs of a node that takes part in every commit of its server.
fn planned_jobs(plan: &Plan, node: NodeId, rounds: u64) -> u64 {
    let servers =
        std::iter::successors(plan.nodes[node.index()].parent, |server| plan.nodes[server.index()].parent);
    let updates =
        servers.clone().filter_map(|server| plan.extension().updates_per_commit.get(&server).copied());
    let uplinks = servers.filter_map(|server| plan.tiers[plan.nodes[server.index()].role.tier()?].uplink);
    uplinks.fold(updates.fold(rounds, u64::saturating_mul), |jobs, uplink| match uplink.push {
        Push::Every(commits) => jobs.saturating_mul(commits),
        Push::OnRequest => jobs,
    })
}

/// What the sites' evaluations take of the budget, as a sum of 1 / noise².
pub(super) fn reserved(plan: &Plan) -> f64 {
    plan.privacy().site_scores.precision(plan.reserved_evaluations().unwrap_or(0))
}

/// A node's own noise multiplier; `None` where that of the plan applies.
pub fn multiplier(plan: &Plan, learner: &dyn Learner, node: NodeId) -> Option<f64> {
    let rounds = plan.privacy().calibrated_rounds?;
    let Privacy { epsilon, delta, accountant, .. } = plan.learning.rule.privacy?;
    let budget = epsilon?;
    plan.nodes[node.index()].shard?;
    learner.capabilities().private_training.filter(|training| training.takes_calibrated_noise())?;
    let steps = planned_jobs(plan, node, rounds).saturating_mul(plan.job_steps(learner, node)).max(1);
    let rate = rate(learner.batch_of(node), learner.shard_len(node));
    let reserved = reserved(plan);
    let key =
        [budget.to_bits(), rate.to_bits(), steps, reserved.to_bits(), delta.to_bits(), accountant as u64];
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    *known.entry(key).or_insert_with(|| accountant.noise_within(budget, rate, steps, reserved, delta))
}

/// A node whose budget ends before its planned jobs do.
pub(crate) struct Shortfall {
    pub node: NodeId,
    pub affordable_jobs: u64,
    pub planned_jobs: u64,
    pub first_job_epsilon: f64,
}

/// That of the node which can afford the fewest jobs. A run without a number of rounds plans only its first job.
pub(crate) fn shortfall(plan: &Plan, learner: &dyn Learner) -> Option<Shortfall> {
    let Privacy { epsilon, delta, accountant, noise, .. } = plan.learning.rule.privacy?;
    let budget = epsilon?;
    let mut seen = BTreeSet::new();
    let of_node = |node: NodeId| {
        let steps = plan.job_steps(learner, node).max(1);
        let planned_jobs = plan.stop.rounds.map_or(1, |rounds| planned_jobs(plan, node, rounds));
        let rate = rate(learner.batch_of(node), learner.shard_len(node));
        let cost =
            |jobs: u64| accountant.composed(rate, noise, jobs.saturating_mul(steps), reserved(plan), delta);
        let is_short = seen.insert((steps, planned_jobs, rate.to_bits()))
            && multiplier(plan, learner, node).is_none()
            && cost(planned_jobs) > budget;
        is_short.then(|| Shortfall {
            node,
            affordable_jobs: accountant.steps_beside(budget, rate, noise, reserved(plan), delta) / steps,
            planned_jobs,
            first_job_epsilon: cost(1),
        })
    };
    clients(plan)
        .filter(|node| learner.shard_len(*node) > 0)
        .filter_map(of_node)
        .min_by_key(|own| own.affordable_jobs)
}
