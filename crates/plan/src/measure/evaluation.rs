//! Turns tallies into named metrics, overall and for each site.

mod logs;
mod summary;

pub use summary::{EvaluationSummary, SiteSummary};
#[doc(hidden)]
pub use {
    super::score::{OWN, WORST_SITE},
    hcddl_learn::safetensors::THRESHOLD,
    logs::{INTERVAL, threshold_in},
};

use super::fairness::CLIENT;
use super::metrics::{Metric, Values};
use super::score::{Better, Score, VALIDATION};
use crate::plan::Plan;
use crate::plan::extension::ThresholdMetric;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{NodeId, Table, Version};
use hcddl_learn::tally::{CLASSES_MAX, Statistics, Tally, Task};
use hcddl_learn::{EvalPart, Learner};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The metrics that need more than the sums of loss and accuracy.
pub const DETAILED: [&str; 6] = ["auroc", "f1", "balanced_accuracy", CONFUSION_MATRIX, "mae", "r2"];
/// The one among them that is not a number, and so has no column in metrics.csv.
pub const CONFUSION_MATRIX: &str = "confusion_matrix";
/// A site with fewer test samples reports only loss and accuracy: histograms and means would describe individuals.
pub const DETAILED_SAMPLES_MIN: u64 = 5;

/// Private sites count so many classes for the trivial score. Noise would drown the cells of more.
const NOISY_CLASSES_MAX: usize = 10;
/// With more sites, per-site values are in the summary but not in metrics.csv.
const SITE_COLUMNS_MAX: usize = 100;

/// Whether a metric is a built-in score of one model.
#[doc(hidden)]
#[must_use]
pub fn is_score(name: &str) -> bool {
    let name = name.replace("_noise_std", "");
    let score = Score::of(&name);
    let is_of_many = name.starts_with(OWN)
        || name.starts_with(CLIENT)
        || !name.split('[').next().is_some_and(|name| name.ends_with(score.name));
    !is_of_many && (score.is_built_in() || [THRESHOLD, INTERVAL].contains(&score.name))
}

/// Everything that leaves a site when it evaluates a model.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[doc(hidden)]
pub struct SiteReport {
    pub samples: u64,
    pub test: Tally,
    /// Only loss and accuracy, and the histogram for a decision threshold.
    pub validation: Tally,
    /// Of a baseline; see [`SiteSummary::gain_margins`].
    #[serde(skip)]
    pub gain_margins: Values,
}

/// What a report has beyond the encoding of 0.4.0, which stored messages still have.
#[doc(hidden)]
pub type Appendix = [Values; 3];

impl SiteReport {
    #[must_use]
    pub fn appendix(&self) -> Appendix {
        [self.test.own_metrics().clone(), self.validation.own_metrics().clone(), self.gain_margins.clone()]
    }

    #[must_use]
    pub fn with(self, [test, validation, gain_margins]: Appendix) -> Self {
        Self {
            test: self.test.with_own_metrics(test),
            validation: self.validation.with_own_metrics(validation),
            gain_margins,
            ..self
        }
    }

    fn is_withheld(&self) -> bool {
        self.samples > 0 && self.test.sums().count == 0
    }
}

/// The answers to one evaluation.
#[doc(hidden)]
pub type SiteReports = BTreeMap<NodeId, SiteReport>;

