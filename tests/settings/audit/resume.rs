//! A run that is interrupted at a random event, and resumed, writes what an uninterrupted one does.

use super::{Case, outputs};
use crate::compat::json;
use anyhow::{Context as _, Result, ensure};
use hcddl::app::{self, CancelToken, Context, SimulateOptions, SimulatedRun};
use hcddl::domain::Stream;
use hcddl::node::Reason;
use hcddl::{Host, Registry};
use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// A host is asked for its problem after every event, which an observer is not.
struct CancelAfter(AtomicU64, CancelToken);

impl Host for CancelAfter {
    fn thread_begins(&self) {}

    fn problem(&self) -> Option<String> {
        if self.0.fetch_sub(1, Ordering::Relaxed) == 0 {
            self.1.cancel();
        }
        None
    }
}

pub fn check(case: &Case<'_>, whole: &SimulatedRun) -> Result<bool> {
    let (event, token) =
        (Stream::new(case.seed, "interrupt", 0, 0).below(whole.summary.events), CancelToken::default());
    let registry =
        Registry { host: Some(Arc::new(CancelAfter(event.into(), token.clone()))), ..Registry::default() };
    let half = case.simulate(&Context::new(&registry).with_cancel_token(token), "resumed")?;
    if half.summary.reason != Reason::Interrupted {
        return Ok(false);
    }
    outputs::read_back(case, &half.dir).context("the interrupted run")?;
    super::logs::while_rotated(case, || {
        app::simulate(&Context::new(&Registry::default()), &SimulateOptions::resume(&half.dir))
    })??;
    let [expected, found] = [whole, &half].map(|run| json(run.dir.join("summary.json")));
    for (key, value) in expected.as_object().unwrap().iter().filter(|(key, _)| *key != "wall_time_s") {
        ensure!(found[key] == *value, "after event {event}, {key} is {} instead of {value}", found[key]);
    }
    for file in ["metrics.csv", "commits.csv", "model.safetensors", "best.safetensors"] {
        let [expected, found] = [whole, &half].map(|run| fs::read(run.dir.join(file)).ok());
        ensure!(found == expected, "after event {event}, {file} differs");
    }
    Ok(true)
}
