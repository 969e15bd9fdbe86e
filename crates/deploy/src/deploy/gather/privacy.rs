//! The epsilons of a fetched run. They come from the nodes' ledgers, and from the other nodes' logs where a ledger is missing
//! or may be out of date.

use crate::deploy::ledger::{NodeLedger, is_kept_by};
use crate::deploy::node_file;
use crate::deploy::result::NodeResult;
use hcddl_domain::NodeId;
use hcddl_learn::Learner;
use hcddl_plan::measure::ledger::Ledger;
use hcddl_plan::measure::privacy::{self, Usage};
use hcddl_plan::measure::record::RunRecord;
use hcddl_plan::plan::{LocalWork, NoiseMode, Plan};
use hcddl_runtime::record::order::{self, What};
use std::collections::BTreeMap;
use std::path::Path;

/// What the order logs show of one node.
#[derive(Clone, Copy, Default)]
struct Seen {
    has_log: bool,
    /// Its latest incarnation that anyone has heard of.
    life: u32,
    commits: u64,
    jobs: u64,
    /// Its messages that others received.
    messages: u64,
}

struct Evidence<'a> {
    plan: &'a Plan,
    results: &'a [Option<NodeResult>],
    seen: Vec<Seen>,
}

impl<'a> Evidence<'a> {
    fn read(run: &Path, plan: &'a Plan, results: &'a [Option<NodeResult>]) -> Self {
        let mut seen = vec![Seen::default(); plan.nodes.len()];
        for (own, node) in plan.nodes.iter().enumerate() {
            let Ok((_, log)) = order::read(&run.join("nodes").join(&node.name).join(node_file::ORDER)) else {
                continue;
            };
            seen[own].has_log = true;
            for entry in log {
                match entry.what {
                    What::Born { life, .. } => seen[own].life = seen[own].life.max(life),
                    What::Commit { .. } => seen[own].commits += 1,
                    What::Done { .. } => seen[own].jobs += 1,
                    What::Received { from, life, .. } if from.index() < seen.len() => {
                        let sender = &mut seen[from.index()];
                        (sender.life, sender.messages) = (sender.life.max(life), sender.messages + 1);
                    }
                    _ => {}
                }
            }
        }
        Self { plan, results, seen }
    }

    /// Whether the fetched files of a node cover all that it did. Those of the root are as new as the run's model.
    fn is_final(&self, node: NodeId) -> bool {
        let has_ended = |result: &NodeResult| result.life >= self.seen[node.index()].life;
        node.0 == 0 && self.plan.peers.is_none() || self.results[node.index()].as_ref().is_some_and(has_ended)
    }

    fn witness(&self, node: NodeId) -> Option<Seen> {
        Some(self.seen[node.index()]).filter(|seen| seen.has_log && self.is_final(node))
    }

    /// The most jobs and evaluations of a node: it took part in every round, and was at work whenever it or its server stopped.
    fn most_work(&self, node: NodeId) -> Option<(u64, u64)> {
        let (own, lives) = (self.seen[node.index()], |seen: Seen| u64::from(seen.life) + 1);
        let (jobs, rounds, starts) = match self.plan.nodes[node.index()].parent {
            Some(parent) => {
                let (parent, root) = (self.witness(parent)?, self.witness(NodeId(0))?);
                (
                    parent.commits.max(own.messages) + lives(parent) + lives(own),
                    root.commits,
                    lives(root) + lives(own),
                )
            }
            None => {
                let rounds = self.plan.stop.rounds?.saturating_add(1).saturating_mul(lives(own));
                (rounds, rounds, lives(own))
            }
        };
        let evaluation = &self.plan.evaluation;
        let per_start = 1 + u64::from(evaluation.at_start) + u64::from(evaluation.before_round);
        Some((jobs, rounds.checked_div(evaluation.every).unwrap_or(0).saturating_add(starts * per_start)))
    }

    /// The most that a node may have used, given what is `known`; `None` if nothing bounds it.
    fn worst_case(&self, id: NodeId, known: Usage) -> Option<Usage> {
        let (node, (jobs, evaluations)) = (&self.plan.nodes[id.index()], self.most_work(id)?);
        let planned = match self.plan.learning.local_of(node.shard?) {
            LocalWork::Steps(steps) => steps,
            LocalWork::Epochs(epochs) => {
                epochs.saturating_mul(known.samples.div_ceil(known.batch_size.max(1)) as u64)
            }
        };
        let assigned = node
            .parent
            .and_then(|parent| self.plan.tiers[self.plan.nodes[parent.index()].role.tier()?].steps);
        let steps = jobs.saturating_mul(planned.max(assigned.unwrap_or(0)));
        Some(Usage {
            steps: steps.max(known.steps),
            evaluations: evaluations.max(known.evaluations),
            ..known
        })
    }
}

