//! How far a score may be from that on new samples of the same kind, and what a constant prediction would score.
//!
//! Rows of one subject or period err together. The number of samples is therefore divided by a design effect (L. Kish: Survey
//! sampling, 1965), which compares the errors of whole blocks with those of single samples.

use super::{BINS, Tally, mean};
use hcddl_domain::math;
use hcddl_stats::special::student_quantile;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const Z: f64 = 1.96;

/// Sums over the samples' errors, which are 0 or 1, or squared residuals.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Errors {
    count: f64,
    sum: f64,
    squares: f64,
    /// The variance of `sum`, as the blocks of each site show it.
    variance: f64,
    /// The squared sizes of the sites that have a single block, which shows none.
    unresolved: f64,
    blocks: f64,
    /// The count and the sum of each block. They never leave a site.
    #[serde(skip)]
    open: BTreeMap<u8, [f64; 2]>,
}

impl Errors {
    pub const BYTES: usize = 6 * size_of::<f64>();

    pub fn merge(&mut self, other: &Self) {
        self.count += other.count;
        self.sum += other.sum;
        self.squares += other.squares;
        self.variance += other.variance;
        self.unresolved += other.unresolved;
        self.blocks += other.blocks;
        for (block, [count, sum]) in &other.open {
            let own = self.open.entry(*block).or_default();
            *own = [own[0] + count, own[1] + sum];
        }
    }

    fn close(&mut self) {
        let (open, mean) = (std::mem::take(&mut self.open), self.sum / self.count);
        let blocks = open.len() as f64;
        self.blocks += blocks;
        match open.len() {
            0 => {}
            1 => self.unresolved += self.count * self.count,
            _ => {
                self.variance += blocks / (blocks - 1.0)
                    * open.values().map(|[count, sum]| (sum - count * mean).powi(2)).sum::<f64>()
            }
        }
    }

    fn scatter(&self) -> f64 {
        (self.squares - self.sum * self.sum / self.count).max(0.0)
    }

    fn design_effect(mut self) -> f64 {
        self.close();
        if !(1.0..1e9).contains(&self.blocks) {
            return 1.0;
        }
        // Without a single error, nothing speaks against blocks that fail as a whole.
        let measured = if self.scatter() > 0.0 {
            self.variance / self.scatter() + self.unresolved / self.count
        } else {
            self.count / self.blocks
        };
        measured.max(1.0) * (student_quantile(0.975, (self.blocks - 1.0).max(2.0)) / Z).powi(2)
    }
}

fn wilson(share: f64, count: f64) -> [f64; 2] {
    let prior = Z * Z / count;
    let radius = (prior * (share * (1.0 - share) + prior / 4.0)).sqrt();
    [-radius, radius].map(|shift| ((share + prior / 2.0 + shift) / (1.0 + prior)).clamp(0.0, 1.0))
}

/// Of a mean of shares, each of so many independent samples.
fn of_mean(value: f64, shares: &[(f64, f64)]) -> [f64; 2] {
    [(0, -1.0), (1, 1.0)].map(|(end, sign)| {
        let squares: f64 =
            shares.iter().map(|(share, count)| (wilson(*share, *count)[end] - share).powi(2)).sum();
        value + sign * squares.sqrt() / shares.len() as f64
    })
}

/// Of a positive R² on independent samples, by the delta method. A large error adds to the targets' variance too, so it scales the odds of R²
/// and cannot make it negative. Only the products of errors and predictions can.
fn of_explained(r2: f64, errors: &Errors) -> [f64; 2] {
    let of_odds = (errors.scatter() / errors.sum.powi(2) + 2.0 / errors.count).sqrt();
    let of_products = Z * (1.0 - r2) / errors.count.sqrt();
    [-1.0, 1.0].map(|sign: f64| {
        let end = r2 / (r2 + (1.0 - r2) * math::exp(-sign * Z * of_odds));
        (r2 + sign * ((end - r2).powi(2) + of_products.powi(2)).sqrt()).min(1.0)
    })
}

