//! Turns tallies into named metrics, overall and for each site.

use super::metrics::{Metric, Values};
use crate::plan::Plan;
use hcddl_domain::text::in_cell;
use hcddl_domain::{NodeId, Table, Version};
use hcddl_learn::tally::{CLASSES_MAX, Statistics, Tally, Task};
use hcddl_learn::{EvalPart, Learner};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The metrics that need more than the sums of loss and accuracy.
pub const DETAILED: [&str; 6] = ["auroc", "f1", "balanced_accuracy", CONFUSION_MATRIX, "mae", "r2"];
/// The one among them that is not a number, and so has no column in metrics.csv.
pub const CONFUSION_MATRIX: &str = "confusion_matrix";
/// A site with fewer test samples reports only loss and accuracy: histograms and means would describe individuals.
pub const DETAILED_SAMPLES_MIN: u64 = 5;
/// In front of a metric, it names the least favourable value of any site.
#[doc(hidden)]
pub const WORST_SITE: &str = "worst_site_";
/// With more sites, per-site values are in the summary but not in metrics.csv.
const SITE_COLUMNS_MAX: usize = 100;

/// The details of a run's last evaluation: `evaluation` in summary.json.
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
    /// The classes, in the order of the confusion matrix.
    pub classes: Vec<String>,
    /// A row for each true class and a column for each predicted one.
    pub confusion_matrix: Vec<Vec<u64>>,
    /// The sites that answered.
    pub sites: Vec<SiteSummary>,
    /// The sites that did not.
    pub missing: Vec<String>,
    /// Metrics on all test samples of a model trained on all sites' samples together.
    #[serde(deserialize_with = "super::outcome::numbers")]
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
    #[serde(deserialize_with = "super::outcome::numbers")]
    pub metrics: Values,
    /// That model's confusion matrix.
    pub confusion_matrix: Vec<Vec<u64>>,
    /// The model that it trained alone, on its test samples.
    #[serde(deserialize_with = "super::outcome::numbers")]
    pub alone: Values,
    /// The same model on all test samples. Simulation only.
    #[serde(deserialize_with = "super::outcome::numbers")]
    pub alone_overall: Values,
    /// The pooled model on its test samples. Simulation only.
    #[serde(deserialize_with = "super::outcome::numbers")]
    pub pooled: Values,
}

impl EvaluationSummary {
    /// What a reader must know to interpret the figures of a run with this many commits.
    #[must_use]
    pub fn caveats(&self, commits: u64) -> Vec<String> {
        let mut caveats = Vec::new();
        if self.samples.is_none() {
            return caveats;
        }
        let with = |samples: std::ops::Range<u64>| -> Vec<String> {
            let sites = self.sites.iter().filter(|site| samples.contains(&site.test_samples));
            sites.map(|site| site.name.clone()).collect()
        };
        let few = format!(
            "sites with fewer than {DETAILED_SAMPLES_MIN} test samples count only in loss and accuracy"
        );
        for (text, names) in [
            ("the metrics leave out sites that did not answer", self.missing.clone()),
            ("the metrics leave out sites without test samples", with(0..1)),
            (few.as_str(), if self.is_noisy { Vec::new() } else { with(1..DETAILED_SAMPLES_MIN) }),
        ] {
            if !names.is_empty() {
                caveats.push(format!("{text}: {}", in_cell(&names.join(", "), 200)));
            }
        }
        if self.is_noisy {
            let text = "the scores have privacy noise, whose standard deviation follows ±; metrics other than \
                        accuracy and loss are noisier, and large losses and errors are clipped";
            caveats.push(text.to_owned());
        }
        if self.version.0 < commits {
            caveats.push(format!(
                "the metrics are those of version {}, the last that the sites evaluated",
                self.version.0
            ));
        }
        caveats
    }
}

/// Everything that leaves a site when it evaluates a model.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[doc(hidden)]
pub struct SiteReport {
    pub samples: u64,
    pub test: Tally,
    /// Only loss and accuracy.
    pub validation: Tally,
}

/// The answers to one evaluation.
#[doc(hidden)]
pub type SiteReports = BTreeMap<NodeId, SiteReport>;

/// Why one of the [`DETAILED`] metrics does not apply to a learner.
pub(crate) fn misfit(metric: &str, learner: &dyn Learner) -> Option<String> {
    let task = learner.capabilities().scoring.map(|scoring| scoring.task());
    Some(match (task, matches!(metric, "mae" | "r2")) {
        (Some(Task::Regression(_)), true) | (Some(Task::Classification(..=CLASSES_MAX)), false) => {
            return None;
        }
        (Some(Task::Regression(_)), false) => format!("`{metric}` needs classes, and this is a regression"),
        (Some(Task::Classification(_)), true) => {
            format!("`{metric}` needs a regression, and this model predicts classes")
        }
        (Some(Task::Classification(n)), false) => {
            format!("`{metric}` supports {CLASSES_MAX} classes, and the data has {n}")
        }
        (Some(Task::NextToken), _) => format!("`{metric}` does not apply to next-token prediction"),
        _ => format!("`{metric}` needs the model's predictions, which this learner does not provide"),
    })
}

