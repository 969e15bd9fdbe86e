//! The sections `tiers` and `peers`.

use crate::plan::Secure;
use crate::plan::Traffic;
use hcddl_domain::Pick;
use hcddl_learn::schedule::RateSchedule;
use hcddl_protocol::compress::Codec;
use hcddl_protocol::node::uplink::Push;
use hcddl_protocol::node::work::UpdateKind;
use hcddl_protocol::peer::PeerAlgorithm;
use hcddl_protocol::policy::Policy;
use hcddl_protocol::policy::fold::FoldRule;
use hcddl_protocol::policy::optimizer::ServerOptimizer;
use hcddl_protocol::policy::select::Selector;
use hcddl_protocol::topology::mixing::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Settings of a server.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct TierFile {
    /// The training algorithm, which decides when the server commits a new model (`hcddl list policies`). Default:
    /// `sync`.
    pub policy: Option<Pick<dyn Policy>>,
    /// Client selection, for policies that set `clients` or `fraction` (`hcddl list selectors`). Default: `uniform`.
    pub select: Option<Pick<dyn Selector>>,
    /// How updates are aggregated (`hcddl list aggregators`). Default: set by the policy.
    pub fold: Option<Pick<dyn FoldRule>>,
    /// The server optimiser, which applies the aggregated update (`hcddl list optimizers`). Default: set by the
    /// policy. A local server that forwards gradients has none.
    pub optimizer: Option<Pick<dyn ServerOptimizer>>,
    /// Learning-rate schedule of the server optimiser (`hcddl list schedules`). Each commit counts as one step and
    /// one epoch. Default: `constant`.
    pub schedule: Option<Pick<dyn RateSchedule>>,
    /// What clients send: `gradient`, `delta` or `model`. Default: set by the policy.
    pub update: Option<UpdateKind>,
    /// Clip each client's update (for a model, its change) to this L2 norm, to limit the influence of faulty or
    /// Byzantine clients. Non-finite updates are always rejected. Default: no clipping.
    pub max_norm: Option<f64>,
    /// Sharding threshold for several parameter servers (`servers` of `flat`, `global_servers` of `tree`). A tensor
    /// with fewer values is stored on one server; a larger one is split across all. Corresponds to
    /// `MXNET_KVSTORE_BIGARRAY_BOUND` (1000000 in MXNet). Default: 1000.
    pub whole_below: Option<usize>,
    /// Secure aggregation (Bonawitz et al. 2017), such as `{threshold: 0.67}`. The server learns only the mean of its
    /// workers' updates. Default: off.
    pub secure: Option<Secure>,
    /// How clients receive a new model: `broadcast` (the server sends it), `pull` (the server announces it and
    /// clients request it), `relay` (clients forward it to each other) or `overlay` (as `relay`, and clients also sum
    /// updates on the way to the server). Default: `broadcast`.
    pub traffic: Option<Traffic>,
    /// What a local server pushes to its parent.
    pub uplink: UplinkFile,
    /// Compression of updates and models: quantisation, sparsification or low-rank approximation.
    pub compression: CompressionFile,
}

/// What a local server pushes to its parent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct UplinkFile {
    /// When to push. `every(k)`: after every k-th commit. `on_request`: once the parent has sent a model and a new
    /// update has arrived. Default: `on_request` for an asynchronous local server that receives gradients under a
    /// synchronous parent, else `every(1)`.
    pub push: Option<Pick<Push>>,
    /// What to push: `gradient` (aggregated since the last push), `delta` (this server's model minus the parent's) or
    /// `model`. Default: `gradient` if its clients send gradients, unless it has an `optimizer` or the parent's
    /// policy optimises deltas (`fedadam`); `model` if the parent's policy mixes models (`fedasync`); else `delta`.
    pub send: Option<UpdateKind>,
    /// Whether clients wait until the parent has answered a push. Default: true for round-based policies, and where the
    /// privacy noise follows from a budget.
    pub wait: Option<bool>,
    /// Maximum number of pushes that the parent has not yet answered, at least 1. At the limit, the server continues
    /// and merges its commits into the next push. Default: 1.
    pub window: Option<u64>,
    /// Mixing weight of the parent's model: 1 adopts it and adds the changes since the last push, and 0 ignores it.
    /// Default: 1.
    pub adopt: Option<f64>,
}

/// Compression of updates and models.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct CompressionFile {
    /// Codec for updates from clients (`hcddl list codecs`). Default: uncompressed float32.
    pub up: Option<Pick<dyn Codec>>,
    /// Codec for models sent to clients (`hcddl list codecs`). Default: uncompressed float32.
    pub down: Option<Pick<dyn Codec>>,
}

/// Settings of decentralised training.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct PeersFile {
    /// The decentralised algorithm (`hcddl list peers`).
    pub algorithm: Pick<dyn PeerAlgorithm>,
    /// The mixing matrix. `metropolis`, `uniform`, `max_degree` and `best` derive it from the graph. A CSV file or a
    /// list of rows gives it explicitly, with one row and column per peer.
    pub mixing: MixingFile,
    /// Codec for messages between peers (`hcddl list codecs`). Whole models allow `fp16` or `bf16`; `choco` allows
    /// any codec. Default: uncompressed float32.
    pub compression: Option<Pick<dyn Codec>>,
}

/// Mixing weights, as a rule or a matrix.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[serde(untagged)]
pub enum MixingFile {
    /// Derived from the graph.
    Rule(Rule),
    /// The path of a CSV file, replaced by its rows when the scenario is loaded.
    File(String),
    /// The rows of the matrix.
    Rows(Vec<Vec<f64>>),
}

impl<'de> Deserialize<'de> for MixingFile {
    fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        match serde_json::Value::deserialize(from)? {
            rows @ serde_json::Value::Array(_) => serde_json::from_value(rows).map(Self::Rows),
            rule => serde_json::from_value(rule).map(Self::Rule),
        }
        .map_err(serde::de::Error::custom)
    }
}

impl Default for PeersFile {
    fn default() -> Self {
        Self {
            algorithm: Pick::text("d_psgd"),
            mixing: MixingFile::Rule(Rule::Metropolis),
            compression: None,
        }
    }
}
