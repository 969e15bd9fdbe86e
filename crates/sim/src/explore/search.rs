//! The search: many schedules side by side, judged in their order, whatever the threads.

use super::attempt::{Attempt, Recording, Setup};
use super::bounds::{Bounds, Reach};
use super::checked::Checked;
use super::laws::Breach;
use super::shrink::shrink_checked;
use super::strategy::{Only, Strategy};
use crate::many::in_order;
use hcddl_domain::{NodeId, Span, Stream, Time};
use hcddl_plan::plan::schedule::Schedule;
use hcddl_runtime::run::RunError;
use hcddl_runtime::run::rules::director::ScheduleDirector;
use serde::Serialize;
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

/// What is searched.
#[derive(Clone, Debug)]
pub struct ExploreOptions {
    /// Schedules to try.
    pub schedules: usize,
    /// Strategies, taken in turn.
    pub strategies: Vec<Strategy>,
    /// Names the schedules.
    pub seed: u64,
    /// Where possible delays end.
    pub reach: Reach,
    /// Whose jobs and messages are delayed; empty for everybody's.
    pub by: BTreeSet<NodeId>,
    /// Runs at the same time; 0 for one on each core.
    pub threads: usize,
    /// Whether the search goes on after a broken law.
    pub keep_going: bool,
    /// Runs that shrinking one schedule may take.
    pub shrink_max: u64,
}

impl Default for ExploreOptions {
    fn default() -> Self {
        Self {
            schedules: 300,
            strategies: Strategy::ALL.to_vec(),
            seed: 1,
            reach: Reach::default(),
            by: BTreeSet::new(),
            threads: 0,
            keep_going: false,
            shrink_max: 2_000,
        }
    }
}

/// A schedule that was tried.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Tried {
    /// Its number, from 1; 0 is the scenario as it is.
    pub number: usize,
    /// Where it comes from; `None` for the scenario as it is.
    pub strategy: Option<Strategy>,
    /// The seed that names its decisions.
    pub seed: u64,
    /// Why the run ended.
    pub ended: String,
    /// Virtual seconds until the target accuracy; `None` if it was not reached.
    pub time_to_target_s: Option<f64>,
    /// Virtual seconds of the run.
    pub virtual_time_s: f64,
    /// Final accuracy; `None` if there is none, as in timing-only runs and after a failed job.
    pub accuracy: Option<f64>,
    /// Final loss.
    pub loss: Option<f64>,
    /// Commits of the root.
    pub commits: u64,
    /// Mean staleness.
    pub staleness_mean: f64,
    /// Largest staleness.
    pub staleness_max: u64,
    /// Decisions that were made.
    pub decisions: usize,
    /// Digest of the ordered events.
    pub trace_digest: String,
    /// The law that it broke first.
    pub broken: Option<Breach>,
}

/// A broken law with the smallest schedule that shows it.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The schedule that was tried.
    pub number: usize,
    /// Where it comes from.
    pub strategy: Option<Strategy>,
    /// The law and how the small schedule breaks it.
    pub breach: Breach,
    /// The small schedule.
    pub schedule: Schedule,
    /// Decisions before it was shrunk.
    pub decisions_before: usize,
    /// Runs that shrinking took.
    pub runs: u64,
    /// Digest of the ordered events of the small schedule, run to its end; `None` if it has none.
    pub trace_digest: Option<String>,
    /// Digest of its weights.
    pub weight_digest: Option<String>,
}

/// What a search found.
#[derive(Clone, Debug)]
pub struct Exploration {
    /// The scenario as it is.
    pub base: Tried,
    /// Every schedule that was tried, in order.
    pub tried: Vec<Tried>,
    /// The one with the latest target, or the latest end where there is no target.
    pub worst_time: Option<(usize, Schedule)>,
    /// The one with the least final accuracy.
    pub worst_accuracy: Option<(usize, Schedule)>,
    /// One for each law that was broken, in order.
    pub findings: Vec<Finding>,
    /// What was possible.
    pub bounds: Bounds,
}

