//! What finishes in simulation without faults finishes under `deploy --local`, or is refused before it starts.

use super::{Case, outputs};
use crate::common::end_of;
use anyhow::{Result, bail};
use hcddl::app::SimulatedRun;
use std::fs::{self, File};
use std::process::{Command, Stdio};

const EXIT_REFUSED: i32 = 2;

pub fn check(case: &Case<'_>, simulated: &SimulatedRun) -> Result<bool> {
    if !case.is_deployed || case.has_faults() || simulated.summary.reason.problem().is_some() {
        return Ok(false);
    }
    let mut command = Command::new(env!("CARGO_BIN_EXE_hcddl"));
    command.args(["deploy", "scenario.yml", "--local", "--out", "deployed"]).current_dir(&case.folder);
    command.args(case.sets.iter().map(|set| format!("--set={set}")));
    command.stdout(Stdio::null()).stderr(File::create(case.path("deploy.log"))?);
    match end_of(&mut command.spawn()?).and_then(|status| status.code()) {
        Some(0) => outputs::read_back(case, &case.path("deployed")).map(|()| true),
        Some(EXIT_REFUSED) if !case.path("deployed/deploy.json").exists() => Ok(false),
        code => bail!("exit code {code:?}: {}", fs::read_to_string(case.path("deploy.log"))?),
    }
}
