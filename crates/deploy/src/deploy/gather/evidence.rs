//! What the review needs of a deployed run, from its nodes' results and its tables.

use super::read_bounded;
use crate::deploy::result::{NodeResult, StoredActivity};
use hcddl_domain::NodeId;
use hcddl_files::columns;
use hcddl_plan::measure::activity::Activity;
use hcddl_plan::measure::review::{Course, Evidence, MISSING_SITES};
use hcddl_plan::plan::Plan;
use hcddl_runtime::record::rundir::file;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

pub(super) fn read(
    run: &Path,
    plan: &Plan,
    lives: &[Vec<PathBuf>],
    results: &[Option<NodeResult>],
) -> Evidence {
    let table = |name| std::fs::read_to_string(run.join(name)).unwrap_or_default();
    let ids = || (0..).map(NodeId);
    let stored = |life: &PathBuf| {
        let text = read_bounded(&life.join(NodeResult::FILE)).ok()?;
        Some(serde_json::from_str::<StoredActivity>(&text).ok()?.activity)
    };
    let (mut activity, mut is_whole) = (Activity::new(plan), true);
    for (lives, id) in lives.iter().zip(ids()) {
        // A checkpoint carries the account into the next incarnation.
        let count = if plan.keeps_checkpoints(id) { 1 } else { lives.len() };
        for (age, mut own) in lives.iter().rev().filter_map(stored).take(count).enumerate() {
            if age > 0 {
                own.cut_off.clear();
            }
            is_whole &= own.is_whole();
            activity.merge(own);
        }
    }
    count_commits(&mut activity, plan, &table(file::COMMITS));
    if !is_whole {
        activity.clients.clear();
    }
    let lost = ids().zip(results).filter(|(_, result)| result.is_none()).map(|(id, _)| id).collect();
    Evidence { activity, course: course(&table(file::METRICS)), lost }
}

fn count_commits(activity: &mut Activity, plan: &Plan, table: &str) {
    let ids = BTreeMap::from_iter(plan.nodes.iter().map(|node| node.name.as_str()).zip((0..).map(NodeId)));
    for [server, senders, staleness] in columns::read(table, ["node", "contributors", "staleness"]) {
        let Some(server) = ids.get(server) else { continue };
        let cells = senders.split(';').zip(staleness.split(';'));
        let updates = cells.filter_map(|(sender, staleness)| {
            Some((*ids.get(sender)?, Some(staleness.parse().ok()?), f32::NAN))
        });
        activity.count_commit(plan, *server, updates);
    }
}

fn course(table: &str) -> Course {
    let mut rows: BTreeMap<u64, BTreeMap<String, f64>> = BTreeMap::new();
    for name in ["accuracy", "loss", MISSING_SITES] {
        for [version, value] in columns::read(table, ["version", name]) {
            if let (Ok(version), Ok(value)) = (version.parse(), value.parse()) {
                rows.entry(version).or_default().insert(name.to_owned(), value);
            }
        }
    }
    let mut course = Course::default();
    rows.iter().for_each(|(version, values)| course.add(*version, values));
    course
}