/// Searches. `told` hears of every schedule in order.
///
/// # Errors
/// [`RunError`] when a run cannot be made at all.
pub fn explore(
    setup: &Setup<'_>,
    options: &ExploreOptions,
    mut told: impl FnMut(&Tried),
) -> Result<Exploration, RunError> {
    explore_checked(setup.into(), options, &mut told)
}

/// As [`explore()`], with a test's expectations.
///
/// # Errors
/// As [`explore()`].
pub fn explore_checked(
    mut runs: Checked<'_>,
    options: &ExploreOptions,
    told: &mut dyn FnMut(&Tried),
) -> Result<Exploration, RunError> {
    let setup = runs.setup.clone();
    let bounds = Bounds::new(setup.plan, options.reach);
    let mut own = setup.plan.schedule.as_ref().map(ScheduleDirector::new).unwrap_or_default();
    let attempt = runs.attempt(&mut own)?;
    let base = tried(0, None, 0, &attempt, setup.plan.schedule.as_ref().map_or(0, |s| s.decisions.len()));
    let has_target = setup.plan.target().is_some();
    let first = setup.plan.schedule.clone().unwrap_or_default();
    let length = Span::from_seconds(base.virtual_time_s);
    runs.limit_events(&attempt);
    runs.remarks().warnings.extend(attempt.record().into_iter().flat_map(|record| record.warnings));
    let mut collected = Collected::new(&runs, options, has_target);
    let go_on = collected.judge(&base, first)?;
    let mut all = Vec::new();
    if go_on && options.schedules > 0 && !options.strategies.is_empty() {
        let run = |index| one(&runs, options, bounds.clone(), length, index);
        in_order(setup.registry, options.schedules, options.threads, run, |result| {
            // What was cut off by the user shows nothing.
            if setup.interrupt.load(Ordering::Relaxed) {
                return Ok::<_, RunError>(false);
            }
            let (tried, schedule) = result?;
            told(&tried);
            let go_on = collected.judge(&tried, schedule)?;
            all.push(tried);
            Ok(go_on)
        })?;
    }
    let Collected { worst_time, worst_accuracy, findings, .. } = collected;
    let worst = |worst: Option<(f64, usize, Schedule)>| worst.map(|(_, number, schedule)| (number, schedule));
    let (worst_time, worst_accuracy) = (worst(worst_time), worst(worst_accuracy));
    Ok(Exploration { base, tried: all, worst_time, worst_accuracy, findings, bounds })
}

/// A schedule that was tried and its decisions.
type Outcome = Result<(Tried, Schedule), RunError>;

fn one(runs: &Checked<'_>, options: &ExploreOptions, bounds: Bounds, length: Span, index: usize) -> Outcome {
    let strategy = options.strategies[index % options.strategies.len()];
    let seed = Stream::new(options.seed, "explore", index as u64, 0).word();
    let mut director = strategy.director(runs.setup.plan, bounds, seed, length);
    if !options.by.is_empty() {
        director = Box::new(Only::new(director, &options.by));
    }
    let mut director = Recording::new(director);
    director.decisions_max = runs.decisions_max;
    let attempt = runs.varied(runs.variation_of(seed, options.reach)).attempt(&mut director)?;
    let end = attempt.breach.as_ref().map_or(Time::MAX, |breach| breach.at);
    let schedule = director.schedule(end);
    Ok((tried(index + 1, Some(strategy), seed, &attempt, schedule.decisions.len()), schedule))
}

