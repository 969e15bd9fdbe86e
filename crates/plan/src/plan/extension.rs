//! What a plan holds beyond its closed structs.

use super::score::Objective;
use super::{LocalWork, Plan, Target};
use hcddl_cluster::device::Limits;
use hcddl_domain::behaviour::Behaviour;
use hcddl_domain::{HostId, NodeId, OptionError};
use hcddl_learn::Learner;
use hcddl_learn::data::table::Snapshot;
use hcddl_learn::data::{Abilities, Request, RunStart};
use hcddl_protocol::node::evaluation::{Interval, Schedule};
use std::collections::BTreeSet;

/// The growth between two evaluations of a run with a target. It gives about 80 for each tenfold of time.
pub const TARGET_PERCENT: f64 = 3.0;
/// The memory that models may take while they wait to be evaluated.
const BACKLOG_BYTES: usize = 64 << 20;

#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Extension {
    pub target: Option<Target>,
    /// `evaluation.objective`.
    pub objective: Option<Objective>,
    /// `evaluation.best`, where the closed `BestBy` cannot hold it.
    pub best: Option<Objective>,
    /// Whether clients use models of their own instead of the server's.
    pub is_personal: bool,
    /// `evaluation.every`, unless it counts commits.
    pub evaluation_interval: Option<Interval>,
    /// Whether the root asks its sites to evaluate.
    pub asks_sites: bool,
    pub behaviour: Behaviour,
    /// The rows that the run began with, at each site.
    pub snapshots: Vec<Snapshot>,
    /// Whether every server waits for the same updates, however fast they come.
    pub is_synchronous: bool,
    /// Each holds from its host up to the next entry's.
    pub limits: Vec<(HostId, Limits)>,
    /// Senders and receivers whose messages take no time, in the simulation that a diagnosis compares with.
    pub free_links: BTreeSet<(NodeId, NodeId)>,
    pub selection: Selection,
    pub saves_own_models: bool,
    /// The tier whose policy names the layers that no message carries.
    pub local_layers_tier: Option<usize>,
    /// Whether the clients are the owners of a central table's rows, and are scored like sites.
    pub scores_owners: bool,
    /// How long a server waits for workers. Runs of 0.2.0 never pause.
    pub max_pause: Option<hcddl_domain::Span>,
    pub emulates_network: bool,
    pub node_log: NodeLog,
    /// For each tier with a built-in policy, the weight of an update as a formula.
    pub weights: Vec<Option<String>>,
    /// Whether a deployment began without some sites, and so without their sizes.
    pub has_late_sites: bool,
    /// `deploy.members`, sorted.
    pub members: BTreeSet<String>,
    /// Under a privacy budget, the updates that each client of a server gives to one commit if all are equally fast.
    pub updates_per_commit: std::collections::BTreeMap<NodeId, u64>,
    pub initial_model: Option<super::privacy::InitialModel>,
    /// Whether another interleaving seed would also draw other devices.
    pub hardware_follows_interleaving: bool,
    /// Where the policies of a test report.
    pub policy_steps: Option<hcddl_protocol::policy::observed::Steps>,
    /// `uplink.staleness` of each tier.
    pub push_staleness: Vec<PushStaleness>,
    /// The probability that a job fails, for each node; empty if none does.
    pub dropout: Vec<f64>,
    /// For each tier.
    pub algorithms: Vec<Option<Algorithm>>,
    /// For each tier, the updates that a commit needs for its aggregator's guarantee.
    pub updates_min: Vec<usize>,
    /// The first so many of the plan's injections come from `traces`.
    pub traced_injections: usize,
    /// `evaluation.min_site_share`.
    pub min_site_share: Option<f64>,
}

/// What a policy does beyond its verdicts.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Algorithm {
    pub abilities: hcddl_protocol::policy::algorithm::Abilities,
    pub has_client: bool,
    /// Whether the abilities are the policy's own word.
    pub is_declared: bool,
}

impl Algorithm {
    /// `None` of a built-in policy that gives only verdicts.
    #[must_use]
    pub fn of(composition: &hcddl_protocol::policy::Composition, has_rule: bool) -> Option<Self> {
        let has_client = composition.local.method.as_ref().is_some_and(|method| method.client().is_some());
        let declared = composition.policy.abilities();
        let mut abilities = declared.unwrap_or_default();
        if declared.is_none() {
            abilities.rule = has_rule && composition.update != hcddl_domain::work::UpdateKind::Gradient;
            abilities.uses_start = abilities.rule;
            abilities.hears_parent = true;
            abilities.has_further_models = true;
        }
        (has_client || !composition.policy.reads_only_view()).then_some(Self {
            abilities,
            has_client,
            is_declared: declared.is_some(),
        })
    }

    /// Then its decisions, its work and its messages may depend on them.
    #[must_use]
    pub fn reads_tensors(self) -> bool {
        self.abilities.rule || self.has_client
    }
}

/// The model of the parent from which a push's staleness counts.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize, schemars::JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum PushStaleness {
    /// The one that the local server adopted last.
    #[default]
    LastDownload,
    /// The one that it had when it handed out the oldest job in the push.
    OldestWork,
}

/// The keys of `deploy` that a node's process needs before it reads anything else.
#[derive(Clone, Copy, Debug, Default, PartialEq, serde::Deserialize)]
#[serde(default)]
pub struct NodeLog {
    pub log: Option<LogLevel>,
    pub log_format: LogFormat,
}

impl NodeLog {
    #[must_use]
    pub fn read(scenario: &std::path::Path) -> Option<Self> {
        serde::Deserialize::deserialize(
            &hcddl_yaml::parse(&std::fs::read_to_string(scenario).ok()?).ok()?.value["deploy"],
        )
        .ok()
    }
}

