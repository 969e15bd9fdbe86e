//! `hcddl import FILE...`

use crate::app;
use crate::cli::terminal::context;
use crate::cli::{Ending, output};
use clap::Args;
use hcddl_plan::registry::Registry;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct ImportArgs {
    /// The files of one configuration, for example `env.sh hostfile`
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// Output file, or a directory if the configuration yields several scenarios
    #[arg(long, value_name = "PATH")]
    out: Option<PathBuf>,
    /// Replace files that exist
    #[arg(long, requires = "out")]
    force: bool,
}

pub fn execute(args: &ImportArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let texts = app::import::convert(&context(registry), &args.files, args.out.is_some())?;
    match &args.out {
        Some(out) => {
            for path in app::import::write(out, &texts, args.force)? {
                let file = path.display();
                output::result(&format!("wrote {file}; next: hcddl check {file}, then hcddl sim {file}\n"))?;
            }
        }
        None => {
            if texts.len() > 1 {
                let all = format!("{} scenarios; `--out DIR` writes each to a file of its own", texts.len());
                output::note("note", &all);
            }
            let texts: Vec<String> = texts.into_iter().map(|(_, text)| text).collect();
            output::result(&texts.join("---\n"))?;
        }
    }
    Ok(Ending::Done)
}