fn tried(number: usize, strategy: Option<Strategy>, seed: u64, attempt: &Attempt, decisions: usize) -> Tried {
    let broken = attempt.breach.clone();
    let mut tried = Tried {
        number,
        strategy,
        seed,
        ended: "in a panic".to_owned(),
        time_to_target_s: None,
        virtual_time_s: broken.as_ref().map_or(0.0, |breach| breach.at.seconds()),
        accuracy: None,
        loss: None,
        commits: broken.as_ref().map_or(0, |breach| breach.commits),
        staleness_mean: 0.0,
        staleness_max: 0,
        decisions,
        trace_digest: String::new(),
        broken,
    };
    if let Some((summary, record)) = attempt.summary.as_ref().zip(attempt.record()) {
        let failed = attempt.failure().is_some();
        tried.ended = match &tried.broken {
            Some(breach) => format!("early: the law `{}` is broken", breach.law),
            None => record.end.to_string(),
        };
        tried.time_to_target_s = record.time_to_target_s;
        tried.virtual_time_s = record.time_s.unwrap_or(0.0);
        tried.accuracy = record.value("accuracy").filter(|_| !failed);
        tried.loss = record.value("loss").filter(|_| !failed);
        tried.commits = summary.commits;
        (tried.staleness_mean, tried.staleness_max) = (summary.staleness.mean, summary.staleness.max);
        tried.trace_digest = summary.trace_digest.clone();
    }
    tried
}

pub(super) fn finding(
    runs: &Checked<'_>,
    number: usize,
    schedule: Schedule,
    breach: Breach,
    shrink_max: u64,
) -> Result<Finding, RunError> {
    let decisions_before = schedule.decisions.len();
    let small = shrink_checked(runs, schedule, breach, shrink_max)?;
    // To its end, as `sim` plays it; what never ends has no digest.
    let whole = match small.breach.law {
        "ends" => None,
        _ => runs.play_quietly(&small.schedule, false)?.summary,
    };
    let (trace_digest, weight_digest) =
        whole.map(|summary| (summary.trace_digest, summary.weight_digest)).unzip();
    Ok(Finding {
        number,
        strategy: None,
        breach: small.breach,
        schedule: small.schedule,
        decisions_before,
        runs: small.runs,
        trace_digest,
        weight_digest,
    })
}

/// The worst so far and the broken laws so far.
struct Collected<'a> {
    runs: &'a Checked<'a>,
    options: &'a ExploreOptions,
    has_target: bool,
    worst_time: Option<(f64, usize, Schedule)>,
    worst_accuracy: Option<(f64, usize, Schedule)>,
    findings: Vec<Finding>,
}

impl<'a> Collected<'a> {
    fn new(runs: &'a Checked<'a>, options: &'a ExploreOptions, has_target: bool) -> Self {
        Self { runs, options, has_target, worst_time: None, worst_accuracy: None, findings: Vec::new() }
    }

    /// Looks at one more run; says whether the search goes on.
    fn judge(&mut self, tried: &Tried, schedule: Schedule) -> Result<bool, RunError> {
        let Some(breach) = &tried.broken else {
            if tried.number > 0 {
                self.compare(tried, schedule);
            }
            return Ok(true);
        };
        if self.findings.iter().all(|finding| finding.breach.law != breach.law) {
            let runs = self.runs.varied(self.runs.variation_of(tried.seed, self.options.reach));
            let found = finding(&runs, tried.number, schedule, breach.clone(), self.options.shrink_max)?;
            self.findings.push(Finding { strategy: tried.strategy, ..found });
        }
        Ok(self.options.keep_going)
    }

    fn compare(&mut self, tried: &Tried, schedule: Schedule) {
        let time = if self.has_target {
            tried.time_to_target_s.unwrap_or(f64::INFINITY)
        } else {
            tried.virtual_time_s
        };
        // A run whose training failed has the least accuracy of all.
        let error =
            if self.runs.setup.plan.timing_only { None } else { Some(-tried.accuracy.unwrap_or(-1.0)) };
        let worse = |worst: &Option<(f64, usize, Schedule)>, value: f64| {
            worst.as_ref().is_none_or(|(before, ..)| value > *before)
        };
        if let Some(error) = error.filter(|error| worse(&self.worst_accuracy, *error)) {
            self.worst_accuracy = Some((error, tried.number, schedule.clone()));
        }
        if worse(&self.worst_time, time) {
            self.worst_time = Some((time, tried.number, schedule));
        }
    }
}
