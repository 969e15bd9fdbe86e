//! The details of the evaluation that a run reports.

use super::DETAILED_SAMPLES_MIN;
use crate::measure::metrics::Values;
use hcddl_domain::Version;
use hcddl_domain::text::in_cell;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The details of a run's scores: `evaluation` in summary.json.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct EvaluationSummary {
    /// The version of the model that was evaluated.
    pub version: Version,
    /// Test samples of all sites that answered; `None` for a central test set.
    pub samples: Option<u64>,
    /// Whether the sites added privacy noise.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_noisy: bool,
    /// The run's `training.target`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<crate::plan::Target>,
    /// Whether this is the best version by the validation set, which the run kept instead of the last.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_best: bool,
    /// Whether the saved model also trained on the held-out rows, so that the scores are those of a copy that did not.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_refitted: bool,
    /// Whether `evaluation.patience` ended the run.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stopped_early: bool,
    /// Whether these details are about each deployed peer's own model, because the saved one could not be evaluated.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub are_own_models: bool,
    /// The decision threshold of `best.safetensors`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub best_threshold: Option<f64>,
    /// The share of a log's windows that should lie within the forecast's interval, or raise no alarm.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quantile: Option<f64>,
    /// The one of two classes that F1 and the threshold refer to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub positive: Option<String>,
    /// Approximate 95 % confidence intervals, by metric.
    pub intervals: BTreeMap<String, [f64; 2]>,
    /// The best scores of a constant prediction.
    pub trivial: Values,
    /// The classes, in the order of the confusion matrix.
    pub classes: Vec<String>,
    /// A row for each true class and a column for each predicted one.
    pub confusion_matrix: Vec<Vec<u64>>,
    /// The sites that answered.
    pub sites: Vec<SiteSummary>,
    /// Warnings about the user's code. In the result of `simulate`, all warnings of the run.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The sites that did not.
    pub missing: Vec<String>,
    /// The sites that did not answer in a simulation, which has scored their test samples itself.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub filled_in: Vec<String>,
    /// The sites whose own rules keep their scores back.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub withheld: Vec<String>,
    /// Each site's share of the committed updates, by the name of its worker.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub commit_shares: Values,
    /// Metrics on all test samples of a model trained on all sites' samples together.
    #[serde(deserialize_with = "crate::measure::outcome::numbers")]
    pub pooled: Values,
}

/// The results of one site. Metrics that are undefined on its samples are absent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct SiteSummary {
    /// The site.
    pub name: String,
    /// Its worker or peer.
    pub node: String,
    /// Number of its training samples.
    pub train_samples: u64,
    /// Number of its test samples.
    pub test_samples: u64,
    /// The federated model on its test samples.
    #[serde(deserialize_with = "crate::measure::outcome::numbers")]
    pub metrics: Values,
    /// That model's confusion matrix.
    pub confusion_matrix: Vec<Vec<u64>>,
    /// The model that it trained alone, on its test samples.
    #[serde(deserialize_with = "crate::measure::outcome::numbers")]
    pub alone: Values,
    /// With baselines, the approximate 95 % intervals of `metrics`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub intervals: BTreeMap<String, [f64; 2]>,
    /// Those of `alone`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub alone_intervals: BTreeMap<String, [f64; 2]>,
    /// By metric, half the width of the 95 % interval of the difference between `metrics` and `alone`, which share their samples.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub gain_margins: Values,
    /// The same model on all test samples. Simulation only.
    #[serde(deserialize_with = "crate::measure::outcome::numbers")]
    pub alone_overall: Values,
    /// The pooled model on its test samples. Simulation only.
    #[serde(deserialize_with = "crate::measure::outcome::numbers")]
    pub pooled: Values,
}

impl EvaluationSummary {
    /// Sets the sites' shares from each node's number of committed updates.
    #[doc(hidden)]
    pub fn count_commits(&mut self, plan: &crate::plan::Plan, updates: &[u64]) {
        let sites =
            plan.nodes.iter().zip(updates).filter(|(node, _)| node.shard.is_some() && node.parent.is_some());
        let total: u64 = sites.clone().map(|(_, count)| count).sum();
        if plan.learning.sites.is_some() && total > 0 {
            self.commit_shares =
                sites.map(|(node, count)| (node.name.to_string(), *count as f64 / total as f64)).collect();
        }
    }

    /// Takes over what does not depend on the evaluated model: the target, and the sites' baselines.
    #[doc(hidden)]
    pub fn keep_from(&mut self, other: Self) {
        let mut alone: BTreeMap<String, _> = other
            .sites
            .into_iter()
            .map(|site| (site.node, (site.alone, site.alone_intervals, site.gain_margins)))
            .collect();
        self.sites.iter_mut().for_each(|site| {
            (site.alone, site.alone_intervals, site.gain_margins) =
                alone.remove(&site.node).unwrap_or_default()
        });
        self.target = other.target;
    }

    /// What a reader must know to interpret the figures of a run with this many commits.
    #[must_use]
    pub fn caveats(&self, commits: u64) -> Vec<String> {
        let mut caveats = Vec::new();
        if self.is_best {
            caveats.push(format!(
                "the scores and the saved model are those of version {}, the best on the validation samples",
                self.version.0
            ));
        }
        if self.is_refitted {
            let text = "the saved model also trained on the newest rows (`model.refit`); the scores are those of a copy that did not";
            caveats.push(text.to_owned());
        }
        if self.are_own_models {
            let text = "the saved model has no score, because each peer evaluated only its own; `hcddl predict` scores it on a site's test rows";
            caveats.push(text.to_owned());
        }
        if self.samples.is_none() {
            return caveats;
        }
        let with = |samples: std::ops::Range<u64>| -> Vec<String> {
            let sites = self
                .sites
                .iter()
                .filter(|site| samples.contains(&site.test_samples) && !self.withheld.contains(&site.name));
            sites.map(|site| site.name.clone()).collect()
        };
        let few = format!(
            "sites with fewer than {DETAILED_SAMPLES_MIN} test samples count only in loss{}",
            if self.best_threshold.is_some() { "" } else { " and accuracy" }
        );
        for (text, names) in [
            ("the metrics leave out sites that did not answer", self.missing.clone()),
            (
                "the simulator itself scored the sites that did not answer, which a deployment cannot do",
                self.filled_in.clone(),
            ),
            (
                "the metrics leave out sites that test fewer people, in all or of one class, than their rule `min_count`",
                self.withheld.clone(),
            ),
            ("the metrics leave out sites without test samples", with(0..1)),
            (few.as_str(), if self.is_noisy { Vec::new() } else { with(1..DETAILED_SAMPLES_MIN) }),
        ] {
            if !names.is_empty() {
                caveats.push(format!("{text}: {}", in_cell(&names.join(", "), 200)));
            }
        }
        if self.is_noisy {
            let text = "the scores have privacy noise, whose standard deviation follows ±; large losses and errors are clipped";
            caveats.push(text.to_owned());
        }
        if self.version.0 < commits && !self.is_best {
            caveats.push(format!(
                "the metrics are those of version {}, the last that the sites evaluated",
                self.version.0
            ));
        }
        caveats
    }
}
