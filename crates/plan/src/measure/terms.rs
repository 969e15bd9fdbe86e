//! What is said beside an epsilon.

use super::history::Spending;
use super::ledger::Spent;
use super::record::RunRecord;
use crate::plan::Plan;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::text::in_cell;
use hcddl_learn::protection::Protection;
use hcddl_learn::safetensors::{PRIVACY, THRESHOLD, with_metadata};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The conditions under which an epsilon holds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PrivacyTerms {
    /// The delta of differential privacy.
    pub delta: f64,
    /// What is hidden, such as `record` or `client`. Empty in the runs that 0.2.0 stored.
    #[serde(default)]
    pub unit: String,
    /// How two datasets differ that the results must not tell apart.
    pub neighbouring_relation: String,
    /// Whether all noise and sampling were secret. Otherwise the epsilon is no guarantee.
    pub secret_noise: bool,
    /// Clients that the epsilon says nothing about.
    pub clients_not_covered: usize,
    /// What the run reveals outside the epsilon.
    #[serde(default)]
    pub public: Vec<String>,
    /// Nodes that left no final ledger, and are charged for all that they may have done.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub charged_in_full: Vec<String>,
    /// Whether the run began under 0.2.0 or earlier, where some epsilons were too low.
    #[serde(default = "yes")]
    pub may_be_too_low: bool,
    /// The runs behind the model, with its own last.
    #[serde(default)]
    pub(super) history: Vec<Spending>,
    /// How many of them the epsilon covers.
    #[serde(default)]
    pub(super) composed_runs: usize,
}

fn yes() -> bool {
    true
}

impl PrivacyTerms {
    /// Of DP-SGD.
    pub(super) fn of_records(plan: &Plan, delta: f64, is_secret: bool) -> Self {
        let (learning, is_from_file) = (&plan.learning, Protection::of(&plan.learning.data).is_some());
        let column =
            |name: &Value| in_cell(&name.as_str().map_or_else(|| name.to_string(), str::to_owned), 60);
        let unit = match learning.data.options.get("group").filter(|_| plan.data_abilities().splits_records) {
            _ if !is_from_file => "sample".to_owned(),
            None | Some(Value::Null) => "record".to_owned(),
            Some(name) => format!("group by {}", column(name)),
        };
        let relation = match (is_from_file, learning.sites.is_some()) {
            // Such samples are dealt by position, which zeroing one out does not change.
            _ if learning.learner.is_some() => format!("zero out one {unit}"),
            (true, true) => format!("add or remove one {unit} at one site"),
            (true, false) => format!("add or remove one {unit}"),
            (false, _) => format!("add or remove one {unit} of a shard"),
        };
        let has_exact_scores = plan.privacy().site_scores.multiplier().is_none();
        Self::new(plan, delta, [unit, relation], is_secret, has_exact_scores)
    }

    pub(super) fn of_clients(plan: &Plan, spent: Spent, clients_not_covered: usize) -> Self {
        let words = ["client", spent.relation].map(str::to_owned);
        Self { clients_not_covered, ..Self::new(plan, spent.delta, words, spent.is_secret, true) }
    }

    fn new(
        plan: &Plan,
        delta: f64,
        [unit, neighbouring_relation]: [String; 2],
        secret_noise: bool,
        reveals_scores: bool,
    ) -> Self {
        let (learning, evaluation) = (&plan.learning, &plan.evaluation);
        let has_scores = evaluation.metrics.iter().any(|name| name != "epsilon") || plan.target().is_some();
        let public = [
            ("row counts", true),
            ("columns and classes", true),
            (
                "the schema and class weights (drafted from the data)",
                learning.data.options.get("drafted_from_data") == Some(&Value::Bool(true)),
            ),
            ("timing", true),
            ("errors", true),
            ("owners", learning.sites.is_none() && learning.partition.name == "natural"),
            ("test and validation scores", reveals_scores && has_scores),
            (
                "the metric backdoor",
                !reveals_scores && evaluation.metrics.iter().any(|name| name == "backdoor"),
            ),
        ];
        Self {
            delta,
            unit,
            neighbouring_relation,
            secret_noise,
            clients_not_covered: 0,
            public: public
                .into_iter()
                .filter(|(_, applies)| *applies)
                .map(|(what, _)| what.to_owned())
                .collect(),
            charged_in_full: Vec::new(),
            history: Vec::new(),
            composed_runs: 1,
            may_be_too_low: plan.behaviour().has(Legacy::SplitsByPosition),
        }
    }

    /// The conditions as short phrases.
    #[must_use]
    pub fn phrases(&self) -> Vec<String> {
        let noise = if self.secret_noise { "secret noise" } else { "no guarantee: the noise is seeded" };
        let mut phrases =
            vec![format!("at delta {:e}", self.delta), self.neighbouring_relation.clone(), noise.to_owned()];
        phrases.extend(self.history_phrases());
        if self.clients_not_covered > 0 {
            phrases.push(format!("clients not covered: {}", self.clients_not_covered));
        }
        for (label, items) in
            [("public", &self.public), ("no final ledger, so charged in full", &self.charged_in_full)]
        {
            phrases.extend(items.chunks(4).map(|line| format!("{label}: {}", line.join(", "))));
        }
        if self.may_be_too_low {
            phrases.push("may be too low: begun before 0.3.0, see the changelog".to_owned());
        }
        phrases
    }
}

impl RunRecord {
    /// A model file with its decision threshold, and the run's epsilons and their terms, in its metadata; `None` without any.
    #[doc(hidden)]
    #[must_use]
    pub fn label_model(&self, name: &str, file: &[u8]) -> Option<Vec<u8>> {
        let threshold = match name {
            "best.safetensors" => self.evaluation.as_ref().and_then(|details| details.best_threshold),
            _ => super::evaluation::threshold_in(self.scores()),
        };
        let decided = threshold.and_then(|threshold| with_metadata(file, THRESHOLD, &threshold.to_string()));
        let mut label = Value::Null;
        for (name, terms) in &self.privacy {
            label[name] = json!(terms);
            label[name]["epsilon"] = json!(self.value(name));
        }
        if label.is_object() {
            with_metadata(decided.as_deref().unwrap_or(file), PRIVACY, &label.to_string())
        } else {
            decided
        }
    }
}
