//! Collects results as they appear, and resubmits the runs of tasks that have left the queue without them.

mod recovery;

use super::jobs::{ERROR, Jobs};
use super::{SlurmOptions, client};
use crate::app::Context;
use crate::app::engine::{Sink, Work, bundle};
use anyhow::{Context as _, ensure};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::time::{Duration, Instant};

/// Polling slows down to these intervals as the study goes on, since the whole cluster shares the servers.
const RESULTS_INTERVAL_MAX: Duration = Duration::from_secs(2);
const QUEUE_INTERVAL_MAX: Duration = Duration::from_secs(30);
/// Long enough for a restart of slurmctld.
const OUTAGE_MAX: Duration = Duration::from_secs(300);
/// Reasons to wait that pass by themselves.
const ROUTINE: [&str; 6] = ["", "None", "Priority", "Resources", "Prolog", "BeginTime"];

/// Slurm does not answer, so its jobs are left alone.
#[derive(Debug, thiserror::Error)]
#[error("lost contact with Slurm; the jobs go on, and repeating the command attaches to them")]
struct Outage;

struct Follower<'a, 'b> {
    cx: &'a Context<'a>,
    sink: &'a mut Sink<'b>,
    jobs: Jobs,
    /// The runs without a result, and how often each was under way in a lost task.
    pending: BTreeMap<u64, u32>,
    /// The runs of lost tasks, until Slurm has accepted them again.
    lost: Vec<Vec<u64>>,
    reasons_shown: BTreeSet<String>,
    /// The runs that a worker has failed at, with its node.
    failed_on: BTreeSet<(u64, String)>,
    /// Why later arrays ask for other nodes or more memory.
    setback: Option<String>,
}

pub(in crate::app::engine) fn run(
    cx: &Context<'_>,
    options: &SlurmOptions,
    work: &Work<'_>,
    sink: &mut Sink<'_>,
) -> anyhow::Result<()> {
    let jobs = Jobs::open(options, work)?;
    let pending = work.runs.iter().map(|run| (*run, 0)).collect();
    let mut follower = Follower {
        cx,
        sink,
        jobs,
        pending,
        lost: Vec::new(),
        reasons_shown: BTreeSet::new(),
        failed_on: BTreeSet::new(),
        setback: None,
    };
    // A mistyped option of a command that attaches must not cancel the running jobs.
    follower.start(work)?;
    match follower.follow() {
        Err(error) if error.is::<Outage>() => Err(error),
        followed => followed.and(follower.finish()),
    }
}

impl Follower<'_, '_> {
    /// Submits the runs that no queued task has.
    fn start(&mut self, work: &Work<'_>) -> anyhow::Result<()> {
        if !self.jobs.tasks.is_empty() {
            let queue = client::queue()?;
            self.jobs.tasks.retain(|task| queue.contains_key(&(task.job, task.index)));
        }
        if !self.jobs.tasks.is_empty() {
            let ids = self.jobs.ids().join(", ");
            self.cx.step(
                "slurm",
                &format!("attached to job {ids}, which keeps the options it was submitted with"),
            );
        }
        self.collect()?;
        let queued: BTreeSet<u64> = self.jobs.tasks.iter().flat_map(|task| task.runs.clone()).collect();
        let mut runs = work.runs.clone();
        runs.retain(|run| self.pending.contains_key(run) && !queued.contains(run));
        if runs.is_empty() || self.cx.token.is_cancelled() {
            return Ok(());
        }
        let free = match work.parallel {
            0 => usize::MAX,
            parallel => parallel.saturating_sub(self.jobs.tasks.len()).max(1),
        };
        let count = runs.len().min(free).min(self.jobs.array_size_max);
        // Neighbouring runs take about equally long, so dealing them out in turn balances the tasks.
        let lists: Vec<Vec<u64>> =
            (0..count).map(|first| runs[first..].iter().copied().step_by(count).collect()).collect();
        let job = self.jobs.submit(&lists).with_context(|| {
            format!(
                "Slurm refused an array of size {count} (--threads limits the size, --sbatch sets options)"
            )
        })?;
        self.cx.step("slurm", &format!("submitted job {job}, an array of size {count}"));
        Ok(())
    }

