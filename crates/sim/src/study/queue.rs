//! Runs side by side: threads take run after run, each of which computes on its thread alone.

use super::design::{Cell, Study, predictions};
use super::entry::Entry;
use super::file::Keep;
use super::forks::Fork;
use super::learners::Learners;
use super::live::LiveRun;
use super::trial::Trial;
use super::watch::Watch;
use crate::sim;
use hcddl_learn::Learner;
use hcddl_plan::measure::outcome::{RunnerKind, SimOptions};
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::Written;
use serde_json::json;
use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Instant;

/// Runs these numbers of a study and tells of each as it ends, in the caller's thread. When `interrupt` is raised, or
/// telling fails, what is under way is given up.
///
/// # Errors
/// What `tell` returns.
pub fn run<E>(
    study: &Study<'_>,
    numbers: Vec<u64>,
    threads: usize,
    interrupt: &Arc<AtomicBool>,
    mut tell: impl FnMut(super::outcome::Finished) -> Result<(), E>,
) -> Result<(), E> {
    entries(study, numbers, threads, interrupt, |entry| tell(entry.finished))
}

/// As [`run`].
#[doc(hidden)]
pub fn entries<E>(
    study: &Study<'_>,
    mut numbers: Vec<u64>,
    threads: usize,
    interrupt: &Arc<AtomicBool>,
    mut tell: impl FnMut(Entry) -> Result<(), E>,
) -> Result<(), E> {
    let threads = match threads {
        0 => std::thread::available_parallelism().map_or(1, usize::from),
        threads => threads,
    };
    // Runs that share a learner follow each other, so that few learners are in memory.
    let key = |number: &u64| study.learner_key(&study.cell(*number));
    numbers.sort_by_cached_key(|number| (key(number), *number));
    let learners = Learners::new(numbers.iter().map(key), threads);
    let next = AtomicUsize::new(0);
    let (send, receive) = mpsc::channel();
    // A subscriber of this thread alone, such as Python's, hears the other threads too.
    let subscriber =
        hcddl_protocol::node::trace::is_on().then(|| tracing::dispatcher::get_default(Clone::clone));
    let here = |number: u64| {
        let _subscriber = subscriber.as_ref().map(tracing::dispatcher::set_default);
        let _span =
            subscriber.as_ref().map(|_| tracing::error_span!(target: "hcddl::run", "run", number).entered());
        guarded(number, || attempt(study, number, &study.cell(number), &learners, interrupt))
    };
    let threads = threads.min(numbers.len());
    // Before the threads, whose locks a copy would inherit.
    let mut forks = forks(study, if subscriber.is_some() { 1 } else { threads }, &|number| {
        learners.release_before(key(&number));
        here(number)
    });
    std::thread::scope(|scope| {
        for _ in 0..threads {
            let mut fork = forks.pop();
            let (send, next, numbers, learners) = (send.clone(), &next, &numbers, &learners);
            scope.spawn(move || {
                study.registry().host.as_ref().inspect(|host| host.thread_begins());
                while !interrupt.load(Ordering::SeqCst) {
                    let Some(number) = numbers.get(next.fetch_add(1, Ordering::SeqCst)) else { break };
                    let finished =
                        fork.as_mut().and_then(|fork| fork.run(*number, interrupt)).or_else(|| {
                            fork = None;
                            (!interrupt.load(Ordering::SeqCst)).then(|| here(*number))?
                        });
                    learners.release(key(number));
                    if let Some(finished) = finished {
                        let _ = send.send(finished);
                    }
                }
            });
        }
        drop(send);
        for finished in receive {
            if let Err(error) = tell(finished) {
                interrupt.store(true, Ordering::SeqCst);
                return Err(error);
            }
        }
        Ok(())
    })
}

