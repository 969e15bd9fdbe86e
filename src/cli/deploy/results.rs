//! Prints the results of a deployment.

use crate::app::deploy::Status;
use crate::cli::output;
use hcddl_deploy::deploy::gather::Gathered;
use hcddl_plan::measure::outcome::Summary;
use serde_json::json;
use std::collections::BTreeMap;

/// Says what came out; results of a run that ended early are what there is.
pub fn show(gathered: &Gathered) -> anyhow::Result<()> {
    for warning in &gathered.warnings {
        output::note("warning", warning);
    }
    if !gathered.energy.is_empty() {
        output::note("energy", &gathered.energy);
    }
    // The table does not say what was measured and what is an estimate; the note above does.
    let energy_by_host_j = BTreeMap::new();
    let summary = Summary { energy_j: 0.0, energy_by_host_j, ..gathered.summary.clone() };
    output::result(&hcddl_report::terminal::deployed_table(&summary))
}

/// The state of each host, for `--json`.
pub fn hosts_json(status: &Status) -> serde_json::Value {
    let hosts = status.hosts.iter().zip(&status.record.hosts);
    hosts
        .map(|(state, host)| json!({"host": host.host.name, "state": state.status, "problem": state.problem}))
        .collect()
}
