//! Deploys the runs of a study in turn. Each is an ordinary deployment, so hosts cache the program and the data between them.

mod emulation;
mod result;

pub use emulation::{check, emulate};

use super::{Sink, Work};
use crate::app::deploy::programs::python;
use crate::app::deploy::{self, Connection, Hosts, InventoryOptions, Programs, RunOptions, StartOptions};
use crate::app::{Context, Ending, Event, Scenario, Usage, session};
use anyhow::Context as _;
use hcddl_domain::Stream;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

/// The devices of a study.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "FromPython")]
#[non_exhaustive]
pub struct DeviceOptions {
    /// An inventory, or this machine.
    pub hosts: Hosts,
    /// The executables that the hosts run.
    pub programs: Programs,
    /// How the hosts are contacted.
    pub connection: Connection,
}

#[derive(Deserialize)]
struct FromPython {
    inventory: Option<PathBuf>,
    python: Option<String>,
    requirements: Option<PathBuf>,
}

impl TryFrom<FromPython> for DeviceOptions {
    type Error = std::io::Error;

    fn try_from(given: FromPython) -> Result<Self, Self::Error> {
        let mut programs = Programs::current()?;
        programs.python.interpreter = given.python;
        programs.python.requirements = given.requirements.map(std::path::absolute).transpose()?;
        Ok(Self::new(
            given.inventory.map_or(Hosts::Local, |path| Hosts::Inventory(InventoryOptions::new(path))),
            programs,
        ))
    }
}

impl DeviceOptions {
    /// Sets the required options; the others have their defaults.
    #[must_use]
    pub fn new(hosts: Hosts, programs: Programs) -> Self {
        Self { hosts, programs, connection: Connection::default() }
    }

    pub(in crate::app) fn host_names(&self) -> anyhow::Result<Vec<String>> {
        Ok(self.hosts.pool()?.hosts.into_iter().map(|host| host.name).collect())
    }
}

/// A run's turn. All settings run with one seed before the next, in a random order and then in its reverse, so that a drift
/// of the devices, such as their temperature, favours none.
fn turn(run: u64, runs_of_setting: u64) -> (u64, u64) {
    let pass = run % runs_of_setting;
    let place = Stream::new(0, "turn", pass / 2, run / runs_of_setting).word();
    (pass, if pass.is_multiple_of(2) { place } else { !place })
}

pub(super) fn run(
    cx: &Context<'_>,
    options: &DeviceOptions,
    mut work: Work<'_>,
    sink: &mut Sink<'_>,
) -> anyhow::Result<()> {
    let study = work.study;
    work.runs.sort_by_key(|run| turn(*run, study.runs_of_setting()));
    let inner = without_repeats(cx, &study.warnings);
    let mut has_python = false;
    for run in (0..study.runs).step_by(study.runs_of_setting() as usize) {
        has_python = has_python || !python::modules(&session::of_study_run(study, run, &inner)?)?.is_empty();
    }
    for (index, run) in work.runs.iter().copied().enumerate() {
        let session = session::of_study_run(study, run, &inner)?;
        emulation::announce(&inner, &session);
        let dir = work.dir.join(hcddl_sim::study::dir::DEPLOYMENTS).join(run.to_string());
        discard(&inner, options, &dir)?;
        let levels = study.levels(&study.cell(run));
        if !cx.wants_progress() {
            cx.step("deploying", &format!("{} of {}: run {run} ({levels})", index + 1, work.runs.len()));
        }
        let mut programs = options.programs.clone();
        // These options are then meant for the study's other methods.
        if has_python && python::modules(&session)?.is_empty() {
            programs.python = deploy::PythonOptions::default();
        }
        let start = StartOptions {
            connection: options.connection.clone(),
            out: Some(dir),
            ..StartOptions::new(Scenario::text(session.effective()?), options.hosts.clone(), programs)
        };
        let deployed = deploy::start(&inner, &start);
        if cx.token.is_cancelled() {
            break;
        }
        let deployed = deployed.map_err(|error| error.0).with_context(|| {
            format!("the study stops at run {run} ({levels}), and continues when it is repeated")
        })?;
        sink(result::read(run, &session.plan, deployed)?)?;
    }
    Ok(())
}

/// An interrupted run starts again, since the time of a resumed one cannot be compared. Its nodes may still be running.
fn discard(cx: &Context<'_>, options: &DeviceOptions, dir: &Path) -> anyhow::Result<()> {
    if !dir.exists() {
        return Ok(());
    }
    let run = RunOptions { connection: options.connection.clone(), ..RunOptions::new(dir) };
    if deploy::known::read(dir).is_ok_and(|record| !record.cleaned)
        && deploy::clean(cx, &run, false)?.ending != Ending::Done
    {
        return Err(Usage(format!(
            "the nodes of `{}` could not be stopped; repeat the command when all hosts answer",
            dir.display()
        ))
        .into());
    }
    std::fs::remove_dir_all(dir).with_context(|| format!("cannot remove `{}`", dir.display()))
}

/// Passes on each warning and note once, and nothing of a single run's progress.
fn without_repeats<'a>(cx: &Context<'a>, known: &[String]) -> Context<'a> {
    let said = Mutex::new(BTreeSet::from_iter(known.iter().cloned()));
    let observer = cx.observer.clone();
    cx.clone().with_observer(Arc::new(move |event: Event<'_>| {
        let is_news = match event {
            Event::Warning(text) | Event::Note { text, .. } => {
                said.lock().is_ok_and(|mut said| said.insert(text.to_owned()))
            }
            Event::Problem(_) | Event::Cancellable => true,
            _ => false,
        };
        if let Some(observer) = observer.as_ref().filter(|_| is_news) {
            observer.on(event);
        }
    }))
}
