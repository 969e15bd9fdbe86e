//! `hcddl check SCENARIO`

use crate::app::{self, Scenario};
use crate::cli::terminal::context;
use crate::cli::{Ending, ScenarioArgs, output};
use clap::Args;
use hcddl_plan::registry::Registry;
use serde_json::{Map, Value, json};
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct CheckArgs {
    /// The scenario file
    #[arg(value_name = "SCENARIO")]
    pub(super) file: PathBuf,
    #[command(flatten)]
    pub(super) scenario: ScenarioArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub fn execute(args: &CheckArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let checked = app::check(&context(registry), &Scenario::file(&args.file), &args.scenario.overrides())?;
    let warnings = &checked.warnings;
    if args.json {
        let warnings: Vec<&String> = warnings.iter().chain(&checked.data_warnings).collect();
        let plan: Map<String, Value> =
            checked.lines.into_iter().map(|(what, text)| (what, text.into())).collect();
        output::result(&format!("{:#}\n", json!({ "plan": plan, "warnings": warnings })))?;
    } else {
        output::screen(&checked.text())?;
        for warning in warnings {
            output::note("warning", warning);
        }
    }
    Ok(Ending::Done)
}
