//! The meaning of a scenario: everything checked, named things resolved, units gone. `sim` and `deploy`
//! take a [`Plan`]; only `scenario/` makes one.

mod deploy;
mod draws;
#[doc(hidden)]
pub mod extension;
mod faults;
mod holders;
mod pace;
#[doc(hidden)]
pub mod privacy;
#[doc(hidden)]
pub mod route;
pub mod schedule;
#[doc(hidden)]
pub mod score;
mod target;
mod traces;

pub use deploy::{Autostart, DeployPlan, NoiseMode, Settings};
pub use faults::{Fault, FaultEvent, FaultsPlan, MessageRule};
pub use hcddl_cluster::net::Contention;
pub use hcddl_learn::local::LocalRule;
pub use hcddl_learn::plan::{LearningPlan, LocalWork, OwnWork};
pub use hcddl_protocol::node::server::Traffic;
pub use hcddl_protocol::node::uplink::{Push, UplinkPlan};
pub use schedule::Schedule;
pub use target::Target;
pub use traces::{Changing, Held, TracePlan};

use hcddl_cluster::inject::{Direction, Hop, Injection};
use hcddl_cluster::net::{Distribution, PortId};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, HostId, NodeId, NodeName, Seeds, Span};
use hcddl_protocol::attack::Lie;
use hcddl_protocol::node::secure::Scheme;
use hcddl_protocol::peer::Mixing;
use hcddl_protocol::policy::fold::ClientPrivacy;
use hcddl_protocol::topology::Place;
use serde::Serialize;
use std::sync::Arc;

/// A checked scenario.
#[derive(Clone, Debug)]
pub struct Plan {
    /// Name of the run.
    pub name: String,
    /// Seeds of data, initialisation and interleaving.
    pub seeds: Seeds,
    /// Every participant, in order of [`NodeId`].
    pub nodes: Vec<NodePlan>,
    /// Every machine, in order of [`HostId`].
    pub hosts: Vec<HostPlan>,
    /// Settings of servers; [`Role::Server`] points here.
    pub tiers: Vec<TierPlan>,
    /// Settings of the peers, when there are any.
    pub peers: Option<PeerPlan>,
    /// What is trained.
    pub learning: LearningPlan,
    /// When the run ends.
    pub stop: StopPlan,
    /// What is measured, and when.
    pub evaluation: EvaluationPlan,
    /// Links and contention.
    pub network: NetworkPlan,
    /// What goes wrong, in order of time.
    pub faults: FaultsPlan,
    /// Delays and fates that are decided instead of drawn.
    pub schedule: Option<Schedule>,
    /// Latencies and compute times that are changed on purpose, in the order in which they apply.
    pub injections: Vec<Injection>,
    /// Who lies, how and when.
    pub attacks: Vec<Lie>,
    /// Rates of ports and presence of nodes over time.
    pub traces: Vec<TracePlan>,
    /// How it is deployed.
    pub deploy: DeployPlan,
    /// What must hold at the end.
    pub expect: Expect,
    /// Compute no gradients: only times, bytes, versions and staleness.
    pub timing_only: bool,
    /// A codec for each distinct `compression` choice; [`TierPlan`] points here.
    pub codecs: Vec<Choice>,
    /// Settings without effect and other things the user should know, each a sentence.
    pub warnings: Vec<String>,
}

