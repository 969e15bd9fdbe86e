//! How private a run is so far, and when its budget is spent.

use super::account::Account;
use super::calibration;
use super::ledger::{Ledger, Spent};
use super::metrics::{MetricView, Values};
use super::outcome::PrivacyTerms;
use super::record::RunRecord;
use crate::plan::{NodePlan, Plan};
use hcddl_domain::NodeId;
use hcddl_learn::Learner;
use hcddl_learn::privacy::{Privacy, rate};
use hcddl_stats::privacy::{Accountant, Mechanism};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::OnceLock;

/// Whether a plan draws noise or samples for differential privacy.
#[doc(hidden)]
#[must_use]
pub fn adds_noise(plan: &Plan) -> bool {
    plan.learning.rule.privacy.is_some()
        || plan.tiers.iter().any(|tier| tier.private.is_some_and(|privacy| privacy.noise > 0.0))
}

/// What training has cost of the privacy of samples, at the node that spent most; `None` where they are not private.
pub fn of_samples(
    plan: &Plan,
    learner: &dyn Learner,
    steps: impl Iterator<Item = (NodeId, u64)>,
) -> Option<f64> {
    largest(plan, steps.map(|(node, steps)| Usage::of(plan, learner, node, steps, 0)))
}

/// What one node has done with its records under DP-SGD.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Usage {
    pub steps: u64,
    pub batch_size: usize,
    /// The number of its units.
    pub samples: usize,
    #[serde(default)]
    pub evaluations: u64,
    /// Its own, if that was calibrated to the budget.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub noise_multiplier: Option<f64>,
}

impl Usage {
    pub fn of(plan: &Plan, learner: &dyn Learner, node: NodeId, steps: u64, evaluations: u64) -> Self {
        Self {
            steps,
            batch_size: learner.batch_of(node),
            samples: learner.shard_len(node),
            evaluations,
            noise_multiplier: calibration::multiplier(plan, learner, node),
        }
    }

    /// What a run has counted of a node.
    pub fn counted(plan: &Plan, learner: &dyn Learner, node: NodeId, account: &Account) -> Self {
        Self::of(
            plan,
            learner,
            node,
            account.batches[node.index()],
            account.evaluations.get(&node).copied().unwrap_or(0),
        )
    }
}

/// The largest epsilon of some nodes. Training and evaluation add up, since a record may be in both files.
#[doc(hidden)]
pub fn largest(plan: &Plan, nodes: impl Iterator<Item = Usage>) -> Option<f64> {
    let Privacy { delta, accountant, .. } = plan.learning.rule.privacy?;
    let spent = mechanisms(plan, nodes).into_iter().map(|own| {
        accountant.composed(
            own.sampling_rate,
            own.noise_multiplier,
            own.steps,
            own.evaluation_precision,
            delta,
        )
    });
    Some(spent.fold(0.0, f64::max))
}

/// Of nodes that are alike otherwise, only the one with the most steps remains, since an accountant can take seconds.
fn mechanisms(plan: &Plan, nodes: impl Iterator<Item = Usage>) -> Vec<Mechanism> {
    let Some(privacy) = plan.learning.rule.privacy else { return Vec::new() };
    let mut most = BTreeMap::new();
    for Usage { steps, batch_size, samples, evaluations, noise_multiplier } in nodes {
        let own = most
            .entry((batch_size, samples, evaluations, noise_multiplier.map(f64::to_bits)))
            .or_insert(Mechanism {
                sampling_rate: rate(batch_size, samples),
                noise_multiplier: noise_multiplier.unwrap_or(privacy.noise),
                steps,
                evaluation_precision: plan.privacy().site_scores.precision(evaluations),
            });
        own.steps = own.steps.max(steps);
    }
    most.into_values().collect()
}

/// The same by the steps that a run has counted. A deployed server does not know those of its clients.
#[must_use]
pub fn spent(plan: &Plan, learner: &dyn Learner, account: &Account) -> Option<f64> {
    largest(plan, counted(plan, learner, account)?.into_iter())
}

/// What the nodes have done under DP-SGD, if this account knows.
#[doc(hidden)]
#[must_use]
pub fn counted(plan: &Plan, learner: &dyn Learner, account: &Account) -> Option<Vec<Usage>> {
    plan.learning.rule.privacy?;
    let trained =
        || (0..).map(NodeId).zip(&account.batches).filter(|(_, steps)| **steps > 0).map(|(node, _)| node);
    let nodes = trained().chain(account.evaluations.keys().copied());
    (account.commits == 0 || trained().next().is_some())
        .then(|| nodes.map(|node| Usage::counted(plan, learner, node, account)).collect())
}

/// The epsilon of the model and its terms, from the run's own epsilon and, if that is known, what its nodes did.
fn of_model(
    plan: &Plan,
    epsilon: f64,
    nodes: Option<&[Usage]>,
    is_secret: bool,
) -> Option<(f64, PrivacyTerms)> {
    let mut terms = PrivacyTerms::of_records(plan, plan.learning.rule.privacy?.delta, is_secret);
    let nodes = nodes.map(|nodes| mechanisms(plan, nodes.iter().copied()));
    Some((terms.compose(plan, "epsilon", epsilon, nodes), terms))
}

fn of_clients(ledgers: &BTreeMap<NodeId, Ledger>) -> Option<Spent> {
    ledgers.values().filter_map(Ledger::spent).reduce(Spent::weaker)
}

