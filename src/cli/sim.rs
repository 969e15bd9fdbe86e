//! `hcddl sim SCENARIO`

use super::{Ending, ScenarioArgs, Usage, interrupt, output, session};
use anyhow::Context;
use clap::{Args, ValueEnum};
use hcddl_core::domain::Params;
use hcddl_core::domain::Span;
use hcddl_core::domain::units::Duration;
use hcddl_core::error::UserError;
use hcddl_learn::{Learner, safetensors};
use hcddl_plan::measure::outcome::{Clock, Observer, RunnerKind, SimOptions};
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::load::Base;
use hcddl_report::export::npz;
use hcddl_report::progress::{Bar, Both};
use hcddl_report::read::csv::Csv;
use hcddl_sim::record::checkpoint;
use hcddl_sim::record::repeat::Repeat;
use hcddl_sim::record::rundir::{file, file_name};
use hcddl_sim::record::{Recorder, RecorderOptions, RunDir};
use hcddl_sim::sim::RunResult;
use hcddl_sim::sim::checkpoint::Checkpoint;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::sync::Arc;

#[derive(Debug, Args)]
pub struct SimArgs {
    /// The scenario file
    #[arg(value_name = "SCENARIO", required_unless_present = "resume")]
    file: Option<PathBuf>,
    #[command(flatten)]
    scenario: ScenarioArgs,
    /// Output directory; must be empty or new [default: runs/<UTC>-<name>]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Continue the interrupted run of this directory
    #[arg(long, value_name = "DIR",
          conflicts_with_all = ["file", "out", "seed", "sets", "timing_only", "schedule", "no_timeline"])]
    resume: Option<PathBuf>,
    #[command(flatten)]
    how: HowArgs,
    /// Print summary.json to stdout instead of the table
    #[arg(long)]
    json: bool,
    /// Hide the progress bar and notes
    #[arg(short, long)]
    quiet: bool,
    /// Do not write timeline.json
    #[arg(long)]
    no_timeline: bool,
    /// Wall-clock time between checkpoints [default: 30s; above 100,000 nodes, only on Ctrl-C]
    #[arg(long, value_name = "DURATION")]
    checkpoint_every: Option<Duration>,
}

/// Real time between two checkpoints unless it is given. A checkpoint copies every node: of a very large run it would double the
/// memory, and take much of the time to the next one.
fn checkpoint_interval(nodes: usize) -> Span {
    if nodes > 100_000 { Span(u64::MAX) } else { Span::from_millis(30_000) }
}

/// Seconds of a run from which on the command waits until its results are on the disk. For a shorter one that would take much of its time,
/// and after a power cut it is made again to the bit.
const WORTH_SYNCING_S: f64 = 1.0;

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
    let scenario = match (&args.file, &args.resume) {
        (_, Some(dir)) => {
            return run(args, &session::of_run(RunDir::open(dir)?.path(), &args.scenario, registry)?, None);
        }
        (Some(file), None) => file,
        (None, None) => return Err(Usage("name a scenario file".to_owned()).into()),
    };
    let base = Base::read(scenario)?;
    if let Some(parts) = base.parts()? {
        return each(args, base.name(), &parts, registry);
    }
    run(args, &session::of(&base, &args.scenario, registry)?, args.out.as_deref())
}

/// Runs the scenarios of one file one after another, each into a directory of its own below a common one.
fn each(args: &SimArgs, name: &str, parts: &[Base], registry: &Registry) -> anyhow::Result<Ending> {
    // A mistake in the last one is found before the first one runs.
    let open = |part| session::of(part, &args.scenario, registry);
    let sessions: Vec<session::Session<'_>> = parts.iter().map(open).collect::<Result<_, _>>()?;
    let dir = RunDir::create(args.out.as_deref(), name)?;
    let mut ending = Ending::Done;
    for session in &sessions {
        if !args.json {
            output::result(&format!("\n{}\n", session.plan.name))?;
        }
        match run(args, session, Some(&dir.join(&file_name(&session.plan.name))))? {
            Ending::Interrupted => return Ok(Ending::Interrupted),
            Ending::Failed => ending = Ending::Failed,
            Ending::Done => {}
        }
    }
    if !(args.quiet || args.json) {
        output::note("note", &format!("compare them with `hcddl report {}/*`", dir.path().display()));
    }
    Ok(ending)
}

fn run(args: &SimArgs, session: &session::Session<'_>, out: Option<&Path>) -> anyhow::Result<Ending> {
    for warning in &session.plan.warnings {
        output::note("warning", warning);
    }
    // Everything that can be wrong is found before anything is written.
    let learner = session.learner()?;
    if session.has("evaluation.best") && !learner.has_validation() {
        output::note("warning", "`evaluation.best` has no effect: the data has no validation split");
    }
    let dir = match &args.resume {
        Some(dir) => RunDir::open(dir)?,
        None => RunDir::create(out, &session.plan.name)?,
    };
    let dir = dir.synced_on_request();
    if args.resume.is_some() && dir.join(file::SUMMARY).is_file() && !dir.join(checkpoint::FILE).is_file() {
        let file = dir.path().display().to_string();
        return Err(UserError::in_file(
            &file,
            "the run has ended: nothing is left to do",
            "`hcddl report` shows it",
        )
        .into());
    }
    let resume: Option<Checkpoint> =
        args.resume.is_some().then(|| checkpoint::read(dir.path())).transpose()?;
    let (mut recorder, mut repeat) = open(args, session, learner.as_ref(), &dir, resume.as_ref())?;
    let options = SimOptions {
        checkpoint_dir: Some(dir.path().to_owned()),
        checkpoint_every: args
            .checkpoint_every
            .map_or(checkpoint_interval(session.plan.nodes.len()), |every| every.0),
        ..args.how.options()
    };
    let quiet = args.quiet || args.json;
    let mut bar = (!quiet && std::io::stderr().is_terminal()).then(|| Bar::new(&session.plan));
    let interrupt = interrupt::flag();
    let ran = {
        let mut both;
        let observer: &mut dyn Observer = match &mut bar {
            Some(bar) => {
                both = Both(&mut recorder, bar);
                &mut both
            }
            None => &mut recorder,
        };
        session.run(Arc::clone(&learner), &options, observer, interrupt, resume)
    };
    if let Some(bar) = bar {
        bar.clear();
    }
    let result = ran?;
    for warning in finish(&dir, recorder, &mut repeat, learner.as_ref(), &result)? {
        output::note("warning", &warning);
    }
    if session.plan.evaluation.per_node {
        save_peers(&dir, &session.plan.name)?;
    }
    if args.resume.is_some() || result.summary.wall_time_s >= WORTH_SYNCING_S {
        dir.sync()?;
    }
    if !quiet {
        output::note("run directory", &dir.path().display().to_string());
    }
    let summary = &result.summary;
    output::result(&if args.json {
        hcddl_files::json(summary)
    } else {
        hcddl_report::terminal::table(summary)
    })?;
    Ok(Ending::of(&summary.reason))
}

