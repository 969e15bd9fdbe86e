//! Findings about who took part, and about what their servers made of it.

use super::{Finding, FindingKind};
use crate::measure::activity::Activity;
use crate::measure::participation::{WorkAccount, links};
use crate::measure::record::RunRecord;
use crate::plan::Plan;
use hcddl_domain::{NodeId, Span};
use hcddl_learn::data::readers::listed;

/// A few stragglers among many simulated workers are ordinary. Among sites and local servers, each one counts.
const SILENT_SHARE_MIN: f64 = 0.1;
const REJECTED_SHARE_MIN: f64 = 0.8;
/// Policies drop many updates on purpose.
const UNUSED_SHARE_MIN: f64 = 0.9;
/// Fewer commits may have suspicious weights by chance.
const COMMITS_MIN: u64 = 2;

/// The counter of the seconds from the last commit to the time limit, if that was long and only timers were left.
pub const TIMERS_ONLY_S: &str = "timers_only_s";

/// Such a run is not known to have stalled, because a timer may yet lead to a commit.
#[must_use]
pub fn kept_alive_by_timers(record: &RunRecord) -> Option<String> {
    let silence = Span::from_seconds(record.value(TIMERS_ONLY_S)?);
    Some(format!(
        "only timers kept the run alive for its last {silence}, after {} commits; check that the policy aggregates and replies, \
         and that its timer is shorter than `training.max_time`",
        record.totals.commits
    ))
}

/// What the servers have reported, and weights that were meant for another aggregator.
pub(super) fn of_policies(plan: &Plan, activity: &Activity) -> impl Iterator<Item = String> {
    let tiers = plan.tiers.iter().zip(&plan.extension().algorithms).zip(&activity.tiers);
    let of_weights = tiers.filter_map(|((tier, algorithm), commits)| {
        algorithm.filter(|own| !own.abilities.rule && matches!(tier.fold.name.as_str(), "mean" | "weighted"))?;
        let problem = match commits.sizes.range(2..).map(|(_, count)| count).sum::<u64>() {
            ..COMMITS_MIN => return None,
            all if all == commits.normalized => "add up to 1, and are divided once more by",
            all if all == commits.inflated => "are far above 1, and are not divided by their sum under",
            _ => return None,
        };
        Some(format!(
            "the weights of the policy `{}` {problem} the aggregator `{}`; for a weighted mean, set the policy's `fold` to \
             \"normalized\"",
            tier.policy.name, tier.fold.name
        ))
    });
    activity.warnings.iter().cloned().chain(of_weights)
}

pub(super) fn findings(record: &RunRecord, plan: &Plan, activity: &Activity) -> Vec<Finding> {
    let mut found = Vec::new();
    if record.totals.commits > 0 {
        found.extend(
            [true, false].into_iter().filter_map(|are_workers| silent(record, plan, activity, are_workers)),
        );
    }
    let mut work = vec![(WorkAccount::default(), ""); plan.tiers.len()];
    for (server, client) in links(plan) {
        let Some((sum, name)) = server.role.tier().map(|tier| &mut work[tier]) else { continue };
        sum.add(WorkAccount::of(activity, client, record.is_deployed));
        *name = &record.participation.tiers[usize::from(server.depth)].name;
    }
    for (tier, (work, name)) in work.into_iter().enumerate() {
        found.extend(small_commits(plan, activity, tier, name));
        found.extend(unused(plan, tier, name, work));
    }
    found
}

fn names(plan: &Plan, nodes: &[NodeId]) -> String {
    listed(&Vec::from_iter(nodes.iter().map(|node| plan.nodes[node.index()].name.as_str())), 3)
}