    fn follow(&mut self) -> anyhow::Result<()> {
        let started = Instant::now();
        let (mut asked, mut failing_since) = (started, None);
        while !self.pending.is_empty() && !self.cx.token.is_cancelled() {
            std::thread::sleep(
                (started.elapsed() / 200).clamp(Duration::from_millis(50), RESULTS_INTERVAL_MAX),
            );
            let errors = self.collect()?;
            self.move_failed(&errors)?;
            if asked.elapsed() < (started.elapsed() / 10).clamp(Duration::from_secs(1), QUEUE_INTERVAL_MAX) {
                continue;
            }
            let contact = match client::queue() {
                Ok(queue) => {
                    self.reconcile(&queue)?;
                    self.resubmit()
                }
                Err(error) => Err(error),
            };
            asked = Instant::now();
            match (contact, failing_since) {
                (Ok(()), _) => failing_since = None,
                (Err(error), _) if self.setback.is_some() && !client::is_transient(&error) => {
                    anyhow::bail!(
                        "{}\nSlurm refuses to run it again: {error}",
                        self.setback.take().unwrap_or_default()
                    )
                }
                (Err(error), None) => {
                    self.cx.warn(&format!("{error}; trying again for {} s", OUTAGE_MAX.as_secs()));
                    failing_since = Some(asked);
                }
                (Err(error), Some(since)) => ensure!(since.elapsed() < OUTAGE_MAX, error.context(Outage)),
            }
        }
        Ok(())
    }

    /// Hands over new results. Returns the tasks that have reported an error, with their nodes.
    fn collect(&mut self) -> anyhow::Result<BTreeMap<String, String>> {
        let (results, mut failed) = (self.jobs.bundle.join(bundle::RESULTS), BTreeMap::new());
        for entry in fs::read_dir(&results).with_context(|| format!("cannot read `{}`", results.display()))? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            if let Ok(run) = name.parse::<u64>() {
                if self.pending.contains_key(&run) {
                    (self.sink)(bundle::read(&results.join(&name))?)?;
                    self.pending.remove(&run);
                }
                fs::rename(results.join(&name), self.jobs.bundle.join(bundle::COLLECTED).join(&name))?;
            } else if let Some(task) = name.strip_suffix(ERROR)
                && self.jobs.tasks.iter().any(|known| known.name() == task)
            {
                failed.insert(task.to_owned(), fs::read_to_string(results.join(&name))?.trim().to_owned());
            }
        }
        Ok(failed)
    }

    fn reconcile(&mut self, queue: &BTreeMap<(u64, usize), String>) -> anyhow::Result<()> {
        let (mut ended, ids) = (Vec::new(), self.jobs.ids());
        for mut task in std::mem::take(&mut self.jobs.tasks) {
            let reason = queue.get(&(task.job, task.index));
            if let Some(reason) = reason
                && !ROUTINE.contains(&reason.as_str())
                && self.reasons_shown.insert(reason.clone())
            {
                self.cx.note("slurm", &format!("task {}: {reason}", task.name()));
            }
            // Its last result may take a while to show on a network file system, so it must be missing twice.
            if task.is_missing && reason.is_none() {
                ended.push(task);
            } else {
                task.is_missing = reason.is_none();
                self.jobs.tasks.push(task);
            }
        }
        ended.retain(|task| task.runs.iter().any(|run| self.pending.contains_key(run)));
        let accounts = if ended.is_empty() { BTreeMap::new() } else { client::accounts(&ids) };
        ended
            .into_iter()
            .try_for_each(|task| self.recover(&accounts.get(&task.name()).cloned().unwrap_or_default(), task))
    }

    fn resubmit(&mut self) -> anyhow::Result<()> {
        let count = self.lost.len().min(self.jobs.array_size_max);
        if count > 0 {
            let job = self.jobs.submit(&self.lost[..count])?;
            self.lost.drain(..count);
            self.cx.step("slurm", &format!("resubmitted lost runs as job {job}, an array of size {count}"));
        }
        Ok(())
    }

    /// Cancels unfinished jobs. If that fails, their record stays for the next command.
    fn finish(&mut self) -> anyhow::Result<()> {
        if !self.pending.is_empty() {
            let ids = self.jobs.ids();
            let cancelled = client::cancel(&ids);
            self.collect()?;
            if let Err(error) = cancelled {
                self.cx.warn(&format!("{error}; cancel the jobs with `scancel {}`", ids.join(" ")));
                return Ok(());
            }
        }
        self.jobs.clean_up();
        Ok(())
    }
}
