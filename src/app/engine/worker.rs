//! Executes runs of a bundle on a node.
//!
//! An error here stops the whole study, unless Slurm has other nodes that do not meet it. A worker that dies is replaced instead.

use super::bundle::{self, Manifest, Run, Scenario};
use super::{lines_of, paths};
use crate::app::Context;
use anyhow::{Context as _, anyhow, ensure};
use hcddl_domain::Seeds;
use hcddl_learn::Learner;
use hcddl_plan::plan::Plan;
use hcddl_plan::release;
use hcddl_plan::scenario::file::SeedsFile;
use hcddl_plan::scenario::{self, Written};
use hcddl_sim::study::memory::Budget;
use hcddl_sim::study::queue;
use hcddl_sim::study::watch::Watch;
use std::io::Write;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

pub(crate) struct Worker<'a> {
    cx: &'a Context<'a>,
    bundle: &'a Path,
    /// Where the submitting machine's `/` is on this node.
    root: &'a Path,
    manifest: Manifest,
    memory: Budget,
    /// That of the last run, with its key.
    learner: Option<((u32, u64), Arc<dyn Learner>)>,
}

impl<'a> Worker<'a> {
    /// Refuses a bundle from another version. Commits count only if both builds know theirs.
    pub fn open(cx: &'a Context<'a>, bundle: &'a Path, root: &'a Path) -> anyhow::Result<Self> {
        let (version, commit): (String, Option<String>) = bundle::read(&bundle.join(bundle::VERSION))?;
        let commits = commit.as_deref().zip(release::commit());
        ensure!(
            version == release::VERSION && commits.is_none_or(|(theirs, ours)| theirs == ours),
            "this node has hcddl {}; install hcddl {} on every node",
            release::describe(),
            release::label(&version, commit.as_deref())
        );
        let manifest = bundle::read(&bundle.join(bundle::MANIFEST))?;
        Ok(Self { cx, bundle, root, manifest, memory: Budget::default(), learner: None })
    }

    /// Answers each line that holds a run's number with its result. Closing the socket interrupts the run.
    pub fn serve(&mut self, mut socket: UnixStream) -> anyhow::Result<()> {
        let token = self.cx.token.clone();
        for line in lines_of(socket.try_clone()?, move || token.cancel()) {
            writeln!(socket, "{}", self.run(line.parse()?)?)?;
        }
        Ok(())
    }

    /// Stores results in the bundle. A requeued job skips the runs that it has already finished.
    pub fn store(&mut self, runs: &[u64]) -> anyhow::Result<()> {
        for number in runs {
            let [result, collected] = [bundle::RESULTS, bundle::COLLECTED]
                .map(|folder| self.bundle.join(folder).join(number.to_string()));
            if self.manifest.runs.contains_key(number) && !result.exists() && !collected.exists() {
                bundle::write(&result, &self.run(*number)?)?;
            }
        }
        Ok(())
    }

    /// The result of a run, as JSON.
    fn run(&mut self, number: u64) -> anyhow::Result<String> {
        let started = Instant::now();
        let run =
            self.manifest.runs.get(&number).with_context(|| format!("there is no run {number}"))?.clone();
        let scenario = bundle::read(&self.bundle.join(&run.scenario))?;
        let (registry, mut has_other_data) = (self.cx.registry, false);
        let finished = queue::guarded(number, || {
            let (plan, learner) = self.prepare(&run, scenario).map_err(|error| error.to_string())?;
            let fingerprints = run.data_fingerprint.as_ref().zip(learner.capabilities().data);
            has_other_data = fingerprints.is_some_and(|(sent, data)| *sent != data.fingerprint().to_string());
            if has_other_data {
                return Ok(None);
            }
            let (keep, threads) = (&self.manifest.keep, self.manifest.threads);
            queue::simulate(
                queue::Run {
                    number,
                    plan,
                    learner,
                    keep,
                    trial: self.manifest.trial,
                    threads,
                    started,
                    watch: Watch::default(),
                },
                registry,
                &self.cx.token.0,
            )
        });
        ensure!(
            !has_other_data,
            "the data differ from those that the study began with; restore the original files"
        );
        let stopped = || anyhow!("run {number}: {}", registry.problem().as_deref().unwrap_or("interrupted"));
        Ok(serde_json::to_string(&finished.filter(|_| registry.problem().is_none()).ok_or_else(stopped)?)?)
    }

    fn prepare(&mut self, run: &Run, scenario: Scenario) -> anyhow::Result<(Plan, Arc<dyn Learner>)> {
        let Scenario { mut file, source, topology, schedule, defaults } = scenario;
        paths::relocate(&mut file, &self.manifest.absolute_paths, self.root);
        let mut written =
            Written { file: serde_json::from_value(file)?, source, topology, schedule, notes: Vec::new() };
        let Seeds { data, init, interleaving } = run.seeds;
        written.file.seeds =
            SeedsFile { data: Some(data), init: Some(init), interleaving: Some(interleaving) };
        let registry = self.cx.registry;
        let plan = match defaults {
            Some(defaults) => defaults.resolve(&mut written, registry)?.0,
            None => scenario::resolve(&written, registry)?,
        };
        let learner = match self.learner.take().filter(|(key, _)| *key == run.learner) {
            Some((_, learner)) => learner,
            None => written.learner(&plan, registry)?,
        };
        // Runs follow each other here, so the reservation is only a check.
        self.memory
            .reserve(&plan, learner.as_ref(), registry)
            .map_err(|error| written.source.option_error("model", error))?;
        self.learner = Some((run.learner, Arc::clone(&learner)));
        Ok((plan, learner))
    }
}