/// One participant.
#[derive(Clone, Debug)]
pub struct NodePlan {
    /// Its name: `global`, `local1`, `worker3`, or as written in a topology file.
    pub name: NodeName,
    /// Of a peer: its place along the ring where the peers form one, else in order of nodes.
    pub place: u32,
    /// What it is.
    pub role: Role,
    /// Its machine.
    pub host: HostId,
    /// The server it reports to.
    pub parent: Option<NodeId>,
    /// Nodes that report to it, ascending.
    pub children: Vec<NodeId>,
    /// A peer's neighbours, ascending (a ring's in ring order: previous, next). Of a tree: who else a node talks to, where
    /// several servers hold the model.
    pub neighbours: Vec<Neighbour>,
    /// Of a peer in a graph that changes: who of them is one from which round on.
    pub phases: Arc<[Mixing]>,
    /// Of a peer whose links are drawn in each round: the group and chance of each neighbour's link; else empty.
    pub drawn: Vec<(u32, f64)>,
    /// Where a peer is in the beginning, if the topology knows.
    pub position: Option<Place>,
    /// Depth below the root; 0 for the root and for peers.
    pub depth: u16,
    /// The kind of link to its parent: index into [`NetworkPlan::links`].
    pub link: u16,
    /// The kind of link from its parent, where that is another one.
    pub link_down: Option<u16>,
    /// Access ports of the link to its parent (up, down), when that link has its own.
    pub access: Option<(PortId, PortId)>,
    /// Static heterogeneity: its compute times are multiplied by this.
    pub slowdown: f64,
    /// Absent until a `join` fault brings it.
    pub joins_later: bool,
    /// Position among the training nodes (workers or peers): which shard it holds.
    pub shard: Option<u32>,
}

/// What a node is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Role {
    /// Aggregates its children; the root when it has no parent. Index into [`Plan::tiers`].
    Server(u16),
    /// Holds a part of the root's model and aggregates that for the root's children, with the root's settings.
    Part(u16),
    /// Trains for its parent.
    Worker,
    /// Trains and mixes with its neighbours.
    Peer,
}

impl Role {
    /// Whether such a node trains.
    #[must_use]
    pub fn trains(self) -> bool {
        matches!(self, Self::Worker | Self::Peer)
    }

    /// The settings of a server: index into [`Plan::tiers`].
    #[must_use]
    pub fn tier(self) -> Option<usize> {
        match self {
            Self::Server(tier) | Self::Part(tier) => Some(usize::from(tier)),
            Self::Worker | Self::Peer => None,
        }
    }
}

/// An edge of a peer graph, or between one of several servers that hold a model together and their children, as one end sees
/// it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Neighbour {
    /// The other end.
    pub node: NodeId,
    /// Mixing weight W_ij; in a graph that changes that of the first phase, 0 if they are not linked then.
    pub weight: f64,
    /// Kind of link: index into [`NetworkPlan::links`].
    pub link: u16,
}

/// A machine.
#[derive(Clone, Debug)]
pub struct HostPlan {
    /// Its name.
    pub name: String,
    /// Row of the device table with its options.
    pub device: Arc<hcddl_cluster::device::Profile>,
    /// The constraint that everything it sends passes.
    pub up: PortId,
    /// The constraint that everything it receives passes; equal to `up` on a shared medium: the cell of WiFi, which it
    /// shares with other stations.
    pub down: PortId,
    /// Of a station of WiFi: how much of its cell's rate one byte of its own takes, 1 or more (a slower station keeps
    /// the medium busy for longer); 0 where there is no cell.
    pub airtime: f64,
}

/// Settings of a server.
#[derive(Clone, Debug)]
pub struct TierPlan {
    /// Key under `tiers:` that it came from.
    pub name: String,
    /// When and how it commits.
    pub policy: Choice,
    /// How it chooses who takes part in a round; `None` for as the policy does.
    pub select: Option<Choice>,
    /// How it combines updates.
    pub fold: Choice,
    /// Whether these count alike where others would count by their samples: who has more takes part more often.
    pub alike: bool,
    /// How it applies the aggregate; `None` for a server that only forwards aggregates.
    pub optimizer: Option<Choice>,
    /// How the lengths of its optimiser's steps change; `None` for not at all.
    pub schedule: Option<Choice>,
    /// What its children send: decided by the policy unless set.
    pub update: UpdateKind,
    /// What it pushes to its parent; `None` at the root.
    pub uplink: Option<UplinkPlan>,
    /// How its children hide their updates from it, if they do.
    pub secure: Option<Secure>,
    /// What a fold promises that keeps clients private.
    pub private: Option<ClientPrivacy>,
    /// Whether all children take part in each commit, or some that are drawn at random, each alike.
    pub sampled: bool,
    /// Whether it keeps vectors beside its model on which its children count.
    pub remembers: bool,
    /// Gradient steps of a job, where the policy says how many and not `training.local`.
    pub steps: Option<u64>,
    /// Largest Euclidean norm of a child's update; a longer one is shortened.
    pub max_norm: Option<f64>,
    /// Where several servers hold the model: a tensor of fewer values lies at one of them.
    pub whole_below: usize,
    /// How children get the new model.
    pub traffic: Traffic,
    /// Codec of updates from its children: index into [`Plan::codecs`].
    pub compress_up: Option<u16>,
    /// Codec of models to its children: index into [`Plan::codecs`].
    pub compress_down: Option<u16>,
}

