//! A scenario without faults ends under `deploy --local` as in its simulation, or is refused before it starts.

use super::{Case, ends, outputs, traffic};
use crate::common::end_of;
use crate::compat::json;
use crate::settings::effects::tells_of_divergence;
use anyhow::{Result, bail, ensure};
use hcddl::app::SimulatedRun;
use std::fs::{self, File};
use std::process::Command;

const EXIT_REFUSED: i32 = 2;

/// The exit code and the output.
fn hcddl(case: &Case<'_>, arguments: &[&str], sets: &[String]) -> Result<(Option<i32>, String)> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_hcddl"));
    command.args(arguments).args(sets.iter().map(|set| format!("--set={set}"))).current_dir(&case.folder);
    let path = case.path(&format!("{}.log", arguments[0]));
    let log = File::create(&path)?;
    command.stdout(log.try_clone()?).stderr(log);
    let code = end_of(&mut command.spawn()?).and_then(|status| status.code());
    Ok((code, fs::read_to_string(path)?))
}

pub fn check(case: &Case<'_>, simulated: &SimulatedRun) -> Result<bool> {
    if !case.is_deployed || case.has_faults() {
        return Ok(false);
    }
    let plan = case.plan()?;
    let has_diverged = simulated.summary.reason.problem().is_some();
    // Decided before it runs: whatever is deployed must diverge exactly if its simulation does.
    if (case.is_unstable() || has_diverged) && (plan.is_private() || !traffic::is_synchronous(&plan)) {
        return Ok(false);
    }
    let dir = case.path("deployed");
    match hcddl(case, &["deploy", "scenario.yml", "--local", "--out", "deployed"], &case.sets)? {
        (Some(0), said) if !has_diverged => {
            outputs::read_back(case, &dir)?;
            ends::of_run(case, &dir, &serde_json::from_value(json(dir.join("summary.json")))?, &said)
        }
        (Some(1), said) if has_diverged && tells_of_divergence(&said) => Ok(true),
        (Some(EXIT_REFUSED), _) if !dir.join("deploy.json").exists() => Ok(false),
        (code, said) => bail!("exit code {code:?}: {said}"),
    }
}

/// No simulation has the order of arrival of an asynchronous tree, but a replay computes every job again in that order.
pub fn tree_replays(case: &Case<'_>, simulated: &SimulatedRun) -> Result<bool> {
    let summary = case.path("deployed/summary.json");
    let is_tree = case.sets.concat().contains("topology={name: tree");
    if !is_tree || !summary.exists() || !simulated.summary.reason.is_complete() {
        return Ok(false);
    }
    if case.plan()?.is_private() && !case.sets.concat().contains("deploy.noise=seeded") {
        return Ok(false);
    }
    let (code, said) = hcddl(case, &["replay", "deployed", "--threads", "1"], &[])?;
    let summary = json(summary);
    let has_digest = summary["weight_digest"].as_str().is_some_and(|digest| said.contains(digest));
    // A time limit can end a deployment before the root's first commit.
    ensure!(code == Some(0) && (has_digest || summary["commits"] == 0), "{said}");
    Ok(has_digest)
}
