//! `hcddl data show SCENARIO`

use crate::app::{self, Scenario};
use crate::cli::terminal::context;
use crate::cli::{Ending, ScenarioArgs, output};
use anyhow::Context as _;
use clap::{Args, ValueEnum};
use hcddl_plan::registry::Registry;
use hcddl_report::holdings::{self, By};
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct ShowArgs {
    /// The scenario file
    #[arg(value_name = "SCENARIO")]
    file: PathBuf,
    #[command(flatten)]
    scenario: ScenarioArgs,
    /// What to count [default: classes, else owners]
    #[arg(long, value_enum)]
    by: Option<Count>,
    /// Show all nodes, even in a large topology
    #[arg(long)]
    all: bool,
    /// Also write a plot as SVG
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Count {
    /// The samples of each class
    Class,
    /// The samples of each user, speaker or robot
    Owner,
}

pub fn execute(args: &ShowArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let by = args.by.map(|by| match by {
        Count::Class => By::Class,
        Count::Owner => By::Owner,
    });
    let held = app::data::partition::count(
        &context(registry),
        &Scenario::file(&args.file),
        &args.scenario.overrides(),
        by,
    )?;
    held.look.doubts.iter().for_each(|doubt| output::note("warning", doubt));
    if let Some(path) = &args.svg {
        std::fs::write(path, holdings::svg(&held))
            .with_context(|| format!("cannot write `{}`", path.display()))?;
    }
    output::result(&match args.json {
        true => holdings::json(&held),
        false => holdings::text(&held, if args.all { usize::MAX } else { holdings::NODES_SHOWN }),
    })?;
    Ok(Ending::Done)
}