/// Secure aggregation: the server learns the mean of its clients' updates, but no individual update.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Secure {
    /// Fraction of the clients that must respond to unmask the sum, in (0.5, 1]. Lower values tolerate more dropouts; higher
    /// values tolerate more collusion with the server.
    pub threshold: f64,
    /// Update values are clipped to this magnitude before quantisation. A smaller range gives finer precision.
    pub range: f32,
    /// The masking scheme: `pairwise` or `coded`.
    pub scheme: Scheme,
}

impl Default for Secure {
    fn default() -> Self {
        Self { threshold: 0.67, range: 8.0, scheme: Scheme::Pairwise }
    }
}

/// Settings of decentralised training.
#[derive(Clone, Debug)]
pub struct PeerPlan {
    /// Row of the peer table.
    pub algorithm: Choice,
    /// Whether peers make steps of the local optimiser, and not of plain gradients.
    pub local_steps: bool,
    /// Codec of what they exchange: index into [`Plan::codecs`].
    pub codec: Option<u16>,
}

/// When the run ends: at the first of these.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct StopPlan {
    /// Commits of the root (rounds of a synchronous server, updates of an asynchronous one), or rounds of
    /// every peer.
    pub rounds: Option<u64>,
    /// Virtual time.
    pub time: Option<Span>,
    /// Test accuracy in [0, 1].
    pub target_accuracy: Option<f64>,
}

/// What is measured, and when.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct EvaluationPlan {
    /// Commits of the root between two evaluations; 0 for only the end.
    pub every: u64,
    /// Whether the untrained model is evaluated too.
    pub at_start: bool,
    /// Names of the metrics.
    pub metrics: Vec<String>,
    /// Whether each peer's own model is evaluated too.
    pub per_node: bool,
    /// Whether rounds are evaluated by what they begin with.
    pub before_round: bool,
    /// Whether every evaluated model is kept.
    pub keep_models: bool,
    /// Steps that a client trains the common model before the metric `clients` looks at it.
    pub fine_tune: u64,
    /// The built-in metrics beyond loss and accuracy that are reported if they fit the model.
    pub detailed: Vec<&'static str>,
    /// Whether the result is compared with models trained at each site alone and on the pooled samples.
    pub baselines: bool,
    /// Which model counts as the best, where there is a validation split.
    pub best: BestBy,
    /// Whether the validation split takes the place of the test split, which is then never evaluated.
    #[doc(hidden)]
    #[serde(skip)]
    pub on_validation: bool,
    #[doc(hidden)]
    #[serde(skip)]
    pub privacy: privacy::PrivacyPlan,
    #[doc(hidden)]
    #[serde(skip)]
    pub extension: extension::Extension,
}

/// Which model counts as the best one of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum BestBy {
    /// The one with the lowest validation loss.
    #[default]
    ValLoss,
    /// The one with the highest validation accuracy.
    ValAccuracy,
}

/// Links and contention.
#[derive(Clone, Debug)]
pub struct NetworkPlan {
    /// How concurrent transfers share constraints.
    pub contention: Contention,
    /// Capacity of every constraint in bytes per second, in order of [`PortId`].
    pub ports: Vec<PortPlan>,
    /// The kinds of link; nodes point here.
    pub links: Vec<LinkPlan>,
    /// Resend until acknowledged (needed when messages can be lost or duplicated).
    pub reliable: bool,
    /// First wait for an acknowledgement before a resend; doubles each time.
    pub resend_after: Span,
}

