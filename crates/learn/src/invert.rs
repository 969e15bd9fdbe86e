//! Gradient inversion: which samples a worker has trained on, as whoever reads its updates may find them (Zhu, Liu, Han: Deep
//! Leakage from Gradients, arXiv 1906.08935).
//!
//! Samples are changed until their gradient points the way of the update, with the cosine as the measure, signs of slopes as
//! steps and little total variation (Geiping et al.: Inverting Gradients, arXiv 2003.14053). How the measure changes with a
//! sample is a second derivative, here a difference of first ones: with v the slope of the measure by the gradient,
//! d/dx <grad_w L(w), v> = (grad_x L(w + e v) - grad_x L(w - e v)) / 2e.

use super::augment::ImageShape;
use super::batch::{Batch, Targets};
use super::layer::Role;
use super::model::{Network, Workspace};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Params, Stream};
use serde::{Deserialize, Serialize};

/// An update that somebody has read, and what else is known about it.
#[derive(Clone, Debug, PartialEq)]
pub struct Seen {
    /// The model that the worker began with.
    pub model: Params,
    /// Its version.
    pub version: u64,
    /// What came back.
    pub update: Params,
    /// What that is.
    pub kind: UpdateKind,
    /// Samples behind it.
    pub samples: u64,
    /// The worker's first batch: only who compares with the truth looks at it.
    pub cursor: u64,
    /// Steps that it made.
    pub steps: u64,
}

/// How hard to try.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Effort {
    /// Changes of the samples.
    pub steps: u32,
    /// Beginnings, of which the best end counts.
    pub trials: u32,
    /// Weight of the mean difference between neighbouring pixels beside the measure, which goes from 0 to 2.
    pub smoothness: f64,
    /// Names the beginnings.
    pub seed: u64,
}

impl Default for Effort {
    fn default() -> Self {
        Self { steps: 1000, trials: 2, smoothness: 0.01, seed: 1 }
    }
}

/// What was found.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Inversion {
    /// Channels, height and width of a sample.
    pub shape: [usize; 3],
    /// Smallest and largest value that samples have.
    pub range: [f32; 2],
    /// 1 less the cosine of the angle between the update and the gradient of what was found.
    pub distance: f64,
    /// The samples.
    pub pairs: Vec<Pair>,
}

/// A sample that was trained on, and the one found that is most like it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Pair {
    /// Its class.
    pub class: u32,
    /// The class that was read from the update.
    pub found_class: u32,
    /// Its values `[channels, height, width]`.
    pub sample: Vec<f32>,
    /// What was found.
    pub found: Vec<f32>,
    /// Peak signal-to-noise ratio in dB: 20 log10(range / root mean square error).
    pub psnr: f64,
}

/// How far parameters are moved for a difference, as a part of the model's length.
const REACH: f64 = 1e-3;
/// Length of a step as a part of the range of values; a tenth after 3/8, 5/8 and 7/8 of all steps.
const RATE: f64 = 0.1;

/// What is known of the samples.
pub(super) struct Known<'a> {
    pub network: &'a Network,
    pub model: &'a [f32],
    /// The way uphill, of any length; 0 at running statistics.
    pub gradient: &'a [f32],
    pub classes: &'a [u32],
    pub range: [f32; 2],
}

/// The classes of so many samples, by the gradient of the last layer's bias: for each class the mean of what the model expects
/// less what was there (Zhao, Mopuri, Bilen: iDLG, arXiv 2001.02610, for one sample). The model is taken to expect all alike, and
/// the class that is there least not to be there. `None` where the last layer has no bias.
pub(super) fn classes(network: &Network, gradient: &[f32], samples: usize) -> Option<Vec<u32>> {
    let last = network.parameters().pop()?;
    let width = network.shape().output_len();
    if last.role != Role::Bias || last.len() != width {
        return None;
    }
    let bias = &gradient[gradient.len() - width..];
    let largest = f64::from(bias.iter().copied().fold(f32::MIN_POSITIVE, f32::max));
    let expected = samples as f64 / width as f64;
    let mut left: Vec<f64> =
        bias.iter().map(|slope| expected * (1.0 - f64::from(*slope) / largest)).collect();
    let mut found: Vec<u32> = (0..samples)
        .map(|_| {
            let most = (0..width).reduce(|best, i| if left[i] > left[best] { i } else { best }).unwrap_or(0);
            left[most] -= 1.0;
            most as u32
        })
        .collect();
    found.sort_unstable();
    Some(found)
}

