//! The flags that choose an engine, and the hidden command that its nodes run.

use crate::app::deploy::{Hosts, InventoryOptions};
use crate::app::engine::worker;
use crate::app::{DeviceOptions, Engine, NodeOptions, RayOptions, SlurmOptions, Usage};
use crate::cli::{Ending, interrupt, terminal};
use clap::{Args, ValueEnum};
use hcddl_plan::registry::Registry;
use std::os::fd::AsFd;
use std::path::PathBuf;

const HEADING: &str = "Cluster";
const DEVICES: &str = "Devices";
const CLUSTER_FLAGS: [&str; 5] = ["on", "address", "cpus_per_run", "gpus_per_run", "sbatch"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Kind {
    Local,
    Ray,
    Slurm,
}

#[derive(Debug, Args)]
pub struct EngineArgs {
    /// Where the runs are executed
    #[arg(long, value_name = "ENGINE", default_value = "local", help_heading = HEADING)]
    on: Kind,
    /// The Ray cluster: auto, HOST:PORT or ray://HOST:PORT [default: $RAY_ADDRESS, else a new local instance]
    #[arg(long, value_name = "ADDRESS", help_heading = HEADING)]
    address: Option<String>,
    /// CPUs to request for each run [default: 1]
    #[arg(long, value_name = "N", help_heading = HEADING)]
    cpus_per_run: Option<usize>,
    /// GPUs to request for each run; Ray accepts a fraction [default: 0]
    #[arg(long, value_name = "N", help_heading = HEADING)]
    gpus_per_run: Option<f64>,
    /// Send a further file or folder to Ray's nodes or the devices, for your Python code to read; repeatable
    #[arg(long, value_name = "PATH", help_heading = HEADING)]
    ship: Vec<PathBuf>,
    /// The Python that has Ray, or the devices' [default: the one that this command is installed in, else python3]
    #[arg(long, value_name = "PROGRAM", help_heading = HEADING)]
    python: Option<PathBuf>,
    /// Pass one option to sbatch, as in --sbatch=--time=2:00:00; repeatable
    #[arg(long, value_name = "OPTION", allow_hyphen_values = true, help_heading = HEADING)]
    sbatch: Vec<String>,
}

impl EngineArgs {
    /// The engine that the flags describe. Also prepares the handling of signals for it.
    pub fn parse(&self) -> Result<Engine, Usage> {
        self.refuse_unused()?;
        let node = NodeOptions {
            cpus_per_run: self.cpus_per_run.unwrap_or(1),
            gpus_per_run: self.gpus_per_run.unwrap_or(0.0),
            program: hcddl_files::program().ok(),
        };
        let engine = match self.on {
            Kind::Local => return Ok(Engine::Local),
            Kind::Ray => {
                let (address, python, ship) = (self.address.clone(), self.python.clone(), self.ship.clone());
                Engine::Ray(RayOptions { address, python, ship, node, ..RayOptions::default() })
            }
            Kind::Slurm => Engine::Slurm(SlurmOptions { sbatch: self.sbatch.clone(), node }),
        };
        interrupt::announce_as("cancelling the jobs; finished runs are kept");
        interrupt::leave_hangup_alone();
        Ok(engine)
    }

    fn refuse_unused(&self) -> Result<(), Usage> {
        let ray = (self.on == Kind::Ray, "`--on ray`");
        let slurm = (self.on == Kind::Slurm, "`--on slurm`");
        let either = (self.on != Kind::Local, "`--on ray` or `--on slurm`");
        for (flag, is_given, (is_used, engine)) in [
            ("--address", self.address.is_some(), ray),
            ("--ship", !self.ship.is_empty(), ray),
            ("--python", self.python.is_some(), ray),
            ("--sbatch", !self.sbatch.is_empty(), slurm),
            ("--cpus-per-run", self.cpus_per_run.is_some(), either),
            ("--gpus-per-run", self.gpus_per_run.is_some(), either),
        ] {
            if is_given && !is_used {
                return Err(Usage(format!("`{flag}` needs {engine}")));
            }
        }
        Ok(())
    }
}

#[derive(Debug, Args)]
pub struct DeviceArgs {
    /// Deploy each run on the hosts of this Ansible inventory, or on a list such as `pi1,pi2,`
    #[arg(short, long, value_name = "INVENTORY", conflicts_with_all = CLUSTER_FLAGS, help_heading = DEVICES)]
    inventory: Option<PathBuf>,
    /// Deploy each run as processes on this machine, with the scenario's network and devices emulated
    #[arg(long, conflicts_with_all = CLUSTER_FLAGS, conflicts_with_all = ["inventory", "python", "ship"], help_heading = DEVICES)]
    local: bool,
    /// Use only the hosts that match this pattern of Ansible
    #[arg(short, long, value_name = "HOSTS", requires = "inventory", help_heading = DEVICES)]
    limit: Option<String>,
    /// SSH user for hosts without `ansible_user`
    #[arg(short, long, value_name = "USER", requires = "inventory", help_heading = DEVICES)]
    user: Option<String>,
    /// SSH key for hosts without `ansible_ssh_private_key_file`
    #[arg(long, value_name = "FILE", requires = "inventory", help_heading = DEVICES)]
    private_key: Option<PathBuf>,
    /// Use this hcddl binary for devices of an architecture; repeatable
    #[arg(long = "binary", value_name = "ARCH=PATH", requires = "inventory", help_heading = DEVICES)]
    binaries: Vec<String>,
    /// Create a cached virtual environment on each host from this pip requirements file
    #[arg(long, value_name = "FILE", requires = "inventory", help_heading = DEVICES)]
    requirements: Option<PathBuf>,
}

impl DeviceArgs {
    /// The devices if any are named, or else the engine of the other flags.
    pub fn parse(&self, cluster: &EngineArgs) -> anyhow::Result<Engine> {
        let hosts = match &self.inventory {
            Some(path) => Hosts::Inventory(InventoryOptions {
                limit: self.limit.clone(),
                user: self.user.clone(),
                private_key: self.private_key.clone(),
                ..InventoryOptions::new(path)
            }),
            None if self.local => Hosts::Local,
            None => return Ok(cluster.parse()?),
        };
        let mut programs = super::deploy::programs(&self.binaries)?;
        programs.python.interpreter = cluster.python.as_ref().map(|path| path.display().to_string());
        programs.python.requirements = self.requirements.as_ref().map(std::path::absolute).transpose()?;
        programs.python.files = cluster.ship.iter().map(std::path::absolute).collect::<Result<_, _>>()?;
        Ok(Engine::Devices(Box::new(DeviceOptions::new(hosts, programs))))
    }
}

#[derive(Debug, Args)]
pub struct WorkerArgs {
    /// The folder that describes the runs
    bundle: PathBuf,
    /// The folder that mirrors the submitting machine's file system
    root: PathBuf,
    /// Runs whose results go into the bundle [default: serve requests on the socket at standard input]
    runs: Vec<u64>,
}

pub fn work(args: &WorkerArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let cx = terminal::context(registry);
    let mut worker = worker::Worker::open(&cx, &args.bundle, &args.root)?;
    if args.runs.is_empty() {
        worker.serve(std::io::stdin().as_fd().try_clone_to_owned()?.into())?;
    } else {
        worker.store(&args.runs)?;
    }
    Ok(Ending::Done)
}
