//! Whether a plan fits its devices: their memory, and the range of work that their profile measured.

use crate::terminal::{bytes, count};
use hcddl_cluster::device::RAM;
use hcddl_domain::{HostId, NodeId};
use hcddl_learn::Learner;
use hcddl_plan::footprint::{Needs, step_flops};
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;
use std::collections::BTreeMap;

/// A small Linux without a desktop, and the program (assumed).
const SYSTEM_BYTES: u64 = 120_000_000;
/// The factor beyond a profile's range from which its predictions are in doubt.
const FAR: f64 = 30.0;

/// Every kind of warning.
#[must_use]
pub fn warnings(plan: &Plan, learner: &dyn Learner, registry: &Registry) -> Vec<String> {
    let timing = extrapolation(plan, learner).or_else(|| private_steps(plan));
    memory(plan, learner, registry).into_iter().chain(timing).collect()
}

fn nodes(plan: &Plan) -> impl Iterator<Item = NodeId> {
    (0..plan.nodes.len() as u32).map(NodeId)
}

struct Usage<'a> {
    plan: &'a Plan,
    learner: &'a dyn Learner,
    needs: Needs<'a>,
    /// By batch size.
    steps: BTreeMap<usize, u64>,
}

impl Usage<'_> {
    /// What a node needs for its model, with batches up to this size.
    fn model(&mut self, node: NodeId, batch_max: usize) -> u64 {
        let (batch, trains) =
            (self.needs.batch(node).min(batch_max), self.plan.nodes[node.index()].role.trains());
        let step =
            if trains { *self.steps.entry(batch).or_insert_with(|| self.needs.step(batch)) } else { 0 };
        let whole = self.needs.resident(node).saturating_add(step).max(self.needs.tokenizer(node));
        match self.plan.learning.split.as_ref().filter(|_| trains).and_then(|_| self.learner.halves()) {
            Some(halves) => {
                (whole as f64 * (1.0 - halves.costs[1].params as f64 / self.learner.params_len() as f64))
                    as u64
            }
            None => whole,
        }
    }

    /// How the models of a host's nodes would fit into `room`.
    fn smaller(&mut self, own: &[NodeId], room: u64) -> String {
        let largest = own.iter().map(|node| self.needs.batch(*node)).max().unwrap_or(1);
        let params = self.learner.params_len() as f64;
        let has_fixed_size =
            self.learner.capabilities().pretrained.is_some() || self.learner.capabilities().frozen.is_some();
        let mut need =
            |batch| own.iter().fold(0u64, |sum, node| sum.saturating_add(self.model(*node, batch)));
        match (0..=largest.ilog2()).rev().map(|power| 1 << power).find(|batch| need(*batch) <= room) {
            _ if room == 0 => "fewer samples".to_owned(),
            Some(batch) => format!("`training.batch_size: {batch}`"),
            None if has_fixed_size => {
                format!("a model of {:.0} % of this size", 100.0 * room as f64 / need(largest) as f64)
            }
            None => {
                format!("a model of about {} parameters", count(params * room as f64 / need(largest) as f64))
            }
        }
    }
}

/// Names the nodes of the device that lacks most memory, and what would fit.
#[must_use]
pub fn memory(plan: &Plan, learner: &dyn Learner, registry: &Registry) -> Option<String> {
    let mut usage =
        Usage { plan, learner, needs: Needs::of(plan, learner, registry).ok()?, steps: BTreeMap::new() };
    let mut needed = vec![SYSTEM_BYTES; plan.hosts.len()];
    for node in nodes(plan) {
        let of_host = &mut needed[plan.nodes[node.index()].host.index()];
        *of_host =
            of_host.saturating_add(usage.model(node, usize::MAX)).saturating_add(usage.needs.data(node));
    }
    let hosts = (0..)
        .map(HostId)
        .zip(needed)
        .filter_map(|(host, need)| Some((host, need, plan.limits(host).ram_bytes?)));
    let exceeded: Vec<_> = hosts.filter(|(_, need, ram)| need > ram).collect();
    let &(host, need, ram) = exceeded.iter().rev().max_by_key(|(_, need, ram)| need - ram)?;
    let own: Vec<NodeId> = nodes(plan).filter(|node| plan.nodes[node.index()].host == host).collect();
    let data: u64 = own.iter().map(|node| usage.needs.data(*node)).sum();
    let smaller = usage.smaller(&own, ram.saturating_sub(SYSTEM_BYTES + data));
    let can_recompute = learner.capabilities().pretrained.is_some()
        && plan.learning.model.options.get("recompute").is_none_or(|is_set| is_set != true)
        && plan.learning.model.options.get("train").is_none_or(|part| part != "head");
    let smaller = if can_recompute { format!("`model.recompute: true`, or {smaller}") } else { smaller };
    let larger = RAM
        .iter()
        .find(|(_, ram)| *ram >= need)
        .map(|(name, ram)| format!(", or a {name} with {}", bytes(*ram)))
        .unwrap_or_default();
    let (first, host) = (&plan.nodes[own[0].index()].name, &plan.hosts[host.index()]);
    let who = if own.len() == 1 {
        first.to_string()
    } else {
        format!("the host `{}` of {first} and {} more", host.name, own.len() - 1)
    };
    let others = if exceeded.len() > 1 {
        format!(" ({} devices are too small)", exceeded.len())
    } else {
        String::new()
    };
    Some(format!(
        "{who} needs about {} of memory with its data and system, but its {} has {}{others}; use {smaller}{larger}, or set the device's `ram` if it has more",
        bytes(need),
        host.device.name,
        bytes(ram)
    ))
}

/// DP-SGD computes one sample at a time, whose speed a profile of whole batches does not measure.
fn private_steps(plan: &Plan) -> Option<String> {
    plan.learning.rule.privacy?;
    let mut workers = plan.nodes.iter().filter(|node| node.role.trains());
    let node = workers.find(|node| plan.limits(node.host).measured_flops.is_some())?;
    Some(format!(
        "if {} was profiled without `training.privacy`, its DP-SGD steps can take twice the predicted time; in that case, run `hcddl profile` on this scenario",
        node.name
    ))
}

fn extrapolation(plan: &Plan, learner: &dyn Learner) -> Option<String> {
    nodes(plan).zip(&plan.nodes).filter(|(_, node)| node.role.trains()).find_map(|(id, node)| {
        let ([low, high], flops) = (plan.limits(node.host).measured_flops?, step_flops(learner, id));
        (flops > FAR * high || FAR * flops < low).then(|| format!(
            "a step of {} has {} operations, but its profile measured only {} to {}, so its time is rough; run `hcddl profile` on this scenario",
            node.name, count(flops), count(low), count(high)
        ))
    })
}
