//! Simulates a scenario into a run directory.

use crate::app::error::check_threads;
use crate::app::observer::Relay;
use crate::app::session::{self, Session};
use crate::app::{Context, Ending, Error, Event, Overrides, Scenario, Usage};
use anyhow::Context as _;
use hcddl_domain::error::UserError;
use hcddl_domain::{Params, Span};
use hcddl_learn::{Learner, safetensors};
use hcddl_plan::measure::outcome::{Clock, Observer, RunnerKind, SimOptions, Summary};
use hcddl_plan::measure::participation::Participation;
use hcddl_plan::measure::record::RunRecord;
use hcddl_plan::measure::review::{Finding, FindingKind};
use hcddl_plan::plan::Plan;
use hcddl_plan::scenario::load::Base;
use hcddl_protocol::node::Reason;
use hcddl_report::export::npz;
use hcddl_report::progress::Both;
use hcddl_report::read::csv::Csv;
use hcddl_report::read::unfinished::Unfinished;
use hcddl_runtime::record::repeat::Repeat;
use hcddl_runtime::record::rundir::{file, file_name};
use hcddl_runtime::record::{Recorder, RecorderOptions, RunDir, checkpoint};
use hcddl_sim::sim::Simulated;
use hcddl_sim::sim::checkpoint::Checkpoint;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Options of [`simulate()`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SimulateOptions {
    pub(crate) start: Start,
    /// Changes to the scenario. A resumed run accepts only `data_dir`.
    pub overrides: Overrides,
    /// An empty or new directory for a new run. Default: `runs/<UTC>-<name>`.
    pub out: Option<PathBuf>,
    /// Threads that compute gradients; 0 for all cores. No result depends on it.
    pub threads: usize,
    /// How nodes are executed.
    pub runner: RunnerKind,
    /// Deterministic virtual time (the default), or wall-clock time.
    pub clock: Clock,
    /// Whether `timeline.json` is written. Default: true.
    pub timeline: bool,
    /// Wall-clock time between checkpoints. Default: 30 s; above 100,000 nodes, only on cancellation.
    pub checkpoint_every: Option<Duration>,
    /// Writes TensorBoard events to `tensorboard/` in the run directory. Later commands on the run continue them.
    pub tensorboard: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum Start {
    New(Scenario),
    Resume(PathBuf),
}

impl SimulateOptions {
    /// Starts a new run.
    #[must_use]
    pub fn new(scenario: Scenario) -> Self {
        Self::defaults(Start::New(scenario))
    }

    /// Continues the interrupted run in a directory.
    #[must_use]
    pub fn resume(dir: impl Into<PathBuf>) -> Self {
        Self::defaults(Start::Resume(dir.into()))
    }

    fn defaults(start: Start) -> Self {
        Self {
            start,
            overrides: Overrides::default(),
            out: None,
            threads: 0,
            runner: RunnerKind::Auto,
            clock: Clock::Virtual,
            timeline: true,
            checkpoint_every: None,
            tensorboard: false,
        }
    }

    fn engine(&self, plan: &Plan, dir: &Path) -> SimOptions {
        let every = self.checkpoint_every.map(|every| Span::from_seconds(every.as_secs_f64()));
        SimOptions {
            threads: self.threads,
            runner: self.runner,
            clock: self.clock,
            checkpoint_dir: Some(dir.to_owned()),
            checkpoint_every: every.unwrap_or(checkpoint_interval(plan.nodes.len())),
        }
    }

    fn check_resume(&self) -> Result<(), Usage> {
        let allowed = Overrides { data_dir: self.overrides.data_dir.clone(), ..Overrides::default() };
        if self.overrides == allowed && self.out.is_none() && self.timeline {
            return Ok(());
        }
        let text =
            "a resumed run keeps its settings; remove `out`, `timeline` and all overrides except `data_dir`";
        Err(Usage(text.to_owned()))
    }
}

/// The result of [`simulate()`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Simulation {
    /// The output directory.
    pub dir: PathBuf,
    /// Whether every run finished.
    pub ending: Ending,
    /// One run, or one for each scenario if the file is another framework's configuration that holds several.
    pub runs: Vec<SimulatedRun>,
}

/// A simulated run that has ended.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SimulatedRun {
    /// Its directory, with the metrics and the model.
    pub dir: PathBuf,
    /// Its final results.
    pub summary: Summary,
    pub(crate) record: RunRecord,
}

