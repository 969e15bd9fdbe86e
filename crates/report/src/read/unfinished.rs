//! Reads a run that has no final results, because it is in progress or was killed.

use super::commits::Commits;
use super::csv::{Csv, Extent};
use super::run::{Measured, Run};
use super::state::{self, State};
use super::timeline::Timeline;
use hcddl_domain::error::UserError;
use hcddl_plan::measure::outcome::{Staleness, Summary};
use hcddl_plan::scenario::Source;
use hcddl_protocol::node::Reason;
use hcddl_runtime::record::live::{self, Status};
use hcddl_runtime::record::rundir::file;
use hcddl_runtime::record::table::FIXED;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;

const NEXT_STEP: &str = "the run has recorded nothing yet; wait for it, or start it again";

/// Why a run has no final results.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unfinished {
    Running,
    Killed,
    Detached,
    /// It ended on an error, or its release recorded no status.
    Incomplete,
}

impl Unfinished {
    /// Returns `None` if `summary.json` is current. A resumed run still has that of its interruption.
    ///
    /// # Errors
    /// The status is from a newer release.
    pub fn of(dir: &Path) -> Result<Option<Self>, UserError> {
        Ok(match State::of(state::writer(&dir.join(live::FOLDER))?.1, None) {
            State::Running => Some(Self::Running),
            State::Killed => Some(Self::Killed),
            _ if dir.join(file::SUMMARY).is_file() => None,
            State::Detached => Some(Self::Detached),
            _ => Some(Self::Incomplete),
        })
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Killed => "killed",
            Self::Detached => "detached",
            Self::Incomplete => "incomplete",
        }
    }
}

impl Run {
    /// The name of its [`Unfinished`] state. `Reason` is a closed enum, so such a run is a stalled one without a digest.
    #[doc(hidden)]
    #[must_use]
    pub fn unfinished(&self) -> Option<&str> {
        self.summary.reason.problem().filter(|_| self.summary.trace_digest.is_empty())
    }
}

pub(super) fn read(dir: &Path, state: Unfinished) -> Result<Run, UserError> {
    // A deployment's commits and traces are on its hosts; any that are here are from an earlier fetch.
    let deployed = dir.join("deployment.json").is_file();
    let local = |name: &str| Some(dir.join(name)).filter(|path| !deployed && path.is_file());
    let commits = local(file::COMMITS).map(|path| Commits::read_up_to(&path, Extent::WholeLines, NEXT_STEP));
    let metrics = metrics(dir)?;
    Ok(Run {
        dir: dir.to_owned(),
        summary: summarise(dir, state, &metrics)?,
        metrics,
        commits: commits.transpose()?.unwrap_or_default(),
        timeline: local(file::TIMELINE).map(|path| Timeline::read(&path)).transpose()?,
        episode: Csv::default(),
        inversions: Vec::new(),
        plan: super::text(&dir.join(file::PLAN), NEXT_STEP)?,
        repeat: Value::Null,
        deployed,
        measured: Measured::default(),
        graph: None,
        maps: None,
    })
}

/// The latest metrics, time, commits, client fits and energy. `bytes_up` counts both directions, and the rest is zero.
///
/// # Errors
/// A file is missing or damaged.
pub fn summary(dir: &Path, state: Unfinished) -> Result<Summary, UserError> {
    summarise(dir, state, &metrics(dir)?)
}

fn metrics(dir: &Path) -> Result<Csv, UserError> {
    let next_step =
        if dir.join("deployment.json").is_file() { "get it with `hcddl deploy fetch`" } else { NEXT_STEP };
    Csv::read_up_to(&live::metrics_path(dir), Extent::WholeLines, next_step)
}

fn summarise(dir: &Path, state: Unfinished, table: &Csv) -> Result<Summary, UserError> {
    // An empty file is a run that has only just started.
    if !table.header.is_empty() {
        FIXED.iter().try_for_each(|name| table.column(name).map(drop))?;
    }
    let mut metrics = BTreeMap::new();
    for (column, name) in table.header.iter().enumerate().filter(|_| !table.is_empty()) {
        metrics.extend(table.number(table.len() - 1, column)?.map(|value| (name.clone(), value)));
    }
    let [version, time_s, updates, bytes, energy_j] = FIXED.map(|name| metrics.remove(name).unwrap_or(0.0));
    // Either the status or the last evaluation may be the newer one.
    let status = Status::read(&dir.join(live::FOLDER))?.unwrap_or_default();
    Ok(Summary {
        name: if status.name.is_empty() { name(dir)? } else { status.name },
        reason: Reason::Stalled(state.name().to_owned()),
        accuracy: metrics.get("accuracy").copied(),
        loss: metrics.get("loss").copied(),
        metrics,
        virtual_time_s: status.time_s.max(time_s),
        commits: status.commits.max(version as u64),
        client_fits: status.updates.max(updates as u64),
        bytes_up: status.bytes.max(bytes as u64),
        energy_j: status.energy_j.unwrap_or(0.0).max(energy_j),
        time_to_target_s: None,
        wall_time_s: 0.0,
        gradient_steps: 0,
        events: 0,
        staleness: Staleness::default(),
        bytes_down: 0,
        bytes_by_tier: BTreeMap::new(),
        messages: 0,
        dropped_updates: BTreeMap::new(),
        lost_updates: 0,
        time_split: BTreeMap::new(),
        energy_marginal_j: 0.0,
        energy_by_host_j: BTreeMap::new(),
        trace_digest: String::new(),
        weight_digest: String::new(),
        seeds: [0; 3],
        best: None,
        kernels: String::new(),
        privacy: BTreeMap::new(),
        evaluation: None,
    })
}

fn name(dir: &Path) -> Result<String, UserError> {
    let path = dir.join(file::PLAN);
    let (_, plan) = Source::read(&path.display().to_string(), &super::text(&path, NEXT_STEP)?)?;
    Ok(plan["name"].as_str().unwrap_or("run").to_owned())
}
