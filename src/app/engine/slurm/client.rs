//! Calls `scontrol`, `sbatch`, `squeue`, `sacct` and `scancel`.

use crate::app::Usage;
use anyhow::{Context as _, ensure};
use std::collections::BTreeMap;
use std::os::unix::process::CommandExt;
use std::process::Command;

/// The cluster's settings.
pub(super) struct Config(String);

impl Config {
    pub fn read() -> anyhow::Result<Self> {
        call("scontrol", &["show", "config"]).context("cannot use Slurm").map(Self)
    }

    fn get(&self, name: &str) -> &str {
        let mut settings = self.0.lines().filter_map(|line| line.split_once('='));
        settings.find(|(key, _)| key.trim() == name).map_or("", |(_, value)| value.trim())
    }

    /// The number of tasks that one job array may have.
    pub fn array_size_max(&self) -> anyhow::Result<usize> {
        let of_scheduler =
            self.get("SchedulerParameters").split(',').filter_map(|one| one.strip_prefix("max_array_tasks="));
        let limit = of_scheduler
            .chain([self.get("MaxArraySize")])
            .filter_map(|limit| limit.parse().ok())
            .min()
            .filter(|limit| *limit > 0);
        limit.context(
            "this Slurm allows no job arrays (MaxArraySize); run `hcddl study --shard` in ordinary jobs",
        )
    }

    /// What a task gets without a request; 0 for no fixed amount. `None` if memory is not scheduled: nodes then often declare none.
    pub fn default_megabytes(&self, cpus: u64) -> Option<u64> {
        let [per_cpu, per_node] =
            ["DefMemPerCPU", "DefMemPerNode"].map(|key| self.get(key).parse::<u64>().unwrap_or(0));
        self.get("SelectTypeParameters").contains("MEMORY").then(|| per_node.max(per_cpu * cpus))
    }
}

/// Submits a script that no other job has, and returns the job's id.
pub(super) fn submit(options: &[&str], script: &str) -> anyhow::Result<u64> {
    let output = match call("sbatch", &[&["--parsable"], options, &[script]].concat()) {
        // A busy controller may have queued the job without answering.
        Err(error) if error.to_string().contains("timed out") => return find(script).ok_or(error),
        output => output?,
    };
    // Sites add banners, and federations the cluster's name.
    let id = output.lines().rev().find_map(|line| line.split(';').next()?.trim().parse().ok());
    id.with_context(|| format!("sbatch printed no job id: `{}`", output.trim()))
}

fn find(script: &str) -> Option<u64> {
    [0, 2, 8, 20].into_iter().find_map(|pause| {
        std::thread::sleep(std::time::Duration::from_secs(pause));
        let jobs =
            call("squeue", &["--all", "--states=all", "--noheader", "--format=%F %o", &own_jobs()]).ok()?;
        jobs.lines().find_map(|line| line.trim().strip_suffix(script)?.trim().parse().ok())
    })
}

/// How a task ended. Both are empty if that is not known.
#[derive(Clone, Default)]
pub(super) struct Account {
    /// Such as `TIMEOUT`.
    pub state: String,
    pub node: String,
}

/// The tasks of these arrays by name; none if the cluster keeps no accounts.
pub(super) fn accounts(jobs: &[String]) -> BTreeMap<String, Account> {
    let jobs = format!("--jobs={}", jobs.join(","));
    let output = call(
        "sacct",
        &["--allocations", "--noheader", "--parsable2", "--format=JobID,State,NodeList", &jobs],
    );
    let task = |line: &str| {
        let mut fields = line.trim().split('|').map(str::to_owned);
        Some((fields.next()?, Account { state: fields.next()?, node: fields.next()? }))
    };
    output.unwrap_or_default().lines().filter_map(task).collect()
}

/// The user's unfinished array tasks by job id and index, with Slurm's reason for their state.
pub(super) fn queue() -> anyhow::Result<BTreeMap<(u64, usize), String>> {
    // Asking for job ids would fail once Slurm has forgotten them.
    let output = call("squeue", &["--all", "--array", "--noheader", "--format=%F %K %r", &own_jobs()])?;
    let task = |line: &str| {
        let mut fields = line.trim().splitn(3, ' ');
        let key = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
        Some((key, fields.next().unwrap_or_default().to_owned()))
    };
    Ok(output.lines().filter_map(task).collect())
}

pub(super) fn cancel(jobs: &[String]) -> anyhow::Result<()> {
    if !jobs.is_empty() {
        let arguments: Vec<&str> =
            std::iter::once("--quiet").chain(jobs.iter().map(String::as_str)).collect();
        call("scancel", &arguments)?;
    }
    Ok(())
}

/// Whether the controller could not be reached or has too many jobs, as opposed to refusing what a job asks for.
pub(super) fn is_transient(error: &anyhow::Error) -> bool {
    let text = error.to_string();
    ["squeue failed", "timed out", "Unable to contact", "temporarily", "MaxSubmit"]
        .iter()
        .any(|sign| text.contains(sign))
}

fn own_jobs() -> String {
    format!("--user={}", rustix::process::getuid().as_raw())
}

fn call(program: &str, arguments: &[&str]) -> anyhow::Result<String> {
    let mut command = Command::new(program);
    // These would hide running tasks, or make a command wait.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("SQUEUE_") || text.starts_with("SCANCEL_") || text == "SBATCH_WAIT" {
            command.env_remove(&name);
        }
    }
    // Ctrl-C must not kill sbatch between submitting a job and printing its id.
    let output = command.args(arguments).process_group(0).output().map_err(|error| {
        Usage(format!("cannot start `{program}`: {error}; run the study on a login node of the cluster"))
    })?;
    ensure!(output.status.success(), "{program} failed: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
