//! Searches event orderings for worst cases and invariant violations.

use crate::app::error::check_threads;
use crate::app::session::{self, Session};
use crate::app::{Context, Ending, Error, Event, Overrides, Scenario, Usage};
use hcddl_domain::NodeId;
use hcddl_plan::measure::review::FindingKind;
use hcddl_plan::plan::Plan;
use hcddl_runtime::record::RunDir;
use hcddl_runtime::record::rundir::file;
use hcddl_sim::explore::Checked;
use hcddl_sim::explore::attempt::Setup;
use hcddl_sim::explore::search::explore_checked;
use hcddl_sim::explore::{Exploration, ExploreOptions, Reach, Strategy, report};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Options of [`explore()`], named like the flags of `hcddl explore`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SearchOptions {
    pub scenario: Scenario,
    pub overrides: Overrides,
    pub schedules: usize,
    pub strategies: Vec<Strategy>,
    pub search_seed: Option<u64>,
    pub delays: Reach,
    pub by: Vec<String>,
    pub keep_going: bool,
    pub out: Option<PathBuf>,
    pub threads: usize,
}

impl SearchOptions {
    /// Sets the required options; the others have their defaults.
    #[must_use]
    pub fn new(scenario: Scenario) -> Self {
        Self {
            scenario,
            overrides: Overrides::default(),
            schedules: ExploreOptions::default().schedules,
            strategies: Strategy::ALL.to_vec(),
            search_seed: None,
            delays: Reach::default(),
            by: Vec::new(),
            keep_going: false,
            out: None,
            threads: 0,
        }
    }
}

/// The result of [`explore()`].
pub struct Search {
    pub dir: PathBuf,
    pub ending: Ending,
    pub found: Exploration,
    pub(crate) plan: Plan,
    pub(crate) engine: ExploreOptions,
    pub(crate) digest: String,
}

impl Search {
    /// The text of `explore.json`.
    #[must_use]
    pub fn json(&self) -> String {
        report::json(&self.plan, &self.digest, &self.engine, &self.found)
    }
}

/// Runs the search.
pub fn explore(cx: &Context<'_>, options: &SearchOptions) -> Result<Search, Error> {
    cx.call(|| search(cx, options))
}

fn search(cx: &Context<'_>, options: &SearchOptions) -> anyhow::Result<Search> {
    check_threads(options.threads)?;
    let session = session::load(&options.scenario, &options.overrides, cx)?;
    session.refuse_app("explore", "vary `seeds.interleaving` in a study")?;
    let plan = &session.plan;
    plan.warnings.iter().for_each(|warning| cx.emit(Event::Advice(warning)));
    let learner = session.learner_to_simulate()?;
    let dir = RunDir::create(options.out.as_deref(), &format!("explore-{}", plan.name))?;
    dir.write(file::PLAN, &session.effective()?)?;
    session.record(&dir, Some(learner.as_ref()))?;
    let engine = ExploreOptions {
        schedules: options.schedules,
        strategies: options.strategies.clone(),
        seed: options.search_seed.unwrap_or(plan.seeds.interleaving),
        reach: options.delays,
        by: nodes(plan, &options.by)?,
        threads: options.threads,
        keep_going: options.keep_going,
        ..ExploreOptions::default()
    };
    let interrupt = cx.interrupt();
    let setup = Setup {
        plan,
        registry: cx.registry,
        learner,
        interrupt: Arc::clone(&interrupt),
        events_max: u64::MAX,
    };
    cx.emit(Event::SearchStarted(options.schedules));
    let runs = Checked::from(&setup);
    let found = explore_checked(runs.clone(), &engine, &mut |_| cx.emit(Event::ScheduleTried));
    cx.emit(Event::ProgressEnded);
    let found = found?;
    let remarks = std::mem::take(&mut *runs.remarks());
    for finding in remarks.findings.iter().flatten().filter(|finding| finding.kind != FindingKind::Scenario) {
        cx.warn(&finding.text);
    }
    if remarks.staleness_max.len() > 1 {
        let tiers =
            remarks.staleness_max.iter().map(|(tier, largest)| format!("{largest} at the {tier} tier"));
        cx.note("largest staleness", &Vec::from_iter(tiers).join(", "));
    }
    let digest = session.digest();
    write(&dir, &session, &digest, &engine, &found)?;
    let ending = match (interrupt.load(Ordering::Relaxed), found.findings.is_empty()) {
        (true, _) => Ending::Interrupted,
        (false, true) => Ending::Done,
        (false, false) => Ending::Failed,
    };
    Ok(Search { dir: dir.path().to_owned(), ending, plan: session.plan, digest, engine, found })
}

/// Nodes by their names.
fn nodes(plan: &Plan, names: &[String]) -> anyhow::Result<BTreeSet<NodeId>> {
    let id = |name: &String| {
        let found = plan.nodes.iter().position(|node| *node.name == **name);
        found.map(|place| NodeId(place as u32)).ok_or_else(|| {
            let text =
                format!("--by: expected a node of the scenario, found `{name}`; `hcddl topo` names them");
            Usage(text).into()
        })
    };
    names.iter().map(id).collect()
}

fn write(
    dir: &RunDir,
    session: &Session<'_>,
    digest: &str,
    engine: &ExploreOptions,
    found: &Exploration,
) -> anyhow::Result<()> {
    let plan = &session.plan;
    dir.write("explore.json", &report::json(plan, digest, engine, found))?;
    dir.write("explore.csv", &report::csv(found)?)?;
    for (name, worst) in
        [("worst-time.yml", &found.worst_time), ("worst-accuracy.yml", &found.worst_accuracy)]
    {
        if let Some((number, schedule)) = worst {
            dir.write(name, &report::worst_text(plan, digest, found.number(*number), schedule))?;
        }
    }
    for finding in &found.findings {
        let text = report::finding_text(plan, digest, found, finding);
        dir.write(&report::finding_file(finding), &text)?;
    }
    Ok(())
}
