//! Calls `scontrol`, `sbatch`, `squeue` and `scancel`.

use crate::app::Usage;
use anyhow::{Context as _, ensure};
use std::collections::BTreeMap;
use std::os::unix::process::CommandExt;
use std::process::Command;

/// The number of tasks that one job array may have.
pub(super) fn array_size_max() -> anyhow::Result<usize> {
    let config = call("scontrol", &["show", "config"]).context("cannot use Slurm")?;
    let settings = config.lines().filter_map(|line| line.split_once('='));
    let limits = settings.filter_map(|(key, value)| match key.trim() {
        "MaxArraySize" => Some(value.trim()),
        "SchedulerParameters" => value.trim().split(',').find_map(|one| one.strip_prefix("max_array_tasks=")),
        _ => None,
    });
    let limit = limits.filter_map(|limit| limit.parse().ok()).min().filter(|limit| *limit > 0);
    limit
        .context("this Slurm allows no job arrays (MaxArraySize); run `hcddl study --shard` in ordinary jobs")
}

/// Submits a job and returns its id.
pub(super) fn submit(arguments: &[&str]) -> anyhow::Result<u64> {
    let output = call("sbatch", &[&["--parsable"], arguments].concat())?;
    // Sites add banners, and federations the cluster's name.
    let id = output.lines().rev().find_map(|line| line.split(';').next()?.trim().parse().ok());
    id.with_context(|| format!("sbatch printed no job id: `{}`", output.trim()))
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
