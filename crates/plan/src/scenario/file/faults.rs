//! The section `faults`.

use hcddl_cluster::trace::Loss;
use hcddl_domain::units::Duration;
use hcddl_domain::{Pick, Span};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Fault injection: crashes, churn, network partitions and message loss.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct FaultsFile {
    /// Time until other nodes detect that a node has failed or recovered.
    pub detection: Duration,
    /// Node and link faults at given times, in any order.
    pub events: Vec<FaultEventFile>,
    /// Message loss, duplication and delay during given intervals.
    pub messages: Vec<MessageRuleFile>,
}

impl Default for FaultsFile {
    fn default() -> Self {
        Self { detection: Duration(Span::from_millis(1000)), events: Vec::new(), messages: Vec::new() }
    }
}

/// One fault: `at` and exactly one other key.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FaultEventFile {
    /// Virtual time since the start, such as `10s`.
    pub at: Duration,
    /// This node stops and loses its state.
    #[serde(default)]
    pub crash: Option<String>,
    /// This crashed node restarts without its state.
    #[serde(default)]
    pub restart: Option<String>,
    /// This node leaves gracefully.
    #[serde(default)]
    pub leave: Option<String>,
    /// This node joins or rejoins. If it has not left before, it is absent until this time.
    #[serde(default)]
    pub join: Option<String>,
    /// Slow a node down. A factor of 1 restores its speed.
    #[serde(default)]
    pub slow_down: Option<SlowDownFile>,
    /// Messages between these two nodes wait until the link is up again.
    #[serde(default)]
    pub link_down: Option<[String; 2]>,
    /// The link between these two nodes is up again.
    #[serde(default)]
    pub link_up: Option<[String; 2]>,
    /// A network partition: groups of nodes that cannot reach each other. Unlisted nodes reach all groups.
    #[serde(default)]
    pub partition: Option<Vec<Vec<String>>>,
    /// `true` ends a partition.
    #[serde(default)]
    pub heal: Option<bool>,
}

/// A node and how much slower it computes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SlowDownFile {
    /// The node's name.
    pub node: String,
    /// Its compute times are multiplied by this.
    pub factor: f64,
}

/// A rule about messages.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct MessageRuleFile {
    /// Active from this virtual time.
    pub from: Duration,
    /// Active until this virtual time. Default: the end.
    pub until: Option<Duration>,
    /// Apply only to messages from this node. Default: any sender.
    pub sender: Option<String>,
    /// Apply only to messages to this node. Default: any receiver.
    pub receiver: Option<String>,
    /// Message loss: a probability from 0 to 1, or a loss model (`hcddl list losses`).
    pub loss: Pick<Loss>,
    /// Probability that a message arrives twice, from 0 to 1.
    pub duplicate: f64,
    /// Additional latency.
    pub delay: Duration,
}

impl Default for MessageRuleFile {
    fn default() -> Self {
        Self {
            from: Duration::default(),
            until: None,
            sender: None,
            receiver: None,
            loss: serde_json::json!(0.0).into(),
            duplicate: 0.0,
            delay: Duration::default(),
        }
    }
}