/// Computes the metrics that a plan asks for and its learner supports.
#[doc(hidden)]
pub struct Scorer<'a> {
    plan: &'a Plan,
    learner: &'a dyn Learner,
    task: Option<Task>,
    metrics: Vec<&'static str>,
}

impl<'a> Scorer<'a> {
    pub fn new(plan: &'a Plan, learner: &'a dyn Learner) -> Self {
        let fitting = plan.evaluation.detailed.iter().copied().filter(|name| misfit(name, learner).is_none());
        let task = learner.capabilities().scoring.map(|scoring| scoring.task());
        Self { plan, learner, task, metrics: fitting.collect() }
    }

    /// The least that must be collected for the metrics.
    pub fn statistics(&self) -> Statistics {
        let mut wanted = Statistics::default();
        for metric in &self.metrics {
            match *metric {
                "auroc" => wanted.histograms = true,
                "mae" | "r2" => wanted.residuals = true,
                _ => wanted.confusion = true,
            }
        }
        wanted
    }

    /// Whether a report from another device is well-formed.
    pub fn accepts(&self, report: &SiteReport) -> bool {
        let may_have_noise = self.plan.privacy().site_scores.multiplier().is_some();
        (may_have_noise || report.test.noise().or(report.validation.noise()).is_none())
            && self.task.is_some_and(|task| report.test.fits(task) && report.validation.fits(task))
    }

    fn classes(&self) -> usize {
        if let Some(Task::Classification(classes)) = self.task { classes } else { 0 }
    }

    pub fn values(&self, tally: &Tally) -> Values {
        let EvalPart { loss_sum, correct, count } = tally.sums();
        let count = count.max(1) as f64;
        let named = |[loss, score]: [f64; 2], suffix: &str| -> Values {
            let both = [("loss", loss)].into_iter().chain(self.learner.score().zip(Some(score)));
            both.map(|(name, value)| (format!("{name}{suffix}"), value)).collect()
        };
        let (loss, score) = (loss_sum / count, correct / count);
        let mut values = named([loss, score], "");
        if let Some(deviations) = tally.noise() {
            values.extend(named([loss.max(0.0), score.clamp(0.0, 1.0)], ""));
            values.extend(named(deviations, "_noise_std"));
        }
        for metric in self.metrics.iter().filter(|_| !loss_sum.is_nan()) {
            let value = match *metric {
                "auroc" => tally.auroc(),
                "f1" => tally.f1(self.classes()),
                "balanced_accuracy" => tally.balanced_accuracy(),
                "mae" => tally.mae(),
                "r2" => tally.r2(),
                _ => None,
            };
            values.extend(value.map(|value| ((*metric).to_owned(), value)));
        }
        values
    }

    /// The values that mean something and that JSON can hold.
    pub fn defined_values(&self, tally: &Tally) -> Values {
        let mut values = self.values(tally);
        values.retain(|_, value| tally.sums().count > 0 && value.is_finite());
        values
    }

    fn confusion_matrix(&self, tally: &Tally) -> Vec<Vec<u64>> {
        tally.confusion_matrix(if self.metrics.contains(&CONFUSION_MATRIX) { self.classes() } else { 0 })
    }

    /// The summary of a central test set.
    pub fn summary(&self, version: Version, tally: &Tally) -> EvaluationSummary {
        let confusion_matrix = self.confusion_matrix(tally);
        let mut classes = if confusion_matrix.is_empty() { Vec::new() } else { self.learner.names().classes };
        if classes.len() != confusion_matrix.len() {
            classes = (0..confusion_matrix.len()).map(|class| class.to_string()).collect();
        }
        EvaluationSummary { version, classes, confusion_matrix, ..EvaluationSummary::default() }
    }

    fn name(&self, node: NodeId) -> String {
        let site = self.learner.capabilities().scoring.and_then(|scoring| scoring.site_name(node));
        site.unwrap_or(self.plan.nodes[node.index()].name.as_str()).to_owned()
    }

    pub fn site(&self, node: NodeId, report: &SiteReport) -> SiteSummary {
        SiteSummary {
            name: self.name(node),
            node: self.plan.nodes[node.index()].name.to_string(),
            train_samples: self.learner.shard_len(node) as u64,
            test_samples: report.samples,
            metrics: self.defined_values(&report.test),
            confusion_matrix: self.confusion_matrix(&report.test),
            ..SiteSummary::default()
        }
    }

