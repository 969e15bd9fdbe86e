//! The terminal and the report say why a run ended, and that follows from its scenario and its figures.

use super::Case;
use super::scores::COUNTERS;
use crate::compat::json;
use crate::settings::effects::matches;
use anyhow::{Context as _, Result, ensure};
use hcddl::app::SimulatedRun;
use hcddl::measure::outcome::Summary;
use std::path::Path;

pub fn check(case: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    of_run(case, &run.dir, &run.summary, &hcddl::report::terminal::table(&run.summary))
}

/// The report must have been written.
pub fn of_run(case: &Case<'_>, dir: &Path, summary: &Summary, terminal: &str) -> Result<bool> {
    if !summary.reason.is_complete() {
        return Ok(false);
    }
    let plan = case.plan()?;
    let patience = plan.extension().selection.patience.zip(summary.best.as_ref());
    let possible = [
        // A peer that was away may have fewer.
        (
            "after the configured rounds",
            plan.stop.rounds <= Some(summary.commits) || plan.peers.is_some() && case.has_faults(),
        ),
        (
            "at the target",
            summary.time_to_target_s.is_some() && plan.target().is_some_and(|target| target.stop),
        ),
        ("at the limit of", plan.stop.time.is_some_and(|limit| summary.virtual_time_s >= limit.seconds())),
        ("at the privacy budget", plan.is_private()),
        (
            "early, without a new best",
            patience.is_some_and(|(count, best)| summary.commits >= best.version.0 + u64::from(count)),
        ),
    ];
    let record = &json(dir.join("summary.json"))["result"];
    let sentence = record["text"].as_str().context("no record")?;
    let is_missed = plan.target().is_some() && summary.time_to_target_s.is_none();
    ensure!(sentence.contains("was not reached") == is_missed, "{sentence}");
    for (name, value) in &summary.metrics {
        let home = if matches(COUNTERS, name) { &record["counters"] } else { &record["model"]["scores"] };
        ensure!(home.get(name) == Some(&(*value).into()), "the record has `{name}` elsewhere");
    }
    let report = std::fs::read_to_string(dir.join("report/report.html"))?;
    ensure!(report.contains(sentence), "the report lacks `{sentence}`");
    for (reader, text) in [("terminal", terminal), ("report", &report)] {
        let named = possible.iter().find(|(end, _)| text.contains(&format!("nded {end}")));
        let (end, is_true) = named.with_context(|| format!("the {reader} names no end"))?;
        ensure!(is_true, "the {reader} says that it ended {end}, after {} commits", summary.commits);
    }
    Ok(true)
}
