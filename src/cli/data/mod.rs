//! `hcddl data list|check|fetch|show`

mod check;
mod fetch;
mod list;
pub mod offer;
mod show;

use crate::cli::Ending;
use clap::{Args, Subcommand};
use hcddl_plan::registry::Registry;

#[derive(Debug, Args)]
pub struct DataArgs {
    #[command(subcommand)]
    command: DataCommand,
}

#[derive(Debug, Subcommand)]
enum DataCommand {
    /// List the datasets and whether they are available locally
    List(list::ListArgs),
    /// Verify and load the files of a dataset
    Check(check::CheckArgs),
    /// Download a dataset
    Fetch(fetch::FetchArgs),
    /// Show how a scenario partitions its dataset among the nodes
    Show(show::ShowArgs),
}

pub fn execute(args: &DataArgs, registry: &Registry) -> anyhow::Result<Ending> {
    match &args.command {
        DataCommand::List(args) => list::execute(args, registry),
        DataCommand::Check(args) => check::execute(args, registry),
        DataCommand::Fetch(args) => fetch::execute(args, registry),
        DataCommand::Show(args) => show::execute(args, registry),
    }
}

/// A length for people: `9.9 MB`.
fn megabytes(bytes: u64) -> String {
    format!("{:.1} MB", bytes as f64 / 1e6)
}
