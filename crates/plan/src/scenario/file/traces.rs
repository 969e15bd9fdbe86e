//! The section `traces`.

use hcddl_cluster::trace::{Availability, Bandwidth};
use hcddl_domain::Pick;
use hcddl_domain::units::{Duration, Rate};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Time-varying bandwidth, latency or availability. A trace is recorded (`csv` or `records`) or generated
/// (`bandwidth`, `up`, `down`, `available`).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TraceFile {
    /// The target: a node, a list of nodes, `all`, `workers` (includes peers) or `servers`. A bandwidth trace may
    /// also target the `shared` bottleneck of `lan` or `wan`, or a cell of `network.cells`.
    #[serde(rename = "where")]
    pub place: TracePlaceFile,
    /// The link whose bandwidth changes: the machine's `nic` (also written `card`) or a local server's `access` link.
    #[serde(default)]
    pub line: LineFile,
    /// A CSV file, relative to the scenario. It needs an increasing `time_s` column and at least one of `rate_mbit`,
    /// `up_mbit`, `down_mbit`, `latency_ms`, `rtt_ms` and `available` (or `state`: 0, 1, up, down). A column `client` gives
    /// each node its own records. The output of `ping`, a Mahimahi trace and FedScale's availability pickle are read too.
    #[serde(default)]
    pub csv: Option<String>,
    /// Inline records. Each applies until the next, and the trace has no effect before the first.
    #[serde(default)]
    pub records: Vec<TraceRecordFile>,
    /// Restart the trace at the time of its last record. Files of Mahimahi and FedScale repeat unless this is `false`.
    #[serde(default)]
    pub repeat: bool,
    /// Start each node at a random offset in a repeating trace, sampled with the interleaving seed.
    #[serde(default)]
    pub random_start: bool,
    /// The trace begins at this virtual time.
    #[serde(default)]
    pub from: Duration,
    /// Bandwidth generator for both directions (`hcddl list bandwidths`). Simulation only.
    #[serde(default)]
    pub rate: Option<Pick<dyn Bandwidth>>,
    /// Upload bandwidth generator (`hcddl list bandwidths`). Simulation only.
    #[serde(default)]
    pub up: Option<Pick<dyn Bandwidth>>,
    /// Download bandwidth generator (`hcddl list bandwidths`). Simulation only.
    #[serde(default)]
    pub down: Option<Pick<dyn Bandwidth>>,
    /// Availability model (`hcddl list availabilities`). An unavailable node leaves as with `faults.events.N.leave`
    /// and rejoins later. Simulation only.
    #[serde(default)]
    pub available: Option<Pick<dyn Availability>>,
}

/// The target of a trace.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "a text or a list of nodes")]
pub enum TracePlaceFile {
    /// One node, or all of a kind.
    Name(String),
    /// These nodes.
    Nodes(Vec<String>),
}

/// A link of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum LineFile {
    /// The NIC of the node's machine.
    #[default]
    Card,
    /// The access link from a local server to its parent (`network.wan.bandwidth`).
    Access,
}

/// Values that apply from a given time. All records of a trace have the same keys.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TraceRecordFile {
    /// Time since the start of the trace. Unix timestamps count from the first record of all traces.
    pub at: Duration,
    /// Bandwidth in each direction, such as `10Mbps`; 0 blocks the link. Simulation only.
    #[serde(default)]
    pub rate: Option<Rate>,
    /// Upload bandwidth. Simulation only.
    #[serde(default)]
    pub up: Option<Rate>,
    /// Download bandwidth. Simulation only.
    #[serde(default)]
    pub down: Option<Rate>,
    /// One-way latency of all links of the nodes, also injected in deployments.
    #[serde(default)]
    pub latency: Option<Duration>,
    /// Whether the nodes are available. Simulation only.
    #[serde(default)]
    pub available: Option<bool>,
}
