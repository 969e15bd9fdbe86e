//! Prints the results of a deployment.

use crate::app::deploy::Status;
use crate::cli::output;
use hcddl_deploy::deploy::gather::Gathered;
use hcddl_report::read::run::record;
use serde_json::json;
use std::path::Path;

/// Says what came out; results of a run that ended early are what there is.
pub fn show(dir: &Path, gathered: &Gathered) -> anyhow::Result<()> {
    let record = record(dir)?;
    output::record(&record)?;
    for warning in record.new_warnings() {
        output::note("warning", warning);
    }
    if !gathered.energy.is_empty() {
        output::note("energy", &gathered.energy);
    }
    output::next_steps(dir);
    Ok(())
}

/// The state of each host, for `--json`.
pub fn hosts_json(status: &Status) -> serde_json::Value {
    let hosts = status.hosts.iter().zip(&status.record.hosts);
    hosts
        .map(|(state, host)| json!({"host": host.host.name, "state": state.status, "problem": state.problem}))
        .collect()
}
