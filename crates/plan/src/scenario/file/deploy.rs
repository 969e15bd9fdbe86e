//! The section `deploy`. Its keys depend on no other section, so their bounds and their meaning stand here with them: a new
//! key changes this file, [`Settings`], and who uses it.

use crate::plan::{Autostart, NoiseMode, Settings};
use crate::scenario::Source;
use hcddl_domain::Span;
use hcddl_domain::error::UserError;
use hcddl_domain::units::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The controller renews its lease twenty times a second at most.
const LEASE_MIN: Span = Span::from_millis(1000);
const THREADS_MAX: u16 = 1024;

/// Settings for deployment on real devices. A simulation obeys only `min_workers`, `max_pause` and the cost of `noise`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct DeployFile {
    /// The inventory host of each node: `{global: pi1, worker1: pi2}`. Nodes may share a host. Unlisted nodes take
    /// the remaining hosts in inventory order.
    pub placement: BTreeMap<String, String>,
    /// First TCP port. Nodes on one host use consecutive ports.
    pub port: u16,
    /// `push` sends each device the samples that it needs, cached by hash. With `local`, each worker or peer reads
    /// its own data from the folder that the inventory variable `hcddl_data` names, and no sample leaves its host. An
    /// absolute path names a directory with the same dataset on every host.
    pub data: String,
    /// Failure detection timeout: a neighbour that is silent for this long is considered lost.
    pub detection: Duration,
    /// Interval between heartbeats.
    pub heartbeat: Duration,
    /// A node that has not connected within this time is considered lost.
    pub start_timeout: Duration,
    /// A run stops if its controller is silent for this long, unless the run is detached.
    pub lease: Duration,
    /// Use mutual TLS between nodes. `false` is meant for benchmarks and causes a warning.
    pub tls: bool,
    /// Commits of the global server between checkpoints; 0 disables them.
    pub checkpoint_every: u64,
    /// The shortest time between two checkpoints. If neither this nor `checkpoint_every` is set, it is between 5s and
    /// 30min, chosen so that the run writes 0.8 GB a day.
    pub checkpoint_interval: Option<Duration>,
    /// How often in a row a crashed node or a rebooted host is restarted; 0 disables restarts.
    pub restarts: u32,
    /// The fewest reachable workers or peers with which a run starts or resumes. With fewer workers, servers pause, also in a
    /// simulation. A run that kept them succeeds. If unset, one is enough, but local data needs all sites at the start, and a
    /// run that ends without some exits with 1.
    pub min_workers: Option<u32>,
    /// Install a `systemd` user service or a `cron` entry that rejoins the run after a reboot. The run then continues
    /// without a controller.
    pub autostart: Option<Autostart>,
    /// Compute threads of each node; 0 for all cores of its device.
    pub threads: u16,
    /// Delay each job's result until its modelled duration has passed, so that nodes on a shared machine behave like
    /// the modelled devices.
    pub paced: bool,
    /// First TCP port on which servers and peers serve Prometheus metrics at `/metrics`. Nodes on one host use
    /// consecutive ports. 0 disables metrics.
    pub metrics_port: u16,
    /// The source of differential-privacy noise and sampling. `secret` protects the data. `seeded` makes the run
    /// replayable, and its epsilon is then no guarantee.
    pub noise: NoiseMode,
}

impl Default for DeployFile {
    fn default() -> Self {
        let usual = Settings::default();
        Self {
            placement: BTreeMap::new(),
            port: 7700,
            data: "push".to_owned(),
            detection: Duration(usual.detection),
            heartbeat: Duration(usual.heartbeat),
            start_timeout: Duration(usual.start_timeout),
            lease: Duration(usual.lease),
            tls: usual.tls,
            checkpoint_every: usual.checkpoint_every,
            checkpoint_interval: None,
            restarts: usual.restarts,
            min_workers: None,
            autostart: None,
            threads: usual.threads,
            paced: usual.paced,
            metrics_port: usual.metrics_port,
            noise: usual.noise,
        }
    }
}

impl DeployFile {
    /// The section with only the keys that can change a simulation.
    #[doc(hidden)]
    #[must_use]
    pub fn simulated(&self) -> Self {
        Self { min_workers: self.min_workers, noise: self.noise, ..Self::default() }
    }

    /// A written number of commits is followed exactly, unless an interval is written too.
    fn checkpoint_interval(&self, source: &Source) -> Option<Span> {
        let written = self.checkpoint_interval.map(|interval| interval.0);
        written.or(source.has("deploy.checkpoint_every").then_some(Span::ZERO))
    }

    /// What the processes are told, or the first key that is out of bounds.
    pub(in crate::scenario) fn settings(&self, source: &Source) -> Result<Settings, UserError> {
        source.check(self.port > 0, "deploy.port", self.port, "1 to 65535")?;
        source.check(self.min_workers != Some(0), "deploy.min_workers", 0, "1 or more")?;
        let positive = [
            ("deploy.detection", self.detection),
            ("deploy.heartbeat", self.heartbeat),
            ("deploy.start_timeout", self.start_timeout),
            ("deploy.lease", self.lease),
        ];
        for (path, duration) in positive {
            source.check(duration.0.0 > 0, path, duration.0, "more than 0s")?;
        }
        source.check(
            self.lease.0.0 >= LEASE_MIN.0,
            "deploy.lease",
            self.lease.0,
            "1s or more: it is renewed over the network",
        )?;
        source.check(
            self.threads <= THREADS_MAX,
            "deploy.threads",
            self.threads,
            "0 for all cores, or up to 1024",
        )?;
        source.check(
            self.metrics_port != self.port,
            "deploy.metrics_port",
            self.port,
            "another port than `deploy.port`",
        )?;
        let silence = self.detection.0.0 / self.heartbeat.0.0;
        source.check(
            silence >= 2,
            "deploy.heartbeat",
            self.heartbeat.0,
            "at most half of deploy.detection",
        )?;
        let data = PathBuf::from(&self.data);
        let data_local = self.data == "local";
        let on_device = self.data != "push" && !data_local;
        source.check(
            !on_device || data.is_absolute(),
            "deploy.data",
            &self.data,
            "push, local, or an absolute path",
        )?;
        Ok(Settings {
            data_on_device: on_device.then_some(data),
            data_local,
            detection: self.detection.0,
            heartbeat: self.heartbeat.0,
            start_timeout: self.start_timeout.0,
            lease: self.lease.0,
            tls: self.tls,
            checkpoint_every: self.checkpoint_every,
            checkpoint_interval: self.checkpoint_interval(source),
            restarts: self.restarts,
            min_workers: self.min_workers,
            autostart: self.autostart,
            threads: self.threads,
            paced: self.paced,
            metrics_port: self.metrics_port,
            noise: self.noise,
        })
    }
}
