//! Executing a deployed run again, from the order of each node's inputs.
//!
//! The logs of [`hcddl_runtime::record::order`] say in which order each node was told what, and at which moment of its clock.
//! That is all that a run with real timing adds to its scenario: messages and tensors follow from it, so they are
//! computed anew. No clock is shared between the logs and none is needed: a node's next input is executed as soon as
//! the message has been sent that it receives. Every committed model is compared with the digest that was logged.

pub mod again;
mod player;
pub mod recorded;
mod show;

pub use show::state_text;

use hcddl_domain::{Digest, NodeId, Time, Version};
use hcddl_plan::plan::{NoiseMode, Plan};
use hcddl_protocol::node::NodeState;
use hcddl_runtime::record::RecordError;
use hcddl_runtime::record::order::{self, Entry};
use hcddl_runtime::run::RunError;
use std::path::Path;

pub use player::{replay, replay_cancellable};

/// The logs of all nodes, in order of [`NodeId`].
#[derive(Clone, Debug)]
pub struct Logs(pub Vec<Vec<Entry>>);

/// Why a run cannot be executed again.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// A log is missing or damaged.
    #[error(transparent)]
    Log(#[from] RecordError),
    /// A log of another node.
    #[error("`{path}` is the log of node {found}, not of {name}; fetch the run again")]
    OtherNode {
        /// The file.
        path: std::path::PathBuf,
        /// Number in it.
        found: NodeId,
        /// Whose log it should be.
        name: String,
    },
    /// What cannot be done with this run.
    #[error("{0}")]
    Cannot(String),
    /// The run could not be built.
    #[error(transparent)]
    Sim(#[from] RunError),
}

/// Checks that a deployment of this plan can be computed again.
///
/// # Errors
/// [`ReplayError::Cannot`] if its privacy noise was secret.
pub fn check_replayable(plan: &Plan) -> Result<(), ReplayError> {
    let draws_noise = plan.trains_secretly() || hcddl_plan::measure::privacy::adds_noise(plan);
    if plan.deploy.settings.noise == NoiseMode::Seeded || !draws_noise {
        return Ok(());
    }
    Err(ReplayError::Cannot(
"cannot recompute the updates and models of this run: its privacy noise and sampling were secret, and their \
         keys were never stored; `hcddl report` shows what was recorded; for a replayable experiment without a privacy \
         guarantee, deploy with `--set deploy.noise=seeded`".to_owned()))
}

impl Logs {
    /// Reads `nodes/<name>/order.log` of a fetched run.
    ///
    /// # Errors
    /// [`ReplayError::Log`] when one is missing or damaged, [`ReplayError::OtherNode`].
    pub fn read(run: &Path, plan: &Plan) -> Result<Self, ReplayError> {
        let (mut logs, mut missing) = (Vec::new(), Vec::new());
        for (i, node) in plan.nodes.iter().enumerate() {
            let path = run.join("nodes").join(&node.name).join(hcddl_deploy::deploy::node_file::ORDER);
            logs.push(match order::read(&path) {
                Ok((found, entries)) if found.index() == i => entries,
                Ok((found, _)) => {
                    return Err(ReplayError::OtherNode { path, found, name: node.name.to_string() });
                }
                Err(error) if !path.exists() => {
                    missing.push((i, error));
                    Vec::new()
                }
                Err(error) => return Err(error.into()),
            });
        }
        let logs = Self(logs);
        // A place that stayed vacant has no log.
        let needed = missing.into_iter().find(|(node, _)| logs.is_empty() || logs.has_message_from(*node));
        needed.map_or(Ok(logs), |(_, error)| Err(error.into()))
    }

    fn has_message_from(&self, node: usize) -> bool {
        let mut entries = self.0.iter().flatten();
        entries.any(|entry| matches!(entry.what, order::What::Received { from, .. } if from.index() == node))
    }

    /// Inputs and checks in all logs.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.iter().map(Vec::len).sum()
    }

    /// True when nothing was logged.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The last moment of any node's clock.
    #[must_use]
    pub fn end(&self) -> Time {
        self.0.iter().filter_map(|log| log.last()).map(|entry| entry.now).max().unwrap_or(Time::ZERO)
    }
}

/// Where to stop: after so many inputs of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Until {
    /// The node.
    pub node: NodeId,
    /// Its inputs, counted from 1.
    pub inputs: u64,
}

/// What executing again has shown.
#[derive(Debug, Default)]
pub struct Replayed {
    /// Inputs executed.
    pub events: u64,
    /// Commits whose digest was that of the log.
    pub commits: u64,
    /// The first commit or input that did not follow.
    pub divergence: Option<Divergence>,
    /// Logs that could not be executed to their end.
    pub cut: Vec<Cut>,
    /// Digest of the last model of the root, or of the first peer.
    pub digest: Option<Digest>,
    /// State of the node of [`Until`].
    pub state: Option<NodeState>,
    /// When jobs began and ended, and messages were sent and heard.
    pub moments: recorded::Moments,
}

/// Where the execution differs from the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Divergence {
    /// The node.
    pub node: NodeId,
    /// Position in its log, from 0.
    pub position: usize,
    /// The node's clock.
    pub now: Time,
    /// What differs.
    pub what: Difference,
}

/// What differs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Difference {
    /// A model has other bits.
    Model {
        /// The version.
        version: Version,
        /// Digest in the log.
        logged: Digest,
        /// Digest of the model computed now.
        computed: Digest,
    },
    /// The log has a commit where there is none now, or the other way round, or of another version.
    Commit(String),
    /// The log tells of the end of a job that was not begun.
    Job(u64),
}

/// A log that could not be executed to its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cut {
    /// The node.
    pub node: NodeId,
    /// Entries of its log that are left.
    pub left: usize,
    /// What it waits for.
    pub why: String,
}
