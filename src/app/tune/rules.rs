//! What a run must do to count, and how the runs of a search evaluate.

use super::TuneOptions;
use super::state::{BASELINE, Phase};
use super::task::Task;
use hcddl_domain::behaviour::{Behaviour, Legacy, Revision};
use hcddl_plan::measure::evaluation::DETAILED;
use hcddl_plan::scenario::file::EvaluationFile;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const HOLD: u32 = 3;

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Rules {
    /// Consecutive evaluations that must meet the target during selection.
    pub hold: u32,
    pub needs_all_sites: bool,
    #[serde(rename = "is_former")]
    pub behaviour: Behaviour,
}

impl Rules {
    pub fn of(options: &TuneOptions) -> Self {
        Self {
            hold: options.hold.unwrap_or(HOLD),
            needs_all_sites: !options.allow_unused_sites,
            behaviour: Behaviour::default(),
        }
    }

    pub fn former() -> Self {
        Self { hold: 1, needs_all_sites: false, behaviour: Behaviour::of(Revision::THIRD) }
    }

    /// Whether a search with these rules can go on with these options.
    pub fn fit(self, options: &TuneOptions) -> bool {
        self == Self { behaviour: self.behaviour, ..Self::of(options) }
            || self.behaviour.has(Legacy::UncheckedSearch) && options.hold.is_none_or(|hold| hold == 1)
    }
}

/// Sets the target and the evaluation of a candidate's scenario. The test runs the files that the user would deploy.
pub fn apply(task: &Task<'_>, phase: Phase, candidate: usize, scenario: &mut Value) {
    let (rules, own) = (task.rules, &task.plan.evaluation);
    let mut target = task.target.clone();
    target.stop = true;
    if phase != Phase::Test {
        target.hold = target.hold.max(rules.hold);
        // The validation set takes the place of the test set.
        target.metric = target.metric.trim_start_matches("val_").to_owned();
    }
    if target != task.target {
        scenario["training"]
            .as_object_mut()
            .into_iter()
            .for_each(|keys| drop(keys.shift_remove("target_accuracy")));
        scenario["training"]["target"] = json!(target);
    }
    if task.plan.flower().is_some() {
        return;
    }
    let written = scenario["evaluation"].take();
    let is_as_written = phase == Phase::Test && !rules.behaviour.has(Legacy::UncheckedSearch);
    let every = if is_as_written && candidate == BASELINE && own.every > 0 {
        let grows = task.plan.extension().evaluation_interval.is_some()
            && !rules.behaviour.has(Legacy::TargetsCountCommits);
        let default = if grows { Value::Null } else { EvaluationFile::default().every.into() };
        task.scenario["evaluation"].get("every").cloned().unwrap_or(default)
    } else {
        written["every"].clone()
    };
    // Other metrics cost time, and some read test data. Those of sites decide the size of their reports.
    let mut metrics = vec!["accuracy", "loss"];
    let is_at_sites = task.plan.extension().asks_sites && !rules.behaviour.has(Legacy::FreeSiteEvaluation);
    if !metrics.contains(&target.base()) && !DETAILED.contains(&target.base()) {
        metrics = own.metrics.iter().map(String::as_str).collect();
    } else if is_at_sites {
        metrics.extend(&own.detailed);
    }
    let at_start = phase == Phase::Baseline || is_as_written && is_at_sites && own.at_start;
    let mut evaluation = json!({"every": every, "metrics": metrics, "at_start": at_start});
    if let Some(keys) = evaluation.as_object_mut() {
        keys.retain(|key, _| key != "metrics" || !is_at_sites || written.get(key).is_some());
        keys.retain(|_, value| !value.is_null());
        keys.extend(
            ["noise_multiplier", "threshold"]
                .into_iter()
                .filter_map(|key| Some((key.to_owned(), written.get(key)?.clone()))),
        );
    }
    scenario["evaluation"] = evaluation;
}
