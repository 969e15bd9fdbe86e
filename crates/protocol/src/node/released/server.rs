//! The closed configurations of a server and its uplink, and the constructors that take them.

use crate::attack::Lie;
use crate::node::server::{AlgorithmConfig, Server, ServerSettings, ServerState, Traffic};
use crate::node::uplink::{UplinkPlan, UplinkSettings};
use crate::node::work::UpdateKind;
use crate::policy::algorithm::Layout;
use crate::policy::fold::{Counting, FoldRule};
use crate::policy::optimizer::ServerOptimizer;
use crate::policy::{LocalMethod, Policy};
use hcddl_domain::behaviour::Behaviour;
use hcddl_domain::{NodeId, Params};
use std::collections::BTreeSet;
use std::sync::Arc;

/// What a server is told once.
#[derive(Clone)]
pub struct ServerConfig {
    /// Its children, ascending.
    pub children: Vec<NodeId>,
    /// Children that are not there at the start.
    pub absent: BTreeSet<NodeId>,
    /// How it combines updates.
    pub rule: Arc<dyn FoldRule>,
    /// What each of them counts.
    pub counting: Counting,
    /// How it applies the aggregate; `None` for a server that only forwards aggregates.
    pub apply: Option<Arc<dyn ServerOptimizer>>,
    /// What its children send.
    pub update: UpdateKind,
    /// What they do around their training jobs.
    pub method: Option<Arc<dyn LocalMethod>>,
    /// What it pushes to its parent; `None` at the root.
    pub uplink: Option<UplinkConfig>,
    /// How children get the new model.
    pub traffic: Traffic,
    /// Codec of updates from its children: index into the plan's codecs.
    pub codec_up: Option<u16>,
    /// Codec of models to its children.
    pub codec_down: Option<u16>,
    /// Largest Euclidean norm of an update; a longer one is shortened.
    pub max_norm: Option<f64>,
    /// Who of its children lies, and how; usually nobody.
    pub lies: Arc<[Lie]>,
    /// Commits after which the root ends the run.
    pub rounds: Option<u64>,
    /// Which of its lives this is: how often the server was started before.
    pub life: u32,
}

/// What an uplink is told once.
#[derive(Clone)]
pub struct UplinkConfig {
    /// The parent.
    pub parent: NodeId,
    /// When and what to push, and how to adopt.
    pub plan: UplinkPlan,
    /// How aggregates of several commits are combined before they are forwarded.
    pub combine: Arc<dyn FoldRule>,
    /// Whether these aggregates are sums: one of many updates must not count as many times once more.
    pub sums: bool,
    /// Whether the server has an optimiser of its own.
    pub own_model: bool,
    /// Codec of what it pushes: index into the plan's codecs.
    pub codec_up: Option<u16>,
    /// Codec of the parent's models.
    pub codec_down: Option<u16>,
}

impl UplinkConfig {
    /// Whether the aggregates themselves are sent on.
    #[must_use]
    pub fn forwards(&self, update: UpdateKind) -> bool {
        UplinkSettings::from(self.clone()).forwards(update)
    }
}

impl From<UplinkConfig> for UplinkSettings {
    fn from(config: UplinkConfig) -> Self {
        Self {
            parent: config.parent,
            plan: config.plan,
            combine: config.combine,
            sums: config.sums,
            own_model: config.own_model,
            codec_up: config.codec_up,
            codec_down: config.codec_down,
            has_reported_sizes: false,
            is_based_on_oldest_work: false,
            is_led_by_policy: false,
        }
    }
}

fn settings(config: ServerConfig, policy: &dyn Policy, init: &Params) -> ServerSettings {
    let abilities = policy.abilities().unwrap_or_default();
    let algorithm = AlgorithmConfig {
        abilities,
        keeps_reports: !policy.reads_only_view(),
        layout: Arc::new(Layout::new(init.len(), Vec::new(), Vec::new())),
        dataset_sizes: config.children.iter().map(|child| (*child, config.counting.of(*child, 0))).collect(),
        parent: config.uplink.as_ref().map(|uplink| uplink.parent),
        ..AlgorithmConfig::default()
    };
    let is_led_by_policy = abilities.decides_pushes;
    ServerSettings {
        children: config.children,
        absent: config.absent,
        rule: config.rule,
        counting: config.counting,
        apply: config.apply,
        update: config.update,
        method: config.method,
        traffic: config.traffic,
        codec_up: config.codec_up,
        codec_down: config.codec_down,
        max_norm: config.max_norm,
        lies: config.lies,
        rounds: config.rounds,
        life: config.life,
        uplink: config.uplink.map(|uplink| UplinkSettings { is_led_by_policy, ..uplink.into() }),
        algorithm,
        quorum: None,
        behaviour: Behaviour::default(),
        has_barrier: false,
        passes_steps: false,
        names: None,
    }
}

impl Server {
    /// A new server with this model, or one that continues.
    ///
    /// # Panics
    /// If the state is that of another policy.
    #[must_use]
    pub fn new(
        config: ServerConfig,
        policy: Box<dyn Policy>,
        init: &Params,
        state: Option<ServerState>,
    ) -> Self {
        let settings = settings(config, policy.as_ref(), init);
        match state {
            Some(state) => {
                Self::resume(settings, policy, init, state).expect("a state that this policy saved")
            }
            None => Self::start(settings, policy, init),
        }
    }

    /// A server that starts again from a durable state: its model and version survive, and what its policy has learned; its
    /// connections and running work do not.
    #[must_use]
    pub fn restarted(
        config: ServerConfig,
        policy: Box<dyn Policy>,
        init: &Params,
        saved: ServerState,
    ) -> Self {
        Self::restart(settings(config, policy.as_ref(), init), policy, init, saved)
    }
}
