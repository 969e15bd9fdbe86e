//! Data that stays on the hosts. Before a run, the controller sends each host a [`Request`] and gets aggregates back.
//! What follows from the replies is stored with the run, and [`SitesRecord`] lets every process build its learner.

mod host;
mod preview;
mod record;
mod withheld;

pub use host::{answer, same_data};
pub use preview::preview;
pub use record::SitesRecord;

use super::remote::{Remote, RemoteError, quote};
use hcddl_domain::OptionError;
use hcddl_learn::data;
use hcddl_learn::sites::SiteSchema;
use hcddl_plan::plan::Plan;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// With `deploy.data: DIR`, the file for hosts that were down at the start: the data's fingerprint, then one host per line.
pub const UNVERIFIED: &str = "data.fingerprint";

/// Where the sites of one host are.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DataDir {
    /// The folder as the inventory names it.
    pub dir: Option<String>,
    /// The host's workers or peers.
    pub nodes: Vec<String>,
    /// Whether the folder has a subfolder per node, instead of being the only node's.
    pub has_subfolders: bool,
}

/// What a host is asked about its data.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Task {
    /// The folder name and summary of each of its sites.
    Summarise(DataDir),
    /// A description of each of its sites, loaded under this schema.
    Describe(DataDir, SiteSchema),
    /// The [`Replica`] in this directory.
    Fingerprint(PathBuf),
}

/// A task with the settings that decide how data is read.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Request {
    data: data::Request,
    seed: u64,
    shard_limit: Option<usize>,
    is_private: bool,
    task: Task,
}

/// A host's copy of the dataset of `deploy.data: DIR`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Replica {
    /// A digest of its samples and class names.
    pub fingerprint: String,
    /// Its size in words.
    pub size: String,
    /// Whether the directory exists. A built-in dataset loads without it.
    pub has_dir: bool,
}

impl Request {
    /// A task within a plan, whose dataset with the model's preprocessing is `data`.
    #[must_use]
    pub fn new(plan: &Plan, data: data::Request, task: Task) -> Self {
        let shard_limit = plan.learning.shard_limit;
        Self { data, seed: plan.seeds.data, shard_limit, is_private: withholds_fingerprints(plan), task }
    }

    /// Has `program` on a host answer it.
    ///
    /// # Errors
    /// When the host cannot be reached or cannot read its data.
    pub async fn ask<T: DeserializeOwned>(&self, remote: &Remote, program: &str) -> Result<T, RemoteError> {
        let doing = "read its data";
        let input = serde_json::to_vec(self).map_err(|error| remote.failed(doing, error.to_string()))?;
        let command =
            remote.command(format!("exec {} survey", quote(program)), &super::join::Request::Survey);
        let output = remote.must(doing, &command, &input).await?;
        // A login script may print lines of its own.
        let mut lines = output.rsplit(|byte| *byte == b'\n');
        let reply: Option<Result<T, String>> = lines.find_map(|line| serde_json::from_slice(line).ok());
        let garbled = || Err("its reply is not understood; run the same version of hcddl there".to_owned());
        reply.unwrap_or_else(garbled).map_err(|problem| remote.failed(doing, problem))
    }
}

/// A digest of a site's samples would confirm a guess about one of them, which differential privacy must rule out.
pub(super) fn withholds_fingerprints(plan: &Plan) -> bool {
    plan.reads_local_data()
        && plan.is_private()
        && plan.deploy.settings.noise == hcddl_plan::plan::NoiseMode::Secret
}

fn refusal(message: impl Into<String>, hint: &str) -> OptionError {
    OptionError { hint: hint.to_owned(), ..OptionError::new("", message, "") }
}
