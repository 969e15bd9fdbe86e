//! Decides what becomes of the runs of a task that has ended without them.

use super::Follower;
use crate::app::engine::slurm::client::Account;
use crate::app::engine::slurm::jobs::Task;
use crate::app::engine::{RETRIES, tail};
use anyhow::ensure;
use hcddl_sim::study::entry::Entry;
use std::collections::BTreeMap;

impl Follower<'_, '_> {
    /// Gives other nodes the runs of workers that have reported an error. One that recurs there is the study's own.
    pub(super) fn move_failed(&mut self, nodes: &BTreeMap<String, String>) -> anyhow::Result<()> {
        for (name, node) in nodes {
            let Some(at) = self.jobs.tasks.iter().position(|task| task.name() == *name) else { continue };
            let (mut runs, log) = (self.jobs.tasks[at].runs.clone(), self.jobs.log(name));
            runs.retain(|run| self.pending.contains_key(run));
            if let Some(&run) = runs.first() {
                let report =
                    format!("Slurm task {name} failed; `{}` ends with:\n{}", log.display(), tail(&log));
                ensure!(!node.is_empty() && self.failed_on.insert((run, node.clone())), report);
                self.exclude(node, report)?;
                self.lost.push(runs);
            }
            self.jobs.tasks.remove(at);
        }
        Ok(())
    }

    fn exclude(&mut self, node: &str, report: String) -> anyhow::Result<()> {
        if self.jobs.excluded.insert(node.to_owned()) {
            ensure!(self.jobs.excluded.len() <= RETRIES as usize, report);
            self.cx.warn(&format!("avoiding the node {node}: {report}"));
            self.setback = Some(report);
        }
        Ok(())
    }

    /// Takes back the unfinished runs of a task that was killed. Only the run that was under way uses up a retry.
    pub(super) fn recover(
        &mut self,
        Account { state, node }: &Account,
        mut task: Task,
    ) -> anyhow::Result<()> {
        let (name, given) = (task.name(), task.runs.len());
        task.runs.retain(|run| self.pending.contains_key(run));
        let Some(&run) = task.runs.first() else { return Ok(()) };
        let log = self.jobs.log(&name);
        let unshared = format!(
            "Slurm task {name} ended without writing `{}`; choose an --out that all nodes share",
            log.display()
        );
        let losses = self.pending[&run] + u32::from(state != "PREEMPTED");
        self.pending.insert(run, losses);
        let verdict = match (state.as_str(), task.megabytes) {
            ("TIMEOUT", _) if task.runs.len() == given => {
                Some("reached its time limit; raise --sbatch=--time".to_owned())
            }
            ("OUT_OF_MEMORY", Some(had)) if losses <= RETRIES => {
                self.jobs.megabytes = self.jobs.megabytes.map(|now| now.max(2 * had));
                self.setback = Some(format!("Slurm task {name} needed more than {had} MB"));
                None
            }
            ("OUT_OF_MEMORY", _) => Some("ran out of memory; raise --sbatch=--mem".to_owned()),
            ("FAILED", _) if !log.exists() && losses <= RETRIES => {
                self.exclude(node, unshared.clone()).map(|()| None)?
            }
            ("", _) => (losses > RETRIES)
                .then(|| format!("was killed {losses} times, perhaps at a time or memory limit")),
            _ => (losses > RETRIES).then(|| format!("was lost {losses} times, last as {state} on {node}")),
        };
        if let Some(why) = verdict {
            ensure!(log.exists(), unshared);
            (self.sink)(Entry::failed(run, format!("its task {why}; see `{}`", log.display())))?;
            self.pending.remove(&task.runs.remove(0));
        } else if !state.is_empty() {
            self.cx.note("slurm", &format!("task {name}: {state} on {node}"));
        }
        self.lost.extend(Some(task.runs).filter(|runs| !runs.is_empty()));
        Ok(())
    }
}
