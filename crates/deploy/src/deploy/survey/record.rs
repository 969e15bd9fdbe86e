//! `sites.json`: what the sites of a run agreed on, and where their folders are.

use super::DataDir;
use crate::deploy::site::Policy;
use crate::deploy::versioned::{self, VersionedError};
use anyhow::Context as _;
use hcddl_domain::NodeId;
use hcddl_domain::error::UserError;
use hcddl_learn::DataSource;
use hcddl_learn::data::DataSet;
use hcddl_learn::sites::{Federation, SiteReader};
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::sync::Arc;

const FORMAT: u64 = 1;

/// See the module.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SitesRecord {
    /// The schema, and each site's name and size.
    #[serde(flatten)]
    pub federation: Federation,
    /// One for each host with workers or peers.
    pub data_dirs: Vec<DataDir>,
}

impl SitesRecord {
    /// Its name in a run directory.
    pub const FILE: &str = "sites.json";

    /// The text of its file.
    #[must_use]
    pub fn to_json(&self) -> String {
        versioned::to_json(FORMAT, self)
    }

    /// Reads the record of a run.
    ///
    /// # Errors
    /// When it is missing, damaged or from a newer release.
    pub fn read(run: &Path, plan: &Plan) -> Result<Self, UserError> {
        let path = run.join(Self::FILE);
        let fail = |message: String| {
            UserError::in_file(
                &path.display().to_string(),
                message,
                "restore it from a copy, or start a new run",
            )
        };
        let bytes = std::fs::read(&path).map_err(|error| fail(format!("cannot be read: {error}")))?;
        let record: Self = versioned::from_json(&path, &bytes, FORMAT).map_err(|error| match error {
            VersionedError::Newer(error) => error,
            VersionedError::Damaged(error) => fail(format!("is damaged: {error}")),
        })?;
        match (record.federation.sites.len(), plan.learning.shards) {
            (sites, nodes) if sites == nodes => Ok(record),
            (sites, nodes) => Err(fail(format!("has {sites} sites for {nodes} workers or peers"))),
        }
    }

    /// The dataset and sources of a node's process: its own folder if it trains, and no samples otherwise.
    pub(in crate::deploy) fn sources(
        &self,
        plan: &Plan,
        node: NodeId,
        registry: &Registry,
    ) -> anyhow::Result<(Arc<DataSet>, Vec<DataSource>)> {
        let (node, learning) = (&plan.nodes[node.index()], &plan.learning);
        let Some(shard) = node.shard else { return Ok(self.federation.remote_sources()) };
        let found = self.data_dirs.iter().find_map(|data_dir| {
            Some((data_dir, data_dir.nodes.iter().position(|name| name == node.name.as_str())?))
        });
        let missing = || format!("`{}` names no folder for `{}`", Self::FILE, node.name);
        let (data_dir, index) = found.with_context(missing)?;
        let folder = data_dir.folders()?.into_iter().nth(index).with_context(missing)?;
        let reader = SiteReader::new(&plan.dataset()?, plan.seeds.data, learning.shard_limit, registry)?
            .redacting()
            .within(Policy::of_process().map(Policy::limits));
        let site = &self.federation.sites[shard as usize];
        // A controller's snapshot could name a file that the site's rules have not seen.
        let sent = site.snapshot.clone().filter(|_| Policy::of_process().is_none());
        let snapshot = sent.or_else(|| super::withheld::snapshot(&folder, site));
        let own = reader.load(&*reader.open_as(&folder, snapshot.as_ref())?, &self.federation.schema)?;
        Ok(self.federation.sources(shard, own)?)
    }
}
