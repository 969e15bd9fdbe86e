//! `hcddl deploy build`

use crate::app::deploy::{self, BuildOptions, Programs};
use crate::cli::terminal::context;
use crate::cli::{Ending, output};
use clap::Args;
use hcddl_plan::registry::Registry;

#[derive(Debug, Args)]
pub struct BuildArgs {
    /// `x86_64`, `aarch64` or `armv7` [default: those that have no program yet]
    #[arg(value_name = "ARCH")]
    architectures: Vec<String>,
    /// A checkout, an sdist or a git URL [default: what hcddl was installed from]
    #[arg(long, value_name = "SOURCE")]
    source: Option<String>,
}

pub fn execute(args: &BuildArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let options = BuildOptions { architectures: args.architectures.clone(), source: args.source.clone() };
    for program in deploy::build(&context(registry), &options, &Programs::current()?)? {
        output::result(&format!("wrote {}\n", program.display()))?;
    }
    Ok(Ending::Done)
}