/// Opens every output, so that a full disk or a missing permission shows before the first event.
fn open(
    args: &SimArgs,
    session: &session::Session<'_>,
    learner: &dyn Learner,
    dir: &RunDir,
    resume: Option<&Checkpoint>,
) -> anyhow::Result<(Recorder, Repeat)> {
    let recording = RecorderOptions { timeline: !args.no_timeline, ..RecorderOptions::default() };
    let plan = &session.plan;
    let (recorder, text) = if let Some(checkpoint) = resume {
        let text = std::fs::read_to_string(dir.join(file::PLAN))?;
        let before = std::fs::read_to_string(dir.join(file::REPEAT)).unwrap_or_default();
        if !Repeat::is_of(&before, &text) {
            let file = dir.join(file::PLAN).display().to_string();
            let message = "was changed since the run began, so that the rest would be of another one";
            return Err(
                UserError::in_file(&file, message, "undo that, or run it as a scenario of its own").into()
            );
        }
        session.check_inputs(Some(learner))?;
        session.explain_difference();
        (Recorder::resume_at(dir, plan, recording, &checkpoint.observer)?, text)
    } else {
        let text = session.effective()?;
        dir.write(file::PLAN, &text)?;
        (Recorder::create(dir, plan, recording)?, text)
    };
    // Before repeat.json is replaced, which is all that identifies a release without a provenance.
    session.record(dir, Some(learner))?;
    let command = std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect();
    let seeds = [plan.seeds.data, plan.seeds.init, plan.seeds.interleaving];
    let repeat = Repeat::new(command, dir.path(), &text, seeds);
    dir.write(file::REPEAT, &repeat.to_json())?;
    Ok((recorder, repeat))
}

/// Writes what was measured at each peer as arrays of NumPy.
fn save_peers(dir: &RunDir, name: &str) -> anyhow::Result<()> {
    let metrics = Csv::read(&dir.join(file::METRICS), "")?;
    if let Some(bytes) = npz::file(&metrics)? {
        let path = dir.join(&format!("{}_results.npz", file_name(name)));
        hcddl_files::atomic::replace(&path, &bytes)
            .with_context(|| format!("cannot write `{}`", path.display()))?;
    }
    Ok(())
}

/// Writes what only the end knows.
pub(super) fn finish(
    dir: &RunDir,
    recorder: Recorder,
    repeat: &mut Repeat,
    learner: &dyn Learner,
    result: &RunResult,
) -> anyhow::Result<Vec<String>> {
    let save = |file: &str, values: &[f32]| -> anyhow::Result<()> {
        let bytes = safetensors::model_to_bytes(learner, values).map_err(anyhow::Error::msg)?;
        Ok(dir.write(file, &bytes)?)
    };
    let mut warnings = recorder.finish(&result.summary)?;
    warnings.extend(super::collapse::of_run(dir.path(), &result.summary, || learner.classes()));
    repeat.finish(&result.summary);
    dir.write(file::REPEAT, &repeat.to_json())?;
    if let Some(values) = result.model.values() {
        save(file::MODEL, values)?;
    }
    let names = learner.names();
    if !names.is_empty() {
        dir.write(file::NAMES, &hcddl_files::json(&names))?;
    }
    // Of peers the first: what their mean does is nobody's policy unless they agree.
    let first = result.models.values().next().and_then(Params::values);
    if let Some(episode) = first.map(|model| learner.episode(model)).filter(|steps| !steps.is_empty()) {
        dir.write(file::EPISODE, &session::episode(&episode))?;
    }
    if let Some(values) = result.best.as_ref().and_then(Params::values) {
        save(file::BEST, values)?;
    }
    Ok(warnings)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn very_large_runs_have_no_actors_and_no_periodic_checkpoints_unless_asked() {
        #[derive(clap::Parser)]
        struct Line {
            #[command(flatten)]
            how: HowArgs,
        }
        let runner = |words: &[&str]| <Line as clap::Parser>::parse_from(words).how.options().runner;
        assert!(runner(&["sim"]).has_actors(10_000) && !runner(&["sim"]).has_actors(10_001));
        assert!(runner(&["sim", "--runner", "actors"]).has_actors(1_000_000));
        assert!(!runner(&["sim", "--runner", "direct"]).has_actors(2));
        assert_eq!([100_000, 100_001].map(checkpoint_interval), [Span::from_millis(30_000), Span(u64::MAX)]);
    }
}
