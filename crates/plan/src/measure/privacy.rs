//! How private a run is so far, and when its budget is spent.

use super::account::Account;
use super::ledger::{Ledger, Spent};
use super::metrics::{MetricView, Values};
use super::outcome::{PrivacyTerms, Summary};
use crate::plan::{NodePlan, Plan};
use hcddl_domain::NodeId;
use hcddl_learn::Learner;
use hcddl_learn::privacy::Privacy;
use hcddl_stats::privacy::Accountant;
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
    let own = plan.learning.rule.privacy.as_ref()?;
    let mut most: BTreeMap<(usize, usize), u64> = BTreeMap::new();
    for (node, steps) in steps {
        let entry = most.entry((learner.batch_of(node), learner.shard_len(node))).or_default();
        *entry = (*entry).max(steps);
    }
    let spent = most.into_iter().map(|((batch, samples), steps)| own.spent(batch, samples, steps));
    Some(spent.fold(0.0, f64::max))
}

/// The same by the steps that a run has counted. A deployed server does not know those of its clients.
#[must_use]
pub fn spent(plan: &Plan, learner: &dyn Learner, account: &Account) -> Option<f64> {
    let steps = || (0..).map(NodeId).zip(account.batches.iter().copied()).filter(|(_, steps)| *steps > 0);
    of_samples(plan, learner, steps()).filter(|_| account.commits == 0 || steps().next().is_some())
}

fn of_clients(ledgers: &BTreeMap<NodeId, Ledger>) -> Option<Spent> {
    ledgers.values().filter_map(Ledger::spent).reduce(Spent::weaker)
}

/// The metrics `epsilon` and `epsilon_clients`, each the largest of any node.
pub(super) fn epsilon(view: &MetricView<'_>) -> Values {
    let (plan, account) = (view.plan, view.account);
    // The first evaluation names the columns of metrics.csv, and may precede the first release.
    let is_early = account.commits == 0 && plan.tiers.iter().any(|tier| tier.private.is_some());
    let clients = of_clients(&account.ledgers).map(|spent| spent.epsilon).or(is_early.then_some(0.0));
    let both = [("epsilon", spent(plan, view.learner, account)), ("epsilon_clients", clients)];
    both.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
}

/// Adds the epsilon of DP-SGD to a summary, whether or not the scenario asks for the metric.
#[doc(hidden)]
pub fn report_samples(summary: &mut Summary, privacy: &Privacy, epsilon: f64, is_secret: bool) {
    let spent = Spent { epsilon, delta: privacy.delta, relation: "add or remove one sample", is_secret };
    report(summary, "epsilon", spent, 0);
}

/// Adds the epsilon of the servers' ledgers to a summary, whether or not the scenario asks for the metric.
#[doc(hidden)]
pub fn report_clients(summary: &mut Summary, plan: &Plan, ledgers: &BTreeMap<NodeId, Ledger>) {
    let Some(spent) = of_clients(ledgers) else { return };
    let is_uncovered = |node: &&NodePlan| {
        let mut above = std::iter::successors(node.parent, |server| plan.nodes[server.index()].parent);
        node.shard.is_some() && !above.any(|server| ledgers.contains_key(&server))
    };
    report(summary, "epsilon_clients", spent, plan.nodes.iter().filter(is_uncovered).count());
}

fn report(summary: &mut Summary, name: &str, spent: Spent, clients_not_covered: usize) {
    // Clipping without noise is used as a defence, and claims no privacy.
    if spent.epsilon.is_infinite() && !summary.metrics.contains_key(name) {
        return;
    }
    summary.metrics.insert(name.to_owned(), spent.epsilon);
    let terms = PrivacyTerms {
        delta: spent.delta,
        neighbouring_relation: spent.relation.to_owned(),
        secret_noise: spent.is_secret,
        clients_not_covered,
    };
    summary.privacy.insert(name.to_owned(), terms);
}

/// For each node the steps that the scenario's privacy budget allows.
#[derive(Clone, Debug, Default)]
pub struct Budget {
    /// Each node that trains, with the place of its limit.
    nodes: Vec<(NodeId, usize)>,
    limits: Vec<Limit>,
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

impl Budget {
    /// That of a plan; without one nothing is ever spent.
    #[must_use]
    pub fn new(plan: &Plan, learner: &dyn Learner) -> Self {
        let Some(own) = plan.learning.rule.privacy.filter(|own| own.epsilon.is_some()) else {
            return Self::default();
        };
        let mut known: BTreeMap<(usize, usize), usize> = BTreeMap::new();
        let mut budget = Self::default();
        for (i, _) in plan.nodes.iter().enumerate().filter(|(_, node)| node.shard.is_some()) {
            let node = NodeId(i as u32);
            let (batch, samples) = (learner.batch_of(node), learner.shard_len(node));
            let limits = &mut budget.limits;
            let limit = *known.entry((batch, samples)).or_insert_with(|| {
                let loose = Privacy { accountant: Accountant::Rdp, ..own };
                let least = loose.steps(batch, samples).unwrap_or(u64::MAX);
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
        let most = || *most.get_or_init(|| own.steps(*batch, *samples).unwrap_or(u64::MAX).max(*least));
        steps <= *least || own.accountant != Accountant::Rdp && steps <= most()
    }
}
