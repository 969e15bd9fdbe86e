//! What a server is told once.

use super::{AlgorithmConfig, Quorum};
use crate::attack::Lie;
use crate::node::uplink::UplinkSettings;
use crate::node::work::UpdateKind;
use crate::policy::LocalMethod;
use crate::policy::fold::{Counting, FoldRule};
use crate::policy::optimizer::ServerOptimizer;
use hcddl_domain::NodeId;
use hcddl_domain::behaviour::Behaviour;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// How a new model reaches the clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Traffic {
    /// The server sends it when its policy says so.
    #[default]
    Broadcast,
    /// The server announces it, and each client pulls it.
    Pull,
    /// Nodes that have it forward it over the links that were fastest so far (TSEngine).
    Relay,
    /// Like `relay`; clients also sum their updates on the way to the server.
    Overlay,
}

impl Traffic {
    /// Whether children talk to each other.
    #[must_use]
    pub fn is_between_children(self) -> bool {
        matches!(self, Self::Relay | Self::Overlay)
    }
}

/// The fields that the released [`super::ServerConfig`] also has are documented there.
pub struct ServerSettings {
    pub children: Vec<NodeId>,
    pub absent: BTreeSet<NodeId>,
    pub rule: Arc<dyn FoldRule>,
    pub counting: Counting,
    pub apply: Option<Arc<dyn ServerOptimizer>>,
    pub update: UpdateKind,
    pub method: Option<Arc<dyn LocalMethod>>,
    pub uplink: Option<UplinkSettings>,
    pub traffic: Traffic,
    pub codec_up: Option<u16>,
    pub codec_down: Option<u16>,
    pub max_norm: Option<f64>,
    pub lies: Arc<[Lie]>,
    pub rounds: Option<u64>,
    pub life: u32,
    pub algorithm: AlgorithmConfig,
    pub quorum: Option<Quorum>,
    pub behaviour: Behaviour,
    /// Whether a round begins only when the clients can have its model.
    pub has_barrier: bool,
    /// Whether the work that the parent assigns applies to this server's clients.
    pub passes_steps: bool,
    /// With the names of all nodes, the server traces its policy.
    pub names: Option<Arc<[String]>>,
}
