//! Evaluation under differential privacy: the Gaussian mechanism on one vector of sums.
//!
//! Each unit adds the means over its own samples. The vector has a block for each statistic, and a unit moves each block by
//! at most 1. The number of units is public.

use super::{BINS, CLASSES_MAX, Residuals, Statistics, Tally, Task};
use hcddl_domain::math;
use hcddl_domain::noise::Generator;

/// Bins of a score histogram. Each gets the full noise, so there are few.
pub(super) const COARSE_BINS: usize = 8;
/// Regression errors and targets are clipped at so many of the schema's standard deviations.
const DEVIATIONS_MAX: f64 = 3.0;
/// The ranges of a target's absolute error, squared error, value and squared value.
const RESIDUAL_RANGES: [Bounds; 4] = [
    Bounds(0.0, DEVIATIONS_MAX),
    Bounds(0.0, DEVIATIONS_MAX * DEVIATIONS_MAX),
    Bounds(-DEVIATIONS_MAX, DEVIATIONS_MAX),
    Bounds(0.0, DEVIATIONS_MAX * DEVIATIONS_MAX),
];
const ACCURACY: Bounds = Bounds(0.0, 1.0);

/// The range of a value, which is mapped to [-1, 1]. Centring halves the noise.
#[derive(Clone, Copy, Debug)]
struct Bounds(f64, f64);

impl Bounds {
    fn radius(self) -> f64 {
        (self.1 - self.0) / 2.0
    }

    fn encode(self, value: f64) -> f64 {
        if value.is_nan() { 1.0 } else { (value.clamp(self.0, self.1) - self.0) / self.radius() - 1.0 }
    }

    fn decode(self, sum: f64, units: f64) -> f64 {
        (sum + units) * self.radius() + units * self.0
    }
}

/// The sums of one site, before noise.
#[derive(Clone, Debug)]
pub struct ClippedSums {
    task: Task,
    /// The standard deviation of each regression target.
    scales: Vec<f64>,
    units: u64,
    /// Loss, accuracy, confusion matrix, histograms and residuals. Those that are not wanted are empty.
    blocks: [Vec<f64>; 5],
}

impl ClippedSums {
    pub(crate) fn new(task: Task, wanted: Statistics, mut scales: Vec<f64>) -> Self {
        let (classes, targets) = task.sizes();
        scales.resize(targets, 1.0);
        let lengths = [
            1,
            usize::from(targets == 0),
            usize::from(wanted.confusion) * classes * classes,
            usize::from(wanted.histograms) * scored(classes).len() * 2 * COARSE_BINS,
            usize::from(wanted.residuals) * targets * RESIDUAL_RANGES.len(),
        ];
        Self { task, scales, units: 0, blocks: lengths.map(|len| vec![0.0; len]) }
    }

    /// Wide enough for the loss of an untrained model.
    fn loss_bounds(&self) -> Bounds {
        Bounds(
            0.0,
            match self.task {
                Task::Classification(classes) => math::ln(classes as f64) + 3.0,
                Task::Regression(_) | Task::Forecast(_) | Task::Anomalies { .. } => {
                    DEVIATIONS_MAX * DEVIATIONS_MAX
                }
                Task::NextToken | Task::Other => 12.0,
            },
        )
    }

    pub(crate) fn add_unit(&mut self, tally: &Tally) {
        let (classes, count, bounds) = (self.task.sizes().0, tally.count.max(1) as f64, self.loss_bounds());
        let [loss, correct, confusion, histograms, residuals] = &mut self.blocks;
        self.units += 1;
        loss[0] += bounds.encode(tally.loss_sum / count);
        correct.iter_mut().for_each(|sum| *sum += ACCURACY.encode(tally.correct / count));
        let predictions = tally.confusion.values().sum::<u64>() as f64;
        tally.cells().for_each(|(truth, predicted, n)| {
            confusion[truth * classes + predicted] += n as f64 / predictions
        });
        let weight =
            (scored(classes).len() as f64).sqrt() / tally.histograms.values().flatten().sum::<u64>() as f64;
        for (key, counts) in &tally.histograms {
            let bin = (*key as usize - scored(classes).start * BINS) / (BINS / COARSE_BINS);
            histograms[2 * bin..].iter_mut().zip(counts).for_each(|(sum, n)| *sum += weight * *n as f64);
        }
        let weight = 1.0 / (residuals.len() as f64).sqrt();
        for ((sums, own), scale) in
            residuals.chunks_mut(RESIDUAL_RANGES.len()).zip(&tally.residuals).zip(&self.scales)
        {
            let (mean, squares) = (own.target_mean / scale, own.count * scale * scale);
            let values = [
                own.absolute / own.count / scale,
                own.squared / squares,
                mean,
                own.target_scatter / squares + mean * mean,
            ];
            for ((sum, value), bounds) in sums.iter_mut().zip(values).zip(RESIDUAL_RANGES) {
                *sum += weight * bounds.encode(value);
            }
        }
    }

    /// All sums as one vector.
    #[must_use]
    pub fn values(&self) -> Vec<f64> {
        self.blocks.concat()
    }

    /// The most that one unit moves [`ClippedSums::values`], in the L2 norm.
    #[must_use]
    pub fn sensitivity(&self) -> f64 {
        (self.blocks.iter().filter(|block| !block.is_empty()).count() as f64).sqrt()
    }

