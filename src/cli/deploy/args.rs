//! Options of `hcddl deploy`.

use crate::app::Scenario;
use crate::app::deploy::{
    Connection, Hosts, InventoryOptions, JoinOptions, Programs, RunOptions, StartOptions,
};
use crate::cli::{ScenarioArgs, Usage};
use clap::Args;
use hcddl_deploy::deploy::inventory::AnsibleConfig;
use hcddl_domain::units::Duration;
use std::net::SocketAddr;
use std::path::PathBuf;

// Which scenario on which hosts.
#[derive(Clone, Debug, Args)]
pub struct TargetArgs {
    /// The scenario file
    #[arg(value_name = "SCENARIO")]
    pub file: Option<PathBuf>,
    /// Ansible inventory (INI, YAML or a directory), or a list of hosts such as `pi1,pi2,` [default: from ansible.cfg]
    #[arg(short, long, value_name = "INVENTORY")]
    inventory: Option<PathBuf>,
    /// Output of `ansible-inventory --list`, instead of -i
    #[arg(long, value_name = "FILE", conflicts_with = "inventory")]
    inventory_json: Option<PathBuf>,
    /// Run every node as a process on this machine, instead of -i
    #[arg(long, conflicts_with_all = ["inventory", "inventory_json", "group", "limit"])]
    pub local: bool,
    /// Listen on this address for devices that register with `hcddl node --join`, instead of -i
    #[arg(long, value_name = "ADDRESS:PORT", requires = "token",
          conflicts_with_all = ["inventory", "inventory_json", "local", "group", "limit"])]
    pub join: Option<SocketAddr>,
    /// The controller's token (`hcddl deploy token`)
    #[arg(long, value_name = "FILE", requires = "join")]
    pub token: Option<PathBuf>,
    /// Devices to wait for [default: until each node has a host]
    #[arg(long, value_name = "N", requires = "join", value_parser = clap::value_parser!(u16).range(1..))]
    pub devices: Option<u16>,
    /// How long to wait for devices to register
    #[arg(long, value_name = "DURATION", requires = "join", default_value = "10min")]
    pub patience: Duration,
    /// Group of hosts to use [default: pool if there is one, else all]
    #[arg(long, value_name = "GROUP")]
    group: Option<String>,
    /// Use only the hosts that match this pattern of Ansible
    #[arg(short, long, value_name = "HOSTS")]
    limit: Option<String>,
    /// SSH user for hosts without `ansible_user`
    #[arg(short, long, value_name = "USER", conflicts_with_all = ["local", "join"])]
    user: Option<String>,
    /// SSH key for hosts without `ansible_ssh_private_key_file`
    #[arg(long, alias = "key-file", value_name = "FILE", conflicts_with_all = ["local", "join"])]
    private_key: Option<PathBuf>,
    /// Add the scenario's latency, bandwidth and device speeds to those of the hosts
    #[arg(long)]
    emulate: bool,
    #[command(flatten)]
    pub scenario: ScenarioArgs,
    #[command(flatten)]
    start: crate::cli::from::FromArgs,
    #[command(flatten)]
    pub reach: ReachArgs,
    /// Use this hcddl binary for devices of an architecture; repeatable
    #[arg(long = "binary", value_name = "ARCH=PATH")]
    binaries: Vec<String>,
    /// The hosts' interpreter for Python components [default: python3]
    #[arg(long, value_name = "PATH", conflicts_with = "local")]
    python: Option<String>,
    /// Create a cached virtual environment on each host from this pip requirements file
    #[arg(long, value_name = "FILE", conflicts_with = "local")]
    requirements: Option<PathBuf>,
    /// A wheel or a folder of wheels: hcddl for another architecture, or requirements; repeatable
    #[arg(long = "wheel", value_name = "PATH", conflicts_with = "local")]
    wheels: Vec<PathBuf>,
    /// A further file or folder to put beside your Python modules; repeatable
    #[arg(long, value_name = "PATH", conflicts_with = "local")]
    ship: Vec<PathBuf>,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

// How hosts are talked to.
#[derive(Clone, Debug, Args)]
pub struct ReachArgs {
    /// Number of hosts to contact in parallel
    #[arg(long, value_name = "N", default_value_t = 32, value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub forks: u16,
    /// Connection timeout
    #[arg(long, value_name = "DURATION", default_value = "10s")]
    timeout: Duration,
}

impl ReachArgs {
    pub fn connection(&self) -> Connection {
        Connection { forks: self.forks.into(), timeout: std::time::Duration::from_nanos(self.timeout.0.0) }
    }
}

