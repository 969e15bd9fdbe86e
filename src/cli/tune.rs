//! `hcddl tune SCENARIO`

use crate::app::{self, Budget, Ending, Objective, Scenario, TuneOptions, TuneVerdict};
use crate::cli::engine::EngineArgs;
use crate::cli::output;
use crate::cli::terminal::Terminal;
use clap::Args;
use hcddl_plan::registry::Registry;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct TuneArgs {
    /// The scenario, with a training.target or training.target_accuracy
    #[arg(value_name = "SCENARIO")]
    pub(super) file: PathBuf,
    /// The cost of reaching the target: time, energy or bytes
    #[arg(long, alias = "minimise", value_name = "COST", default_value = "time")]
    minimize: Objective,
    /// Wall time to spend, or simulated gradient steps for a reproducible search, as in 200000steps
    #[arg(long, value_name = "AMOUNT", default_value = "5min")]
    budget: Budget,
    /// Output directory; a search in it is continued [default: runs/<name>-tune]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Search only some of: policy, cohort, local_steps, learning_rate, compression, topology
    #[arg(long, value_name = "LIST", value_delimiter = ',', conflicts_with = "space")]
    only: Vec<String>,
    /// Search the `axes` in this file, written as in a study
    #[arg(long, value_name = "FILE")]
    space: Option<PathBuf>,
    /// Number of new settings that are tried together; raise it to fill a cluster
    #[arg(long, value_name = "N", default_value_t = TuneOptions::CANDIDATES)]
    candidates: usize,
    /// Number of consecutive evaluations for which a setting must hold the target [default: 3]
    #[arg(long, value_name = "N")]
    hold: Option<u32>,
    /// Admit settings that reach the target before every site has contributed
    #[arg(long)]
    allow_unused_sites: bool,
    /// Seed of the search and of its runs
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Number of parallel runs; 0 for one per core
    #[arg(long, value_name = "N", default_value_t = 0)]
    threads: usize,
    #[command(flatten)]
    engine: EngineArgs,
    /// Override a scenario key, for example training.target_accuracy=0.9; repeatable
    #[arg(long = "set", value_name = "PATH=VALUE")]
    pub(super) sets: Vec<String>,
    /// Dataset directory [default: the scenario's data_dir, else $HCDDL_DATA, else the cache of
    /// `hcddl data fetch`]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Hide the progress bar, notes, and warnings about the scenario
    #[arg(short, long)]
    quiet: bool,
}

pub fn execute(args: &TuneArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let options = TuneOptions {
        scenario: Scenario::file(&args.file),
        minimize: args.minimize,
        budget: args.budget,
        out: args.out.clone(),
        only: args.only.clone(),
        space: args.space.clone(),
        candidates: args.candidates,
        hold: args.hold,
        allow_unused_sites: args.allow_unused_sites,
        seed: args.seed,
        threads: args.threads,
        engine: args.engine.parse()?,
        sets: args.sets.clone(),
        data_dir: args.data_dir.clone(),
    };
    let tuned = app::tune(&Terminal::new(args.quiet, true).into_context(registry), &options)?;
    output::screen(&tuned.summary)?;
    Ok(if tuned.verdict == TuneVerdict::Unreached { Ending::Failed } else { Ending::Done })
}
