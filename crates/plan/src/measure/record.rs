//! The record of a run: `result` in summary.json. A run produces it, and the terminal, the report, the viewer and Python read it.

mod released;
mod sentence;

pub use released::{decode_end, encode_end};

use super::evaluation::{EvaluationSummary, THRESHOLD};
use super::metrics::{Values, is_counter};
use super::objective::{Objective, Task};
use super::outcome::{Best, PrivacyTerms, Staleness, TimeSplit, numbers};
use super::participation::Participation;
use super::review::{Evidence, Finding, FindingKind, MISSING_SITES, review};
use crate::plan::{Plan, Target};
use hcddl_domain::Version;
use hcddl_protocol::node::end::End;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A time to target that may be too long by more than this share is only an upper bound.
pub const COARSE: f64 = 0.1;
/// The counter of such a run: when it last missed the target.
pub const TARGET_MISSED_S: &str = "target_missed_s";

/// The fields that serde skips are stored once, in the summary beside it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunRecord {
    pub end: End,
    pub is_deployed: bool,
    /// `None` if the root of a deployment left no result.
    pub time_s: Option<f64>,
    pub target: Option<Target>,
    pub time_to_target_s: Option<f64>,
    pub model: SavedModel,
    #[serde(deserialize_with = "numbers")]
    pub counters: Values,
    /// The texts of the findings. Releases before 0.6.0 stored only these.
    pub warnings: Vec<String>,
    #[serde(default)]
    pub findings: Vec<Finding>,
    #[serde(default)]
    pub participation: Participation,
    /// The faults and injections that took effect in a complete run.
    #[serde(default)]
    pub applied: Vec<String>,
    /// From the carrier, until the review takes it.
    #[serde(skip)]
    pub evidence: Evidence,
    pub unmeasured: Vec<Figure>,
    #[serde(default)]
    pub objective: Option<Objective>,
    /// The objective of the model that a fine-tuning run began with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub initial_score: Option<f64>,
    /// Of a detector whose test rows were at hand.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trial: Option<hcddl_learn::trial::Trial>,
    /// The last scores of a run that was cut short before it evaluated the saved model.
    #[serde(skip)]
    pub older_scores: Values,
    #[serde(skip)]
    pub evaluation: Option<EvaluationSummary>,
    #[serde(skip)]
    pub best: Option<Best>,
    #[serde(skip)]
    pub privacy: BTreeMap<String, PrivacyTerms>,
    #[serde(skip)]
    pub totals: Totals,
}

/// The model in `model.safetensors`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SavedModel {
    pub version: Version,
    /// Whether the validation set chose it.
    pub is_best: bool,
    /// Empty if only other versions were evaluated.
    #[serde(deserialize_with = "numbers")]
    pub scores: Values,
}

/// What identifies a run, and what it spent. `Summary` documents each field. Read a [`Figure`] through [`RunRecord::measured`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Totals {
    pub name: String,
    pub seeds: [u64; 3],
    pub trace_digest: String,
    pub weight_digest: String,
    pub kernels: String,
    pub wall_time_s: f64,
    pub commits: u64,
    pub client_fits: u64,
    pub gradient_steps: u64,
    pub events: u64,
    pub staleness: Staleness,
    pub bytes_up: u64,
    pub bytes_down: u64,
    pub bytes_by_tier: BTreeMap<String, u64>,
    pub messages: u64,
    pub dropped_updates: BTreeMap<String, u64>,
    pub lost_updates: u64,
    pub time_split: BTreeMap<String, TimeSplit>,
    pub energy_j: f64,
    pub energy_marginal_j: f64,
    pub energy_by_host_j: BTreeMap<String, f64>,
}

impl Totals {
    /// With nothing counted yet.
    #[must_use]
    pub fn of(plan: &Plan) -> Self {
        let seeds = plan.seeds;
        Self {
            name: plan.name.clone(),
            seeds: [seeds.data, seeds.init, seeds.interleaving],
            ..Self::default()
        }
    }
}

/// A total that is 0 where it was not measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Figure {
    Staleness,
    LostUpdates,
    IdleTime,
    EnergyAboveIdle,
}

impl RunRecord {
    /// The carrier adds what it knows, and then calls [`RunRecord::conclude`].
    #[must_use]
    pub fn new(end: End, metrics: Values, totals: Totals) -> Self {
        let (counters, scores) = metrics.into_iter().partition(|(name, _)| is_counter(name));
        Self {
            end,
            is_deployed: false,
            time_s: None,
            target: None,
            time_to_target_s: None,
            model: SavedModel { scores, ..SavedModel::default() },
            counters,
            warnings: Vec::new(),
            findings: Vec::new(),
            participation: Participation::default(),
            applied: Vec::new(),
            evidence: Evidence::default(),
            unmeasured: Vec::new(),
            objective: None,
            initial_score: None,
            trial: None,
            older_scores: Values::new(),
            evaluation: None,
            best: None,
            privacy: BTreeMap::new(),
            totals,
        }
    }