impl SimulatedRun {
    /// What its review has found, and the warnings about its scenario.
    #[must_use]
    pub fn findings(&self) -> &[Finding] {
        &self.record.findings
    }

    /// Its account by tier and by worker.
    #[must_use]
    pub fn participation(&self) -> &Participation {
        &self.record.participation
    }
}

/// Simulates a scenario and writes a run directory, like `hcddl sim`.
///
/// ```
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// # let folder = tempfile::tempdir()?;
/// # let dir = folder.path().join("run");
/// let scenario = Scenario::text("{topology: flat(2), model: softmax}");
/// let mut options = SimulateOptions::new(scenario);
/// options.overrides.sets.push("training.rounds=3".into());
/// options.out = Some(dir);
/// let simulation = app::simulate(&cx, &options)?;
/// assert_eq!(simulation.runs[0].summary.commits, 3);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The scenario or its data is invalid, or the directory cannot be used.
pub fn simulate(cx: &Context<'_>, options: &SimulateOptions) -> Result<Simulation, Error> {
    cx.call(|| {
        check_threads(options.threads)?;
        let base = match &options.start {
            Start::New(scenario) => scenario.read()?,
            Start::Resume(dir) => {
                options.check_resume()?;
                if Unfinished::of(dir)? == Some(Unfinished::Running) {
                    return Err(Usage(format!(
                        "`{}` is still running; stop it before you resume it",
                        dir.display()
                    ))
                    .into());
                }
                let session = session::of_run(RunDir::open(dir)?.path(), &options.overrides, cx)?;
                return run(options, &session, None, cx);
            }
        };
        match base.parts()? {
            Some(parts) => each(options, base.name(), &parts, cx),
            None => run(options, &session::of(&base, &options.overrides, cx)?, options.out.as_deref(), cx),
        }
    })
}

/// Real time between two checkpoints unless it is given. A checkpoint copies every node: of a very large run it would double the
/// memory, and take much of the time to the next one.
fn checkpoint_interval(nodes: usize) -> Span {
    if nodes > 100_000 { Span(u64::MAX) } else { Span::from_millis(30_000) }
}

/// Seconds of a run from which on the command waits until its results are on the disk. For a shorter one that would take much of its time,
/// and after a power cut it is made again to the bit.
const WORTH_SYNCING_S: f64 = 1.0;

/// Runs the scenarios of one file one after another, each into a directory of its own below a common one.
fn each(
    options: &SimulateOptions,
    name: &str,
    parts: &[Base],
    cx: &Context<'_>,
) -> anyhow::Result<Simulation> {
    // A mistake in the last one is found before the first one runs.
    let open = |part| session::of(part, &options.overrides, cx);
    let sessions: Vec<Session<'_>> = parts.iter().map(open).collect::<Result<_, _>>()?;
    let dir = RunDir::create(options.out.as_deref(), name)?;
    let mut all = Simulation { dir: dir.path().to_owned(), ending: Ending::Done, runs: Vec::new() };
    for session in &sessions {
        cx.emit(Event::NextScenario(&session.plan.name));
        let one = run(options, session, Some(&dir.join(&file_name(&session.plan.name))), cx)?;
        all.runs.extend(one.runs);
        if one.ending != Ending::Done {
            all.ending = one.ending;
        }
        if one.ending == Ending::Interrupted {
            break;
        }
    }
    Ok(all)
}

