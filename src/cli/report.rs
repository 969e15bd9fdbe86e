//! `hcddl report RUN_OR_STUDY...`

use super::{Ending, ScenarioArgs, Usage, gallery, output, session};
use clap::Args;
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::source::Source as YamlSource;
use hcddl_report::carbon::Carbon;
use hcddl_report::compose::Subject;
use hcddl_report::page::{Report, files};
use hcddl_report::read::Source;
use hcddl_report::validity::{self, Calibrated};
use hcddl_sim::record::rundir::file;
use std::path::{Path, PathBuf};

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
    let mut subjects = Vec::new();
    for dir in &args.dirs {
        let mut source = Source::read(dir)?;
        if let Some(meter) = &args.meter {
            match (&mut source, args.dirs.len()) {
                (Source::Run(run), 1) if run.deployed => run.take_meter(meter)?,
                _ => {
                    let text = "--meter FILE applies to one deployed run; pass only its directory";
                    return Err(Usage(text.to_owned()).into());
                }
            }
        }
        let validity = card(&mut source, dir, registry);
        subjects.push(Subject { source, validity });
    }
    let report = Report::about(&subjects, &carbon)?;
    // Makes room for the files, of a long run.
    drop(subjects);
    let out = args.out.clone().unwrap_or_else(|| args.dirs[0].join("report"));
    let written = files::write(&report, &out)?;
    let (figures, sheets) = (written.figures, written.sheets);
    output::note("written", &format!("{figures} figures and {sheets} tables of numbers beside the page"));
    output::result(&format!("{}\n", written.page.display()))?;
    Ok(Ending::Done)
}

/// The validity card; without the scenario it says just that. What else the scenario tells of a run is added to it.
fn card(source: &mut Source, dir: &Path, registry: &Registry) -> Vec<(String, String)> {
    let file = match source {
        Source::Run(run) if run.deployed => return validity::deployed(),
        Source::Run(_) => dir.join(file::PLAN),
        Source::Study(_) => dir.join("scenario.yml"),
    };
    let session = match source {
        Source::Run(_) => session::of_run(dir, &ScenarioArgs::default(), registry),
        Source::Study(_) => session::of_study(dir, registry),
    };
    match session {
        Ok(session) => {
            if let Source::Run(run) = source {
                gallery::add(run, &session);
            }
            let text = std::fs::read_to_string(&file).unwrap_or_default();
            let written = YamlSource::read(&file.display().to_string(), &text).map(|(_, value)| value);
            let mut card = validity::card(&session.plan, Calibrated::of(&written.unwrap_or_default()));
            if matches!(source, Source::Study(_)) {
                let text = "the study's base scenario, before its axes are applied";
                card.insert(0, ("scenario".to_owned(), text.to_owned()));
            }
            card
        }
        Err(error) => vec![("unknown".to_owned(), format!("the scenario cannot be read here: {error}"))],
    }
}
