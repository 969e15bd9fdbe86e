//! `hcddl sim SCENARIO`

use crate::app::{self, Event, Observer, Scenario, SimulateOptions};
use crate::cli::terminal::{Terminal, context};
use crate::cli::{Ending, ScenarioArgs, output};
use clap::{Args, ValueEnum};
use hcddl_domain::units::Duration;
use hcddl_plan::measure::outcome::{Clock, RunnerKind, SimOptions};
use hcddl_plan::registry::Registry;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

#[derive(Debug, Args)]
pub struct SimArgs {
    /// The scenario file
    #[arg(value_name = "SCENARIO", required_unless_present_any = ["resume", "from"])]
    pub(super) file: Option<PathBuf>,
    #[command(flatten)]
    pub(super) scenario: ScenarioArgs,
    #[command(flatten)]
    start: super::from::FromArgs,
    /// Output directory; must be empty or new [default: runs/<UTC>-<name>]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Continue the interrupted run of this directory
    #[arg(long, value_name = "DIR",
          conflicts_with_all = ["file", "from", "out", "seed", "sets", "timing_only", "schedule", "no_timeline"])]
    resume: Option<PathBuf>,
    #[command(flatten)]
    how: HowArgs,
    /// Print summary.json to stdout instead of the table
    #[arg(long)]
    json: bool,
    /// Hide the progress bar, notes, and warnings about the scenario
    #[arg(short, long)]
    quiet: bool,
    /// Watch it live in a browser, as with `hcddl view`
    #[arg(long)]
    view: bool,
    /// Do not write timeline.json
    #[arg(long)]
    no_timeline: bool,
    /// Wall-clock time between checkpoints [default: 30s; above 100,000 nodes, only on Ctrl-C]
    #[arg(long, value_name = "DURATION")]
    checkpoint_every: Option<Duration>,
    /// Write TensorBoard events to the run directory during the run
    #[arg(long)]
    tensorboard: bool,
}

// How the simulator runs; nothing here changes a result in virtual time.
#[derive(Debug, Args)]
pub struct HowArgs {
    /// Threads that compute gradients; 0 for all cores
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u16).range(0..=1024))]
    threads: u16,
    /// How nodes are executed
    #[arg(long, value_enum, default_value_t = Runner::Auto)]
    runner: Runner,
    /// Deterministic virtual time, or nondeterministic wall-clock time
    #[arg(long, value_enum, default_value_t = ClockArg::Virtual)]
    clock: ClockArg,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Runner {
    /// Actors up to 10,000 nodes, direct calls above that
    Auto,
    /// One actor for each node
    Actors,
    /// Direct function calls, for sweeps and large topologies
    Direct,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ClockArg {
    /// Run as fast as possible
    Virtual,
    /// Wait out latencies in real time
    Real,
}

impl SimArgs {
    pub fn viewed(&self) -> Option<PathBuf> {
        self.view.then(|| super::view::served(self.resume.as_ref().or(self.out.as_ref())))
    }
}

impl HowArgs {
    fn options(&self) -> SimOptions {
        SimOptions {
            threads: usize::from(self.threads),
            runner: match self.runner {
                Runner::Auto => RunnerKind::Auto,
                Runner::Actors => RunnerKind::Actors,
                Runner::Direct => RunnerKind::Direct,
            },
            clock: match self.clock {
                ClockArg::Virtual => Clock::Virtual,
                ClockArg::Real => Clock::Real,
            },
            ..SimOptions::default()
        }
    }
}

pub fn execute(args: &SimArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let start = match &args.resume {
        Some(dir) => SimulateOptions::resume(dir),
        None => SimulateOptions::new(Scenario::file(args.start.scenario(args.file.as_ref())?)),
    };
    let SimOptions { threads, runner, clock, .. } = args.how.options();
    let options = SimulateOptions {
        overrides: args.start.apply(args.scenario.overrides())?,
        out: args.out.clone(),
        threads,
        runner,
        clock,
        timeline: !args.no_timeline,
        tensorboard: args.tensorboard,
        checkpoint_every: args.checkpoint_every.map(|every| std::time::Duration::from_nanos(every.0.0)),
        ..start
    };
    let quiet = args.quiet || args.json;
    let printer =
        Arc::new(Printer { terminal: Terminal::new(quiet, true), json: args.json, failure: OnceLock::new() });
    let done = app::simulate(&context(registry).with_observer(printer.clone()), &options)?;
    if let Some(error) = printer.failure.get() {
        anyhow::bail!("{error:#}");
    }
    if done.runs.len() > 1 && done.ending != Ending::Interrupted && !quiet {
        output::note("note", &format!("compare them with `hcddl report {}/*`", done.dir.display()));
    } else if !quiet {
        output::next_steps(&done.dir);
    }
    Ok(done.ending)
}

/// Prints each run as it ends, because a file may hold several.
struct Printer {
    terminal: Terminal,
    json: bool,
    failure: OnceLock<anyhow::Error>,
}

impl Observer for Printer {
    fn on(&self, event: Event<'_>) {
        let written = match event {
            Event::NextScenario(name) if !self.json => output::result(&format!("\n{name}\n")),
            Event::SimulationEnded(run) if self.json => {
                output::result(&hcddl_files::json(&run.record.stored()))
            }
            Event::SimulationEnded(run) => output::record(&run.record),
            Event::Step { topic: "evaluation" | "run directory", .. } if output::is_brief() => return,
            _ => return self.terminal.on(event),
        };
        if let Err(error) = written {
            let _ = self.failure.set(error);
        }
    }

    fn wants_progress(&self) -> bool {
        self.terminal.wants_progress()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn very_large_runs_have_no_actors_unless_asked() {
        #[derive(clap::Parser)]
        struct Line {
            #[command(flatten)]
            how: HowArgs,
        }
        let runner = |words: &[&str]| <Line as clap::Parser>::parse_from(words).how.options().runner;
        assert!(runner(&["sim"]).has_actors(10_000) && !runner(&["sim"]).has_actors(10_001));
        assert!(runner(&["sim", "--runner", "actors"]).has_actors(1_000_000));
        assert!(!runner(&["sim", "--runner", "direct"]).has_actors(2));
    }
}
