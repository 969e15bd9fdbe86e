//! What finishes in simulation without faults finishes under `deploy --local`, or is refused before it starts.

use super::{Case, outputs};
use crate::common::end_of;
use anyhow::{Result, bail};
use hcddl::app::SimulatedRun;
use std::fs::{self, File};
use std::process::Command;

const EXIT_REFUSED: i32 = 2;

pub fn check(case: &Case<'_>, simulated: &SimulatedRun) -> Result<bool> {
    if !case.is_deployed || case.has_faults() || simulated.summary.reason.problem().is_some() {
        return Ok(false);
    }
    let mut command = Command::new(env!("CARGO_BIN_EXE_hcddl"));
    command.args(["deploy", "scenario.yml", "--local", "--out", "deployed"]).current_dir(&case.folder);
    command.args(case.sets.iter().map(|set| format!("--set={set}")));
    let log = File::create(case.path("deploy.log"))?;
    command.stdout(log.try_clone()?).stderr(log);
    let code = end_of(&mut command.spawn()?).and_then(|status| status.code());
    let said = fs::read_to_string(case.path("deploy.log"))?;
    match code {
        Some(0) => outputs::read_back(case, &case.path("deployed")).map(|()| true),
        Some(EXIT_REFUSED) if !case.path("deployed/deploy.json").exists() => Ok(false),
        // `traffic` still compares the weights of a synchronous run.
        _ if case.is_divergence(code, &said) => Ok(false),
        _ => bail!("exit code {code:?}: {said}"),
    }
}