/// A model's tallies on the test samples.
#[doc(hidden)]
#[derive(Clone, Copy)]
pub enum Tested<'a> {
    Centrally(&'a Tally),
    AtSites(&'a SiteReports),
}

/// Why one of the [`DETAILED`] metrics does not apply to a learner.
pub(crate) fn misfit(metric: &str, learner: &dyn Learner) -> Option<String> {
    let task = learner.capabilities().scoring.map(|scoring| scoring.task());
    Some(match (task, matches!(metric, "mae" | "r2")) {
        (Some(Task::Regression(_) | Task::Forecast(_)), true)
        | (Some(Task::Classification(..=CLASSES_MAX) | Task::Anomalies { is_labelled: true }), false) => {
            return None;
        }
        (Some(Task::Anomalies { .. }), false) => {
            format!("`{metric}` needs the known anomalies in `dataset.label`")
        }
        (Some(Task::Anomalies { .. }), true) => {
            format!("`{metric}` needs a regression, and this model detects anomalies")
        }
        (Some(Task::Regression(_) | Task::Forecast(_)), false) => {
            format!("`{metric}` needs classes, and this is a regression")
        }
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
#[derive(Clone)]
pub struct Scorer<'a> {
    plan: &'a Plan,
    learner: &'a dyn Learner,
    task: Option<Task>,
    metrics: Vec<&'static str>,
    threshold: Option<f64>,
}

impl<'a> Scorer<'a> {
    pub fn new(plan: &'a Plan, learner: &'a dyn Learner) -> Self {
        let fitting = plan.evaluation.detailed.iter().copied().filter(|name| misfit(name, learner).is_none());
        let task = learner.capabilities().scoring.map(|scoring| scoring.task());
        Self { plan, learner, task, metrics: fitting.collect(), threshold: None }
    }

    /// Adds a version's scores to `values`, and returns their details. Every way to evaluate ends here.
    ///
    /// `validation` decides the threshold. If it is empty, that of `values` or of this scorer stays in force.
    pub fn score(
        &self,
        version: Version,
        tested: Option<Tested<'_>>,
        validation: &Tally,
        values: &mut Values,
    ) -> Option<EvaluationSummary> {
        self.choose_threshold(version, validation, values);
        let scorer = self.clone().deciding(values);
        match tested? {
            Tested::Centrally(tally) => {
                values.extend(scorer.values(tally));
                // Without further statistics, the details would say nothing beyond the values.
                (self.statistics() != Statistics::default()).then(|| scorer.summary(version, tally))
            }
            Tested::AtSites(reports) => {
                let (combined, summary) = scorer.combine(version, reports);
                values.extend(combined);
                Some(summary)
            }
        }
    }

    /// A scorer of a model with the decision threshold among these values, if there is one.
    #[must_use]
    pub fn deciding(self, values: &Values) -> Self {
        Self { threshold: threshold_in(values).or(self.threshold), ..self }
    }

    /// Whether the validation samples decide a threshold, on which the scores depend.
    #[must_use]
    pub fn has_threshold(&self) -> bool {
        self.threshold_metric().is_some() || self.quantile().is_some()
    }

    fn threshold_metric(&self) -> Option<ThresholdMetric> {
        self.plan
            .extension()
            .selection
            .threshold
            .filter(|_| self.task == Some(Task::Classification(2)) && self.learner.has_validation())
    }

    /// Adds the decision threshold of a version to its values. The initial model keeps that of its file.
    fn choose_threshold(&self, version: Version, validation: &Tally, values: &mut Values) {
        values.extend(self.calibrate(validation));
        let Some(metric) = self.threshold_metric().filter(|_| validation.sums().count > 0) else { return };
        let inherited = self
            .learner
            .capabilities()
            .scoring
            .and_then(|scoring| scoring.initial_threshold())
            .filter(|_| version.0 == 0);
        let score = |tally: &Tally| match metric {
            ThresholdMetric::BalancedAccuracy => tally.balanced_accuracy(),
            ThresholdMetric::F1 => tally.f1(2),
        };
        values.extend(
            inherited
                .or_else(|| validation.best_threshold(score))
                .map(|threshold| (THRESHOLD.to_owned(), threshold)),
        );
    }

    fn decided<'t>(&self, tally: &'t Tally) -> Cow<'t, Tally> {
        self.threshold
            .map(
                |threshold| if self.quantile().is_some() { threshold / (1.0 + threshold) } else { threshold },
            )
            .and_then(|threshold| tally.at_threshold(threshold))
            .map_or(Cow::Borrowed(tally), Cow::Owned)
    }

    /// What must be collected on the validation samples.
    pub fn validation_statistics(&self) -> Statistics {
        let mut wanted = Statistics::default();
        wanted.histograms = self.has_threshold();
        let named = self.plan.named_metrics();
        let validated = named.iter().filter_map(|(_, named)| named.metric.strip_prefix(VALIDATION));
        validated.filter(|metric| self.metrics.contains(metric)).fold(wanted, Statistics::with)
    }

    /// The least that must be collected for the metrics.
    pub fn statistics(&self) -> Statistics {
        let mut wanted = self.validation_statistics();
        wanted.confusion |= self.plan.privacy().site_scores.multiplier().is_some()
            && (2..=NOISY_CLASSES_MAX).contains(&self.classes())
            && !self.plan.behaviour().has(Legacy::NoisyScoresWithoutClasses);
        self.metrics.iter().copied().fold(wanted, Statistics::with)
    }

    /// Whether a report from another device is well-formed.
    pub fn accepts(&self, report: &SiteReport) -> bool {
        let may_have_noise = self.plan.privacy().site_scores.multiplier().is_some();
        (may_have_noise || report.test.noise().or(report.validation.noise()).is_none())
            && [&report.test, &report.validation]
                .iter()
                .flat_map(|tally| tally.own_metrics().keys())
                .all(|name| self.plan.own_metrics_of_sites().contains(name))
            && report
                .gain_margins
                .iter()
                .all(|(name, margin)| Score::of(name).is_built_in() && margin.is_finite())
            && self.task.is_some_and(|task| report.test.fits(task) && report.validation.fits(task))
    }

    fn classes(&self) -> usize {
        match self.task {
            Some(Task::Classification(classes)) => classes,
            Some(Task::Anomalies { is_labelled: true }) => 2,
            _ => 0,
        }
    }

    pub fn values(&self, tally: &Tally) -> Values {
        let tally = self.decided(tally);
        let EvalPart { loss_sum, correct, count } = tally.sums();
        let count = count.max(1) as f64;
        let named = |[loss, score]: [f64; 2], suffix: &str| -> Values {
            let both = [("loss", loss)].into_iter().chain(self.learner.score().zip(Some(score)));
            both.map(|(name, value)| (format!("{name}{suffix}"), value)).collect()
        };
        let (loss, score) = (loss_sum / count, correct / count);
        let mut values = named([loss, score], "");
        if self.threshold.is_some() && matches!(tally, Cow::Borrowed(_)) {
            values.remove("accuracy");
        }
        if let Some(deviations) = tally.noise() {
            values.extend(named([loss.max(0.0), score.clamp(0.0, 1.0)], ""));
            values.extend(named(deviations, "_noise_std"));
        }
        values.extend(self.log_values(&tally).filter(|_| !loss_sum.is_nan()));
        // Without a single anomaly, F1 would be 0 for any detector.
        let has_none = matches!(self.task, Some(Task::Anomalies { .. })) && tally.auroc().is_none();
        for metric in self.metrics.iter().filter(|_| !loss_sum.is_nan() && !has_none) {
            let score = |tally: &Tally| tally.score(metric, self.classes());
            values.extend(score(&tally).map(|value| ((*metric).to_owned(), value)));
            values.extend(
                tally
                    .noise_on(self.classes(), score)
                    .map(|deviation| (format!("{metric}_noise_std"), deviation)),
            );
        }
        values.extend(tally.own_metrics().clone());
        values
    }

    /// The values that mean something and that JSON can hold.
    pub fn defined_values(&self, tally: &Tally) -> Values {
        let mut values = self.values(tally);
        values.retain(|_, value| tally.sums().count > 0 && value.is_finite());
        values
    }

    fn confusion_matrix(&self, tally: &Tally) -> Vec<Vec<u64>> {
        self.decided(tally).confusion_matrix(if self.metrics.contains(&CONFUSION_MATRIX) {
            self.classes()
        } else {
            0
        })
    }

    pub fn intervals(&self, tally: &Tally) -> BTreeMap<String, [f64; 2]> {
        let decided = self.decided(tally);
        self.defined_values(tally)
            .into_keys()
            .filter_map(|name| decided.interval(&name, self.classes()).map(|ends| (name, ends)))
            .collect()
    }

    /// The summary of a central test set.
    pub fn summary(&self, version: Version, tally: &Tally) -> EvaluationSummary {
        let confusion_matrix = self.confusion_matrix(tally);
        let mut classes = if confusion_matrix.is_empty() { Vec::new() } else { self.learner.names().classes };
        if classes.len() != confusion_matrix.len() {
            classes = (0..confusion_matrix.len()).map(|class| class.to_string()).collect();
        }
        let (scores, decided, count) = (self.defined_values(tally), self.decided(tally), self.classes());
        EvaluationSummary {
            version,
            classes,
            confusion_matrix,
            quantile: self.quantile(),
            is_refitted: hcddl_learn::model::refits(&self.plan.learning.model),
            positive: (count == 2)
                .then(|| self.learner.names().classes.pop().unwrap_or_else(|| "1".to_owned())),
            intervals: self.intervals(tally),
            trivial: scores
                .keys()
                .filter_map(|name| Some((name.clone(), decided.trivial(name, count)?)))
                .collect(),
            ..EvaluationSummary::default()
        }
    }

    pub fn name(&self, node: NodeId) -> String {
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
            intervals: if self.plan.evaluation.baselines {
                self.intervals(&report.test)
            } else {
                BTreeMap::new()
            },
            confusion_matrix: self.confusion_matrix(&report.test),
            ..SiteSummary::default()
        }
    }

    /// Adds up the sites' reports, in the order of the nodes.
    fn combine(&self, version: Version, reports: &SiteReports) -> (Values, EvaluationSummary) {
        let test: Tally = reports.values().map(|report| &report.test).sum();
        let validation: Tally = reports.values().map(|report| &report.validation).sum();
        let summary = EvaluationSummary {
            withheld: reports
                .iter()
                .filter(|(_, report)| report.is_withheld())
                .map(|(node, _)| self.name(*node))
                .collect(),
            samples: Some(
                reports
                    .values()
                    .filter(|report| !report.is_withheld())
                    .fold(0u64, |sum, report| sum.saturating_add(report.samples)),
            ),
            is_noisy: test.noise().is_some(),
            sites: reports.iter().map(|(node, report)| self.site(*node, report)).collect(),
            missing: clients(self.plan)
                .filter(|node| !reports.contains_key(node))
                .map(|node| self.name(node))
                .collect(),
            ..self.summary(version, &test)
        };
        let mut values = self.site_columns(&summary.sites);
        let share = reports.len() as f64 / (reports.len() + summary.missing.len()) as f64;
        if share < self.plan.extension().min_site_share.unwrap_or(1.0) {
            values.insert(super::review::MISSING_SITES.to_owned(), summary.missing.len() as f64);
        }
        // The worst site may be one that did not answer.
        for (metric, value) in summary
            .sites
            .iter()
            .flat_map(|site| &site.metrics)
            .filter(|_| summary.missing.is_empty() && summary.withheld.is_empty())
        {
            let of_noise = metric.ends_with("_noise_std").then_some(Better::Lower);
            let Some(better) = of_noise.or_else(|| self.plan.better(metric)) else { continue };
            let worst = values.entry(format!("{WORST_SITE}{metric}")).or_insert(*value);
            *worst = if better == Better::Lower { worst.max(*value) } else { worst.min(*value) };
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
                let scorer = self.of_baseline(&report.validation);
                site.alone = scorer.defined_values(&report.test);
                site.alone_intervals = scorer.intervals(&report.test);
                site.gain_margins.clone_from(&report.gain_margins);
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
    plan.evaluation.metrics.iter().any(is_evaluated)
        || plan.evaluation.baselines
        || plan.target().is_some()
        || plan.extension().objective.is_some()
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

/// Warns of the keys that need a validation set or two classes, and of a decision threshold that a run drops.
#[doc(hidden)]
pub fn selection_warnings(plan: &Plan, learner: &dyn Learner) -> Vec<String> {
    let (selection, chooses) =
        (plan.extension().selection, Scorer::new(plan, learner).threshold_metric().is_some());
    let unmet = [
        ("keep", selection.keeps_best && !learner.has_validation(), ""),
        ("patience", selection.patience.is_some() && !learner.has_validation(), ""),
        ("threshold", selection.threshold.is_some() && !chooses, " and two classes"),
    ];
    let unmet = unmet.into_iter().filter(|(_, applies, _)| *applies);
    let inherited = learner
        .capabilities()
        .scoring
        .and_then(|scoring| scoring.initial_threshold())
        .filter(|it| *it != 0.5 && !chooses);
    let dropped = inherited.map(|threshold| {
        format!("the model of `training.init_from` decides at a probability of {threshold:.3}, and this run at 0.5; see `evaluation.threshold`")
    });
    unmet
        .map(|(key, _, more)| format!("`evaluation.{key}` has no effect: it needs a validation set{more}"))
        .chain(dropped)
        .collect()
}
