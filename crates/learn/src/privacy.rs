//! Differential privacy for samples: DP-SGD (Abadi et al., Deep Learning with Differential Privacy, arXiv 1607.00133). Each step
//! takes each sample of a shard with the same probability, shortens its gradient to `clip`, and adds Gaussian noise to the sum, so
//! that a model tells little about whether any one sample was there. [`hcddl_stats::privacy`] says how little.

use super::batch::{Batch, Targets};
use hcddl_domain::noise::{Generator, NoiseSource};
use hcddl_kernels::loss::BatchLoss;
use hcddl_kernels::{Isa, elementwise};
use hcddl_stats::privacy::Accountant;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Sample-level differential privacy (DP-SGD).
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Privacy {
    /// Per-sample gradients are clipped to this L2 norm (C).
    pub clip: f64,
    /// Noise multiplier (sigma): the standard deviation of the noise on the gradient sum, divided by `clip`. With
    /// `epsilon` and a number of rounds, the default is the least that lets each node finish them.
    pub noise: f64,
    /// The delta of differential privacy. Choose it well below 1/N for N samples.
    pub delta: f64,
    /// The privacy budget: the run ends before the metric `epsilon` of any node exceeds it. Default: no limit.
    pub epsilon: Option<f64>,
    /// The privacy accountant: `rdp`, or `pld`, which is tighter but slower.
    pub accountant: Accountant,
}

impl Default for Privacy {
    fn default() -> Self {
        Self { clip: 1.0, noise: 1.0, delta: 1e-5, epsilon: None, accountant: Accountant::Rdp }
    }
}

impl Privacy {
    /// epsilon of a shard after so many steps with so many of its samples in a batch on average.
    #[must_use]
    pub fn spent(&self, batch: usize, samples: usize, steps: u64) -> f64 {
        self.accountant.epsilon(rate(batch, samples), self.noise, steps, self.delta)
    }

    /// The most steps that the budget allows on such a shard.
    #[must_use]
    pub fn steps(&self, batch: usize, samples: usize) -> Option<u64> {
        let within =
            |budget| self.accountant.steps_within(budget, rate(batch, samples), self.noise, self.delta);
        self.epsilon.map(within)
    }
}

/// The noise of one node's jobs.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Noise {
    pub source: NoiseSource,
    /// It replaces [`Privacy::noise`] if it was calibrated to a budget.
    pub multiplier: Option<f64>,
}

impl Noise {
    #[must_use]
    pub fn settings(&self, written: Privacy) -> Privacy {
        Privacy { noise: self.multiplier.unwrap_or(written.noise), ..written }
    }
}

/// With which probability a sample is in a batch.
#[doc(hidden)]
#[must_use]
pub fn rate(batch: usize, samples: usize) -> f64 {
    (batch as f64 / samples.max(1) as f64).min(1.0)
}

/// The units of a Poisson batch.
#[doc(hidden)]
pub fn sample<T>(units: impl Iterator<Item = T>, rate: f64, generator: &mut Generator) -> Vec<T> {
    units.filter(|_| generator.uniform() < rate).collect()
}

/// The units of a batch in order, each as the time steps of its samples.
pub(super) type BatchUnits = Vec<Vec<usize>>;

/// Working memory of [`Privacy::gradient`].
#[derive(Default)]
pub(super) struct Alone {
    sample: Batch,
    gradient: Vec<f32>,
    further: Vec<f32>,
}

