//! What a simulation and its driver tell each other.

use hcddl_domain::operation::Operation;
use hcddl_domain::{NodeId, Time};
use hcddl_plan::measure::outcome::numbers;
use hcddl_protocol::node::{Contribution, Reason};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What has happened since the driver's last step.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Report {
    pub now: Time,
    pub notices: Vec<Notice>,
    /// Set if the time limit is reached or nothing more can happen. The next step is the last one.
    pub ended: Option<Reason>,
}

/// An event at a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "what", rename_all = "snake_case")]
pub enum Notice {
    /// A message has arrived.
    Received { node: NodeId, id: u64 },
    /// A job has ended.
    Computed { node: NodeId, id: u64 },
    /// The node has crashed or left. Its jobs never end.
    Stopped { node: NodeId },
    /// The server has detected that the node is reachable.
    Up { node: NodeId },
    /// The server has detected that the node is lost.
    Down { node: NodeId },
    /// [`Step::until`] is reached.
    Woken,
}

/// The driver's answer to a [`Report`].
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Step {
    pub commands: Vec<Command>,
    /// The next report comes at this time at the latest.
    pub until: Option<Time>,
    /// Ends the run after the commands.
    pub end: Option<Reason>,
}

/// Something that happens now.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Command {
    /// Sends a payload of `bytes` bytes.
    Send { id: u64, from: NodeId, to: NodeId, label: String, bytes: u64 },
    /// Starts a job.
    Compute(Computation),
    /// Records a new version of the server's model.
    Commit(Vec<Contribution>),
    /// Records the metrics of the latest version.
    Metrics(#[serde(deserialize_with = "numbers")] BTreeMap<String, f64>),
    /// Counts a reply that did not reach the server's program, under this reason.
    Dropped(String),
}

/// A job and its cost.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Computation {
    pub id: u64,
    pub node: NodeId,
    pub label: String,
    /// Training counts as one step, so a device's `step_time` is the duration of the whole job.
    pub trains: bool,
    pub samples: u64,
    /// Kernel calls, which are executed `repeats` times on `working_set` bytes.
    pub operations: Vec<Operation>,
    pub repeats: f64,
    pub working_set: f64,
}