impl TargetArgs {
    pub fn options(&self) -> anyhow::Result<StartOptions> {
        let defaults = StartOptions::new(Scenario::file(self.file()?), self.hosts()?, self.programs()?);
        let mut overrides = self.start.apply(self.scenario.overrides())?;
        if self.emulate {
            // First, so that `--set` can turn either off again.
            overrides
                .sets
                .splice(..0, ["deploy.emulate_network=true", "deploy.paced=true"].map(str::to_owned));
        }
        Ok(StartOptions { overrides, connection: self.reach.connection(), ..defaults })
    }

    pub fn hosts(&self) -> anyhow::Result<Hosts> {
        if self.local {
            return Ok(Hosts::Local);
        }
        if let (Some(address), Some(token)) = (self.join, &self.token) {
            return Ok(Hosts::Join(JoinOptions {
                devices: self.devices.map(usize::from),
                patience: std::time::Duration::from_nanos(self.patience.0.0),
                ..JoinOptions::new(address, token)
            }));
        }
        let configured = AnsibleConfig::load(&mut Vec::new())?.inventory();
        let Some(path) = self.inventory.clone().or(self.inventory_json.clone()).or(configured) else {
            let text = "no hosts given: `-i INVENTORY` names a file with a host on each line, `--local` runs every \
                            node on this machine";
            return Err(Usage(text.to_owned()).into());
        };
        Ok(Hosts::Inventory(InventoryOptions {
            path,
            is_json: self.inventory_json.is_some(),
            group: self.group.clone(),
            limit: self.limit.clone(),
            user: self.user.clone(),
            private_key: self.private_key.clone(),
        }))
    }

    pub fn programs(&self) -> anyhow::Result<Programs> {
        let mut programs = programs(&self.binaries)?;
        // `--resume` reads these paths again, perhaps from another directory.
        let absolute =
            |paths: &[PathBuf]| paths.iter().map(std::path::absolute).collect::<Result<Vec<_>, _>>();
        programs.python.interpreter.clone_from(&self.python);
        programs.python.requirements = absolute(self.requirements.as_slice())?.pop();
        programs.python.wheels = absolute(&self.wheels)?;
        programs.python.files = absolute(&self.ship)?;
        Ok(programs)
    }

    /// The scenario file.
    pub fn file(&self) -> anyhow::Result<PathBuf> {
        Ok(self.start.scenario(self.file.as_ref())?)
    }
}

/// This installation's programs, and those named by `--binary`.
pub fn programs(binaries: &[String]) -> anyhow::Result<Programs> {
    let mut programs = Programs::current()?;
    for given in binaries {
        let Some((arch, path)) = given.split_once('=') else {
            let text = format!("--binary {given}: write ARCH=PATH, as in aarch64=target/release/hcddl");
            return Err(Usage(text).into());
        };
        programs.by_architecture.push((arch.to_owned(), path.into()));
    }
    Ok(programs)
}

// A run that was started before.
#[derive(Clone, Debug, Args)]
pub struct KnownArgs {
    /// The local run directory, or its name under runs/; commands that only read take the latest by default
    #[arg(value_name = "RUN")]
    pub run: Option<PathBuf>,
    #[command(flatten)]
    pub reach: ReachArgs,
    /// Stop the run's active controller and take over
    #[arg(long)]
    pub take_over: bool,
}

/// The run that is named, or else the latest under `runs/`.
pub fn named_or_latest(run: Option<&PathBuf>) -> Result<PathBuf, Usage> {
    let latest = || crate::app::deploy::known::all_in("runs".as_ref()).pop();
    let found = run.cloned().or_else(|| {
        latest().inspect(|dir| crate::cli::output::note("latest run", &dir.display().to_string()))
    });
    found.ok_or_else(|| Usage("there is no deployed run under runs/; name a run's directory".to_owned()))
}

impl KnownArgs {
    /// For a command that only reads.
    pub fn or_latest(&self) -> Result<RunOptions, Usage> {
        Ok(self.options(named_or_latest(self.run.as_ref())?))
    }

    pub fn named(&self) -> Result<RunOptions, Usage> {
        let missing = || {
            Usage("name a run's directory, or pass -i INVENTORY for all your runs on those hosts".to_owned())
        };
        Ok(self.options(self.run.clone().ok_or_else(missing)?))
    }

    pub fn options(&self, run: PathBuf) -> RunOptions {
        RunOptions {
            run,
            connection: self.reach.connection(),
            take_over: self.take_over,
            join: None,
            tensorboard: false,
        }
    }
}
