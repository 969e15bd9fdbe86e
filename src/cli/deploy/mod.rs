//! `hcddl deploy`: the nodes of a scenario on real devices, or as processes of this machine.

mod args;
mod build;
mod by_inventory;
mod check;
mod host;
mod known;
mod logs;
mod plan;
mod progress;
pub mod rehearse;
mod render;
mod results;
mod run;
mod token;

pub use args::{ReachArgs, TargetArgs, programs};
pub use host::{AgentArgs, RemoteArgs, agent, remote, survey};
pub use progress::Progress;

use crate::cli::Ending;
use args::KnownArgs;
use clap::{Args, Subcommand};
use hcddl_plan::registry::Registry;

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct DeployArgs {
    #[command(subcommand)]
    what: Option<What>,
    #[command(flatten)]
    run: run::RunArgs,
}

impl DeployArgs {
    pub fn target(&self) -> &TargetArgs {
        match &self.what {
            Some(What::Check(target) | What::Plan(target)) => target,
            Some(What::Run(args)) => &args.target,
            Some(What::Render(args)) => &args.target,
            _ => &self.run.target,
        }
    }

    pub fn viewed(&self) -> Option<std::path::PathBuf> {
        match &self.what {
            Some(What::Run(args)) => args.viewed(),
            _ => self.run.viewed(),
        }
    }
}

#[derive(Debug, Subcommand)]
enum What {
    /// Rehearse the start on the hosts: program, data, connections, memory and disk
    Check(TargetArgs),
    /// Show node placement and uploads without contacting any host
    Plan(TargetArgs),
    /// Upload, train, fetch the results and clean up (the default subcommand)
    Run(Box<run::RunArgs>),
    /// Show the status of a run
    Status(known::StatusArgs),
    /// Follow a run's progress; Ctrl-C ends only the watching
    Watch(known::WatchArgs),
    /// Show the logs of a run's nodes
    Logs(logs::LogsArgs),
    /// Stop a run; its files stay on the hosts
    Stop(known::StopArgs),
    /// Stop a run, or those of a study, and remove the files from the hosts
    Clean(known::CleanArgs),
    /// Copy the nodes' output into the local run directory
    Fetch(KnownArgs),
    /// Create or revoke tokens for devices that register themselves
    Token(token::TokenArgs),
    /// Write systemd units, a Compose file or an Ansible playbook that starts the nodes
    Render(render::RenderArgs),
    /// Cross-compile the programs for devices, after an install from source
    Build(build::BuildArgs),
    /// Control a detached run
    #[command(hide = true)]
    Endpoint {
        /// Directory of the run
        dir: std::path::PathBuf,
    },
}

pub fn execute(
    args: &DeployArgs,
    service_arguments: &[String],
    registry: &Registry,
) -> anyhow::Result<Ending> {
    match &args.what {
        None => run::execute(&args.run, service_arguments, registry),
        Some(What::Run(args)) => run::execute(args, service_arguments, registry),
        Some(What::Check(args)) => check::execute(args, registry),
        Some(What::Plan(args)) => plan::execute(args, registry),
        Some(What::Status(args)) => known::status(args, registry),
        Some(What::Watch(args)) => known::watch(args, registry),
        Some(What::Logs(args)) => logs::execute(args, registry),
        Some(What::Stop(args)) => known::stop(args, registry),
        Some(What::Clean(args)) => known::clean(args, registry),
        Some(What::Fetch(args)) => known::fetch(args, registry),
        Some(What::Build(args)) => build::execute(args, registry),
        Some(What::Endpoint { dir }) => {
            crate::app::deploy::detached::serve(&super::terminal::context(registry), dir, std::io::stdin())
                .map(|()| Ending::Done)
        }
        Some(What::Token(args)) => token::execute(args),
        Some(What::Render(args)) => render::execute(args, registry),
    }
}