    /// Adds up the sites' reports, in the order of the nodes.
    pub fn combine(&self, version: Version, reports: &SiteReports) -> (Values, EvaluationSummary) {
        let test: Tally = reports.values().map(|report| &report.test).sum();
        let validation: Tally = reports.values().map(|report| &report.validation).sum();
        let summary = EvaluationSummary {
            samples: Some(reports.values().fold(0u64, |sum, report| sum.saturating_add(report.samples))),
            is_noisy: test.noise().is_some(),
            sites: reports.iter().map(|(node, report)| self.site(*node, report)).collect(),
            missing: clients(self.plan)
                .filter(|node| !reports.contains_key(node))
                .map(|node| self.name(node))
                .collect(),
            ..self.summary(version, &test)
        };
        let mut values = self.site_columns(&summary.sites);
        // The worst site may be one that did not answer.
        for (metric, value) in
            summary.sites.iter().flat_map(|site| &site.metrics).filter(|_| summary.missing.is_empty())
        {
            if !metric.ends_with("_noise_std") {
                let worst = values.entry(format!("{WORST_SITE}{metric}")).or_insert(*value);
                *worst = if matches!(metric.as_str(), "loss" | "mae") {
                    worst.max(*value)
                } else {
                    worst.min(*value)
                };
            }
        }
        for (prefix, tally) in [("", test), ("val_", validation)] {
            if tally.sums().count > 0 {
                values.extend(
                    self.values(&tally).into_iter().map(|(name, value)| (format!("{prefix}{name}"), value)),
                );
            }
        }
        (values, summary)
    }

    /// Adds what deployed sites report of the models that they trained alone.
    pub fn add_baselines(&self, summary: &mut EvaluationSummary, reports: &SiteReports) {
        let by_name: BTreeMap<&str, _> = reports
            .iter()
            .map(|(node, report)| (self.plan.nodes[node.index()].name.as_str(), report))
            .collect();
        for site in &mut summary.sites {
            if let Some(report) = by_name.get(site.node.as_str()) {
                site.alone = self.defined_values(&report.test);
            }
        }
    }

    /// Values such as `site_accuracy[north]`. Node names stand in where the sites' names cannot be column names.
    fn site_columns(&self, sites: &[SiteSummary]) -> Values {
        let mut values = Values::new();
        if self.plan.learning.shards > SITE_COLUMNS_MAX {
            return values;
        }
        let is_plain = |name: &String| {
            name.len() <= 100 && name.chars().all(|c| c.is_alphanumeric() || "_.- ".contains(c))
        };
        let plain: BTreeSet<String> =
            clients(self.plan).map(|node| self.name(node)).filter(is_plain).collect();
        for site in sites {
            let name = if plain.len() == self.plan.learning.shards { &site.name } else { &site.node };
            values.extend(
                site.metrics.iter().map(|(metric, value)| (format!("site_{metric}[{name}]"), *value)),
            );
        }
        values
    }
}

/// Whether a plan evaluates models at all.
#[doc(hidden)]
#[must_use]
pub fn evaluates(plan: &Plan, metrics: &Table<Metric>) -> bool {
    !plan.timing_only && wants_scores(plan, metrics)
}

/// Whether it would if it were not timing-only.
pub(crate) fn wants_scores(plan: &Plan, metrics: &Table<Metric>) -> bool {
    let is_evaluated = |name: &String| {
        metrics.get(name).is_ok_and(|row| matches!(row.build, Metric::Evaluated | Metric::Clients))
    };
    plan.evaluation.metrics.iter().any(is_evaluated) || plan.evaluation.baselines || plan.target().is_some()
}

/// The nodes that hold data.
#[doc(hidden)]
pub fn clients(plan: &Plan) -> impl Iterator<Item = NodeId> {
    plan.nodes.iter().zip(0..).filter(|(node, _)| node.shard.is_some()).map(|(_, id)| NodeId(id))
}

/// The clients without test samples of their own; none if the learner does not say.
#[doc(hidden)]
pub fn untested(plan: &Plan, learner: &dyn Learner) -> BTreeSet<NodeId> {
    let scoring = learner.capabilities().scoring;
    clients(plan).filter(|node| scoring.is_some_and(|scoring| scoring.test_len(*node) == 0)).collect()
}

/// Warns when the metric `clients` cannot use each client's own test samples.
#[doc(hidden)]
pub fn clients_warning(plan: &Plan, learner: &dyn Learner) -> Option<String> {
    if plan.timing_only || !plan.evaluation.metrics.iter().any(|metric| metric == "clients") {
        return None;
    }
    match (untested(plan, learner).len(), plan.learning.shards) {
        (0, _) => None,
        (count, all) if count < all => Some(format!("the metric `clients` leaves out {count} of {all} clients, which have no test samples")),
        _ => Some(
            "the metric `clients` is measured on training samples, because no client has test samples of its own; \
             hold some out with `partition.test_share`"
                .to_owned(),
        ),
    }
}