impl Privacy {
    /// Writes the private mean gradient of a batch, which has `expected` units on average; `gradient` writes that of one sample.
    /// The gradient of a unit is the mean over its samples.
    ///
    /// One bound for all would undo the `class_weights` in the gradients. So a unit's bound grows with its weight, and the noise
    /// covers the largest.
    pub(super) fn gradient(
        &self,
        isa: Isa,
        (batch, units, expected, class_weights): (&Batch, &BatchUnits, usize, &[f32]),
        alone: &mut Alone,
        generator: &mut Generator,
        out: &mut [f32],
        mut gradient: impl FnMut(&Batch, &mut [f32]) -> BatchLoss,
    ) -> BatchLoss {
        let mut all = BatchLoss::default();
        let Alone { sample, gradient: own, further } = alone;
        own.resize(out.len(), 0.0);
        out.fill(0.0);
        let share = 1.0 / expected as f64;
        let largest_weight = class_weights.iter().copied().reduce(f32::max).map_or(1.0, f64::from);
        let mut next = 0;
        let mut of_next = |steps: usize, to: &mut [f32]| {
            batch.pick(next, sample);
            next += 1;
            // Padding would let the longest sequence of the batch change the gradients of the others.
            sample.shorten(steps);
            let loss = gradient(sample, to);
            all.sum += loss.sum;
            all.correct += loss.correct;
            all.count += loss.count;
            match (&sample.targets, class_weights) {
                (Targets::Classes(classes), [_, ..]) => f64::from(class_weights[classes[0] as usize]),
                _ => largest_weight,
            }
        };
        for unit in units {
            let mut weights = of_next(unit[0], own);
            for steps in &unit[1..] {
                further.resize(out.len(), 0.0);
                weights += of_next(*steps, further);
                elementwise::add_scaled(isa, own, 1.0, further);
            }
            if unit.len() > 1 {
                elementwise::scale(isa, own, 1.0 / unit.len() as f32);
            }
            let norm = elementwise::sum_squares(isa, own).sqrt();
            let bound = self.clip * (weights / unit.len() as f64);
            let factor = if norm > bound { bound / norm } else { 1.0 };
            elementwise::add_scaled(isa, out, (share * factor) as f32, own);
        }
        if self.noise > 0.0 {
            generator.add_gaussian(out, share * self.noise * self.clip * largest_weight);
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_domain::Stream;

    /// Gradients (3, 4) and (0, .5) under a clip of 1 and four samples expected: (.6, .8 + .5) / 4, and no noise.
    #[test]
    fn each_sample_pulls_by_the_clip_at_most() {
        let batch = Batch::of_classes(vec![3.0, 4.0, 0.0, 0.5], vec![0, 0]);
        let privacy = Privacy { noise: 0.0, ..Privacy::default() };
        let mut out = [9.0; 2];
        let mut stream = NoiseSource::default().fresh(Stream::new(1, "privacy", 0, 0));
        let copy = |sample: &Batch, to: &mut [f32]| {
            to.copy_from_slice(&sample.x);
            BatchLoss { sum: 1.0, correct: 1, count: 1 }
        };
        let isa = Isa::Portable;
        let loss = privacy.gradient(
            isa,
            (&batch, &vec![vec![1]; batch.samples], 4, &[]),
            &mut Alone::default(),
            &mut stream,
            &mut out,
            copy,
        );
        assert!((out[0] - 0.15).abs() < 1e-6 && (out[1] - 0.325).abs() < 1e-6, "{out:?}");
        assert_eq!((loss.count, loss.mean()), (2, 1.0));
    }

    #[test]
    fn the_noise_covers_the_heaviest_class_even_in_a_batch_without_it() {
        let norm = |class: u32, noise: f64| {
            let batch = Batch::of_classes(vec![0.0], vec![class]);
            let mut out = vec![0.0; 10_000];
            Privacy { noise, ..Privacy::default() }.gradient(
                Isa::Portable,
                (&batch, &vec![vec![1]], 1, &[0.5, 7.0]),
                &mut Alone::default(),
                &mut NoiseSource::default().fresh(Stream::new(1, "privacy", 0, 0)),
                &mut out,
                |_, to| {
                    to.fill(1.0);
                    BatchLoss::default()
                },
            );
            elementwise::sum_squares(Isa::Portable, &out).sqrt()
        };
        assert!((norm(0, 0.0) - 0.5).abs() < 1e-3 && (norm(1, 0.0) - 7.0).abs() < 1e-3);
        assert!((norm(0, 1.0) / 100.0 - 7.0).abs() < 0.2);
    }

    /// 600 samples a shard, batches of 6, sigma 1.1: what is spent at the last step that the budget allows is within it.
    #[test]
    fn a_budget_is_a_number_of_steps() {
        let privacy = Privacy { noise: 1.1, epsilon: Some(3.0), ..Privacy::default() };
        let steps = privacy.steps(6, 600).unwrap();
        assert!(privacy.spent(6, 600, steps) <= 3.0 && privacy.spent(6, 600, steps + 1) > 3.0, "{steps}");
        assert_eq!(Privacy::default().steps(6, 600), None);
    }
}
