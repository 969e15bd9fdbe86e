//! A finished run's account by tier and by worker.

use super::activity::Activity;
use super::outcome::Staleness;
use super::record::RunRecord;
use crate::plan::{Plan, Role};
use hcddl_domain::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Beyond this, the list would outweigh the rest of a summary. commits.csv names every contributor.
const WORKERS_MAX: usize = 1000;

/// Who took part in a run: `result.participation` in summary.json. It is empty for peers, and for a run that began before 0.6.0.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Participation {
    /// From the root down.
    pub tiers: Vec<TierAccount>,
    /// By name. Empty if there are more than 1,000.
    pub workers: BTreeMap<String, WorkAccount>,
}

/// The servers at one depth, and what they got from their clients.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct TierAccount {
    /// `global`, `local`, or in a deeper tree `local-1`, `local-2` and so on.
    pub name: String,
    /// Of the updates in their commits, counted in each server's own commits.
    pub staleness: Staleness,
    /// The number of their clients.
    pub clients: u64,
    /// Those with at least one contribution.
    pub contributors: u64,
    /// The sum over all clients.
    pub work: WorkAccount,
}

/// What became of a client's work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct WorkAccount {
    /// Updates that entered a commit with a weight.
    pub contributions: u64,
    /// Updates that came too late or were too stale.
    pub dropped: u64,
    /// Updates that were not finite, or to which the policy or the aggregator gave no weight.
    pub rejected: u64,
    /// Jobs that were cancelled, or lost in a simulated crash.
    pub cancelled: u64,
    /// The steps that those had finished. Only a simulation knows them.
    pub cancelled_steps: Option<u64>,
}

impl WorkAccount {
    pub(super) fn of(activity: &Activity, node: NodeId, is_deployed: bool) -> Self {
        let unused = activity.unused.get(&node).copied().unwrap_or_default();
        Self {
            contributions: u64::from(activity.clients[node.index()].committed)
                .saturating_sub(unused.weightless),
            dropped: unused.dropped,
            rejected: unused.weightless.saturating_add(unused.not_finite),
            cancelled: unused.cancelled_jobs,
            cancelled_steps: (!is_deployed).then_some(unused.cancelled_steps),
        }
    }

    pub(super) fn add(&mut self, other: Self) {
        self.contributions += other.contributions;
        self.dropped = self.dropped.saturating_add(other.dropped);
        self.rejected = self.rejected.saturating_add(other.rejected);
        self.cancelled = self.cancelled.saturating_add(other.cancelled);
        self.cancelled_steps = other.cancelled_steps.map(|steps| steps + self.cancelled_steps.unwrap_or(0));
    }
}

/// Each server with each of its clients.
pub(super) fn links(plan: &Plan) -> impl Iterator<Item = (&crate::plan::NodePlan, NodeId)> {
    let servers = plan.nodes.iter().filter(|node| matches!(node.role, Role::Server(_)));
    servers.flat_map(|server| server.children.iter().map(move |client| (server, *client)))
}

impl Participation {
    pub(super) fn of(plan: &Plan, activity: &Activity, record: &RunRecord) -> Self {
        let Some(deepest) =
            links(plan).map(|(server, _)| usize::from(server.depth)).max().filter(|_| activity.is_whole())
        else {
            return Self::default();
        };
        let tier = |depth: usize| {
            let mut counts = BTreeMap::new();
            for (staleness, count) in
                activity.tiers.iter().filter_map(|own| own.staleness.get(depth)).flatten()
            {
                *counts.entry(*staleness).or_default() += count;
            }
            let name = match (depth, deepest) {
                (0, _) => "global".to_owned(),
                (_, 1) => "local".to_owned(),
                _ => format!("local-{depth}"),
            };
            let staleness = if depth == 0 && counts.is_empty() {
                record.totals.staleness
            } else {
                Staleness::of(&counts)
            };
            TierAccount { name, staleness, ..TierAccount::default() }
        };
        let mut all = Self { tiers: (0..=deepest).map(tier).collect(), workers: BTreeMap::new() };
        for (server, client) in links(plan) {
            let (work, node) =
                (WorkAccount::of(activity, client, record.is_deployed), &plan.nodes[client.index()]);
            let tier = &mut all.tiers[usize::from(server.depth)];
            tier.clients += 1;
            tier.contributors += u64::from(work.contributions > 0);
            tier.work.add(work);
            if node.role.trains() && plan.learning.shards <= WORKERS_MAX {
                all.workers.insert(node.name.to_string(), work);
            }
        }
        all
    }

    /// The tiers below the root. A summary's own staleness is that of the root.
    #[must_use]
    pub fn local_tiers(&self) -> &[TierAccount] {
        self.tiers.get(1..).unwrap_or_default()
    }
}