/// A constraint.
#[derive(Clone, Debug, PartialEq)]
pub struct PortPlan {
    /// As `lan` or `cell kitchen`; empty of the lines of single machines, which are found by these.
    pub name: Box<str>,
    /// Nominal capacity in bytes per second; a link's `efficiency` of them are payload.
    pub bytes_per_second: f64,
}

/// A kind of link.
#[derive(Clone, Debug)]
pub struct LinkPlan {
    /// `lan`, `wan` or the name of an override.
    pub name: String,
    /// One-way latency.
    pub latency: Arc<dyn Distribution>,
    /// Bytes per second one transfer cannot exceed; infinity for no limit but the ports.
    pub rate_max: f64,
    /// Probability that a packet is lost. On reliable lanes that is delay.
    pub loss: f64,
    /// Share of the rate that carries payload.
    pub efficiency: f64,
    /// Constraints that all transfers on this link share (a WAN segment).
    pub segments: Vec<PortId>,
}

impl NodePlan {
    /// What this node knows of a neighbour.
    #[must_use]
    pub fn neighbour(&self, other: NodeId) -> Option<&Neighbour> {
        // A ring's are not in ascending order, but few.
        let found = self.neighbours.binary_search_by_key(&other, |neighbour| neighbour.node);
        found.map_or_else(
            |_| self.neighbours.iter().find(|neighbour| neighbour.node == other),
            |place| self.neighbours.get(place),
        )
    }
}

impl Plan {
    /// Whether hosts are given the samples of their nodes: not where devices have data of their own, nor where nobody has any.
    #[must_use]
    pub fn pushes_samples(&self) -> bool {
        self.deploy.settings.data_on_device.is_none()
            && !self.reads_local_data()
            && self.learning.environment.is_none()
            && self.learning.learner.is_none()
    }

    /// Whether deployed workers and peers read their own data, so that servers and the controller have no samples.
    #[must_use]
    pub fn reads_local_data(&self) -> bool {
        self.deploy.settings.data_local && self.learning.sites.is_some()
    }

    /// Whether it trains with differential privacy, for samples or for clients.
    #[must_use]
    pub fn is_private(&self) -> bool {
        self.learning.rule.privacy.is_some() || self.tiers.iter().any(|tier| tier.private.is_some())
    }

    /// Whether nodes or links fail at some moment, or nodes leave.
    #[must_use]
    pub fn loses_somebody(&self) -> bool {
        self.faults.events.iter().any(|event| !matches!(event.fault, Fault::SlowDown(..)))
            || self.traces.iter().any(|trace| matches!(trace.what, Changing::Presence(..)))
    }
}

/// What must hold at the end of a run for `hcddl test` to pass.
#[derive(Clone, Debug, Default, PartialEq, Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Expect {
    /// Final test accuracy is at least this (0 to 1).
    pub accuracy_min: Option<f64>,
    /// In an environment: the final mean reward of an episode is at least this.
    pub reward_min: Option<f64>,
    /// Final test loss is at most this.
    pub loss_max: Option<f64>,
    /// The target accuracy is reached within this virtual time, in seconds.
    pub time_to_target_s_max: Option<f64>,
    /// The run ends within this virtual time, in seconds.
    pub virtual_time_s_max: Option<f64>,
    /// The run makes at least this many commits.
    pub commits_min: Option<u64>,
    /// The mean staleness of every tier is at most this.
    pub staleness_mean_max: Option<f64>,
    /// Every update that was sent is in exactly one commit, dropped by the policy, or in flight at the end.
    pub no_lost_update: bool,
    /// The weight digest is this (32 hexadecimal digits).
    pub weight_digest: Option<String>,
    /// The trace digest is this (32 hexadecimal digits).
    pub trace_digest: Option<String>,
}

/// A message's way as injections see it.
#[must_use]
pub fn hop(plan: &Plan, from: NodeId, to: NodeId) -> Hop {
    let (sender, receiver) = (&plan.nodes[from.index()], &plan.nodes[to.index()]);
    let direction = if plan.is_above(to, from) {
        Some(Direction::Up)
    } else if plan.is_above(from, to) {
        Some(Direction::Down)
    } else {
        None
    };
    Hop { from, to, direction, lan: sender.role.trains() || receiver.role.trains() }
}
