//! Sums and histograms of a model's predictions. Tallies of disjoint samples add up to the tally of their union, so sites
//! can be evaluated together without sharing a sample. The metrics follow scikit-learn's definitions.

mod clipped;
mod deviation;
mod paired;
mod threshold;
mod uncertainty;

#[doc(hidden)]
pub use {
    clipped::ClippedSums,
    deviation::{REFERENCES, anomaly_score},
    paired::{GROUPS, paired_margins},
};

use crate::EvalPart;
use hcddl_data::sites::Detail;
use hcddl_domain::math;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The largest number of classes for which confusion matrices and histograms are kept.
pub const CLASSES_MAX: usize = 256;
/// Bins of one class's score histogram.
const BINS: usize = 1024;

/// What a model predicts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Task {
    /// One of this many classes.
    Classification(usize),
    /// This many numbers.
    Regression(usize),
    /// The next token of a text.
    NextToken,
    /// Something of which only the loss and perhaps an accuracy are known.
    Other,
    /// This many columns of a log, with an interval.
    Forecast(usize),
    /// A score for each window of a log.
    Anomalies {
        /// Whether the true anomalies are known.
        is_labelled: bool,
    },
}

/// Which statistics to collect besides loss and accuracy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Statistics {
    /// The confusion matrix.
    pub confusion: bool,
    /// Histograms of the predicted probabilities.
    pub histograms: bool,
    /// Regression errors, and the mean and variance of the targets.
    pub residuals: bool,
}

impl Statistics {
    /// These, and what a metric needs.
    #[doc(hidden)]
    #[must_use]
    pub fn with(mut self, metric: &str) -> Self {
        match metric {
            "auroc" => self.histograms = true,
            "mae" | "r2" => self.residuals = true,
            "f1" | "balanced_accuracy" | "confusion_matrix" => self.confusion = true,
            _ => {}
        }
        self
    }
}

/// The statistics of some predictions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Tally {
    loss_sum: f64,
    correct: f64,
    count: u64,
    /// Keyed by true class * `CLASSES_MAX` + predicted class.
    confusion: BTreeMap<u32, u64>,
    /// Negatives and positives, keyed by class * `BINS` + bin.
    histograms: BTreeMap<u32, [u64; 2]>,
    /// One for each target.
    residuals: Vec<Residuals>,
    /// Of the privacy noise on `loss_sum` and on `correct`.
    #[serde(default)]
    variances: [f64; 2],
    #[serde(default)]
    errors: Option<uncertainty::Errors>,
    /// The count and the absolute errors of each naive forecast.
    #[serde(default)]
    references: Vec<[f64; 2]>,
    /// The means of what a user's code has measured. A site's report carries them in its appendix.
    #[serde(skip)]
    own_metrics: BTreeMap<String, f64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Residuals {
    count: f64,
    absolute: f64,
    squared: f64,
    target_mean: f64,
    /// Sum of squared deviations from the mean. A plain sum of squares would cancel for targets far from zero.
    target_scatter: f64,
}

impl Residuals {
    fn merge(&mut self, other: &Self) {
        let count = self.count + other.count;
        let (shift, weight) = (other.target_mean - self.target_mean, other.count / count.max(1.0));
        self.target_scatter += other.target_scatter + shift * shift * self.count * weight;
        self.target_mean += shift * weight;
        self.absolute += other.absolute;
        self.squared += other.squared;
        self.count = count;
    }
}

impl From<EvalPart> for Tally {
    fn from(EvalPart { loss_sum, correct, count }: EvalPart) -> Self {
        Self { loss_sum, correct, count, ..Self::default() }
    }
}

impl<T: std::borrow::Borrow<Tally>> std::iter::Sum<T> for Tally {
    fn sum<I: Iterator<Item = T>>(tallies: I) -> Self {
        let mut total = Self::default();
        tallies.for_each(|tally| total.merge(tally.borrow()));
        total
    }
}

impl Tally {
    /// The sums of loss and accuracy.
    #[must_use]
    pub fn sums(&self) -> EvalPart {
        EvalPart { loss_sum: self.loss_sum, correct: self.correct, count: self.count }
    }