/// Adds the epsilons to a summary. Returns warnings.
pub(super) fn report(
    run: &Path,
    plan: &Plan,
    learner: Option<&dyn Learner>,
    results: &[Option<NodeResult>],
    record: &mut RunRecord,
) -> Vec<String> {
    if !plan.is_private() {
        return Vec::new();
    }
    let (evidence, mut warnings) = (Evidence::read(run, plan, results), Vec::new());
    let mut ledgers = BTreeMap::new();
    for (id, node) in (0..).map(NodeId).zip(&plan.nodes).filter(|(_, node)| is_kept_by(plan, node)) {
        let ledger = NodeLedger::read(&run.join("nodes").join(&node.name));
        ledgers.insert(id, ledger.map_err(|error| warnings.push(format!("{error:#}"))).ok().flatten());
    }
    let (servers, trainers) =
        ledgers.into_iter().partition(|(id, _)| plan.nodes[id.index()].role.tier().is_some());
    let of_records = report_records(&evidence, learner, trainers, record);
    for (metric, nodes) in
        [("epsilon", of_records), ("epsilon_clients", report_clients(&evidence, servers, record))]
    {
        let Some(terms) = record.privacy.get_mut(metric).filter(|_| !nodes.is_empty()) else { continue };
        terms.charged_in_full = nodes.iter().map(|node| plan.nodes[node.index()].name.to_string()).collect();
        let names = terms.charged_in_full.join(", ");
        warnings.push(format!(
            "{metric} assumes the most that {names} may have done, since no final privacy ledger was fetched"
        ));
    }
    warnings
}

type Ledgers = BTreeMap<NodeId, Option<NodeLedger>>;

/// Returns the nodes that are charged in full.
fn report_records(
    evidence: &Evidence<'_>,
    learner: Option<&dyn Learner>,
    ledgers: Ledgers,
    record: &mut RunRecord,
) -> Vec<NodeId> {
    let plan = evidence.plan;
    let Some(settings) = plan.learning.rule.privacy else { return Vec::new() };
    let (mut counted, mut assumed, mut is_secret) =
        (Vec::new(), BTreeMap::new(), plan.deploy.settings.noise == NoiseMode::Secret);
    for (node, ledger) in ledgers {
        let Some(NodeLedger::DpSgd { usage, seeded }) = ledger else {
            assumed.insert(
                node,
                learner.and_then(|learner| evidence.worst_case(node, Usage::of(plan, learner, node, 0, 0))),
            );
            continue;
        };
        is_secret &= !seeded;
        counted.push(usage);
        assumed.extend((!evidence.is_final(node)).then(|| (node, evidence.worst_case(node, usage))));
    }
    let bounded: Option<Vec<Usage>> = assumed.values().copied().collect();
    let nodes = bounded.as_ref().map(|bounded| [&bounded[..], &counted].concat());
    // Each node enforces the budget itself.
    let worst = bounded
        .and_then(|all| privacy::largest(plan, all.into_iter()))
        .into_iter()
        .chain(settings.epsilon)
        .fold(f64::INFINITY, f64::min);
    let known = privacy::largest(plan, counted.into_iter())
        .into_iter()
        // That metric may include the initial model already.
        .chain(record.value("epsilon").filter(|_| plan.extension().initial_model.is_none()));
    let epsilon = known.fold(worst, f64::max);
    if settings.noise > 0.0 {
        // An infinite epsilon is reported only if the metric is there.
        record.counters.insert("epsilon".to_owned(), epsilon);
    }
    privacy::report_samples(record, plan, epsilon, nodes.as_deref(), is_secret);
    assumed.into_keys().collect()
}

/// Returns the servers that are charged in full.
fn report_clients(evidence: &Evidence<'_>, ledgers: Ledgers, record: &mut RunRecord) -> Vec<NodeId> {
    let (plan, mut servers, mut assumed) = (evidence.plan, BTreeMap::new(), Vec::new());
    for (server, ledger) in ledgers {
        if let Some(NodeLedger::Aggregator(ledger)) = ledger.filter(|_| evidence.is_final(server)) {
            servers.insert(server, ledger);
            continue;
        }
        let jobs = |client: NodeId| Some(evidence.witness(client)?.jobs);
        let worst = Ledger::worst_case(plan, server, jobs, plan.deploy.settings.noise == NoiseMode::Secret);
        servers.extend(worst.map(|ledger| (server, ledger)));
        assumed.push(server);
    }
    if !assumed.is_empty() && privacy::adds_noise(plan) {
        record.counters.insert("epsilon_clients".to_owned(), f64::INFINITY);
    }
    privacy::report_clients(record, plan, &servers);
    assumed
}
