//! The sections `training` and `evaluation`.

use crate::measure::metrics::Metric;
use crate::plan::BestBy;
use hcddl_domain::units::Duration;
use hcddl_domain::{Name, Pick};
use hcddl_learn::local::NotFinite;
use hcddl_learn::optimizer::LocalOptimizer;
use hcddl_learn::privacy::Privacy;
use hcddl_learn::schedule::RateSchedule;
use hcddl_protocol::node::split::Split;
use hcddl_protocol::node::work::UpdateKind;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Stopping criteria and local training.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct TrainingFile {
    /// Stop after this many commits of the global server: rounds if it is synchronous, updates if it is asynchronous.
    /// For peers, the rounds of each peer. Default: 100, or no limit if `max_time` or `target_accuracy` is set.
    pub rounds: Option<u64>,
    /// Stop at this virtual time, such as `10min`. Default: no limit.
    pub max_time: Option<Duration>,
    /// Stop when an evaluation reaches this test accuracy, from 0 to 1. Default: no target.
    pub target_accuracy: Option<f64>,
    /// Samples per batch. In reinforcement learning, whole episodes are collected until there are this many samples,
    /// and the default is 1000.
    pub batch: u64,
    /// Local training per update. Default: one step if workers send gradients, one epoch if they send deltas or
    /// models.
    pub local: LocalFile,
    /// Per-node overrides, such as `worker3: {epochs: 5, batch_size: 16}`.
    pub nodes: BTreeMap<String, OwnWorkFile>,
    /// The workers' optimiser (`hcddl list local-optimizers`). A map without `name` configures `sgd`:
    /// `{learning_rate: 0.05}`. Has no effect if workers send plain gradients.
    pub optimizer: Pick<dyn LocalOptimizer>,
    /// Learning-rate schedule over each node's local steps (`hcddl list schedules`). Has no effect if workers send
    /// plain gradients.
    pub schedule: Pick<dyn RateSchedule>,
    /// Clip gradients to this L2 norm. Applies to each batch's gradient, or to the gradient that a worker sends.
    /// Default: no clipping.
    pub clip_norm: Option<f64>,
    /// Sample-level differential privacy with DP-SGD, such as `{max_grad_norm: 1.0, noise_multiplier: 1.1}`. Each
    /// batch is sampled independently, per-sample gradients are clipped, and noise is added to their sum. Default:
    /// off.
    pub privacy: Option<Privacy>,
    /// What to do when the loss or the weights become NaN or infinite: `stop` ends the run; `skip` drops the update
    /// and continues.
    pub not_finite: NotFinite,
    /// Whether each node reshuffles its shard every epoch.
    pub shuffle: bool,
    /// Whether the last, smaller batch of an epoch is dropped.
    pub drop_last: bool,
    /// Keep only the first N samples of each shard. Default: all.
    pub shard_limit: Option<u64>,
    /// The coefficient mu of FedProx's proximal term mu/2 |x - x0|^2 in the local loss; 0 disables it.
    pub proximal: f64,
    /// Split learning or vertical federated learning (`hcddl list splits`). A number N puts the first N layers on the
    /// workers, which take turns of `local` steps. The server's policy then has no effect. Default: each worker holds
    /// the whole model.
    pub split: Option<Pick<Split>>,
    /// Overlap computation and communication layer by layer (P3). Finished gradients are sent during the backward
    /// pass, and the next step starts when the first layers arrive. All-reduce peers overlap their gradient exchange
    /// with the backward pass. With a server, the weights do not change; under all-reduce they do.
    pub overlap: bool,
    /// A safetensors file to start from, relative to this file, in F32, F16 or BF16. Tensors that it lacks, or has in
    /// another shape, start at random with a warning. Default: a random initialisation.
    pub init_from: Option<PathBuf>,
    /// Tensors or layers that keep their initial values, such as `[conv*, linear1.weight]`; `*` matches any text. They are
    /// never sent or checkpointed. Saved models include them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub freeze: Vec<String>,
    /// What workers send: `gradient`, `delta` or `model`. A tier may override it. Default: set by the policy.
    pub update: Option<UpdateKind>,
}

impl Default for TrainingFile {
    fn default() -> Self {
        Self {
            rounds: None,
            max_time: None,
            target_accuracy: None,
            batch: 32,
            local: LocalFile::default(),
            nodes: BTreeMap::new(),
            optimizer: Pick::text("sgd"),
            schedule: Pick::text("constant"),
            clip_norm: None,
            privacy: None,
            not_finite: NotFinite::Stop,
            shuffle: true,
            drop_last: false,
            shard_limit: None,
            proximal: 0.0,
            split: None,
            overlap: false,
            init_from: None,
            freeze: Vec::new(),
            update: None,
        }
    }
}

/// Local training per update, as either steps or epochs. Default: one step if workers send gradients, else one epoch.
/// Gradients that are sent are all computed at the received model, so more steps then act as a larger batch.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct LocalFile {
    /// Gradient steps (batches).
    pub steps: Option<u64>,
    /// Passes over the node's shard.
    pub epochs: Option<u64>,
}

/// Training overrides for one node. Unset values come from `training`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct OwnWorkFile {
    /// Gradient steps (batches) per update.
    pub steps: Option<u64>,
    /// Epochs per update, instead of `steps`.
    pub epochs: Option<u64>,
    /// Samples per batch.
    pub batch: Option<u64>,
    /// The node's optimiser (`hcddl list local-optimizers`). Simulated step time still follows `training.optimizer`.
    pub optimizer: Option<Pick<dyn LocalOptimizer>>,
}

/// Metrics and evaluation frequency.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct EvaluationFile {
    /// Commits of the global server (or peer rounds) between evaluations; 0 disables periodic evaluation.
    pub every: u64,
    /// Whether the untrained model is evaluated too.
    pub at_start: bool,
    /// The metrics to record (`hcddl list metrics`). Default in reinforcement learning: reward and loss. With sites or the
    /// dataset `table`, the default adds AUROC, F1, balanced accuracy and the confusion matrix, or MAE and R squared.
    #[schemars(with = "Vec<Name<Metric>>")]
    pub metrics: Vec<String>,
    /// Also evaluate each peer's model, and report the minimum, mean and maximum.
    pub per_node: bool,
    /// Evaluate the models at the start of a round, as DiNNO does. Round k (from 0) starts with version k, so this
    /// adds an evaluation one version before the last.
    pub before_round: bool,
    /// Save every evaluated model as `models/VERSION.safetensors`, with one tensor per node. Simulation only.
    pub keep_models: bool,
    /// Personalisation: local fine-tuning steps that each client applies to a copy of the global model before the
    /// `clients` metric evaluates it. Does not affect training.
    pub fine_tune: u64,
    /// After the run, train a model at each site alone and compare it with the federated one. A simulation also trains
    /// one on the pooled samples.
    pub baselines: bool,
    /// How the best model is chosen if the dataset has a validation split: lowest `val_loss` or highest
    /// `val_accuracy`.
    pub best: BestBy,
}

impl Default for EvaluationFile {
    fn default() -> Self {
        Self {
            every: 10,
            at_start: true,
            metrics: vec!["accuracy".to_owned(), "loss".to_owned()],
            per_node: false,
            before_round: false,
            keep_models: false,
            fine_tune: 0,
            baselines: false,
            best: BestBy::ValLoss,
        }
    }
}