/// How much a deployed node traces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum LogLevel {
    /// Commits.
    Info,
    /// Also messages, jobs and policy calls.
    Debug,
}

/// The form of a log's lines.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize, schemars::JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum LogFormat {
    /// For people.
    #[default]
    Text,
    /// One JSON object on each line.
    Json,
}

/// What the validation set decides.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Selection {
    pub keeps_best: bool,
    pub patience: Option<u32>,
    pub threshold: Option<ThresholdMetric>,
}

/// What a decision threshold maximises.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ThresholdMetric {
    /// The mean recall of both classes.
    BalancedAccuracy,
    /// F1 of the positive class.
    F1,
}

impl Plan {
    /// What a server that has paused is waiting for.
    #[doc(hidden)]
    #[must_use]
    pub fn pause_cause(&self, server: NodeId) -> String {
        let node = &self.nodes[server.index()];
        let is_secure = node.role.tier().is_some_and(|tier| self.tiers[tier].secure.is_some());
        let needs = [
            self.deploy.settings.min_workers.map(|count| format!("`deploy.min_workers: {count}`")),
            is_secure.then(|| "secure aggregation".to_owned()),
            node.role.tier().filter(|tier| self.updates_min(*tier) > 1).map(|tier| {
                format!("`{}`, which needs {} clients", self.tiers[tier].fold.name, self.updates_min(tier))
            }),
        ];
        match Vec::from_iter(needs.into_iter().flatten()).join(" and ") {
            needs if needs.is_empty() => format!("{} has no worker", node.name),
            needs => format!("{} has too few workers for {needs}", node.name),
        }
    }

    #[doc(hidden)]
    #[must_use]
    pub fn updates_min(&self, tier: usize) -> usize {
        self.extension().updates_min.get(tier).copied().unwrap_or(1)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn extension(&self) -> &Extension {
        &self.evaluation.extension
    }

    #[doc(hidden)]
    #[must_use]
    pub fn behaviour(&self) -> Behaviour {
        self.extension().behaviour
    }

    #[doc(hidden)]
    #[must_use]
    pub fn run_start(&self) -> RunStart {
        RunStart { behaviour: self.behaviour(), snapshots: self.extension().snapshots.clone() }
    }

    /// What the run asks of its dataset. The key of an error starts with `model` or `data`.
    #[doc(hidden)]
    pub fn dataset(&self) -> Result<Request, OptionError> {
        self.learning.dataset(&self.run_start())
    }

    #[doc(hidden)]
    #[must_use]
    pub fn data_abilities(&self) -> Abilities {
        Abilities::of(&self.learning.data)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn limits(&self, host: HostId) -> Limits {
        let all = &self.extension().limits;
        all[..all.partition_point(|(first, _)| *first <= host)]
            .last()
            .map(|(_, limits)| *limits)
            .unwrap_or_default()
    }

    #[doc(hidden)]
    #[must_use]
    pub fn push_staleness(&self, server: NodeId) -> PushStaleness {
        let tier = self.nodes[server.index()].role.tier();
        tier.and_then(|tier| self.extension().push_staleness.get(tier).copied()).unwrap_or_default()
    }

    #[doc(hidden)]
    #[must_use]
    pub fn algorithm(&self, server: NodeId) -> Option<Algorithm> {
        *self.extension().algorithms.get(self.nodes[server.index()].role.tier()?)?
    }

    #[doc(hidden)]
    pub fn algorithms(&self) -> impl Iterator<Item = Algorithm> {
        self.extension().algorithms.iter().flatten().copied()
    }

    /// The steps of a node's training job, unless its server's policy assigns others.
    pub(crate) fn job_steps(&self, learner: &dyn Learner, id: NodeId) -> u64 {
        let node = &self.nodes[id.index()];
        let server = node.parent.and_then(|parent| self.nodes[parent.index()].role.tier());
        if let Some(steps) = server.and_then(|tier| self.tiers[tier].steps) {
            return steps;
        }
        match node.shard.map_or(self.learning.local, |shard| self.learning.local_of(shard)) {
            LocalWork::Steps(steps) => steps,
            LocalWork::Epochs(epochs) => epochs * learner.batches_per_epoch(id),
        }
    }

    /// Elsewhere an evaluation sends messages, spends privacy or chooses the model, and more of them would make another run.
    #[doc(hidden)]
    #[must_use]
    pub fn evaluation_only_observes(&self) -> bool {
        let extension = self.extension();
        !(self.timing_only
            || self.flower().is_some()
            || extension.asks_sites
            || self.holders().nth(1).is_some()
            || self.privacy().site_scores.multiplier().is_some()
            || extension.selection.keeps_best
            || extension.selection.patience.is_some())
    }

    /// When a model with so many parameters is evaluated.
    #[doc(hidden)]
    #[must_use]
    pub fn evaluation_schedule(&self, params: usize) -> Schedule {
        Schedule {
            every: self.evaluation.every,
            interval: self.extension().evaluation_interval,
            at_start: self.evaluation.at_start,
            // The version that the last round begins with.
            also: self
                .stop
                .rounds
                .filter(|_| self.evaluation.before_round)
                .and_then(|rounds| rounds.checked_sub(1)),
            limit: self.reserved_evaluations(),
            backlog: (BACKLOG_BYTES / 4 / params.max(1)).clamp(2, 32),
            // What is evaluated by the clock depends on timing anyway, and a pause would distort its times.
            never_skips: self.extension().is_synchronous
                && matches!(self.extension().evaluation_interval, None | Some(Interval::RoundGrowth(_))),
        }
    }
}