pub(super) fn stranded(plan: &Plan, activity: &Activity, lost: &[NodeId]) -> Option<Finding> {
    let is_lost = |node: &NodeId| lost.binary_search(node).is_ok() || activity.cut_off.contains(node);
    let parent = |node: &NodeId| plan.nodes[node.index()].parent;
    let workers = links(plan)
        .map(|(_, client)| client)
        .filter(|node| plan.nodes[node.index()].role.trains() && !is_lost(node));
    let mut servers = Vec::from_iter(workers.filter_map(|worker| {
        std::iter::successors(parent(&worker), parent)
            .find(|server| is_lost(server) && parent(server).is_some())
    }));
    let count = servers.len();
    servers.sort_unstable();
    servers.dedup();
    (count > 0).then(|| {
        let (all, servers) = (plan.learning.shards, names(plan, &servers));
        let text = format!("{count} of {all} workers ended the run without their local server, {servers}, so the model may have forgotten their data");
        Finding::about(FindingKind::StrandedWorkers, "workers", text)
    })
}

fn silent(record: &RunRecord, plan: &Plan, activity: &Activity, are_workers: bool) -> Option<Finding> {
    // A client whose first job began late may just not have finished it.
    let half = record.time_s? as f32 / 2.0;
    let is_early = |client: &NodeId| activity.clients[client.index()].given_s.is_some_and(|at| at <= half);
    let clients = || {
        links(plan)
            .map(|(_, client)| client)
            .filter(|client| plan.nodes[client.index()].role.trains() == are_workers)
    };
    let silent = Vec::from_iter(
        clients().filter(is_early).filter(|client| activity.clients[client.index()].committed == 0),
    );
    let share_min = if are_workers && plan.learning.sites.is_none() { SILENT_SHARE_MIN } else { 0.0 };
    if silent.is_empty() || (silent.len() as f64) < share_min * clients().filter(is_early).count() as f64 {
        return None;
    }
    let unused = || silent.iter().filter_map(|client| activity.unused.get(client));
    let cause = if unused().any(|own| own.not_finite > 0) {
        "their updates were not finite; check their data"
    } else if unused().any(|own| own.dropped > 0 || own.cancelled_jobs > 0) {
        "their work was late, cancelled or lost; check the policy's limits and the faults"
    } else {
        "none of their updates reached a commit before the end; train longer, or use a policy that waits for them"
    };
    let noun = if are_workers { "workers" } else { "local servers" };
    let text = format!(
        "{} of {} {noun} got work and never contributed ({}): {cause}",
        silent.len(),
        clients().count(),
        names(plan, &silent)
    );
    Some(Finding::about(FindingKind::SilentClients, noun, text))
}

fn small_commits(plan: &Plan, activity: &Activity, tier: usize, name: &str) -> Option<Finding> {
    let (least, sizes) = (plan.updates_min(tier), &activity.tiers.get(tier)?.sizes);
    let small: u64 = sizes.range(1..least as u64).map(|(_, count)| count).sum();
    (small > 0).then(|| {
        let (all, aggregator) = (sizes.values().sum::<u64>(), &plan.tiers[tier].fold.name);
        let text = format!("{small} of {all} commits of the {name} tier had fewer than the {least} updates that `{aggregator}` needs, so it did not defend them; let the policy wait for more");
        Finding::about(FindingKind::SmallCommits, name, text)
    })
}

fn unused(plan: &Plan, tier: usize, name: &str, work: WorkAccount) -> Option<Finding> {
    let (WorkAccount { contributions, dropped, rejected, .. }, tier) = (work, &plan.tiers[tier]);
    // Krum is meant to take a single update of each round.
    let rejected = if tier.fold.name.ends_with("krum") { 0 } else { rejected };
    let unused = dropped.saturating_add(rejected);
    let (policy, aggregator, all) = (
        &tier.policy.name,
        &tier.fold.name,
        dropped.saturating_add(work.rejected).saturating_add(contributions),
    );
    let text = if rejected as f64 > REJECTED_SHARE_MIN * (rejected as f64 + contributions as f64) {
        format!(
            "the {name} tier rejected {rejected} of {all} updates, because they were not finite or `{policy}` and `{aggregator}` gave them no weight; check those, and that any trusted client contributes"
        )
    } else if unused as f64 > UNUSED_SHARE_MIN * all as f64 {
        format!(
            "the {name} tier dropped {dropped} of {all} updates as late or stale; relax the limits of `{policy}`"
        )
    } else {
        return None;
    };
    Some(Finding::about(FindingKind::UnusedUpdates, name, text))
}