fn run(
    options: &SimulateOptions,
    session: &Session<'_>,
    out: Option<&Path>,
    cx: &Context<'_>,
) -> anyhow::Result<Simulation> {
    for warning in &session.plan.warnings {
        cx.warn(warning);
    }
    // Everything that can be wrong is found before anything is written.
    let learner = session.learner_to_simulate()?;
    let is_resumed = matches!(options.start, Start::Resume(_));
    let dir = match &options.start {
        Start::Resume(dir) => RunDir::open(dir)?,
        Start::New(_) => RunDir::create(out, &session.plan.name)?,
    };
    // An app may change the working directory.
    let dir = if session.plan.flower().is_some() {
        RunDir::create(Some(&std::path::absolute(dir.path())?), "")?
    } else {
        dir
    };
    let dir = dir.synced_on_request();
    let has_only_ended =
        is_resumed && dir.join(file::SUMMARY).is_file() && !dir.join(checkpoint::FILE).is_file();
    if has_only_ended && cx.registry.host.is_some() && has_broken_off(&dir) {
        // The user's code raised an exception, or was interrupted, before the first checkpoint, so the run goes on from its beginning.
        std::fs::remove_file(dir.join(file::SUMMARY))?;
    } else if has_only_ended {
        let file = dir.path().display().to_string();
        return Err(UserError::in_file(
            &file,
            "the run has ended, so there is nothing to resume",
            "`hcddl report` shows it",
        )
        .into());
    }
    let resume: Option<Checkpoint> =
        (is_resumed && !has_only_ended).then(|| checkpoint::read(dir.path())).transpose()?;
    let (mut recorder, mut repeat) = open(options, session, learner.as_ref(), &dir, resume.as_ref())?;
    let _tensorboard = super::tensorboard::follow(cx, dir.path(), options.tensorboard);
    let engine = options.engine(&session.plan, dir.path());
    let interrupt = cx.interrupt();
    cx.emit(Event::SimulationStarted(&session.plan, dir.path()));
    let execute =
        |observer: &mut dyn Observer| session.run(Arc::clone(&learner), &engine, observer, interrupt, resume);
    let ran = if cx.wants_progress() || learner.capabilities().pretrained.is_some() {
        execute(&mut Both(&mut recorder, &mut Relay(cx)))
    } else {
        execute(&mut recorder)
    };
    cx.emit(Event::ProgressEnded);
    let mut result = ran?;
    finish(&dir, &session.plan, recorder, &mut repeat, learner.as_ref(), &mut result)?;
    if session.plan.extension().saves_own_models {
        save_own_models(&dir, &session.plan, learner.as_ref(), &result)?;
    }
    if session.plan.evaluation.per_node {
        save_peers(&dir, &session.plan.name)?;
    }
    let notes = match result.record.end.is_complete() {
        true => super::diagnosis::of_simulation(cx, &dir, &session.plan, &learner, &result.record)?,
        false => Vec::new(),
    };
    if is_resumed || result.record.totals.wall_time_s >= WORTH_SYNCING_S {
        dir.sync()?;
    }
    let run =
        SimulatedRun { dir: dir.path().to_owned(), summary: result.record.summary(), record: result.record };
    cx.emit(Event::SimulationEnded(&run));
    run.record.new_warnings().for_each(|warning| cx.warn(warning));
    notes.iter().for_each(|(topic, text)| cx.step(topic, text));
    cx.step("run directory", &dir.path().display().to_string());
    Ok(Simulation { dir: run.dir.clone(), ending: Ending::of(&run.record.end), runs: vec![run] })
}

fn has_broken_off(dir: &RunDir) -> bool {
    hcddl_report::read::run::record(dir.path())
        .is_ok_and(|record| matches!(record.end.into(), Reason::Failed(_) | Reason::Interrupted))
}

