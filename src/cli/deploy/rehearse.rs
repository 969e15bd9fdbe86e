//! `hcddl rehearse`: what `hcddl deploy check` runs on a host.

use crate::app::deploy::check;
use crate::cli::terminal::context;
use crate::cli::{Ending, output};
use clap::Args;
use hcddl_plan::registry::Registry;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct RehearseArgs {
    /// Directory of the run
    #[arg(value_name = "RUN_DIR")]
    dir: PathBuf,
    /// This host's name in the run
    #[arg(value_name = "HOST")]
    host: String,
    /// Only apply this device's policy
    #[arg(long)]
    admit: bool,
}

pub fn execute(args: &RehearseArgs, registry: &Registry) -> anyhow::Result<Ending> {
    if args.admit {
        return crate::app::node::admit(&context(registry), &args.dir, &args.host).map(|()| Ending::Done);
    }
    let (sender, lines) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        std::io::stdin().lines().map_while(Result::ok).for_each(|line| drop(sender.send(line)));
        // Loading may hang, on a dead mount for example, and must not outlive the controller.
        std::process::exit(0);
    });
    check::serve(&context(registry), (&args.dir, &args.host), lines, output::result)?;
    Ok(Ending::Done)
}