/// The samples `[n, values]` that explain a gradient best, and 1 less the cosine of the angle to theirs.
pub(super) fn invert(known: &Known<'_>, effort: &Effort) -> (Vec<f32>, f64) {
    let mut search = Search::new(known);
    let trials = (0..u64::from(effort.trials.max(1))).map(|trial| search.trial(effort, trial));
    trials.reduce(|best, other| if other.1 < best.1 { other } else { best }).expect("one trial at least")
}

struct Search<'a> {
    known: &'a Known<'a>,
    image: Option<ImageShape>,
    work: Workspace,
    batch: Batch,
    length: f64,
    model_length: f64,
    gradient: Vec<f32>,
    moved: Vec<f32>,
    unused: Vec<f32>,
    slopes: [Vec<f32>; 2],
}

fn dot(a: &[f32], b: &[f32]) -> f64 {
    a.iter().zip(b).map(|(a, b)| f64::from(*a) * f64::from(*b)).sum()
}

impl<'a> Search<'a> {
    fn new(known: &'a Known<'a>) -> Self {
        let (params, samples) = (known.model.len(), known.classes.len());
        let values = samples * known.network.shape().row_len();
        Self {
            known,
            image: ImageShape::of(&known.network.shape()),
            work: Workspace::default(),
            batch: Batch {
                x: vec![0.0; values],
                targets: Targets::Classes(known.classes.to_vec()),
                samples,
                steps: 1,
            },
            length: dot(known.gradient, known.gradient).sqrt(),
            model_length: dot(known.model, known.model).sqrt(),
            gradient: vec![0.0; params],
            moved: vec![0.0; params],
            unused: vec![0.0; params],
            slopes: [vec![0.0; values], vec![0.0; values]],
        }
    }

    fn trial(&mut self, effort: &Effort, trial: u64) -> (Vec<f32>, f64) {
        let [low, high] = self.known.range;
        let mut stream = Stream::new(effort.seed, "invert", trial, 0);
        self.batch.x.fill_with(|| low + (high - low) * stream.uniform() as f32);
        let mut mean = vec![0.0f32; self.batch.x.len()];
        for step in 0..effort.steps {
            self.measure();
            self.smooth(effort.smoothness);
            let eighths = 8 * u64::from(step) / u64::from(effort.steps);
            let tenths = [3, 5, 7].into_iter().filter(|from| eighths >= *from).count();
            let rate = RATE * 0.1f64.powi(tenths as i32) * f64::from(high - low);
            // Adam over signs: their squares are all 1.
            let rate = (rate / (1.0 - 0.9f64.powi(step as i32 + 1))) as f32;
            for ((x, mean), slope) in self.batch.x.iter_mut().zip(&mut mean).zip(&self.slopes[0]) {
                let sign = if *slope == 0.0 { 0.0 } else { slope.signum() };
                *mean = 0.9 * *mean + 0.1 * sign;
                *x = (*x - rate * *mean).clamp(low, high);
            }
        }
        (self.batch.x.clone(), self.measure())
    }