/// Opens every output, so that a full disk or a missing permission shows before the first event.
fn open(
    options: &SimulateOptions,
    session: &Session<'_>,
    learner: &dyn Learner,
    dir: &RunDir,
    resume: Option<&Checkpoint>,
) -> anyhow::Result<(Recorder, Repeat)> {
    let recording = RecorderOptions { timeline: options.timeline, ..RecorderOptions::default() };
    let plan = &session.plan;
    let (recorder, text) = if let Some(checkpoint) = resume {
        let text = std::fs::read_to_string(dir.join(file::PLAN))?;
        let before = std::fs::read_to_string(dir.join(file::REPEAT)).unwrap_or_default();
        if !Repeat::is_of(&before, &text) {
            let file = dir.join(file::PLAN).display().to_string();
            let message = "was changed since the run began, so the run cannot be resumed";
            return Err(UserError::in_file(
                &file,
                message,
                "undo the change, or start a new run from this file",
            )
            .into());
        }
        session.check_inputs(Some(learner))?;
        session.explain_difference();
        (Recorder::resume_at(dir, plan, recording, &checkpoint.observer)?, text)
    } else {
        let text = session.effective()?;
        learner.capabilities().app.iter().try_for_each(|app| dir.write(file::FLOWER, app.description()))?;
        dir.write(file::PLAN, &text)?;
        (Recorder::create(dir, plan, recording)?, text)
    };
    // Before repeat.json is replaced, which is all that identifies a release without a provenance.
    session.record(dir, Some(learner))?;
    let command = std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect();
    let seeds = [plan.seeds.data, plan.seeds.init, plan.seeds.interleaving];
    let repeat = Repeat::new(command, dir.path(), &text, seeds);
    dir.write(file::REPEAT, &repeat.to_json())?;
    Ok((recorder.with_monitor(plan), repeat))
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

fn save_model(
    dir: &RunDir,
    file: &str,
    learner: &dyn Learner,
    values: &[f32],
    record: &RunRecord,
) -> anyhow::Result<()> {
    if let Some(app) = learner.capabilities().app {
        return Ok(safetensors::save(&dir.join(file), &app.tensors(), values)?);
    }
    let bytes = safetensors::model_to_bytes(learner, values).map_err(anyhow::Error::msg)?;
    Ok(dir.write(file, &record.label_model(file, &bytes).unwrap_or(bytes))?)
}

fn save_own_models(
    dir: &RunDir,
    plan: &Plan,
    learner: &dyn Learner,
    result: &Simulated,
) -> anyhow::Result<()> {
    std::fs::create_dir_all(dir.join(file::OWN_MODELS))?;
    let mut record = result.record.clone();
    // A personal model learns from its client's data beyond what an aggregator protects.
    record.privacy.retain(|_, _| plan.peers.is_some());
    let own = result.models.iter().filter_map(|(id, model)| Some((&plan.nodes[id.index()], model.values()?)));
    own.filter(|(node, _)| node.role.trains()).try_for_each(|(node, values)| {
        save_model(
            dir,
            &format!("{}/{}.safetensors", file::OWN_MODELS, file_name(&node.name)),
            learner,
            values,
            &record,
        )
    })
}

/// Writes what only the end knows.
pub(super) fn finish(
    dir: &RunDir,
    plan: &Plan,
    mut recorder: Recorder,
    repeat: &mut Repeat,
    learner: &dyn Learner,
    result: &mut Simulated,
) -> anyhow::Result<()> {
    let _running = recorder.take_monitor();
    let further_models = std::mem::take(&mut recorder.further_models);
    if let Some(text) = recorder.close_files()? {
        result.record.add(Finding::new(FindingKind::Records, text));
    }
    result.record.initial_score = super::initial_score::read(dir.path(), plan, &result.record);
    if let Some(values) = result.model.values() {
        hcddl_report::run::series::add_trial(learner, values, &mut result.record);
    }
    let save = |file: &str, values: &[f32]| save_model(dir, file, learner, values, &result.record);
    for (name, model) in &further_models {
        save(&file::further_model(name), model.values().unwrap_or_default())?;
    }
    dir.write(file::SUMMARY, &hcddl_files::json(&result.record.stored()))?;
    repeat.finish(&result.record.summary());
    dir.write(file::REPEAT, &repeat.to_json())?;
    if let Some(values) = result.model.values() {
        save(file::MODEL, values)?;
        hcddl_report::run::series::csv(learner, values, &result.record)
            .map(|text| dir.write(file::SERIES, &text))
            .transpose()?;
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
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn very_large_runs_have_no_periodic_checkpoints() {
        assert_eq!([100_000, 100_001].map(checkpoint_interval), [Span::from_millis(30_000), Span(u64::MAX)]);
    }
}
