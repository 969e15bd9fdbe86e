//! The observer of a study's run: keeps evaluations and counts contributions, in memory.

use super::entry::{Curves, Entry};
use super::live::LiveRun;
use super::outcome::{Counted, Finished, Point, ended, slim};
use hcddl_domain::{NodeId, Time, Version};
use hcddl_plan::measure::metrics::is_counter;
use hcddl_plan::measure::outcome::{CommitRow, EvaluationRow, Observer, Progress, TimelineSpan};
use hcddl_plan::measure::record::RunRecord;
use hcddl_plan::measure::review::MISSING_SITES;
use hcddl_plan::measure::snapshot::{NextFrame, Snapshot};
use hcddl_plan::plan::{Fault, Plan};
use std::collections::BTreeMap;

/// See the module.
#[derive(Debug, Default)]
pub struct Watch {
    /// Evaluations in order.
    pub curve: Vec<Point>,
    /// What else the last one measured.
    pub measured: BTreeMap<String, f64>,
    /// Updates by contributor and staleness.
    counts: BTreeMap<(NodeId, u64), u64>,
    curves: Curves,
    /// Of the versions since the last evaluation.
    wan_bytes: BTreeMap<Version, u64>,
    pub(super) live: Option<LiveRun>,
}

impl Observer for Watch {
    fn commit(&mut self, row: &CommitRow) {
        let before = row.version.0.saturating_sub(1);
        for contribution in &row.contributors {
            let staleness = before.saturating_sub(contribution.base.0);
            self.count(contribution.node, staleness);
        }
    }

    fn evaluation(&mut self, row: &EvaluationRow) {
        if let Some(live) = &mut self.live {
            live.rows.push(row.clone());
        }
        // A partial score must reach no target, and enter no mean.
        let counts =
            |name: &str| !row.values.contains_key(MISSING_SITES) || name == MISSING_SITES || is_counter(name);
        let value =
            |name: &str| row.values.get(name).copied().filter(|value| value.is_finite() && counts(name));
        self.curve.push(Point {
            version: row.version.0,
            at: row.at,
            updates: row.updates.unwrap_or(0),
            bytes: row.bytes.unwrap_or(0),
            energy_j: row.energy_j.unwrap_or(0.0),
            accuracy: value("accuracy"),
            loss: value("loss"),
            reward: value("reward"),
        });
        let is_kept =
            |name: &str| !name.contains('[') && name != "accuracy" && name != "loss" && counts(name);
        let kept = row.values.iter().filter(|(name, value)| is_kept(name) && value.is_finite());
        self.wan_bytes = self.wan_bytes.split_off(&row.version);
        let wan_bytes = self.wan_bytes.get(&row.version).map(|bytes| (super::cost::WAN_BYTES, *bytes as f64));
        let further = kept.clone().map(|(name, value)| (name.as_str(), *value));
        for (name, value) in
            further.filter(|(name, _)| !super::tables::CURVES.contains(name)).chain(wan_bytes)
        {
            let curve = self.curves.entry(name.to_owned()).or_default();
            curve.resize(self.curve.len() - 1, None);
            curve.push(Some(value));
        }
        self.measured = kept.map(|(name, value)| (name.clone(), *value)).collect();
    }

    fn wan_bytes(&mut self, version: Version, bytes: &dyn Fn() -> u64) {
        self.wan_bytes.insert(version, bytes());
    }

    fn span(&mut self, _: &TimelineSpan) {}

    fn progress(&mut self, _: &Progress) {}

    fn snapshot(&mut self, snapshot: &Snapshot<'_>) {
        if let Some(live) = &mut self.live {
            live.snapshot(snapshot);
        }
    }

    fn wants_snapshots(&self) -> bool {
        self.live.as_ref().is_some_and(LiveRun::is_due)
    }

    fn frame(&mut self, snapshot: &Snapshot<'_>, until: Time) -> NextFrame {
        self.live.as_mut().map_or(NextFrame::NEVER, |live| live.frame(snapshot, until))
    }

    fn fault(&mut self, _: &Plan, now: Time, fault: &Fault) {
        if let Some(live) = &mut self.live {
            live.faults.push((now, fault.clone()));
        }
    }

    fn wants_spans(&self) -> bool {
        false
    }
}

impl Watch {
    #[doc(hidden)]
    pub fn count(&mut self, contributor: NodeId, staleness: u64) {
        *self.counts.entry((contributor, staleness)).or_insert(0) += 1;
    }

    /// What remains of the run; `None` if it was interrupted.
    #[doc(hidden)]
    #[must_use]
    pub fn finish(mut self, run: u64, plan: &Plan, mut record: RunRecord) -> Option<Entry> {
        let (status, reason) = ended(&record.end.clone().into())?;
        for name in super::trial::EPSILONS.into_iter().chain([hcddl_runtime::run::probe::FINAL_EVALUATION]) {
            let value = record.value(name).filter(|value| value.is_finite());
            self.measured.extend(value.map(|value| (name.to_owned(), value)));
        }
        if record.is_partial() {
            record.model.scores.retain(|name, _| name == MISSING_SITES);
        }
        // Other levels of the study may draw hardware.
        record.findings.retain(|finding| !finding.text.starts_with("`seeds.hardware`"));
        // The values of single nodes would fill the disk.
        record.participation.workers.clear();
        for values in [&mut record.model.scores, &mut record.counters] {
            values.retain(|name, _| {
                !name.contains('[') || record.objective.as_ref().is_some_and(|own| own.metric == *name)
            });
        }
        let finished = Finished {
            run,
            status,
            reason,
            predictions: None,
            staleness: self.staleness(plan),
            participation: self.participation(plan),
            curve: self.curve,
            measured: self.measured,
            wall_time_s: record.totals.wall_time_s,
            summary: Some(slim(record.summary())),
        };
        Some(Entry { finished, record: Some(record), curves: self.curves })
    }

    /// Updates by contributor and staleness, by name.
    #[must_use]
    pub fn staleness(&self, plan: &Plan) -> Vec<(String, u64, u64)> {
        let row = |(&(node, staleness), &count): (&(NodeId, u64), &u64)| {
            (plan.nodes[node.index()].name.to_string(), staleness, count)
        };
        self.counts.iter().map(row).collect()
    }

    /// Updates of each node that can contribute.
    #[must_use]
    pub fn participation(&self, plan: &Plan) -> Vec<(String, u64)> {
        let mut sums: BTreeMap<NodeId, u64> =
            super::design::contributors(plan).into_iter().map(|node| (node, 0)).collect();
        let counted = self.counts.iter().map(|(key, count)| (*key, *count));
        counted.for_each(|((node, _), count): Counted| *sums.entry(node).or_insert(0) += count);
        sums.into_iter().map(|(node, count)| (plan.nodes[node.index()].name.to_string(), count)).collect()
    }
}