    /// 1 less the cosine; writes to the first slopes how it changes with the samples.
    fn measure(&mut self) -> f64 {
        let Known { network, model, gradient: wanted, .. } = *self.known;
        network.gradient(&mut self.work, model, &self.batch, 0, &mut self.gradient);
        for statistic in network.statistics() {
            self.gradient[statistic.range.clone()].fill(0.0);
        }
        let length = dot(&self.gradient, &self.gradient).sqrt();
        let cosine = dot(&self.gradient, wanted) / (length * self.length);
        if !cosine.is_finite() {
            self.slopes[0].fill(0.0);
            return 1.0;
        }
        let (own, other) = ((cosine / length / length) as f32, (1.0 / self.length / length) as f32);
        for (slope, wanted) in self.gradient.iter_mut().zip(wanted) {
            *slope = own * *slope - other * wanted;
        }
        let reach =
            REACH * self.model_length / dot(&self.gradient, &self.gradient).sqrt().max(f64::MIN_POSITIVE);
        for (slopes, reach) in self.slopes.iter_mut().zip([reach as f32, -reach as f32]) {
            for ((moved, at), way) in self.moved.iter_mut().zip(model).zip(&self.gradient) {
                *moved = at + reach * way;
            }
            network.slopes(&mut self.work, &self.moved, &self.batch, 0, (&mut self.unused, slopes));
        }
        let [first, second] = &mut self.slopes;
        let share = (0.5 / reach) as f32;
        first.iter_mut().zip(second).for_each(|(first, second)| *first = share * (*first - *second));
        1.0 - cosine
    }

    /// Adds how the mean difference between neighbouring pixels changes.
    fn smooth(&mut self, weight: f64) {
        let Some(ImageShape { height, width, .. }) = self.image else { return };
        let share = (weight / self.batch.x.len() as f64) as f32;
        let planes = self.batch.x.chunks_exact(height * width);
        for (plane, slopes) in planes.zip(self.slopes[0].chunks_exact_mut(height * width)) {
            for at in 0..plane.len() {
                let right = (at % width + 1 < width).then_some(at + 1);
                let below = (at + width < plane.len()).then_some(at + width);
                for next in right.into_iter().chain(below) {
                    let difference = plane[next] - plane[at];
                    let pull = if difference == 0.0 { 0.0 } else { share * difference.signum() };
                    slopes[next] += pull;
                    slopes[at] -= pull;
                }
            }
        }
    }
}

/// Pairs the samples that were trained on with those found, the most alike first.
pub(super) fn pairs(batch: &Batch, found: &[f32], found_classes: &[u32], [low, high]: [f32; 2]) -> Vec<Pair> {
    let Targets::Classes(classes) = &batch.targets else { return Vec::new() };
    let width = batch.x.len() / classes.len().max(1);
    let (samples, found): (Vec<_>, Vec<_>) =
        (batch.x.chunks_exact(width).collect(), found.chunks_exact(width).collect());
    let error = |a: &[f32], b: &[f32]| {
        a.iter().zip(b).map(|(a, b)| f64::from(a - b).powi(2)).sum::<f64>() / width as f64
    };
    let mut all: Vec<(f64, usize, usize)> = (0..samples.len())
        .flat_map(|i| (0..found.len()).map(move |j| (i, j)))
        .map(|(i, j)| (error(samples[i], found[j]), i, j))
        .collect();
    all.sort_by(|a, b| a.0.total_cmp(&b.0).then((a.1, a.2).cmp(&(b.1, b.2))));
    let mut pairs: Vec<Option<Pair>> = vec![None; samples.len()];
    let mut taken = vec![false; found.len()];
    for (error, i, j) in all {
        if pairs[i].is_none() && !taken[j] {
            taken[j] = true;
            let psnr = 20.0 * (f64::from(high - low) / error.sqrt().max(1e-6)).log10();
            let (class, found_class) = (classes[i], found_classes[j]);
            let (sample, found) = (samples[i].to_vec(), found[j].to_vec());
            pairs[i] = Some(Pair { class, found_class, sample, found, psnr });
        }
    }
    pairs.into_iter().flatten().collect()
}