    /// Finds which model the scores belong to, what was not measured, and the default objective.
    fn settle(&mut self, task: Task) {
        let details = self.evaluation.as_ref();
        let best = details.filter(|details| details.is_best).map(|details| details.version);
        let version = best.unwrap_or(Version(self.totals.commits));
        (self.model.version, self.model.is_best) = (version, best.is_some());
        // A deployment that was cut short has not evaluated its last version.
        let is_older =
            details.map_or(self.end != End::Interrupted || self.time_s.is_none(), |it| it.version != version);
        if self.is_deployed && !self.end.is_complete() && is_older {
            self.older_scores.append(&mut self.model.scores);
        }
        if self.is_deployed {
            self.unmeasured.extend([Figure::LostUpdates, Figure::IdleTime, Figure::EnergyAboveIdle]);
        }
        if self.totals.commits == 0 || self.time_s.is_none() {
            self.unmeasured.push(Figure::Staleness);
        }
        let scores = self.scores();
        let constant = self.evaluation.as_ref().and_then(|details| details.trivial.get("accuracy").copied());
        let task = Task {
            has_rare_class: Task::of(scores.contains_key(THRESHOLD), constant).has_rare_class,
            ..task
        };
        self.objective =
            Objective::for_task(task, |name| scores.get(name).is_some_and(|value| !value.is_nan()))
                .or_else(|| Objective::for_task(task, |name| scores.contains_key(name)));
    }

    /// Draws the conclusions from what a run has measured. Scores on the clients' training samples are never the objective.
    pub fn conclude(
        &mut self,
        plan: &Plan,
        are_clients_tested: bool,
        classes: impl FnOnce() -> Option<usize>,
    ) {
        let is_personal = plan.extension().is_personal;
        let generates_text = plan.data_abilities().is_tokenised
            && plan.learning.data.options.get("label").is_none_or(|label| label.is_null());
        self.settle(Task {
            generates_text,
            is_personal: is_personal && are_clients_tested,
            ..Task::default()
        });
        self.target = plan.target();
        self.objective = plan.stated_objective().or(self.objective.take());
        review(self, plan, classes);
    }

    pub fn add(&mut self, finding: Finding) {
        if !self.warnings.contains(&finding.text) {
            self.warnings.push(finding.text.clone());
            self.findings.push(finding);
        }
    }

    /// A finding that a released summary carries too.
    pub fn warn(&mut self, kind: FindingKind, text: String) {
        self.evaluation.get_or_insert_default().warnings.push(text.clone());
        self.add(Finding::new(kind, text));
    }

    /// Stores warnings that were given before the run.
    pub fn note_scenario(&mut self, warnings: impl IntoIterator<Item = String>) {
        warnings.into_iter().for_each(|text| self.add(Finding::new(FindingKind::Scenario, text)));
    }

    /// As [`Self::note_scenario`], in place of those that it has.
    pub fn replace_scenario_warnings(&mut self, warnings: Vec<String>) {
        self.warnings = self.new_warnings().cloned().collect();
        self.findings.retain(|finding| finding.kind != FindingKind::Scenario);
        self.note_scenario(warnings);
    }

    /// The warnings without those.
    pub fn new_warnings(&self) -> impl Iterator<Item = &String> {
        let known = || self.findings.iter().filter(|finding| finding.kind == FindingKind::Scenario);
        self.warnings.iter().filter(move |text| known().all(|finding| finding.text != **text))
    }

    /// Whether the scores lack sites that should have answered.
    #[must_use]
    pub fn is_partial(&self) -> bool {
        self.value(MISSING_SITES).is_some()
    }

    /// The scores of the saved model, or else the last that there are.
    #[must_use]
    pub fn scores(&self) -> &Values {
        if self.model.scores.is_empty() { &self.older_scores } else { &self.model.scores }
    }

    /// A score or a counter.
    #[must_use]
    pub fn value(&self, metric: &str) -> Option<f64> {
        self.scores().get(metric).or(self.counters.get(metric)).copied()
    }

    /// The value of the objective.
    #[must_use]
    pub fn score(&self) -> Option<f64> {
        self.value(&self.objective.as_ref()?.metric)
    }

    /// What stands before the time to target.
    #[must_use]
    pub fn bound_of_target(&self) -> &'static str {
        if self.counters.contains_key(TARGET_MISSED_S) { "at most " } else { "" }
    }

    #[must_use]
    pub fn measured<T>(&self, figure: Figure, value: T) -> Option<T> {
        (!self.unmeasured.contains(&figure)).then_some(value)
    }
}
