//! The mirror of a scenario's YAML: what was written, nothing decided. The doc comment of each field is its
//! entry in the key reference (`docs/scenario-keys.md`) and in the JSON Schema; each default is written once,
//! in the `Default` of its section.

mod attacks;
mod deploy;
mod devices;
mod faults;
mod injections;
mod matrix;
mod network;
mod platform;
mod tiers;
mod traces;
mod training;

pub use attacks::{AttackFile, LiarsFile, SamplesFile};
pub use deploy::DeployFile;
pub use devices::{DevicesFile, HostFile};
pub use faults::{FaultEventFile, FaultsFile, MessageRuleFile, SlowDownFile};
pub use injections::{BurstsFile, InjectionFile, PlaceFile};
pub use matrix::{MatrixByFile, MatrixFile};
pub use network::{LinkFile, LinkOverrideFile, NetworkFile};
pub use platform::{DeviceListFile, ListByFile, ListedDeviceFile, PlatformFile};
pub use tiers::{CompressionFile, MixingFile, PeersFile, TierFile, UplinkFile};
pub use traces::{LineFile, TraceFile, TracePlaceFile, TraceRecordFile};
pub use training::{EvaluationFile, LocalFile, OwnWorkFile, TrainingFile};

use crate::plan::Expect;
use hcddl_domain::Pick;
use hcddl_learn::Learner;
use hcddl_learn::data::DataSet;
use hcddl_learn::environment::Environment;
use hcddl_learn::model::Network;
use hcddl_learn::partition::Partitioner;
use hcddl_protocol::topology::Topology;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// A scenario describes one training run: topology, model, dataset, algorithm, network, devices and faults.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScenarioFile {
    /// Name of the run, used for its directory. Default: the file name without its extension.
    #[serde(default)]
    pub name: Option<String>,
    /// A free-text description of the scenario.
    #[serde(default)]
    pub description: String,
    /// Sets all three seeds at once. Default: 1.
    #[serde(default)]
    pub seed: Option<u64>,
    /// Individual seeds. Each defaults to `seed`.
    #[serde(default)]
    pub seeds: SeedsFile,
    /// The tree of servers and workers, or the graph of peers (`hcddl list topologies`). May also be the path of a
    /// topology file, relative to this file.
    #[schemars(with = "TopologyPlace")]
    pub topology: Pick<Topology>,
    /// The model to train (`hcddl list models`). Use `layers` to define your own (`hcddl list layers`). Required
    /// unless `learner` is set.
    #[serde(default = "no_model", skip_serializing_if = "is_no_model")]
    pub model: Pick<Network>,
    /// The dataset (`hcddl list datasets`). Every dataset also takes `limit_train` and `limit_test` (keep the first N
    /// samples), `long_tail` (size ratio of the first class to the last), `validation` (fraction of the training
    /// samples held out for validation) and `augment` (a list from `hcddl list augmentations`).
    #[serde(default = "default_data")]
    pub data: Pick<DataSet>,
    /// A reinforcement learning environment, used instead of a dataset (`hcddl list environments`). The model is
    /// built twice, as actor and critic. Every environment also takes `test_episodes` and the PPO options `updates`,
    /// `gamma`, `lambda`, `clip`, `value_weight` and `variance`. Default: none.
    #[serde(default)]
    pub environment: Option<Pick<dyn Environment>>,
    /// A learner that replaces both model and dataset (`hcddl list learners`). Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub learner: Option<Pick<dyn Learner>>,
    /// Dataset directory, relative to this file. Default: the environment variable `HCDDL_DATA`, else the cache of
    /// `hcddl data fetch`.
    #[serde(default)]
    pub data_dir: Option<PathBuf>,
    /// A folder with one subfolder per worker or peer, relative to this file. Each node trains on all samples of its
    /// subfolder, and the dataset's paths are relative to it. For `table`, `folders` and `documents`. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sites: Option<PathBuf>,
    /// How training samples are divided among workers or peers, IID or non-IID (`hcddl list partitions`). Every
    /// partitioner also takes `test_share`, the fraction of each shard that is held out to form the test set.
    #[serde(default = "default_partition")]
    pub partition: Pick<dyn Partitioner>,
    /// Stopping criteria and local training.
    #[serde(default)]
    pub training: TrainingFile,
    /// Metrics and evaluation frequency.
    #[serde(default)]
    pub evaluation: EvaluationFile,
    /// Server settings. The keys are `global` (the root), `local` (all other servers), `local-1`, `local-2` and so on
    /// (the servers at that depth), or a server's name. For each setting, the most specific key applies.
    #[serde(default)]
    pub tiers: BTreeMap<String, TierFile>,
    /// Decentralised training, for peer-to-peer topologies.
    #[serde(default)]
    pub peers: Option<PeersFile>,
    /// Bandwidth, latency, packet loss and contention.
    #[serde(default)]
    pub network: NetworkFile,
    /// Which devices the nodes run on.
    #[serde(default)]
    pub devices: DevicesFile,
    /// Machines shared by several nodes, by name. Every other node has its own machine.
    #[serde(default)]
    pub hosts: BTreeMap<String, HostFile>,
    /// Fault injection: crashes, churn, network partitions and message loss.
    #[serde(default)]
    pub faults: FaultsFile,
    /// A schedule file from `hcddl explore`, relative to this file. It fixes the delays and message outcomes that the
    /// simulator would otherwise sample.
    #[serde(default)]
    pub schedule: Option<PathBuf>,
    /// Injected latency and slowdowns. They apply to both simulated and deployed runs.
    #[serde(default)]
    pub injections: Vec<InjectionFile>,
    /// Byzantine clients that poison their updates or their training data.
    #[serde(default)]
    pub attacks: Vec<AttackFile>,
    /// Time-varying bandwidth, latency and availability, recorded or generated.
    #[serde(default)]
    pub traces: Vec<TraceFile>,
    /// How the run is deployed on real devices.
    #[serde(default)]
    pub deploy: DeployFile,
    /// Conditions that `hcddl test` checks at the end of the run.
    #[serde(default)]
    pub expect: Expect,
    /// Skip training and simulate only time, traffic, versions and staleness.
    #[serde(default)]
    pub timing_only: bool,
}

impl ScenarioFile {
    /// Whether each worker or peer has a dataset of its own.
    pub(super) fn has_sites(&self) -> bool {
        self.sites.is_some() || self.deploy.data == "local"
    }
}

fn no_model() -> Pick<Network> {
    Pick::text("none")
}

fn is_no_model(model: &Pick<Network>) -> bool {
    *model == no_model()
}

fn default_data() -> Pick<DataSet> {
    Pick::text("digits")
}

fn default_partition() -> Pick<dyn Partitioner> {
    Pick::text("iid")
}

/// In the schema what names a topology: a choice, or a file with one.
struct TopologyPlace;

impl JsonSchema for TopologyPlace {
    fn schema_name() -> Cow<'static, str> {
        "TopologyPlace".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let file = json_schema!({ "type": "string", "pattern": r"\.ya?ml$" });
        json_schema!({ "anyOf": [generator.subschema_for::<Pick<Topology>>(), file] })
    }
}

/// Seeds of independent sources of randomness.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct SeedsFile {
    /// Seed for the data partition and the sample order. Default: `seed`.
    pub data: Option<u64>,
    /// Seed for the initial weights. Default: `seed`.
    pub init: Option<u64>,
    /// Seed for event timing: latency, jitter, loss and client sampling. Default: `seed`.
    pub interleaving: Option<u64>,
}