/// One copy of this process for each thread, if the host gains by that and each can hold its own data.
fn forks(study: &Study<'_>, threads: usize, run: &(dyn Fn(u64) -> Option<Entry> + Sync)) -> Vec<Fork> {
    let fits = || {
        hcddl_learn::memory::ensure(study.memory_bytes().saturating_mul(threads as u64), "parallel runs")
            .is_ok()
    };
    let Some(host) = study.registry().host.as_deref().filter(|_| threads > 1 && fits()) else {
        return Vec::new();
    };
    let mut scenarios = BTreeSet::new();
    for number in (0..study.runs).step_by(study.runs_of_combination() as usize) {
        let Ok(Written { file, .. }) = study.scenario(&study.cell(number)) else { continue };
        let components = json!({"tiers": file.tiers, "peers": file.peers, "evaluation": file.evaluation, "model": file.model, "learner": file.learner});
        scenarios.insert(components.to_string());
    }
    let scenarios = Vec::from_iter(scenarios);
    (0..threads).map_while(|_| Fork::start(host, &scenarios, run)).collect()
}

/// One run, whatever happens in it; `None` when it was interrupted.
#[doc(hidden)]
pub fn guarded(number: u64, attempt: impl FnOnce() -> Result<Option<Entry>, String>) -> Option<Entry> {
    match std::panic::catch_unwind(AssertUnwindSafe(attempt)) {
        Ok(Ok(finished)) => finished,
        Ok(Err(why)) => Some(Entry::failed(number, why)),
        Err(panic) => {
            let text = panic.downcast_ref::<String>().map(String::as_str);
            let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no message");
            Some(Entry::failed(number, format!("a bug in hcddl: {text}")))
        }
    }
}

fn attempt(
    study: &Study<'_>,
    number: u64,
    cell: &Cell<'_>,
    learners: &Learners,
    interrupt: &Arc<AtomicBool>,
) -> Result<Option<Entry>, String> {
    let started = Instant::now();
    let written = study.scenario(cell).map_err(|error| error.to_string())?;
    let plan = study.plan_of(cell, &written).map_err(|error| error.to_string())?;
    let learner = learners.get(study, cell, &written, &plan).map_err(|error| error.to_string())?;
    let reservation = learners.memory.reserve(&plan, learner.as_ref(), study.registry());
    let _reservation =
        reservation.map_err(|error| written.source.option_error("model", error).to_string())?;
    let mut watch = Watch::default();
    watch.live = LiveRun::new(study, number);
    // With one thread the event loop computes each job itself when its result is due.
    let run =
        Run { number, plan, learner, keep: &study.keep, trial: study.trial(), threads: 1, started, watch };
    simulate(run, study.registry(), interrupt)
}

/// A run that is ready to start, here or on a node of a cluster.
#[doc(hidden)]
pub struct Run<'a> {
    pub number: u64,
    pub plan: Plan,
    pub learner: Arc<dyn Learner>,
    pub keep: &'a [Keep],
    pub trial: Option<Trial>,
    pub threads: usize,
    /// The wall time includes loading the data.
    pub started: Instant,
    pub watch: Watch,
}

/// Simulates a run; `None` when it was interrupted.
#[doc(hidden)]
pub fn simulate(
    run: Run<'_>,
    registry: &Registry,
    interrupt: &Arc<AtomicBool>,
) -> Result<Option<Entry>, String> {
    let Run { number, plan, learner, keep, trial, threads, started, mut watch } = run;
    let options = SimOptions { threads, runner: RunnerKind::Direct, ..SimOptions::default() };
    let ran = match trial {
        Some(trial) => trial.run(&plan, registry, Arc::clone(&learner), &options, &mut watch, interrupt)?,
        None => sim::record(
            &plan,
            registry,
            Arc::clone(&learner),
            &options,
            &mut watch,
            Arc::clone(interrupt),
            None,
        )
        .map_err(|error| error.to_string())?,
    };
    if registry.problem().is_some() {
        // Mended, it is made again when the study is continued.
        return Ok(None);
    }
    let model = ran.model.values().filter(|_| keep.contains(&Keep::Predictions));
    Ok(watch.finish(number, &plan, ran.record).map(|mut entry| {
        entry.finished.predictions = model.map(|model| predictions(&learner, model));
        entry.finished.wall_time_s = started.elapsed().as_secs_f64();
        entry
    }))
}
