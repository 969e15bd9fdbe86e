//! How a plan is deployed on real devices.

use hcddl_domain::{NodeId, Span};
use serde::{Deserialize, Serialize};

/// How a run is deployed.
#[derive(Clone, Debug, PartialEq)]
pub struct DeployPlan {
    /// Hosts of the inventory by node, ascending; the other nodes take the hosts that are left.
    pub placement: Vec<(NodeId, String)>,
    /// First port of each host.
    pub port: u16,
    /// How its processes behave.
    pub settings: Settings,
}

/// How the processes of a deployed run behave; they are told as it stands here, in `deployment.json`. A run
/// that is older than a key has its default.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Settings {
    /// Silence after which a neighbour counts as lost.
    pub detection: Span,
    /// Time between two signs of life.
    pub heartbeat: Span,
    /// Absence from the start after which a node counts as lost.
    pub start_timeout: Span,
    /// Silence of the controller after which an attached run stops.
    pub lease: Span,
    /// Whether streams are encrypted and both ends authenticated.
    pub tls: bool,
    /// Commits of the root between two checkpoints; 0 for none.
    pub checkpoint_every: u64,
    /// The shortest time between two checkpoints of a node; `None` derives it from their size.
    pub checkpoint_interval: Option<Span>,
    /// How often in a row a crashed node or supervisor is restarted.
    pub restarts: u32,
    /// The fewest workers or peers with which a run starts or resumes, if the scenario states it.
    pub min_workers: Option<u32>,
    /// How a host restarts its supervisor after a reboot.
    pub autostart: Option<Autostart>,
    /// Compute threads of each node; 0 for all cores.
    pub threads: u16,
    /// Whether results are held back to their modelled duration.
    pub paced: bool,
    /// Directory of the data files on every device; `None` when samples are pushed.
    pub data_on_device: Option<std::path::PathBuf>,
    /// Whether each worker or peer reads a dataset of its own on its host.
    pub data_local: bool,
    /// First port of the figures for Prometheus; 0 for none.
    pub metrics_port: u16,
    /// The source of privacy noise. Runs that are older than this key had seeded noise.
    #[serde(default = "seeded")]
    pub noise: NoiseMode,
}

/// The source of differential-privacy noise and sampling on deployed nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum NoiseMode {
    /// A cryptographic generator keyed by the device's operating system. The run cannot be replayed.
    Secret,
    /// The scenario's seeds, as in a simulation. The run can be replayed, and its epsilon is no guarantee.
    Seeded,
}

/// How a host rejoins a run after a reboot, without a controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Autostart {
    /// A systemd user service.
    Systemd,
    /// An `@reboot` entry in the user's crontab.
    Cron,
}

fn seeded() -> NoiseMode {
    NoiseMode::Seeded
}

impl Settings {
    /// Whether the hosts read data from their own disks, so that the controller may have none.
    #[must_use]
    pub fn has_data_on_hosts(&self) -> bool {
        self.data_local || self.data_on_device.is_some()
    }

    /// The settings of a plan.
    #[deprecated(since = "0.2.0", note = "use `plan.deploy.settings`")]
    #[must_use]
    pub fn of(plan: &super::Plan) -> Self {
        plan.deploy.settings.clone()
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            detection: Span::from_millis(10_000),
            heartbeat: Span::from_millis(1_000),
            start_timeout: Span::from_millis(60_000),
            lease: Span::from_millis(30_000),
            tls: true,
            checkpoint_every: 10,
            checkpoint_interval: None,
            restarts: 5,
            min_workers: None,
            autostart: None,
            threads: 0,
            paced: false,
            data_on_device: None,
            data_local: false,
            metrics_port: 0,
            noise: NoiseMode::Secret,
        }
    }
}
