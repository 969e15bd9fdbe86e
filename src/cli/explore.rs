//! `hcddl explore SCENARIO`

use crate::app::{self, Scenario, Search, SearchOptions};
use crate::cli::terminal::Terminal;
use crate::cli::{Ending, ScenarioArgs, output};
use clap::{Args, ValueEnum};
use hcddl_plan::registry::Registry;
use hcddl_runtime::record::rundir::file;
use hcddl_sim::explore::{Reach, Strategy, report};
use std::path::{Path, PathBuf};

#[derive(Debug, Args)]
pub struct ExploreArgs {
    /// The scenario file
    #[arg(value_name = "SCENARIO")]
    pub(super) file: PathBuf,
    #[command(flatten)]
    pub(super) scenario: ScenarioArgs,
    /// Number of schedules to try; 0 checks only the unchanged scenario (or its --schedule)
    #[arg(long, value_name = "N", default_value_t = 300)]
    schedules: usize,
    /// How delays are chosen
    #[arg(long, value_enum, default_value_t = StrategyArg::All)]
    strategy: StrategyArg,
    /// Seed of the search [default: the scenario's interleaving seed]
    #[arg(long, value_name = "N")]
    search_seed: Option<u64>,
    /// Upper bound on delays: a quantile of their distribution, or a multiple of their mean such as `x3`
    #[arg(long, value_name = "LIMIT", default_value_t = Reach::default())]
    delays: Reach,
    /// Delay only these nodes, such as worker1,worker2, to model a timing attack
    #[arg(long, value_name = "NODES", value_delimiter = ',')]
    by: Vec<String>,
    /// Continue after an invariant is violated
    #[arg(long)]
    keep_going: bool,
    /// Output directory; must be empty or new [default: runs/<UTC>-explore-<name>]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Number of parallel runs; 0 for one per core
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u16).range(0..=1024))]
    threads: u16,
    /// Print explore.json to stdout instead of the table
    #[arg(long)]
    json: bool,
    /// Hide the progress bar, notes, and warnings about the scenario
    #[arg(short, long)]
    quiet: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum StrategyArg {
    /// Resample from the modelled distributions
    Random,
    /// Probabilistic concurrency testing: random priorities, with low priorities delayed most
    Pct,
    /// Delay updates that are already stale
    BoundedStaleness,
    /// Alternate between all strategies
    All,
}

impl StrategyArg {
    fn strategies(self) -> Vec<Strategy> {
        match self {
            StrategyArg::Random => vec![Strategy::Random],
            StrategyArg::Pct => vec![Strategy::Pct],
            StrategyArg::BoundedStaleness => vec![Strategy::BoundedStaleness],
            StrategyArg::All => Strategy::ALL.to_vec(),
        }
    }
}

pub fn execute(args: &ExploreArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let options = SearchOptions {
        scenario: Scenario::file(&args.file),
        overrides: args.scenario.overrides(),
        strategies: args.strategy.strategies(),
        schedules: args.schedules,
        search_seed: args.search_seed,
        delays: args.delays,
        by: args.by.clone(),
        keep_going: args.keep_going,
        out: args.out.clone(),
        threads: args.threads.into(),
    };
    let search = app::explore(&Terminal::new(args.quiet, !args.json).into_context(registry), &options)?;
    if args.json {
        output::result(&search.json())?;
    } else {
        show(&search, args.quiet)?;
    }
    Ok(search.ending)
}

fn show(search: &Search, quiet: bool) -> anyhow::Result<()> {
    let Search { dir, plan, engine: options, found, .. } = search;
    if !quiet {
        output::note("directory", &dir.display().to_string());
    }
    let mut text = report::table(plan, options, found);
    for finding in &found.findings {
        let file = dir.join(report::finding_file(finding));
        text += &report::finding(plan, found, finding, &replay(&dir.join(file::PLAN), &file));
    }
    if !plan.injections.is_empty() {
        let text = "delays from `injections` depend only on the seed and are the same in every schedule";
        output::note("note", text);
    } else if found.tried.len() > 1 && found.tried.iter().all(|tried| tried.decisions == 0) {
        let next = "no delay of this scenario varies, so every schedule is the same; give its links or devices a \
                    distribution, or search wider with --delays x3";
        output::note("warning", next);
    }
    output::screen(&text)
}

/// The command that plays a schedule.
fn replay(plan: &Path, schedule: &Path) -> String {
    format!("hcddl sim {} --schedule {}", plan.display(), schedule.display())
}
