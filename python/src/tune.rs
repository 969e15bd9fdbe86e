//! [`hcddl::app::tune()`] as a Python function.

use crate::calls::{Outcome, Source, Stop, call, scenario};
use hcddl::app;
use pyo3::prelude::*;
use std::path::PathBuf;

#[derive(FromPyObject)]
#[pyo3(from_item_all)]
pub struct Arguments {
    minimize: String,
    budget: String,
    only: Vec<String>,
    space: Option<PathBuf>,
    candidates: usize,
    hold: Option<u32>,
    allow_unused_sites: bool,
    sets: Vec<String>,
    seed: u64,
    threads: usize,
    engine: String,
    out: PathBuf,
    progress: bool,
}

/// Tunes a scenario, and returns the path of the best one and a summary.
#[pyfunction]
pub fn tune(
    py: Python<'_>,
    source: Source,
    given: Arguments,
    stop: Stop<'_>,
) -> Outcome<(Option<PathBuf>, String)> {
    call(py, stop, given.progress, move |cx| {
        let mut options = app::TuneOptions::new(scenario(source));
        options.minimize = given.minimize.parse()?;
        options.budget = given.budget.parse()?;
        options.only = given.only;
        options.space = given.space;
        options.candidates = given.candidates;
        options.hold = given.hold;
        options.allow_unused_sites = given.allow_unused_sites;
        options.sets = given.sets;
        options.seed = given.seed;
        options.threads = given.threads;
        options.engine = app::Engine::from_json(&given.engine)?;
        options.out = Some(given.out);
        app::tune(cx, &options).map(|tuned| (tuned.best, tuned.summary))
    })
}
