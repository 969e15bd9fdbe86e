//! `hcddl agent` and `hcddl remote`: what the controller calls on a host. Hidden, since nobody else needs them.

use crate::app::deploy::supervisor::{self, Request};
use crate::cli::terminal::context;
use crate::cli::{Ending, output};
use clap::Args;
use hcddl_deploy::deploy::controller::GONE;
use hcddl_plan::registry::Registry;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct AgentArgs {
    /// Directory of the run
    #[arg(value_name = "RUN_DIR")]
    dir: PathBuf,
    /// Be the supervisor itself, not who starts it
    #[arg(long)]
    daemon: bool,
    /// Be the supervisor after a reboot, unless the run has ended
    #[arg(long, conflicts_with = "daemon")]
    boot: bool,
}

#[derive(Debug, Args)]
pub struct RemoteArgs {
    /// Directory of the run
    #[arg(value_name = "RUN_DIR")]
    dir: PathBuf,
    /// Give one order and print the state after it
    #[arg(long, value_name = "ORDER")]
    say: Option<String>,
    /// Print the state
    #[arg(long, conflicts_with = "say")]
    status: bool,
    /// Stop the nodes and the supervisor, whatever state they are in, and print the last state
    #[arg(long, conflicts_with_all = ["say", "status"])]
    stop: bool,
}

/// Prints `started`, or `held <run>` when a run is on this host.
pub fn agent(args: &AgentArgs) -> anyhow::Result<Ending> {
    let dir = std::fs::canonicalize(&args.dir)?;
    if args.boot {
        supervisor::boot(&dir)?;
    } else if args.daemon {
        supervisor::supervise(&dir, output::result)?;
    } else {
        output::result(&supervisor::spawn(&dir)?)?;
    }
    Ok(Ending::Done)
}

/// Connects a controller with the supervisor of this host.
pub fn remote(args: &RemoteArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let request = match &args.say {
        Some(order) => Request::Order(order),
        None if args.stop => Request::Stop,
        None if args.status => Request::Order(""),
        None => Request::Relay(tokio::io::stdin(), tokio::io::stdout()),
    };
    let reply = supervisor::ask(&context(registry), &args.dir, request)?;
    output::result(&reply.text)?;
    if let Some(why) = reply.gone {
        output::note("error", &why);
        std::process::exit(GONE);
    }
    Ok(Ending::Done)
}

/// Answers one request of a controller about this host's data.
pub fn survey(registry: &Registry) -> anyhow::Result<Ending> {
    output::result(&crate::app::deploy::survey::answer(&context(registry), std::io::stdin().lock())?)?;
    Ok(Ending::Done)
}
