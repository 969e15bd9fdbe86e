//! Keys that are newer than the closed struct of their section. A field here, with its default, is all that a new key needs:
//! [`super::whole`] gives it to the schema, the reference, plan.yml, the recorded defaults and a study's identity.

use super::every::Every;
use super::goal::Goal;
use crate::plan::extension::{LogFormat, LogLevel, PushStaleness, ThresholdMetric};
use crate::plan::privacy::InitialData;
use hcddl_domain::Span;
use hcddl_domain::units::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A field for each section or top-level key. A key that is `null` has its default.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct AddedKeys {
    pub evaluation: EvaluationFile,
    pub training: TrainingFile,
    pub deploy: DeployFile,
    pub seeds: SeedsFile,
    pub tiers: BTreeMap<String, TierFile>,
    pub faults: FaultsFile,
    /// A Python file, relative to the scenario, that registers your policies and other components. It is imported when a
    /// command is given the scenario, but never from a run's directory.
    pub python: Option<std::path::PathBuf>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct FaultsFile {
    /// The probability that a worker's job fails, also in a deployment. The job takes its time, and the server then learns that no
    /// update is coming. A map sets it for some workers, as in `{worker1: 0.5}`. Its keys are workers, servers for the workers below them,
    /// or `random(n)`. Default: 0.
    pub dropout: Option<DropoutFile>,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected a probability such as `0.2`, or a map such as `{worker1: 0.2}`")]
pub(super) enum DropoutFile {
    All(f64),
    Some(BTreeMap<String, f64>),
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct TierFile {
    pub uplink: UplinkFile,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct UplinkFile {
    /// From which of the parent's models a push's staleness counts: `last_download`, or `oldest_work` for the model that this
    /// server had when it handed out the oldest job in the push. Default: `last_download`.
    pub staleness: Option<PushStaleness>,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct DeployFile {
    /// How long a server waits for enough workers, also in a simulation, and a controller for the root or any peer. A deployment
    /// then ends, and can be resumed.
    #[schemars(with = "Option<Duration>")]
    pub max_pause: Duration,
    /// Whether deployed nodes hold each message back by the latency and bandwidth of `network`, on top of the real network's.
    #[schemars(with = "Option<bool>")]
    pub emulate_network: bool,
    /// The names of the devices or inventory hosts that train, such as `[east, west]`. They become the workers or peers in
    /// alphabetical order. `topology: flat` without a number has one worker for each.
    pub members: Option<Vec<String>>,
    /// What each node traces in its log, up to 32 MiB: `info` for commits, or `debug` for messages, jobs and policy calls too.
    pub log: Option<LogLevel>,
    /// Whether those logs are `text` or `json` lines. Default: `text`.
    pub log_format: Option<LogFormat>,
}

impl Default for DeployFile {
    fn default() -> Self {
        Self {
            max_pause: Duration(Span::from_millis(3_600_000)),
            emulate_network: false,
            members: None,
            log: None,
            log_format: None,
        }
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct TrainingFile {
    /// Ends the run when any metric reaches a bound, as in `{metric: mae, at_most: 3}`. It replaces `target_accuracy`.
    pub target: Option<crate::plan::Target>,
    /// Under differential privacy, what the model of `init_from` was trained on. `--from` resets it.
    #[schemars(with = "Option<InitialData>")]
    pub init_data: InitialData,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct SeedsFile {
    /// Seed for the cluster itself: device speeds, listed devices, sites of a matrix and random stragglers. Default: the
    /// interleaving seed.
    pub hardware: Option<u64>,
}

/// Named as the closed struct, whose schema it extends.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct EvaluationFile {
    /// The distance between evaluations: commits of the global server (or peer rounds), a duration such as `30s`, or a growth
    /// of the elapsed time (for peers, of the rounds) such as `3%`. 0 disables periodic evaluation. Studies, and runs with a target, default to a growth.
    pub every: Option<Every>,
    /// The metric by which the run is judged, in its first sentence, in studies and in reports. A metric of your own needs its
    /// direction, as in `{minimize: NAME}` or `{maximize: NAME}`. Default: the metric of the target, or else the one that suits the task.
    pub objective: Option<Goal>,
    /// The metric on the validation set that chooses the best model and drives `patience`, such as `val_auroc` or
    /// `{minimize: val_NAME}`.
    pub best: Option<Goal>,
    /// Under differential privacy, the noise that sites add to their evaluation sums, divided by one record's largest effect.
    /// 0 sends exact sums, which the epsilon does not cover. Default with DP-SGD: 10, times the square root of the number of
    /// evaluations, divided by `training.privacy.epsilon` if that is set.
    pub noise_multiplier: Option<f64>,
    /// Which version is saved as `model.safetensors` and gives the run's scores.
    #[schemars(with = "Option<Keep>")]
    pub keep: Keep,
    /// Early stopping: ends the run after so many evaluations without a new best on the validation set.
    pub patience: Option<u32>,
    /// The share of the sites that must answer an evaluation, such as 0.8 where some device is always off. With fewer, the score is
    /// partial and decides nothing. Default: 1.
    pub min_site_share: Option<f64>,
    /// Chooses the decision threshold between two classes for this metric on the validation set. Default: a probability of 0.5.
    pub threshold: Option<ThresholdMetric>,
    /// Whether each peer's model, or each client's personal one, is saved in `own_models/`.
    #[schemars(with = "Option<bool>")]
    pub own_models: bool,
}

/// A version of the model.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Keep {
    /// The last one.
    #[default]
    Last,
    /// The best by `evaluation.best`, unless a target ends the run.
    Best,
}
