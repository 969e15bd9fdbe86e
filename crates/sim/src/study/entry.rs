//! A line of finished.jsonl: the closed [`Finished`], with the run's record and the curves of all its metrics.

use super::outcome::{Finished, Status};
use hcddl_plan::measure::objective::Objective;
use hcddl_plan::measure::outcome::Summary;
use hcddl_plan::measure::record::RunRecord;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// For each metric that a `Point` has no field for, its value at each point. A curve may end early.
pub type Curves = BTreeMap<String, Vec<Option<f64>>>;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "Stored")]
pub struct Entry {
    #[serde(flatten)]
    pub finished: Finished,
    /// `None` of a failed run.
    #[serde(rename = "result", skip_serializing_if = "Option::is_none")]
    pub record: Option<RunRecord>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub curves: Curves,
}

#[derive(Deserialize)]
struct Stored {
    #[serde(flatten)]
    finished: Finished,
    #[serde(default)]
    result: Value,
    #[serde(default)]
    curves: Curves,
}

impl From<Stored> for Entry {
    fn from(Stored { finished, result, curves }: Stored) -> Self {
        let summary =
            finished.summary.clone().map(|slim| Summary { metrics: finished.measured.clone(), ..slim });
        Self { record: summary.map(|summary| RunRecord::restore(&summary, &result, false)), finished, curves }
    }
}

impl From<Finished> for Entry {
    fn from(finished: Finished) -> Self {
        Stored { finished, result: Value::Null, curves: Curves::new() }.into()
    }
}

impl Entry {
    pub(super) fn wan_bytes_to(&self, target: Option<f64>) -> Option<f64> {
        let reached = self.finished.reached(target)?;
        let at = self.finished.curve.iter().position(|point| point == reached)?;
        *self.curves.get(super::cost::WAN_BYTES)?.get(at)?
    }

    #[must_use]
    pub fn failed(run: u64, why: String) -> Self {
        Finished::failed(run, why).into()
    }
}

/// Finds the objective of a study from those of its runs.
#[derive(Default)]
pub struct Objectives {
    each: BTreeSet<Objective>,
    /// The metrics of each setting. A run that diverged may lack some.
    measured: BTreeMap<u64, (bool, BTreeSet<String>)>,
}

impl Objectives {
    pub fn add(&mut self, setting: u64, entry: &Entry) {
        let Some(record) = entry.record.as_ref().filter(|record| record.score().is_some()) else { return };
        self.each.extend(record.objective.clone());
        let (has_finished, names) = self.measured.entry(setting).or_default();
        *has_finished |= entry.finished.status == Status::Finished;
        names.extend(record.scores().keys().chain(record.counters.keys()).cloned());
    }

    #[must_use]
    pub fn common(&self) -> Option<Objective> {
        let settings = || self.measured.values();
        Objective::common(&self.each, |metric| {
            settings().any(|(_, names)| names.contains(metric))
                && settings().all(|(has_finished, names)| !has_finished || names.contains(metric))
        })
    }
}
