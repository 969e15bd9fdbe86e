//! `hcddl study STUDY` and `hcddl study merge DIR...`

use crate::app;
use crate::cli::engine::{DeviceArgs, EngineArgs};
use crate::cli::terminal::Terminal;
use crate::cli::{Ending, Usage, output};
use clap::{Args, Subcommand};
use hcddl_plan::registry::Registry;
use hcddl_sim::study::Study;
use hcddl_sim::study::design::RUNS_MAX;
use std::path::PathBuf;

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct StudyArgs {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    pub(super) run: RunArgs,
}

impl StudyArgs {
    pub fn viewed(&self) -> Option<PathBuf> {
        self.run.view.then(|| super::view::served(self.run.out.as_ref()))
    }
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Merge the shards of a study
    Merge(MergeArgs),
}

#[derive(Debug, Args)]
struct MergeArgs {
    /// The shard directories
    #[arg(required = true, value_name = "DIR")]
    parts: Vec<PathBuf>,
    /// Output directory
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
}

#[derive(Debug, Args)]
pub(super) struct RunArgs {
    /// The study file
    #[arg(value_name = "STUDY", required = true)]
    pub(super) file: Option<PathBuf>,
    /// Output directory; a study in it is continued or extended [default: runs/<name>]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Number of parallel runs; 0 for one per core, or for as many as the cluster allows
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u16).range(0..=1024))]
    threads: u16,
    #[command(flatten)]
    engine: EngineArgs,
    #[command(flatten)]
    devices: DeviceArgs,
    /// Run shard I of N; combine shards with `hcddl study merge`
    #[arg(long, value_name = "I/N", value_parser = shard)]
    shard: Option<[u64; 2]>,
    /// Skip training; simulate only time, traffic, versions and staleness
    #[arg(long)]
    timing_only: bool,
    /// Check the study and show what it would run
    #[arg(long)]
    dry_run: bool,
    /// Refuse a study with more runs than this
    #[arg(long, value_name = "N", default_value_t = RUNS_MAX)]
    max_runs: u64,
    /// Allow any number of runs
    #[arg(long)]
    yes: bool,
    /// Override a scenario key, or the study's seeds, target_accuracy, keep, rank_by or baseline; repeatable
    #[arg(long = "set", value_name = "PATH=VALUE")]
    pub(super) sets: Vec<String>,
    /// Dataset directory [default: $HCDDL_DATA, else the cache of `hcddl data fetch`]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Hide the progress bar, notes, and warnings about the scenario
    #[arg(short, long)]
    quiet: bool,
    /// Watch it live in a browser, as with `hcddl view`
    #[arg(long, conflicts_with = "dry_run")]
    view: bool,
}

/// `2/8`.
fn shard(text: &str) -> Result<[u64; 2], String> {
    let numbers = text.split_once('/').and_then(|(i, n)| Some([i.parse().ok()?, n.parse().ok()?]));
    match numbers {
        Some([i, n]) if i >= 1 && i <= n => Ok([i, n]),
        _ => Err("expected the shard and the number of shards, from `1/8` to `8/8`".to_owned()),
    }
}

pub fn execute(args: &StudyArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let cx = &Terminal::new(args.run.quiet, true).into_context(registry);
    let done = match &args.action {
        Some(Action::Merge(args)) => app::merge_studies(cx, &args.parts, &args.out)?,
        None if args.run.dry_run => {
            let (study, trials) = app::design_study(cx, &options(&args.run)?)?;
            output::screen(&plan(&study, trials))?;
            return Ok(Ending::Done);
        }
        None => {
            let options = options(&args.run)?;
            if matches!(options.engine, app::Engine::Devices(_)) && !args.run.quiet {
                super::slow_build::note_measurement();
            }
            app::study(cx, &options)?
        }
    };
    output::screen(if output::is_brief() { &done.brief } else { &done.table })?;
    Ok(done.ending)
}

fn options(args: &RunArgs) -> anyhow::Result<app::StudyOptions> {
    Ok(app::StudyOptions {
        first_stage: None,
        text: None,
        file: args.file.clone().ok_or_else(|| Usage("name a study file".to_owned()))?,
        max_runs: if args.yes { u64::MAX } else { args.max_runs },
        out: args.out.clone(),
        threads: args.threads.into(),
        engine: args.devices.parse(&args.engine)?,
        shard: args.shard,
        timing_only: args.timing_only,
        sets: args.sets.clone(),
        data_dir: args.data_dir.clone(),
    })
}

/// What a study would run.
fn plan(study: &Study<'_>, trials: u64) -> String {
    let mut text = format!("{}: {} runs\n", study.name, study.runs);
    if let Some(question) = &study.question {
        text.push_str(&format!("question: {}\n", question.trim()));
    }
    for axis in study.axes.iter().chain(study.tuned_axes()) {
        let labels: Vec<&str> = axis.levels.iter().map(|level| level.label.as_str()).collect();
        text.push_str(&format!("{}: {}\n", axis.name, labels.join(" | ")));
    }
    if trials > 0 {
        let names: Vec<&str> = study.tuned_axes().iter().map(|axis| axis.name.as_str()).collect();
        text.push_str(&format!("tuned: {}, in {trials} further runs\n", names.join(", ")));
    }
    if !study.outline.compared.is_empty() {
        text.push_str(&format!("compared: {}\n", study.outline.compared.join(", ")));
    }
    let seeds = &study.seeds;
    for (name, list) in [("data", &seeds.data), ("init", &seeds.init), ("interleaving", &seeds.interleaving)]
    {
        let list: Vec<String> = list.0.iter().map(u64::to_string).collect();
        if study.outline.has_repeats {
            text.push_str(&format!("independent seeds: {}\n", list.join(", ")));
            break;
        }
        text.push_str(&format!("{name} seeds: {}\n", list.join(", ")));
    }
    if let Some(target) = study.target_accuracy {
        text.push_str(&format!("target accuracy: {target}\n"));
    }
    text
}