    #[doc(hidden)]
    #[must_use]
    pub fn own_metrics(&self) -> &BTreeMap<String, f64> {
        &self.own_metrics
    }

    #[doc(hidden)]
    #[must_use]
    pub fn with_own_metrics(self, own_metrics: BTreeMap<String, f64>) -> Self {
        Self { own_metrics, ..self }
    }

    /// A metric by its name, if the tally has what it needs.
    #[doc(hidden)]
    #[must_use]
    pub fn score(&self, metric: &str, classes: usize) -> Option<f64> {
        self.own_metrics.get(metric).copied().or_else(|| match metric {
            "loss" => Some(self.loss_sum / self.count as f64),
            "accuracy" | "reward" => Some(self.correct / self.count as f64),
            "auroc" => self.auroc(),
            "f1" => self.f1(classes),
            "balanced_accuracy" => self.balanced_accuracy(),
            "mae" => self.mae(),
            "r2" => self.r2(),
            _ => None,
        })
    }

    /// The standard deviations of the privacy noise on the mean loss and on the accuracy, if there is any.
    #[must_use]
    pub fn noise(&self) -> Option<[f64; 2]> {
        (self.variances != [0.0; 2])
            .then(|| self.variances.map(|variance| variance.sqrt() / self.count.max(1) as f64))
    }

    #[doc(hidden)]
    #[must_use]
    pub fn detail(&self) -> Detail {
        match self.noise() {
            Some(_) => Detail::Noisy,
            None if self.confusion.is_empty() && self.histograms.is_empty() => Detail::Sums,
            None => Detail::ByClass,
        }
    }

    /// Adds the tally of other samples. Counts saturate, because they may come from another device.
    pub fn merge(&mut self, other: &Self) {
        let add = |to: &mut u64, count: u64| *to = to.saturating_add(count);
        self.loss_sum += other.loss_sum;
        self.correct += other.correct;
        add(&mut self.count, other.count);
        for (name, value) in &other.own_metrics {
            let weight = other.count as f64 / self.count.max(1) as f64;
            self.own_metrics
                .entry(name.clone())
                .and_modify(|mean| *mean += weight * (value - *mean))
                .or_insert(*value);
        }
        self.variances = [0, 1].map(|sum| self.variances[sum] + other.variances[sum]);
        other.errors.iter().for_each(|errors| self.errors.get_or_insert_default().merge(errors));
        for (key, count) in &other.confusion {
            add(self.confusion.entry(*key).or_default(), *count);
        }
        for (key, counts) in &other.histograms {
            self.histograms.entry(*key).or_default().iter_mut().zip(counts).for_each(|(to, n)| add(to, *n));
        }
        self.references.resize(self.references.len().max(other.references.len()), [0.0; 2]);
        self.references
            .iter_mut()
            .flatten()
            .zip(other.references.iter().flatten())
            .for_each(|(own, other)| *own += other);
        self.residuals.resize(self.residuals.len().max(other.residuals.len()), Residuals::default());
        self.residuals.iter_mut().zip(&other.residuals).for_each(|(own, other)| own.merge(other));
    }

    /// Counts a classification from its logits or log-probabilities. The first of equal logits is the prediction.
    pub fn add_logits(&mut self, wanted: Statistics, logits: &[f32], truth: usize) {
        let best = (0..logits.len()).fold(0, |best, i| if logits[i] > logits[best] { i } else { best });
        if wanted.confusion {
            self.add_prediction(truth, best);
        }
        if !wanted.histograms {
            return;
        }
        let relative = |class: usize| f64::from(logits[class]) - f64::from(logits[best]);
        // Without the best class's 1, which would round the others away when the model is confident.
        let rest: f64 = (0..logits.len()).filter(|i| *i != best).map(|i| math::exp(relative(i))).sum();
        // With two classes, the first one's histogram would only mirror the second's.
        for class in usize::from(logits.len() == 2)..logits.len() {
            let others = if class == best { rest } else { 1.0 + rest - math::exp(relative(class)) };
            self.add_score(class, relative(class) - math::ln(others), class == truth);
        }
    }

