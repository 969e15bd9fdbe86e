//! [`hcddl::test`] for `hcddl.test`.

use crate::calls::{Outcome, Source, Stop, exception, raised, run_in_thread};
use crate::failure::Failure;
use crate::rows::registry;
use hcddl::test::{Error, Laws, Run, Sim};
use numpy::PyArray1;
use pyo3::prelude::*;
use serde::Deserialize;
use serde_json::json;
use std::sync::mpsc::channel;
use std::sync::{Arc, PoisonError};

/// A call of the builder.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Step {
    Set(String, String),
    Seed(u64),
    Inject(String),
    Fault(String),
    MessageLoss(f64),
    MaxDelay(String),
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Run,
    Seeds(Vec<u64>),
    Explore(usize),
    Replay(String),
    Laws { policy: String, workers: usize, schedules: usize },
}

/// Each result as JSON, with its weights if it has any.
type Results<W> = Vec<(String, W)>;

fn build((path, text): Source, steps: Vec<Step>) -> Sim {
    steps.into_iter().fold(text.map_or_else(|| Sim::file(path), Sim::yaml), |sim, step| match step {
        Step::Set(key, value) => sim.set(&key, value),
        Step::Seed(seed) => sim.seed(seed),
        Step::Inject(injection) => sim.inject(&injection),
        Step::Fault(event) => sim.fault(&event),
        Step::MessageLoss(probability) => sim.message_loss(probability),
        Step::MaxDelay(limit) => sim.max_delay(&limit),
    })
}

fn expecting(sim: Sim, (description, holds): (String, Py<PyAny>)) -> Sim {
    let (failure, doing) = (Failure::here(), format!("not true: {description}"));
    sim.expect(&description, move |summary| {
        let call = |py: Python<'_>| holds.call1(py, (json!(summary).to_string(),))?.is_truthy(py);
        failure.call(|| doing.clone(), call).unwrap_or(false)
    })
}

fn perform(sim: &Sim, action: Action) -> Result<Results<Vec<f32>>, Error> {
    let of_run = |Run { summary, commits, evaluations, nodes, weights, findings, participation, .. }| {
        let run = json!({"summary": summary, "commits": commits, "evaluations": evaluations, "nodes": nodes,
            "findings": findings, "participation": participation});
        (run.to_string(), weights)
    };
    let result = match action {
        Action::Run => return Ok(vec![of_run(sim.run()?)]),
        Action::Seeds(seeds) => return Ok(sim.seeds(seeds)?.into_iter().map(of_run).collect()),
        Action::Replay(schedule) => json!(sim.replay(&schedule)?),
        Action::Laws { policy, workers, schedules } => {
            json!(Laws::on(sim.clone(), &policy).workers(workers).schedules(schedules).check()?.to_string())
        }
        Action::Explore(schedules) => {
            let found = sim.explore(schedules)?;
            json!([
                found.schedules,
                found.virtual_time_s_max,
                found.accuracy_min,
                found.staleness_max,
                found.orders,
                found.arrivals,
                found.staleness_max_by_tier
            ])
        }
    };
    Ok(vec![(result.to_string(), Vec::new())])
}

/// Runs a test. `request` is the JSON of its steps and its action.
#[pyfunction]
pub fn test<'py>(
    py: Python<'py>,
    source: Source,
    request: &str,
    conditions: Vec<(String, Py<PyAny>)>,
    stop: Stop<'_>,
) -> Outcome<Results<Bound<'py, PyArray1<f32>>>> {
    let (steps, action) = serde_json::from_str(request).map_err(|error| exception(py, &error, None))?;
    hcddl::app::select_kernels(None).map_err(|error| raised(py, &error))?;
    // Not the call's own: an exception ends one run, and only Ctrl-C ends the test.
    let failure = Arc::new(Failure::default());
    let (own, (warnings, received)) = (Arc::clone(&failure), channel());
    let result = run_in_thread(py, stop, move |interrupt| {
        own.begin();
        let sim =
            conditions.into_iter().fold(build(source, steps), expecting).register(|all| *all = registry());
        perform(&sim.hosted(interrupt, Arc::new(move |text| drop(warnings.send(text.to_owned())))), action)
    })?;
    let error = match result {
        Ok(results) => {
            let results = results.into_iter().map(|(json, weights)| (json, PyArray1::from_vec(py, weights)));
            return Ok((results.collect(), received.try_iter().collect()));
        }
        Err(Error::Failed(failed)) => {
            let arguments = (failed.to_string(), failed.reasons, failed.seed, failed.schedule, failed.events);
            let error = py.import("hcddl.test")?.getattr("Failure")?.call1(arguments)?;
            error.setattr("_search", json!([failed.finding.0, failed.setup]).to_string())?;
            PyErr::from_value(error)
        }
        Err(Error::Invalid(error)) => exception(py, &error, Some(&error)),
        Err(error) => exception(py, &error, None),
    };
    let latest = failure.latest.lock().unwrap_or_else(PoisonError::into_inner).take();
    error.set_cause(py, failure.take().or(latest));
    Err(error)
}