impl Tally {
    #[doc(hidden)]
    pub fn add_error(&mut self, error: f64, block: Option<u8>) {
        let errors = self.errors.get_or_insert_default();
        errors.merge(&Errors { count: 1.0, sum: error, squares: error * error, ..Errors::default() });
        if let Some(own) = block.map(|block| errors.open.entry(block).or_default()) {
            *own = [own[0] + 1.0, own[1] + error];
        }
    }

    /// The tally of one site's samples, ready to be sent and added to those of others.
    #[doc(hidden)]
    #[must_use]
    pub fn closed(mut self) -> Self {
        self.errors.iter_mut().for_each(|errors| errors.close());
        self
    }

    /// The number of samples that a share would need to vary as the AUROC does (J. Hanley, B. McNeil, 1982).
    fn auroc_count(&self, area: f64) -> Option<f64> {
        let mut classes = BTreeMap::<usize, [f64; 2]>::new();
        for (key, counts) in &self.histograms {
            classes
                .entry(*key as usize / BINS)
                .or_default()
                .iter_mut()
                .zip(counts)
                .for_each(|(sum, count)| *sum += *count as f64);
        }
        let each = classes.values().map(|[negatives, positives]| {
            let (few, many) = (negatives.min(*positives), negatives.max(*positives));
            (1.0 + (few - 1.0) * (1.0 - area) / (2.0 - area) + (many - 1.0) * area / (1.0 + area))
                / (few * many)
        });
        // One error lowers the areas of two classes.
        Some((classes.len() as f64 / 2.0).max(1.0) / mean(each)?)
    }

    /// An approximate 95 % confidence interval of a metric.
    #[doc(hidden)]
    #[must_use]
    pub fn interval(&self, metric: &str, classes: usize) -> Option<[f64; 2]> {
        let accuracy = (self.correct / self.count as f64).clamp(0.0, 1.0);
        if let Some([_, noise]) = self.noise() {
            let widen = |end: f64, sign: f64| {
                (accuracy + sign * ((end - accuracy).powi(2) + (Z * noise).powi(2)).sqrt()).clamp(0.0, 1.0)
            };
            let [low, high] = wilson(accuracy, self.count as f64);
            return (metric == "accuracy").then(|| [widen(low, -1.0), widen(high, 1.0)]);
        }
        let errors = self.errors.as_ref()?;
        let (effect, margins) = (errors.clone().design_effect(), self.margins());
        let around =
            |value: f64, relative: f64| [-Z, Z].map(|z| value * math::exp(z * relative * effect.sqrt()));
        let interval = match metric {
            "accuracy" => wilson(accuracy, self.count as f64 / effect),
            "auroc" => self
                .auroc()
                .and_then(|area| Some(wilson(area, self.auroc_count(area.max(1.0 - area))? / effect)))?,
            "balanced_accuracy" => {
                let recalls = margins
                    .values()
                    .filter(|margin| margin[1] > 0.0)
                    .map(|[hits, samples, _]| (hits / samples, samples / effect));
                of_mean(self.balanced_accuracy()?, &recalls.collect::<Vec<_>>())
            }
            "f1" if classes == 2 => {
                let [hits, samples, predictions] = margins.get(&1)?;
                let union = samples + predictions - hits;
                wilson(hits / union, union / effect).map(|jaccard| 2.0 * jaccard / (1.0 + jaccard))
            }
            "f1" => {
                let each = margins.values().map(|[hits, samples, predictions]| {
                    (2.0 * hits / (samples + predictions), (samples + predictions) / 2.0 / effect)
                });
                of_mean(self.f1(classes)?, &each.collect::<Vec<_>>())
            }
            "mae" => {
                let errors = self.residuals.iter().map(|target| {
                    (target.squared - target.absolute.powi(2) / target.count).max(0.0).sqrt() / target.count
                });
                around(self.mae()?, mean(errors)? / self.mae()?)
            }
            "r2" if effect == 1.0 && self.r2().is_some_and(|r2| 0.0 < r2 && r2 < 1.0) => {
                of_explained(self.r2()?, errors)
            }
            "r2" => {
                // The variance of the targets is uncertain too, and the better the model, the less that cancels.
                let r2 = self.r2()?;
                let [least, most] =
                    around(1.0 - r2, (errors.scatter() * (1.0 + r2.max(0.0))).sqrt() / errors.sum);
                [1.0 - most, 1.0 - least]
            }
            _ => return None,
        };
        (self.count > 1 && interval.iter().all(|end| end.is_finite())).then_some(interval)
    }

