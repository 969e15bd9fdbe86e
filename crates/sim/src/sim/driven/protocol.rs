//! What a simulation and its driver tell each other.

use hcddl_domain::{NodeId, Span, Time};
use hcddl_learn::capability::Counted;
use hcddl_plan::measure::outcome::numbers;
use hcddl_plan::plan::Plan;
use hcddl_protocol::node::{Contribution, Reason};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// What a driver must know of a plan before it starts.
#[must_use]
pub fn cluster(plan: &Plan) -> Value {
    let nodes = plan.nodes.iter().map(|node| {
        let device = &plan.hosts[node.host.index()].device;
        json!({
            "name": node.name.as_str(),
            "partition": node.shard,
            "joins_later": node.joins_later,
            "has_step_time": device.step_time.is_some() || device.sample_time.is_some(),
        })
    });
    json!({
        "flower": plan.flower(),
        "nodes": nodes.collect::<Vec<_>>(),
        "seeds": [plan.seeds.data, plan.seeds.init, plan.seeds.interleaving],
        "rounds": plan.stop.rounds,
        "target": plan.target(),
        "evaluation": plan.evaluation,
        "on_validation": plan.evaluation.on_validation,
        "min_site_share": plan.extension().min_site_share.unwrap_or(1.0),
        "faults": plan.faults.events,
    })
}

/// What has happened since the driver's last step.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Report {
    pub now: Time,
    pub notices: Vec<Notice>,
    /// Set if the time limit is reached or nothing more can happen. The next step is the last one.
    pub ended: Option<Reason>,
    /// The answer to [`Step::quote`].
    pub duration: Option<Span>,
}

/// An event at a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "what", rename_all = "snake_case")]
pub enum Notice {
    /// A message has arrived.
    Received { node: NodeId, id: u64 },
    /// A job has ended.
    Computed { node: NodeId, id: u64 },
    /// A [`Command::Sleep`] has ended.
    Slept { node: NodeId },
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
    /// Asks how long a job would take if it began now. No time passes before the answer.
    pub quote: Option<Computation>,
}

/// Something that happens now.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Command {
    /// Sends a payload of `bytes` bytes.
    Send { id: u64, from: NodeId, to: NodeId, label: String, bytes: u64 },
    /// Starts a job.
    Compute(Computation),
    /// Leaves a client idle for a while.
    Sleep { node: NodeId, duration: Span },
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
    pub work: Counted,
}
