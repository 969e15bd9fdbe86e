//! Checkpoints of the root server: its state after a commit, written beside the run and replaced as a whole.

use super::Place;
use hcddl_domain::{Params, Span, Time, Version};
use hcddl_plan::measure::account::Account;
use hcddl_protocol::node::NodeState;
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

/// The bytes of checkpoints that all nodes of a run write in a day, unless the scenario says how often to write.
const BYTES_PER_DAY: f64 = 0.8e9;

/// The default time between two checkpoints of this size, where `writers` nodes keep some. The upper bound limits the
/// training that a crash of a large model costs.
#[must_use]
pub fn default_interval(bytes: u64, writers: usize) -> Span {
    Span::from_seconds((86_400.0 * bytes as f64 * writers as f64 / BYTES_PER_DAY).clamp(5.0, 1800.0))
}