    /// As [`Self::add_logits`], where the probabilities are those of the logits less `shifts`.
    #[doc(hidden)]
    pub fn add_shifted_logits(&mut self, wanted: Statistics, logits: &[f32], shifts: &[f32], truth: usize) {
        // Two classes keep their order, and their threshold refers to the logits.
        if shifts.len() <= 2 {
            return self.add_logits(wanted, logits, truth);
        }
        let shifted = Vec::from_iter(logits.iter().zip(shifts).map(|(logit, shift)| logit - shift));
        self.add_logits(Statistics { histograms: false, ..wanted }, logits, truth);
        self.add_logits(Statistics { confusion: false, ..wanted }, &shifted, truth);
    }

    /// Counts a binary classification from the probability of the positive class.
    pub fn add_probability(&mut self, wanted: Statistics, probability: f32, is_positive: bool) {
        if wanted.confusion {
            self.add_prediction(usize::from(is_positive), usize::from(probability >= 0.5));
        }
        if wanted.histograms {
            let probability = f64::from(probability).clamp(0.0, 1.0);
            self.add_score(1, math::ln(probability / (1.0 - probability)), is_positive);
        }
    }

    /// Counts the prediction of one regression target.
    pub fn add_number(&mut self, target: usize, predicted: f64, truth: f64) {
        self.residuals.resize(self.residuals.len().max(target + 1), Residuals::default());
        let absolute = (predicted - truth).abs();
        let squared = absolute * absolute;
        self.residuals[target].merge(&Residuals {
            count: 1.0,
            absolute,
            squared,
            target_mean: truth,
            target_scatter: 0.0,
        });
    }

    fn add_prediction(&mut self, truth: usize, predicted: usize) {
        *self.confusion.entry((truth * CLASSES_MAX + predicted) as u32).or_default() += 1;
    }

    fn add_score(&mut self, class: usize, log_odds: f64, is_positive: bool) {
        let bin = position(log_odds) as usize;
        self.histograms.entry((class * BINS + bin) as u32).or_default()[usize::from(is_positive)] += 1;
    }

    fn cells(&self) -> impl Iterator<Item = (usize, usize, u64)> {
        self.confusion.iter().map(|(key, n)| (*key as usize / CLASSES_MAX, *key as usize % CLASSES_MAX, *n))
    }

    /// Whether a model of this task can have produced the tally.
    #[must_use]
    pub fn fits(&self, task: Task) -> bool {
        let (classes, targets) = task.sizes();
        let margin = 10.0 * self.variances[1].sqrt();
        (-margin..=self.count as f64 + margin).contains(&self.correct)
            && self.variances.iter().all(|variance| (0.0..f64::INFINITY).contains(variance))
            && self.cells().all(|(truth, predicted, _)| truth.max(predicted) < classes)
            && self.histograms.keys().all(|key| (*key as usize) < classes * BINS)
            && self.residuals.len() <= targets
            && self.references.len() <= REFERENCES.len()
    }

    /// A row for each true class and a column for each predicted one; empty if it was not collected.
    #[must_use]
    pub fn confusion_matrix(&self, classes: usize) -> Vec<Vec<u64>> {
        let size = if self.confusion.is_empty() { 0 } else { classes };
        let cell = |key: usize| self.confusion.get(&(key as u32)).copied().unwrap_or(0);
        (0..size)
            .map(|truth| (0..size).map(|predicted| cell(truth * CLASSES_MAX + predicted)).collect())
            .collect()
    }

    /// Hits, true samples and predictions of each class that occurs in either.
    fn margins(&self) -> BTreeMap<usize, [f64; 3]> {
        let mut margins = BTreeMap::<usize, [f64; 3]>::new();
        for (truth, predicted, count) in self.cells() {
            let row = margins.entry(truth).or_default();
            row[0] += if truth == predicted { count as f64 } else { 0.0 };
            row[1] += count as f64;
            margins.entry(predicted).or_default()[2] += count as f64;
        }
        margins
    }

