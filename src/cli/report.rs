//! `hcddl report RUN_OR_STUDY...`

use crate::app;
use crate::cli::terminal::context;
use crate::cli::{Ending, Usage, output};
use clap::Args;
use hcddl_plan::registry::Registry;
use hcddl_report::carbon::Carbon;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct ReportArgs {
    /// Directories of runs and studies
    #[arg(value_name = "RUN_OR_STUDY", required = true)]
    dirs: Vec<PathBuf>,
    /// Where report.html, figures/ and data/ are written [default: `report` in the first directory]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Carbon intensity: world, india, china, germany, france, norway, or grams of CO2 per kWh
    #[arg(long, value_name = "REGION|G_PER_KWH", default_value = "world")]
    carbon: String,
    /// CSV file of power meter readings for a deployed run. Columns: time since the start or Unix time (`time_s`,
    /// `unix_ms`), power (`power_w`, `power_mw`) and optionally `host`
    #[arg(long, value_name = "FILE")]
    meter: Option<PathBuf>,
}

pub fn execute(args: &ReportArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let carbon = Carbon::parse(&args.carbon).map_err(|error| Usage(format!("--carbon {error}")))?;
    let options = app::ReportOptions {
        carbon,
        dirs: args.dirs.clone(),
        out: args.out.clone(),
        meter: args.meter.clone(),
    };
    let written = app::report(&context(registry), &options)?;
    let (figures, sheets) = (written.figures, written.sheets);
    output::note("written", &format!("{figures} figures and {sheets} data tables next to the report"));
    output::result(&format!("{}\n", written.page.display()))?;
    Ok(Ending::Done)
}
