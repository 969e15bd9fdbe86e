//! The simulated cluster and the run directory of a Flower app. The app itself runs in the Python package.

mod scenario;

pub use hcddl_sim::sim::driven::{Report, Step};

use crate::app::session::Session;
use crate::app::{Context, Error, Overrides, Scenario, SimulatedRun};
use hcddl_domain::digest::of_values;
use hcddl_learn::safetensors;
use hcddl_plan::measure::outcome::SimOptions;
use hcddl_plan::plan::Plan;
use hcddl_plan::scenario::Source;
use hcddl_report::validity::{self, Calibrated};
use hcddl_runtime::record::rundir::file;
use hcddl_runtime::record::{Recorder, RecorderOptions, RunDir};
use hcddl_sim::sim::{Parts, driven};
use std::path::{Path, PathBuf};

/// Describes the app, and marks a run that only Python can repeat.
pub(super) const APP_FILE: &str = "flower.json";

/// Options of [`run`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct FlowerOptions {
    scenario: Scenario,
    /// Changes to the scenario.
    pub overrides: Overrides,
    /// The number of clients; a topology must agree with it.
    pub clients: Option<usize>,
    /// The number of clients if nothing else sets it.
    pub clients_default: Option<usize>,
    /// Whether the app takes its rounds and evaluations from the scenario.
    pub scenario_has_rounds: bool,
    /// An empty or new directory. Default: `runs/<UTC>-<name>`.
    pub out: Option<PathBuf>,
    /// Whether `timeline.json` is written. Default: true.
    pub timeline: bool,
    /// The content of `flower.json`.
    pub description: String,
}

impl FlowerOptions {
    /// The defaults for a scenario.
    #[must_use]
    pub fn new(scenario: Scenario) -> Self {
        Self {
            scenario,
            overrides: Overrides::default(),
            clients: None,
            clients_default: None,
            scenario_has_rounds: false,
            out: None,
            timeline: true,
            description: "{}".to_owned(),
        }
    }
}

/// The names and shapes of tensors, and all their values.
pub type Model = (Vec<(String, Vec<usize>)>, Vec<f32>);

/// The program that drives the cluster.
pub trait FlowerApp {
    /// Sees the plan before anything is written, and returns whether to run it.
    fn accepts(&mut self, plan: &Plan) -> bool;
    /// Reacts to events.
    fn step(&mut self, report: Report) -> Step;
    /// The final model; without tensors if there is none.
    fn model(&mut self) -> Model;
}

/// Runs an app on the scenario's cluster and writes a run directory. Returns `None` if the app declines the plan.
///
/// ```
/// use hcddl::app::flower::{self, FlowerApp, FlowerOptions, Model, Report, Step};
/// use hcddl::app::{Context, Scenario};
///
/// struct Idle;
/// impl FlowerApp for Idle {
///     fn accepts(&mut self, _: &hcddl::plan::Plan) -> bool { true }
///     fn step(&mut self, _: Report) -> Step { Step::default() }
///     fn model(&mut self) -> Model { Model::default() }
/// }
///
/// let mut options = FlowerOptions::new(Scenario::text("{topology: flat(2), training: {max_time: 5s}}"));
/// let folder = tempfile::tempdir()?;
/// options.out = Some(folder.path().join("run"));
/// let run = flower::run(&Context::new(&hcddl::Registry::default()), &options, &mut Idle)?;
/// assert_eq!(run.map(|run| run.summary.virtual_time_s), Some(5.0));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The scenario is invalid or has a key that cannot apply, or the directory cannot be used.
pub fn run(
    cx: &Context<'_>,
    options: &FlowerOptions,
    app: &mut dyn FlowerApp,
) -> Result<Option<SimulatedRun>, Error> {
    cx.call(|| {
        let mut session = scenario::load(options, cx)?;
        if !app.accepts(&session.plan) {
            return Ok(None);
        }
        let dir = create_directory(options, &session)?;
        // Only the app can evaluate its model.
        session.plan.evaluation.at_start = false;
        session.plan.stop.target_accuracy = None;
        let plan = &session.plan;
        let recording = RecorderOptions { timeline: options.timeline, ..RecorderOptions::default() };
        let mut recorder = Recorder::create(&dir, plan, recording)?.with_monitor(plan);
        let parts = Parts {
            plan,
            registry: cx.registry,
            learner: &session.learner()?,
            options: &SimOptions { threads: 1, ..SimOptions::default() },
            observer: &mut recorder,
            director: None,
            interrupt: cx.interrupt(),
        };
        let mut summary = driven::run(parts, &mut |report| app.step(report))?;
        let (tensors, values) = app.model();
        summary.weight_digest = of_values(&values).to_string();
        if !tensors.is_empty() {
            safetensors::save(&dir.join(file::MODEL), &tensors, &values)?;
        }
        recorder.finish(&summary)?.iter().for_each(|warning| cx.warn(warning));
        Ok(Some(SimulatedRun { dir: dir.path().to_owned(), summary }))
    })
}

fn create_directory(options: &FlowerOptions, session: &Session<'_>) -> anyhow::Result<RunDir> {
    let (_, mut plan) = Source::read(file::PLAN, &session.effective()?)?;
    scenario::prune(&mut plan, "", &scenario::keys(options));
    let dir = RunDir::create(options.out.as_deref(), &session.plan.name)?;
    dir.write(APP_FILE, &options.description)?;
    dir.write(file::PLAN, &hcddl_yaml::block::block(&plan))?;
    session.record(&dir, None)?;
    // The app may change the working directory.
    Ok(RunDir::open(&std::path::absolute(dir.path())?)?)
}

/// The validity card of a Flower app's run.
pub(super) fn card(dir: &Path, cx: &Context<'_>) -> Vec<(String, String)> {
    let text = format!("a Flower app, see {APP_FILE}; the server's own computation takes no virtual time");
    let mut card = vec![("training".to_owned(), text)];
    match cluster_facts(&dir.join(file::PLAN), cx) {
        Ok(facts) => card.extend(facts),
        Err(error) => card.push(("unknown".to_owned(), format!("the scenario cannot be read here: {error}"))),
    }
    card
}

fn cluster_facts(plan: &Path, cx: &Context<'_>) -> anyhow::Result<Vec<(String, String)>> {
    let (_, written) = Source::read(file::PLAN, &std::fs::read_to_string(plan)?)?;
    let mut options = FlowerOptions { scenario_has_rounds: true, ..FlowerOptions::new(Scenario::file(plan)) };
    options.overrides.sets.push("training.rounds=1".to_owned());
    let mut facts = validity::card(&scenario::load(&options, cx)?.plan, Calibrated::of(&written));
    facts.retain(|(subject, _)| {
        !["model", "data", "training", "ends", "tier"].iter().any(|of| subject.starts_with(of))
    });
    Ok(facts)
}