/// The metrics `epsilon` and `epsilon_clients`, each the largest of any node.
pub(super) fn epsilon(view: &MetricView<'_>) -> Values {
    let (plan, account) = (view.plan, view.account);
    // The first evaluation names the columns of metrics.csv, and may precede the first release.
    let is_early = account.commits == 0 && plan.tiers.iter().any(|tier| tier.private.is_some());
    let clients = of_clients(&account.ledgers)
        .map(|spent| {
            PrivacyTerms::of_clients(plan, spent, 0).compose(plan, "epsilon_clients", spent.epsilon, None)
        })
        .or(is_early.then_some(0.0));
    let records = counted(plan, view.learner, account)
        .and_then(|nodes| of_model(plan, largest(plan, nodes.iter().copied())?, Some(&nodes), false));
    let both = [("epsilon", records.map(|(epsilon, _)| epsilon)), ("epsilon_clients", clients)];
    both.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
}

/// Adds the epsilon of DP-SGD to a summary, whether or not the scenario asks for the metric.
#[doc(hidden)]
pub fn report_samples(
    record: &mut RunRecord,
    plan: &Plan,
    epsilon: f64,
    nodes: Option<&[Usage]>,
    is_secret: bool,
) {
    if let Some(model) = of_model(plan, epsilon, nodes, is_secret) {
        report(record, "epsilon", epsilon, model);
    }
}

/// Adds the epsilon of the servers' ledgers to a summary, whether or not the scenario asks for the metric.
#[doc(hidden)]
pub fn report_clients(record: &mut RunRecord, plan: &Plan, ledgers: &BTreeMap<NodeId, Ledger>) {
    let Some(spent) = of_clients(ledgers) else { return };
    let is_uncovered = |node: &&NodePlan| {
        let mut above = std::iter::successors(node.parent, |server| plan.nodes[server.index()].parent);
        node.shard.is_some() && !above.any(|server| ledgers.contains_key(&server))
    };
    let mut terms = PrivacyTerms::of_clients(plan, spent, plan.nodes.iter().filter(is_uncovered).count());
    let epsilon = terms.compose(plan, "epsilon_clients", spent.epsilon, None);
    report(record, "epsilon_clients", spent.epsilon, (epsilon, terms));
}

fn report(record: &mut RunRecord, name: &str, of_run: f64, (epsilon, terms): (f64, PrivacyTerms)) {
    // Clipping without noise is used as a defence, and claims no privacy.
    if of_run.is_infinite() && record.value(name).is_none() {
        return;
    }
    record.counters.insert(name.to_owned(), epsilon);
    record.privacy.insert(name.to_owned(), terms);
}

/// For each node the steps that the scenario's privacy budget allows.
#[derive(Clone, Debug, Default)]
pub struct Budget {
    /// Each node that trains, with the place of its limit.
    nodes: Vec<(NodeId, usize)>,
    limits: Vec<Limit>,
    /// What the evaluations take, as [`Accountant::composed`] counts it.
    reserved: f64,
}

/// Of nodes with so many samples, and so many of them in a batch.
#[derive(Clone, Debug)]
struct Limit {
    own: Privacy,
    batch: usize,
    samples: usize,
    /// Steps that even the looser bound allows.
    least: u64,
    /// Those that the scenario's accountant allows: it may take minutes to find them.
    most: OnceLock<u64>,
}

fn steps_within(Privacy { noise, delta, epsilon, accountant, .. }: Privacy, rate: f64, reserved: f64) -> u64 {
    epsilon.map_or(u64::MAX, |budget| accountant.steps_beside(budget, rate, noise, reserved, delta))
}

impl Budget {
    /// That of a plan; without one nothing is ever spent.
    #[must_use]
    pub fn new(plan: &Plan, learner: &dyn Learner) -> Self {
        let Some(own) = plan.learning.rule.privacy.filter(|own| own.epsilon.is_some()) else {
            return Self::default();
        };
        let mut known: BTreeMap<(usize, usize, u64), usize> = BTreeMap::new();
        let reserved = calibration::reserved(plan);
        let mut budget = Self { reserved, ..Self::default() };
        for (i, _) in plan.nodes.iter().enumerate().filter(|(_, node)| node.shard.is_some()) {
            let node = NodeId(i as u32);
            let (batch, samples) = (learner.batch_of(node), learner.shard_len(node));
            let limits = &mut budget.limits;
            let own =
                Privacy { noise: calibration::multiplier(plan, learner, node).unwrap_or(own.noise), ..own };
            let limit = *known.entry((batch, samples, own.noise.to_bits())).or_insert_with(|| {
                let loose = Privacy { accountant: Accountant::Rdp, ..own };
                let least = steps_within(loose, rate(batch, samples), reserved);
                limits.push(Limit { own, batch, samples, least, most: OnceLock::new() });
                limits.len() - 1
            });
            budget.nodes.push((node, limit));
        }
        budget
    }

    /// Whether a node may have made so many steps.
    #[must_use]
    pub fn allows(&self, node: NodeId, steps: u64) -> bool {
        let Ok(own) = self.nodes.binary_search_by_key(&node, |(node, _)| *node) else { return true };
        let Limit { own, batch, samples, least, most } = &self.limits[self.nodes[own].1];
        let most =
            || *most.get_or_init(|| steps_within(*own, rate(*batch, *samples), self.reserved).max(*least));
        steps <= *least || own.accountant != Accountant::Rdp && steps <= most()
    }
}