    /// The best score of a prediction that ignores the inputs.
    #[doc(hidden)]
    #[must_use]
    pub fn trivial(&self, metric: &str, classes: usize) -> Option<f64> {
        let sizes: BTreeMap<usize, f64> = self
            .margins()
            .into_iter()
            .map(|(class, margin)| (class, margin[1]))
            .filter(|(_, size)| *size > 0.0)
            .collect();
        let (all, largest) = (sizes.values().sum::<f64>(), sizes.values().copied().reduce(f64::max));
        match metric {
            "accuracy" => Some(largest? / all),
            "auroc" => Some(0.5),
            "balanced_accuracy" => largest.map(|_| 1.0 / sizes.len() as f64),
            "f1" if classes == 2 => sizes.get(&1).map(|positives| 2.0 * positives / (positives + all)),
            "f1" => Some(2.0 * largest? / (largest? + all) / sizes.len() as f64),
            // A forecast must beat "no change", which says nothing about a constant.
            "r2" if self.references.is_empty() => Some(0.0),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::EvalPart;
    use crate::tally::Statistics;
    use hcddl_domain::Stream;

    /// A classifier, or a regression, on subjects with so many equal rows each.
    fn tally(seed: u64, subjects: usize, rows: usize, is_regression: bool) -> Tally {
        let (mut stream, mut tally) = (Stream::new(seed, "coverage", 0, 0), Tally::default());
        let wanted = Statistics { confusion: true, histograms: true, residuals: true };
        for subject in 0..subjects {
            let (class, noise, value) = (stream.uniform() < 0.3, stream.normal(), 2.0 * stream.normal());
            let logit = 1.5 * f64::from(class) + noise - 1.0;
            let correct = f64::from((logit > 0.0) == class);
            for _ in 0..rows {
                tally.add_logits(wanted, &[0.0, logit as f32], class.into());
                tally.add_number(0, value, value + noise);
                tally.add_error(
                    if is_regression { noise * noise } else { 1.0 - correct },
                    (rows > 1).then_some(subject as u8),
                );
                tally.merge(&EvalPart { loss_sum: 0.0, correct, count: 1 }.into());
            }
        }
        tally
    }

    #[test]
    fn intervals_cover_with_and_without_repeated_subjects() {
        let all = tally(0, 200_000, 1, false);
        for (metric, truth) in [
            ("accuracy", Some(all.correct / all.count as f64)),
            ("auroc", all.auroc()),
            ("f1", all.f1(2)),
            ("balanced_accuracy", all.balanced_accuracy()),
            ("mae", all.mae()),
            ("r2", all.r2()),
        ] {
            for rows in [1, 10] {
                let intervals = (1..=300).map(|seed| {
                    tally(seed, 60, rows, matches!(metric, "mae" | "r2")).interval(metric, 2).unwrap()
                });
                let covered =
                    intervals.filter(|[low, high]| (*low..=*high).contains(&truth.unwrap())).count();
                assert!((270..300).contains(&covered), "{metric} with {rows} rows each: {covered} of 300");
            }
        }
    }
}
