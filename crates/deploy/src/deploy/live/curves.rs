//! `live/metrics.csv`: evaluations as they arrive. Only the controller knows the work of all nodes, so it interpolates
//! updates, bytes and joules.

use crate::deploy::gather::{is_column, peers};
use hcddl_domain::{Time, Version};
use hcddl_plan::measure::metrics::Values;
use hcddl_plan::measure::outcome::EvaluationRow;
use hcddl_plan::plan::Plan;
use hcddl_runtime::record::live::{Live, evaluations};
use hcddl_runtime::record::rundir::file;
use hcddl_runtime::record::table::{FIXED, MetricsFile};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

const METRICS_MAX: usize = 1024;
/// Values that may wait for slow peers.
const PENDING_MAX: usize = 1 << 20;
/// Values that one command writes, so that a faulty host cannot fill the disk.
const WRITTEN_MAX: usize = 1 << 26;

#[derive(Default)]
pub(super) struct Curves {
    file: Option<MetricsFile>,
    last: Option<EvaluationRow>,
    /// By version and node.
    pending: BTreeMap<Version, BTreeMap<usize, (Time, Values)>>,
    pending_rows: usize,
    latest: BTreeMap<usize, Version>,
    names: BTreeSet<String>,
    written: usize,
}

impl Curves {
    pub fn open(live: &mut Live, plan: &Plan) -> Self {
        let path = live.path(file::METRICS);
        let text = fs::read_to_string(&path).unwrap_or_default();
        let (rows, last) = evaluations(&text).fold((0, None), |(rows, _), row| (rows + 1, Some(row)));
        let is_intact = rows + 1 == text.matches('\n').count();
        let last = last.filter(|_| is_intact);
        let file = match text.lines().next().filter(|_| last.is_some()) {
            Some(header) => MetricsFile::resume(path, rows as u64, header.split(',').count() - FIXED.len()),
            None => MetricsFile::create(path, plan),
        };
        Self { file: live.check(file), last, ..Self::default() }
    }

    /// Takes a row unless its version is written. After a rollback, the first evaluation thus stands until the run ends.
    pub fn receive(&mut self, node: usize, mut row: EvaluationRow) {
        self.latest.insert(node, row.version);
        let is_known = self.last.as_ref().is_some_and(|last| row.version <= last.version);
        if is_known || self.written > WRITTEN_MAX || self.pending_rows * self.names.len().max(8) > PENDING_MAX
        {
            return;
        }
        let names = &mut self.names;
        row.values.retain(|name, _| {
            names.contains(name) || names.len() < METRICS_MAX && is_column(name) && names.insert(name.clone())
        });
        let replaced = self.pending.entry(row.version).or_default().insert(node, (row.at, row.values));
        self.pending_rows += usize::from(replaced.is_none());
    }

    /// Writes the versions that all `awaited` nodes have reached.
    pub fn write(&mut self, live: &mut Live, plan: &Plan, awaited: &[usize]) {
        let reached = awaited.iter().map(|node| self.latest.get(node).copied()).min();
        while let Some(first) =
            self.pending.first_entry().filter(|first| reached.is_none_or(|it| Some(*first.key()) <= it))
        {
            let (version, reports) = first.remove_entry();
            self.pending_rows -= reports.len();
            let at = reports.values().map(|(at, _)| *at).chain(self.last.as_ref().map(|last| last.at)).max();
            let named =
                reports.into_iter().map(|(node, (_, values))| (plan.nodes[node].name.as_str(), values));
            let values = peers::together(&named.collect(), plan.peers.is_some() && plan.evaluation.per_node);
            let row = self.with_totals(live, version, at.unwrap_or_default(), values);
            live.status.evaluated(&row);
            if let Some(file) = &mut self.file {
                live.check(file.push(&row));
                self.written += FIXED.len() + file.columns();
            }
            self.last = Some(row);
        }
    }

    fn with_totals(&self, live: &Live, version: Version, at: Time, values: Values) -> EvaluationRow {
        let (last, status) = (self.last.as_ref(), &live.status);
        let last_s = last.map_or(0.0, |last| last.at.seconds());
        let total = |before: Option<f64>, now: f64| {
            interpolate((last_s, before.unwrap_or(0.0)), (status.time_s, now), at.seconds())
        };
        let count =
            |before: Option<u64>, now: u64| Some(total(before.map(|count| count as f64), now as f64) as u64);
        EvaluationRow {
            version,
            at,
            updates: count(last.and_then(|last| last.updates), status.updates),
            bytes: count(last.and_then(|last| last.bytes), status.bytes),
            energy_j: status.energy_j.map(|joules| total(last.and_then(|last| last.energy_j), joules)),
            values,
        }
    }
}

/// The value at `x` of a total that grows evenly between two points.
fn interpolate((x0, y0): (f64, f64), (x1, y1): (f64, f64), x: f64) -> f64 {
    let share = if x1 > x0 { ((x - x0) / (x1 - x0)).clamp(0.0, 1.0) } else { 1.0 };
    y0 + share * (y1 - y0).max(0.0)
}

/// Replaces the rows with the exact ones of the fetched run, which lack only the joules.
pub(super) fn replace_with_fetched(live: &mut Live, dir: &Path) {
    let fetched = fs::read_to_string(dir.join(file::METRICS)).unwrap_or_default();
    // If the root's host is gone for good, the mirrored rows are all that is left.
    let Some((header, rows)) = fetched.split_once('\n').filter(|(_, rows)| !rows.is_empty()) else { return };
    let mirrored = fs::read_to_string(live.path(file::METRICS)).unwrap_or_default();
    let end = (live.status.time_s, live.status.energy_j.unwrap_or(0.0));
    let known = evaluations(&mirrored).filter_map(|row| Some((row.at.seconds(), row.energy_j?)));
    let mut points = vec![(0.0, 0.0)];
    points.extend(known.filter(|point| point.0 < end.0 && point.1 <= end.1).chain([end]));
    let joules_at = |time_s: f64| {
        let next = points.partition_point(|point| point.0 < time_s).max(1);
        Some(interpolate(points[next - 1], *points.get(next)?, time_s).to_string())
    };
    let mut text = format!("{header}\n");
    for row in rows.lines() {
        let mut fields: Vec<&str> = row.splitn(FIXED.len() + 1, ',').collect();
        let joules = fields.get(1).and_then(|time| joules_at(time.parse().ok()?));
        if let Some((field, joules)) = fields.get_mut(FIXED.len() - 1).zip(joules.as_deref()) {
            *field = joules;
        }
        text += &(fields.join(",") + "\n");
    }
    live.replace(file::METRICS, text.as_bytes());
}
