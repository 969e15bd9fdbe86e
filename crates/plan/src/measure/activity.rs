//! Who took part in a run, and which faults took effect. A simulation keeps one such account; the nodes of a deployment each keep
//! their own, which are then merged.

use crate::plan::{Plan, Traffic};
use hcddl_domain::{NodeId, Time};
use hcddl_protocol::node::{Commit, Warning};
use hcddl_protocol::policy::Why;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// All servers of a tier usually make the same mistake.
const WARNINGS_MAX: usize = 4;
/// A total weight above this is made of counts, not of shares.
const WEIGHT_MAX: f32 = 4.0;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Activity {
    /// By node. Empty if the run began under a release without this account, which then stays unknown.
    pub clients: Vec<Client>,
    /// By index into the plan's tiers.
    pub tiers: Vec<Commits>,
    /// Only of the nodes that have any.
    pub unused: BTreeMap<NodeId, Unused>,
    pub cancelled_samples: f64,
    /// When each of the plan's fault events happened.
    pub faults: BTreeMap<u32, Time>,
    /// The rules for messages, and the injections, that changed a message or a job.
    pub rules: BTreeSet<usize>,
    pub injections: BTreeSet<usize>,
    pub warnings: Vec<String>,
    /// The clients that their servers could not reach at the end.
    pub cut_off: BTreeSet<NodeId>,
}

/// A run may have a million of these.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Client {
    /// When it was first given work.
    pub given_s: Option<f32>,
    /// Its updates in commits, including the rejected ones.
    pub committed: u32,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Unused {
    pub cancelled_jobs: u64,
    pub cancelled_steps: u64,
    pub dropped: u64,
    pub not_finite: u64,
    /// In a commit, with weight 0.
    pub weightless: u64,
}

/// The commits of the servers that share their settings.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Commits {
    /// For each depth of these servers, the number of updates with each staleness.
    pub staleness: Vec<BTreeMap<u64, u64>>,
    /// The number of commits of each size.
    pub sizes: BTreeMap<u64, u64>,
    /// Commits of several updates whose weights added up to 1 before they were divided by their number.
    pub normalized: u64,
    /// Those whose weights add up to far more than 1.
    pub inflated: u64,
}

/// Counts from other machines may be anything.
fn add(total: &mut u64, more: u64) {
    *total = total.saturating_add(more);
}

impl Activity {
    #[must_use]
    pub fn new(plan: &Plan) -> Self {
        let (clients, tiers) =
            (vec![Client::default(); plan.nodes.len()], vec![Commits::default(); plan.tiers.len()]);
        Self { clients, tiers, ..Self::default() }
    }

    /// Whether it covers the run from its start.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        !self.clients.is_empty()
    }

    #[inline]
    pub fn give_work(&mut self, now: Time, node: NodeId) {
        if let Some(client) = self.clients.get_mut(node.index()) {
            client.given_s.get_or_insert_with(|| now.seconds() as f32);
        }
    }

    #[inline]
    pub fn commit(&mut self, plan: &Plan, server: NodeId, commit: &Commit) {
        // The run's totals have the root's staleness already.
        let is_local = plan.nodes[server.index()].depth > 0;
        let parts = commit
            .contributors
            .iter()
            .map(|part| (part.node, is_local.then(|| commit.staleness(part)), part.weight));
        self.count_commit(plan, server, parts);
    }

    /// Each update is its sender, its staleness and its weight, which is NaN if it is unknown.
    #[inline]
    pub fn count_commit(
        &mut self,
        plan: &Plan,
        server: NodeId,
        updates: impl Iterator<Item = (NodeId, Option<u64>, f32)>,
    ) {
        let node = &plan.nodes[server.index()];
        let Some(tier) = node.role.tier().filter(|tier| *tier < self.tiers.len()) else { return };
        let (commits, depth) = (&mut self.tiers[tier], usize::from(node.depth));
        if commits.staleness.len() <= depth {
            commits.staleness.resize_with(depth + 1, BTreeMap::new);
        }
        // Elsewhere one update stands for a sum, or the weights are not known.
        let has_own_weights = || {
            plan.tiers[tier].secure.is_none()
                && plan.tiers[tier].traffic != Traffic::Overlay
                && plan.flower().is_none()
        };
        let (mut size, mut total) = (0, 0.0);
        for (from, staleness, weight) in updates {
            let Some(client) = self.clients.get_mut(from.index()) else { continue };
            client.committed = client.committed.saturating_add(1);
            if let Some(staleness) = staleness {
                super::account::add(&mut commits.staleness[depth], staleness, 1);
            }
            if weight == 0.0 && has_own_weights() {
                self.unused.entry(from).or_default().weightless += 1;
            }
            (size, total) = (size + 1, total + weight);
        }
        super::account::add(&mut commits.sizes, size, 1);
        if size > 1 {
            commits.normalized += u64::from((total * size as f32 - 1.0).abs() < 1e-4);
            commits.inflated += u64::from(total > WEIGHT_MAX);
        }
    }

    pub fn drop_update(&mut self, from: NodeId, why: Why) {
        let unused = self.unused.entry(from).or_default();
        match why {
            Why::Late | Why::Stale => unused.dropped += 1,
            Why::NotFinite => unused.not_finite += 1,
        }
    }

    /// A job was cancelled or lost after so many steps, of so many samples each.
    pub fn cancel(&mut self, node: NodeId, steps: u64, batch: f64) {
        let unused = self.unused.entry(node).or_default();
        unused.cancelled_jobs += 1;
        unused.cancelled_steps += steps;
        self.cancelled_samples += steps as f64 * batch;
    }

    pub fn warn(&mut self, server: &str, now: Time, warning: &Warning) {
        if self.warnings.len() < WARNINGS_MAX {
            self.warnings.push(format!("at {now}, the policy of {server} {warning}"));
        }
    }

    /// Adds what a deployed node has counted. Contributions and staleness come from commits.csv instead, which also has those of a lost server.
    pub fn merge(&mut self, node: Self) {
        for (own, other) in self.clients.iter_mut().zip(node.clients) {
            own.given_s = own.given_s.or(other.given_s);
        }
        for (id, other) in node.unused.into_iter().filter(|(id, _)| id.index() < self.clients.len()) {
            let own = self.unused.entry(id).or_default();
            add(&mut own.cancelled_jobs, other.cancelled_jobs);
            add(&mut own.dropped, other.dropped);
            add(&mut own.not_finite, other.not_finite);
            add(&mut own.weightless, other.weightless);
        }
        for (own, other) in self.tiers.iter_mut().zip(node.tiers) {
            add(&mut own.normalized, other.normalized);
            add(&mut own.inflated, other.inflated);
        }
        self.cut_off.extend(node.cut_off);
        self.injections.extend(node.injections);
        self.warnings.extend(node.warnings.iter().map(|text| hcddl_domain::text::in_cell(text, 400)));
        self.warnings.truncate(WARNINGS_MAX);
    }
}
