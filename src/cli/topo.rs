//! `hcddl topo SCENARIO`

use crate::app::{Scenario, gallery, session};
use crate::cli::terminal::context;
use crate::cli::{Ending, ScenarioArgs, Usage, output};
use clap::{Args, ValueEnum};
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::draw;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct TopoArgs {
    /// The scenario file
    #[arg(value_name = "SCENARIO")]
    pub(super) file: PathBuf,
    /// Output format
    #[arg(long, value_enum, default_value_t = Format::Text)]
    format: Format,
    #[command(flatten)]
    pub(super) scenario: ScenarioArgs,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Format {
    /// For the terminal
    Text,
    /// A flowchart for Markdown
    Mermaid,
    /// For Graphviz
    Dot,
    /// An image of a peer graph
    Svg,
}

pub fn execute(args: &TopoArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let plan =
        session::load(&Scenario::file(&args.file), &args.scenario.overrides(), &context(registry))?.plan;
    output::result(&match args.format {
        Format::Text => draw::text(&plan),
        Format::Mermaid => draw::mermaid(&plan),
        Format::Dot => draw::dot(&plan),
        Format::Svg if plan.peers.is_some() => gallery::graph(&plan).picture(),
        Format::Svg => {
            return Err(Usage("a tree is drawn by --format dot, mermaid or text".to_owned()).into());
        }
    })?;
    Ok(Ending::Done)
}