    /// Adds the noise. Loss and accuracy may leave their ranges, so that sums over sites have no bias.
    pub fn release(mut self, multiplier: f64, generator: &mut Generator) -> Tally {
        if self.units == 0 {
            return Tally::default();
        }
        let (deviation, units, classes) =
            (multiplier * self.sensitivity(), self.units as f64, self.task.sizes().0);
        // Rounding hides the low bits of a sum.
        self.blocks
            .iter_mut()
            .flatten()
            .for_each(|sum| *sum = f64::from((*sum + deviation * generator.normal()) as f32));
        let [loss, correct, confusion, histograms, residuals] = &self.blocks;
        let cells = counts(confusion, 1.0, units).into_iter().enumerate().filter(|(_, count)| *count > 0);
        let mut tally = Tally {
            loss_sum: self.loss_bounds().decode(loss[0], units),
            correct: correct.first().map_or(0.0, |sum| ACCURACY.decode(*sum, units)),
            count: self.units,
            confusion: cells
                .map(|(cell, count)| ((cell / classes * CLASSES_MAX + cell % classes) as u32, count))
                .collect(),
            variances: [self.loss_bounds(), ACCURACY]
                .map(|bounds| (deviation * bounds.radius()) * (deviation * bounds.radius())),
            ..Tally::default()
        };
        for (sums, class) in histograms.chunks(2 * COARSE_BINS).zip(scored(classes)) {
            for (bin, pair) in
                counts(sums, (scored(classes).len() as f64).sqrt(), units).chunks(2).enumerate()
            {
                tally.histograms.insert((class * BINS + bin * BINS / COARSE_BINS) as u32, [pair[0], pair[1]]);
            }
        }
        for (sums, scale) in residuals.chunks(RESIDUAL_RANGES.len()).zip(&self.scales) {
            let decode =
                |at: usize| RESIDUAL_RANGES[at].decode(sums[at] * (residuals.len() as f64).sqrt(), units);
            let [absolute, squared, sum, squares] = std::array::from_fn(decode);
            tally.residuals.push(Residuals {
                count: units,
                absolute: absolute.max(0.0) * scale,
                squared: squared.max(0.0) * scale * scale,
                target_mean: sum / units * scale,
                target_scatter: (squares - sum * sum / units).max(0.0) * scale * scale,
            });
        }
        tally
    }
}

impl Tally {
    /// Estimates the standard deviation of the privacy noise on a metric, by moving each sum by its own.
    #[doc(hidden)]
    pub fn noise_on(&self, classes: usize, metric: impl Fn(&Self) -> Option<f64>) -> Option<f64> {
        self.noise()?;
        let value = metric(self)?;
        let deviation = self.variances[1].sqrt() / ACCURACY.radius();
        let variance = |change: &dyn Fn(&mut Self)| {
            let mut moved = self.clone();
            change(&mut moved);
            metric(&moved).map_or(0.0, |other| (other - value) * (other - value))
        };
        // Counts are whole, so the effect of a whole step is scaled.
        let of_count = |deviation: f64, count: &dyn Fn(&mut Self) -> &mut u64| {
            let step = deviation.ceil();
            let share = deviation / step;
            share * share * variance(&|tally| *count(tally) = count(tally).saturating_add(step as u64))
        };
        let mut total = 0.0;
        for truth in 0..classes {
            // One wrong prediction stands for all, which keeps many classes affordable.
            for (predicted, cells) in [(truth, 1), ((truth + 1) % classes, classes - 1)] {
                let key = (truth * CLASSES_MAX + predicted) as u32;
                total += cells as f64 * of_count(deviation, &|tally| tally.confusion.entry(key).or_default());
            }
        }
        let of_bin = deviation * (scored(classes).len() as f64).sqrt();
        for (key, side) in self.histograms.keys().flat_map(|key| [(*key, 0), (*key, 1)]) {
            total += of_count(of_bin, &|tally| &mut tally.histograms.entry(key).or_default()[side]);
        }
        let of_residual = deviation * ((self.residuals.len() * RESIDUAL_RANGES.len()) as f64).sqrt();
        for (at, own) in self.residuals.iter().enumerate() {
            // The schema's scale is about that of the targets.
            let scale = (own.target_scatter.max(own.squared) / own.count).sqrt();
            let [absolute, squared, _, scatter] =
                RESIDUAL_RANGES.map(|range| of_residual * range.radius() * scale);
            total += variance(&|tally| tally.residuals[at].absolute += absolute);
            total += variance(&|tally| tally.residuals[at].squared += squared * scale);
            total += variance(&|tally| tally.residuals[at].target_scatter += scatter * scale);
        }
        Some(total.sqrt())
    }
}

/// The classes that have a histogram.
fn scored(classes: usize) -> std::ops::Range<usize> {
    usize::from(classes == 2)..classes
}

/// The counts that are nearest to noisy `sums` times `factor`, are not negative, and add up to `total` before rounding.
fn counts(sums: &[f64], factor: f64, total: f64) -> Vec<u64> {
    let mut falling: Vec<f64> = sums.iter().map(|sum| sum * factor).collect();
    falling.sort_by(|a, b| b.total_cmp(a));
    let excesses = falling.iter().zip(1..).scan(0.0, |sum, (value, cells)| {
        *sum += value;
        Some((*sum - total) / f64::from(cells))
    });
    let excess = excesses.fold(f64::NEG_INFINITY, f64::max);
    sums.iter().map(|sum| (sum * factor - excess).round() as u64).collect()
}
