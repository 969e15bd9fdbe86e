//! `hcddl deploy logs`

use super::args::KnownArgs;
use crate::app::deploy::logs::{self, LINE_MAX, LogOptions};
use crate::cli::terminal::context;
use crate::cli::{Ending, output};
use clap::Args;
use hcddl_domain::text::in_cell;
use hcddl_plan::registry::Registry;

#[derive(Debug, Args)]
pub struct LogsArgs {
    #[command(flatten)]
    known: KnownArgs,
    /// Select nodes by name, host or role (global, local, worker, peer) [default: all]
    #[arg(value_name = "HOST|ROLE|NODE")]
    what: Option<String>,
    /// Keep printing new lines until the run ends
    #[arg(short, long)]
    follow: bool,
    /// Number of recent lines per node
    #[arg(short = 'n', long, value_name = "N", default_value_t = 50)]
    lines: u32,
}

pub fn execute(args: &LogsArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let options = LogOptions {
        run: args.known.or_latest()?,
        what: args.what.clone(),
        follow: args.follow,
        lines: args.lines,
    };
    crate::cli::interrupt::announce_as("no longer following the logs; the run continues");
    logs::read(&context(registry), &options, &|node, line| {
        let line = in_cell(line, LINE_MAX);
        output::result(&match node {
            Some(node) => format!("{node}: {line}\n"),
            None => format!("{line}\n"),
        })
    })
}
