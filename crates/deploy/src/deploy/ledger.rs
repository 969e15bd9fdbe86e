//! The privacy ledger of a deployed node. It is on the disk before the job that it counts begins, and is kept apart from
//! checkpoints: results that have left the node still count after it goes back to one.

use super::{node_file, versioned};
use anyhow::Context;
use hcddl_plan::measure::ledger::Ledger;
use hcddl_plan::measure::privacy::Usage;
use hcddl_plan::plan::{NodePlan, Plan};
use serde::{Deserialize, Serialize};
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
    DpSgd {
        #[serde(flatten)]
        usage: Usage,
        seeded: bool,
    },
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
