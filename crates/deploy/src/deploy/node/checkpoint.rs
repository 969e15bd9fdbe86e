//! Checkpoints of the root server: its state after a commit, written beside the run and replaced as a whole.

use super::Place;
use hcddl_core::domain::{Params, Time, Version};
use hcddl_core::node::NodeState;
use hcddl_plan::measure::account::Account;
use hcddl_runtime::record::checkpoint::{CheckpointError, Content};
use hcddl_runtime::run::probe::ProbeState;
use serde::{Deserialize, Serialize};
use std::path::Path;

/// What is kept.
#[derive(Clone, Serialize, Deserialize)]
pub struct Saved {
    /// Counts the checkpoints of a run.
    pub number: u64,
    /// The node's clock.
    pub now: Time,
    pub state: NodeState,
    pub version: Version,
    pub account: Account,
    pub probe: ProbeState,
    /// The last committed model, unless it is the one in `state`.
    #[serde(default)]
    pub model: Option<Params>,
}

/// The last checkpoint of a node that was started before; none before the first.
pub fn load(place: &Place) -> anyhow::Result<Option<Saved>> {
    match Content::Node.read::<Saved>(&place.own) {
        Ok(saved) if place.life > 0 => Ok(Some(saved)),
        Ok(_) | Err(CheckpointError::Missing(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Reads the bytes of a checkpoint, without its head.
pub fn read_bytes(bytes: &[u8]) {
    Content::Node.fuzz::<Saved>(bytes);
}

/// Replaces the checkpoint of a node.
///
/// # Errors
/// A full disk; the old one is kept.
pub fn write(own: &Path, saved: &Saved) -> Result<(), CheckpointError> {
    Content::Node.write(own, saved)
}
