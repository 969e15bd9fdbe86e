//! `hcddl replay RUN_DIR`

use crate::app::{self, ReplayClock, ReplayOptions, ReplayOrder};
use crate::cli::terminal::context;
use crate::cli::{Ending, output};
use clap::{Args, ValueEnum};
use hcddl_plan::registry::Registry;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct ReplayArgs {
    /// The directory of a deployed or simulated run
    #[arg(value_name = "RUN_DIR")]
    dir: PathBuf,
    /// Stop after N inputs of a node and show its state, such as `global:120`
    #[arg(long, value_name = "NODE:N")]
    until: Option<String>,
    /// Event order: as recorded, or determined by the durations [default: kept]
    #[arg(long, value_enum, conflicts_with = "until")]
    order: Option<OrderArg>,
    /// Source of job and message durations [default: modelled, or recorded with `--order emergent`]
    #[arg(long, value_enum, conflicts_with = "until")]
    clock: Option<ClockArg>,
    /// What-if analysis: replay N inputs of a node, then continue with the --set overrides
    #[arg(long, value_name = "NODE:N", conflicts_with_all = ["until", "order"])]
    from: Option<String>,
    /// Override tiers, network, faults, evaluation or stopping criteria after --from
    #[arg(long = "set", value_name = "KEY=VALUE", requires = "from")]
    sets: Vec<String>,
    /// Output directory, as for `hcddl sim`; must be empty or new [default: write nothing]
    #[arg(long, value_name = "DIR", conflicts_with = "until")]
    out: Option<PathBuf>,
    /// Threads that compute gradients; 0 for all cores
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u16).range(0..=1024))]
    threads: u16,
    /// Dataset directory [default: that of the run]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum OrderArg {
    /// The recorded order
    Kept,
    /// The order that results from the durations
    Emergent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ClockArg {
    /// Durations measured in the run
    Recorded,
    /// Durations modelled by the scenario
    Modelled,
}

pub fn execute(args: &ReplayArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let options = ReplayOptions {
        order: args.order.map(|order| match order {
            OrderArg::Kept => ReplayOrder::Kept,
            OrderArg::Emergent => ReplayOrder::Emergent,
        }),
        clock: args.clock.map(|clock| match clock {
            ClockArg::Recorded => ReplayClock::Recorded,
            ClockArg::Modelled => ReplayClock::Modelled,
        }),
        dir: args.dir.clone(),
        until: args.until.clone(),
        from: args.from.clone(),
        sets: args.sets.clone(),
        out: args.out.clone(),
        threads: args.threads.into(),
        data_dir: args.data_dir.clone(),
    };
    let replay = app::replay(&context(registry), &options)?;
    if let Some(state) = &replay.state {
        output::result(&format!("{state}\n"))?;
    }
    replay.notes.iter().for_each(|(topic, text)| output::note(topic, text));
    if let Some(summary) = &replay.summary {
        output::screen(&hcddl_report::terminal::table(summary))?;
    }
    Ok(replay.ending)
}
