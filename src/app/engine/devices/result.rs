//! From the directory of a deployment to a line of the study's journal.

use crate::app::Ending;
use crate::app::deploy::Deployed;
use hcddl_domain::error::UserError;
use hcddl_domain::{NodeId, Span, Time, Version};
use hcddl_plan::measure::outcome::{EvaluationRow, Observer};
use hcddl_plan::plan::Plan;
use hcddl_report::read::commits::Commits;
use hcddl_report::read::csv::Csv;
use hcddl_runtime::record::rundir::file;
use hcddl_sim::study::entry::Entry;
use hcddl_sim::study::watch::Watch;
use std::collections::BTreeMap;

const NEXT_STEP: &str = "repeat the study's command";

pub(super) fn read(run: u64, plan: &Plan, deployed: Deployed) -> Result<Entry, UserError> {
    let failed =
        |why: &str| Entry::failed(run, format!("{why}; see `hcddl deploy logs {}`", deployed.dir.display()));
    if deployed.results.is_none() {
        return Ok(failed("no results were fetched"));
    }
    let record = hcddl_report::read::run::record(&deployed.dir)?;
    // Divergence is a result of the method. Any other problem is the cluster's, and the run is tried again.
    let problem = record.end.problem();
    let has_diverged =
        matches!(record.end, hcddl_protocol::node::end::End::Failed { has_diverged: true, .. });
    if deployed.ending != Ending::Done && !has_diverged {
        return Ok(failed(&problem.map_or("a host failed".to_owned(), |problem| problem.to_string())));
    }
    let mut watch = Watch::default();
    let metrics = Csv::read(&deployed.dir.join(file::METRICS), NEXT_STEP)?;
    for row in 0..metrics.len() {
        watch.evaluation(&evaluation(&metrics, row)?);
    }
    let nodes: BTreeMap<&str, NodeId> =
        plan.nodes.iter().map(|node| node.name.as_str()).zip((0..).map(NodeId)).collect();
    for commit in Commits::read(&deployed.dir.join(file::COMMITS), NEXT_STEP)?.iter() {
        for (node, staleness) in
            commit.contributors().filter_map(|(name, staleness)| Some((nodes.get(name)?, staleness)))
        {
            watch.count(*node, staleness);
        }
    }
    Ok(watch.finish(run, plan, record).unwrap_or_else(|| failed("the run was stopped")))
}

fn evaluation(metrics: &Csv, row: usize) -> Result<EvaluationRow, UserError> {
    let mut values = BTreeMap::new();
    for (column, name) in metrics.header.iter().enumerate() {
        values.extend(metrics.number(row, column)?.map(|value| (name.clone(), value)));
    }
    let [version, seconds, ..] = ["version", "virtual_time_s", "updates", "bytes", "energy_j"]
        .map(|name| values.remove(name).unwrap_or_default());
    Ok(EvaluationRow {
        version: Version(version as u64),
        at: Time::ZERO + Span::from_seconds(seconds),
        updates: None,
        bytes: None,
        energy_j: None,
        values,
    })
}
