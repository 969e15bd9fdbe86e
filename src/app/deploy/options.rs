//! Options of the deployment calls.

use super::{Hosts, JoinOptions, PythonOptions};
use crate::app::{Overrides, Scenario, Usage};
use hcddl_deploy::deploy::controller::Fleet;
use hcddl_deploy::deploy::controller::binary::{Binaries, architecture};
use hcddl_deploy::deploy::inventory::Host;
use std::path::PathBuf;
use std::time::Duration;

/// Options of [`start`](super::start).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct StartOptions {
    /// The scenario.
    pub scenario: Scenario,
    /// Changes to the scenario.
    pub overrides: Overrides,
    /// Where the nodes run.
    pub hosts: Hosts,
    /// The executables that the hosts run.
    pub programs: Programs,
    /// How the hosts are contacted.
    pub connection: Connection,
    /// An empty or new output directory. Default: a new one below `runs/`.
    pub out: Option<PathBuf>,
    /// Returns once the run has started, and leaves it running.
    pub detach: bool,
    /// Writes TensorBoard events to `tensorboard/` in the run directory. Later commands on the run continue them.
    pub tensorboard: bool,
}

impl StartOptions {
    /// Sets the required options; the others have their defaults.
    #[must_use]
    pub fn new(scenario: Scenario, hosts: Hosts, programs: Programs) -> Self {
        Self {
            scenario,
            overrides: Overrides::default(),
            hosts,
            programs,
            connection: Connection::default(),
            out: None,
            detach: false,
            tensorboard: false,
        }
    }
}

/// Selects a deployment that was started before.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RunOptions {
    /// The local run directory, or its name below `runs/`.
    pub run: PathBuf,
    /// How the hosts are contacted.
    pub connection: Connection,
    /// Lets `fetch` and `resume` end the process that controls the run, instead of refusing.
    pub take_over: bool,
    /// For `resume`: the registration endpoint, instead of the one that the run recorded.
    pub join: Option<JoinOptions>,
    /// For `resume`, `watch` and `fetch`: as [`StartOptions::tensorboard`].
    pub tensorboard: bool,
}

impl RunOptions {
    /// Sets the required options; the others have their defaults.
    #[must_use]
    pub fn new(run: impl Into<PathBuf>) -> Self {
        Self {
            run: run.into(),
            connection: Connection::default(),
            take_over: false,
            join: None,
            tensorboard: false,
        }
    }
}

/// How hosts are contacted.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Connection {
    /// The number of hosts to contact in parallel. Default: 32.
    pub forks: usize,
    /// The connection timeout, of at least one second. Default: 10 s.
    pub timeout: Duration,
}

impl Default for Connection {
    fn default() -> Self {
        Self { forks: 32, timeout: Duration::from_secs(10) }
    }
}

impl Connection {
    /// SSH counts whole seconds.
    pub(super) fn timeout(&self) -> Duration {
        self.timeout.max(Duration::from_secs(1))
    }

    pub(super) async fn connect(&self, hosts: Vec<Host>) -> anyhow::Result<Fleet> {
        Ok(Fleet::connect(hosts, self.timeout(), self.forks).await?)
    }
}

/// The executables of a deployment: `hcddl` of this version, or your own program that calls `cli::main_with`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Programs {
    /// The executable for this machine. Others are found in `devices/` beside it, and in `~/.hcddl/bin`.
    pub own: PathBuf,
    /// Executables for other architectures, such as `aarch64`.
    pub by_architecture: Vec<(String, PathBuf)>,
    /// A stand-in for the nodes, by its path on the hosts.
    pub(crate) node_program: Option<PathBuf>,
    pub(crate) python: PythonOptions,
}

impl Programs {
    /// Sets the required options; the others have their defaults.
    #[must_use]
    pub fn new(own: impl Into<PathBuf>) -> Self {
        Self {
            own: own.into(),
            by_architecture: Vec::new(),
            node_program: None,
            python: PythonOptions::default(),
        }
    }

    /// The programs of the running installation.
    pub(crate) fn current() -> std::io::Result<Self> {
        hcddl_files::program().map(Self::new)
    }

    /// Local nodes have another working directory. A bare name is left to `PATH`.
    pub(super) fn own_path(&self) -> std::io::Result<String> {
        let path = if self.own.is_file() { std::path::absolute(&self.own)? } else { self.own.clone() };
        Ok(path.display().to_string())
    }

    /// The programs that there are for devices.
    pub(super) fn binaries(&self) -> anyhow::Result<Binaries> {
        let mut binaries = Binaries {
            own: self.own.clone(),
            cache: std::env::var_os("HOME")
                .filter(|home| !home.is_empty())
                .map(|home| PathBuf::from(home).join(".hcddl/bin")),
            ..Binaries::default()
        };
        for (arch, path) in &self.by_architecture {
            if !path.is_file() {
                let path = path.display();
                return Err(Usage(format!("--binary {arch}={path}: there is no file `{path}`")).into());
            }
            binaries.given.insert(architecture(arch).to_owned(), path.clone());
        }
        Ok(binaries)
    }
}