    /// F1 of the second of two classes, otherwise the macro average over the classes that occur.
    #[must_use]
    pub fn f1(&self, classes: usize) -> Option<f64> {
        let margins = self.margins().into_iter().filter(|(class, _)| classes != 2 || *class == 1);
        mean(margins.map(|(_, [hits, samples, predictions])| 2.0 * hits / (samples + predictions)))
    }

    /// Mean recall of the classes that have samples.
    #[must_use]
    pub fn balanced_accuracy(&self) -> Option<f64> {
        mean(self.margins().into_values().map(|[hits, samples, _]| hits / samples))
    }

    /// One-versus-rest macro average over the classes with positives and negatives. Scores in one bin count as ties.
    #[must_use]
    pub fn auroc(&self) -> Option<f64> {
        let mut classes = BTreeMap::<usize, [f64; 3]>::new();
        for (key, counts) in &self.histograms {
            let [negative, positive] = counts.map(|count| count as f64);
            let [ordered_pairs, negatives, positives] = classes.entry(*key as usize / BINS).or_default();
            *ordered_pairs += positive * (*negatives + negative / 2.0);
            *negatives += negative;
            *positives += positive;
        }
        mean(classes.into_values().map(|[pairs, negatives, positives]| pairs / (negatives * positives)))
    }

    /// Mean absolute error, averaged over the targets.
    #[must_use]
    pub fn mae(&self) -> Option<f64> {
        mean(self.residuals.iter().map(|target| target.absolute / target.count))
    }

    /// Coefficient of determination, averaged over the targets that are not constant.
    #[must_use]
    pub fn r2(&self) -> Option<f64> {
        mean(self.residuals.iter().map(|target| 1.0 - target.squared / target.target_scatter))
    }
}

impl Task {
    /// Tallied classes, and regression targets.
    #[doc(hidden)]
    #[must_use]
    pub fn sizes(self) -> (usize, usize) {
        match self {
            Self::Classification(classes) => (classes.min(CLASSES_MAX), 0),
            Self::Regression(targets) => (0, targets),
            // The references take the room of one more target.
            Self::Forecast(targets) => (2, targets + 1),
            Self::Anomalies { .. } => (2, 0),
            Self::NextToken | Self::Other => (0, 0),
        }
    }

    /// An upper bound on the compact encoding of a tally of so many predictions.
    #[doc(hidden)]
    #[must_use]
    pub fn compact_bytes(self, wanted: Statistics, predictions: usize, is_noisy: bool) -> usize {
        let (classes, targets) = self.sizes();
        let scored = if classes == 2 { 1 } else { classes };
        // A key, and counts of one byte. One in 251 predictions can make a count two bytes longer.
        let entries = |cells: usize, bytes: usize| match is_noisy {
            true => cells * (bytes + 8),
            false => cells.min(predictions) * bytes + (predictions / 100).min(8 * cells),
        };
        let bins = if is_noisy { clipped::COARSE_BINS } else { BINS };
        let key = if classes * BINS > 1 << 16 { 5 } else { 3 };
        48 + usize::from(wanted != Statistics::default()) * uncertainty::Errors::BYTES
            + usize::from(wanted.confusion) * entries(classes * classes, 4)
            + usize::from(wanted.histograms) * scored * entries(bins, key + 2)
            + usize::from(wanted.residuals) * targets * size_of::<Residuals>()
    }

    /// An upper bound on the binary encoding of a tally.
    #[must_use]
    pub fn tally_bytes_max(self) -> u64 {
        let (classes, targets) = self.sizes();
        (128 + 12 * classes * classes + 20 * classes * BINS + size_of::<Residuals>() * targets) as u64
    }
}

/// Bins are spaced by log-odds. Even bins of probability would put all confident predictions in the first or last.
fn position(log_odds: f64) -> f64 {
    let log_odds = log_odds.clamp(-1e6, 1e6);
    (1.0 + log_odds / (2.0 + log_odds.abs())) * (BINS / 2) as f64
}

/// The mean of the values that are defined.
fn mean(values: impl Iterator<Item = f64>) -> Option<f64> {
    let (sum, count) = values.filter(|v| v.is_finite()).fold((0.0, 0.0), |(sum, n), v| (sum + v, n + 1.0));
    (count > 0.0).then(|| sum / count)
}
