//! The privacy ledger of a deployed node. It is on the disk before the job that it counts begins, and is kept apart from
//! checkpoints: results that have left the node still count after it goes back to one.

use super::{node_file, versioned};
use anyhow::Context;
use hcddl_domain::NodeId;
use hcddl_plan::measure::ledger::Ledger;
use hcddl_plan::measure::outcome::Summary;
use hcddl_plan::measure::privacy;
use hcddl_plan::plan::{NodePlan, Plan};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

const FORMAT: u64 = 1;

#[derive(Serialize, Deserialize)]
struct File<T> {
    ledger: T,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum NodeLedger {
    DpSgd { steps: u64, batch_size: usize, samples: usize, seeded: bool },
    Aggregator(Ledger),
}

impl NodeLedger {
    /// Reads the ledger in a node's directory. A damaged one is an error, since starting from zero would understate epsilon.
    pub fn read(own: &Path) -> anyhow::Result<Option<Self>> {
        let path = own.join(node_file::LEDGER);
        let context =
            || format!("cannot read the privacy ledger `{}`; restore it, or start a new run", path.display());
        let bytes = match std::fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            read => read.with_context(context)?,
        };
        match versioned::from_json::<File<Self>>(&path, &bytes, FORMAT) {
            Err(versioned::VersionedError::Newer(error)) => Err(error.into()),
            file => Ok(Some(file.with_context(context)?.ledger)),
        }
    }

    pub fn write(&self, own: &Path) -> anyhow::Result<()> {
        let (path, text) = (own.join(node_file::LEDGER), versioned::to_json(FORMAT, &File { ledger: self }));
        hcddl_files::atomic::replace(&path, text.as_bytes())
            .with_context(|| format!("cannot write the privacy ledger `{}`", path.display()))
    }
}

/// Whether the plan has this node add noise.
pub(super) fn is_kept_by(plan: &Plan, node: &NodePlan) -> bool {
    match node.role.tier() {
        Some(tier) => plan.tiers[tier].private.is_some(),
        None => plan.learning.rule.privacy.is_some() && node.shard.is_some(),
    }
}

/// Adds the epsilons of a fetched run to its summary, including those of nodes that left no result. Returns warnings.
pub(super) fn report(run: &Path, plan: &Plan, summary: &mut Summary) -> Vec<String> {
    let (mut warnings, mut servers, mut is_secret) = (Vec::new(), BTreeMap::new(), true);
    // The most steps for each sampling rate, since an accountant can take seconds.
    let mut most: BTreeMap<(usize, usize), u64> = BTreeMap::new();
    for (id, node) in (0..).map(NodeId).zip(&plan.nodes) {
        match NodeLedger::read(&run.join("nodes").join(&node.name)) {
            Ok(Some(NodeLedger::DpSgd { steps, batch_size, samples, seeded })) => {
                let most = most.entry((batch_size, samples)).or_default();
                *most = steps.max(*most);
                is_secret &= !seeded;
            }
            Ok(Some(NodeLedger::Aggregator(ledger))) => _ = servers.insert(id, ledger),
            Ok(None) if !is_kept_by(plan, node) => {}
            Ok(None) => {
                warnings.push(format!("epsilon may be too low: {} left no privacy ledger", node.name))
            }
            Err(error) => warnings.push(format!("epsilon may be too low: {error:#}")),
        }
    }
    if let Some(settings) = plan.learning.rule.privacy.filter(|_| !most.is_empty()) {
        let spent = most.into_iter().map(|((batch, samples), steps)| settings.spent(batch, samples, steps));
        let reported = summary.metrics.get("epsilon").copied().unwrap_or(0.0);
        privacy::report_samples(summary, &settings, spent.fold(reported, f64::max), is_secret);
    }
    privacy::report_clients(summary, plan, &servers);
    warnings
}
