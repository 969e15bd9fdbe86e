//! Runs a pretrained model on the engine's batches.

use super::model::FineTuned;
use super::refusal;
use hcddl_domain::OptionError;
use hcddl_domain::digest::{Digest, of_values};
use hcddl_kernels::loss::BatchLoss;
use hcddl_learn::batch::{Batch, Targets};
use hcddl_learn::model::pretrained::{Passes, PretrainedModel, Sampling};
use hcddl_learn::model::{self, Workspace};
use hcddl_pretrained::{Compute, Generation, IGNORE, Input, Tuning};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

const CHECKED: &str = "the samples were checked against the model";

/// The frozen encoder's output for each sample seen so far. Samples are found by content, so the cache is right for any
/// partition or site, and for samples that an attack has changed.
#[derive(Debug, Default)]
pub(super) struct FeatureCache(Mutex<BTreeMap<Digest, Vec<f32>>>);

impl FeatureCache {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<Digest, Vec<f32>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One sample's stored tokens in a time-major batch, with its padding.
fn tokens(batch: &Batch, sample: usize) -> impl Iterator<Item = f32> {
    batch.x[sample..].iter().step_by(batch.samples).copied()
}

/// Datasets store an id plus 1, and pad with 0.
fn id(token: f32) -> u32 {
    (token as u32).checked_sub(1).unwrap_or(IGNORE)
}

impl FineTuned {
    pub(super) fn trains_head(&self) -> bool {
        matches!(self.options.tuning, Tuning::Head)
    }

    fn compute(&self, work: &Workspace) -> Compute {
        Compute { isa: work.isa, threads: work.threads, recompute: self.source.settings.recompute }
    }

    fn pixels<'a>(&self, batch: &'a Batch, sample: usize) -> &'a [f32] {
        &batch.x[sample * self.shape.row_len()..][..self.shape.row_len()]
    }

    fn with_input<T>(
        &self,
        batch: &Batch,
        samples: impl Iterator<Item = usize>,
        call: impl FnOnce(Input<'_>) -> T,
    ) -> T {
        if let model::Input::Values { height, width, .. } = self.shape.input {
            let pixels = samples.map(|sample| self.pixels(batch, sample)).collect::<Vec<_>>().concat();
            return call(Input::Images { pixels: &pixels, height, width });
        }
        let ids: Vec<u32> = samples.flat_map(|sample| tokens(batch, sample)).map(id).collect();
        call(Input::Tokens { ids: &ids, length: batch.steps })
    }

    fn targets(&self, batch: &Batch) -> Vec<u32> {
        let Targets::Classes(labels) = &batch.targets else { unreachable!("{CHECKED}") };
        if !self.is_generative() {
            return labels.clone();
        }
        let target = |next: usize| if labels.get(next) == Some(&1) { id(batch.x[next]) } else { IGNORE };
        (0..batch.samples)
            .flat_map(|sample| (1..=batch.steps).map(move |step| step * batch.samples + sample))
            .map(target)
            .collect()
    }

    fn features(&self, batch: &Batch, compute: Compute, is_cached: bool) -> Vec<f32> {
        let encode = |input: Input<'_>| self.model.features(input, compute).expect(CHECKED);
        if !is_cached {
            return self.with_input(batch, 0..batch.samples, encode);
        }
        let key = |sample: usize| match self.shape.sequence {
            true => of_values(&tokens(batch, sample).take_while(|token| *token > 0.0).collect::<Vec<_>>()),
            false => of_values(self.pixels(batch, sample)),
        };
        let keys: Vec<Digest> = (0..batch.samples).map(key).collect();
        // Encoded together, samples share one pass over the weights. No bit of a sample depends on the others.
        let new: BTreeMap<Digest, usize> =
            keys.iter().copied().zip(0..).filter(|(key, _)| !self.cache.lock().contains_key(key)).collect();
        let encoded = self.with_input(batch, new.values().copied(), encode);
        let mut cache = self.cache.lock();
        cache.extend(new.into_keys().zip(encoded.chunks(self.source.config.features()).map(<[f32]>::to_vec)));
        keys.iter().flat_map(|key| &cache[key]).copied().collect()
    }
}

impl Passes for FineTuned {
    fn gradient(&self, work: &Workspace, weights: &[f32], batch: &Batch, gradient: &mut [f32]) -> BatchLoss {
        let (compute, targets) = (self.compute(work), self.targets(batch));
        let mut step = |input: Input<'_>| {
            self.model.gradient(weights, input, &targets, gradient, compute).expect(CHECKED)
        };
        if self.trains_head() {
            return step(Input::Features(&self.features(batch, compute, !self.is_augmented)));
        }
        self.with_input(batch, 0..batch.samples, step)
    }

    fn logits(&self, work: &Workspace, weights: &[f32], batch: &Batch) -> Vec<f32> {
        let compute = self.compute(work);
        let logits = |input: Input<'_>| self.model.logits(weights, input, compute).expect(CHECKED);
        if self.trains_head() {
            return logits(Input::Features(&self.features(batch, compute, true)));
        }
        self.with_input(batch, 0..batch.samples, logits)
    }

    fn loss(&self, work: &Workspace, weights: &[f32], batch: &Batch) -> BatchLoss {
        let (compute, targets) = (self.compute(work), self.targets(batch));
        self.with_input(batch, 0..batch.samples, |input| self.model.loss(weights, input, &targets, compute))
            .expect(CHECKED)
    }

    fn generate(&self, weights: &[f32], prompt: &[u32], how: Sampling) -> Result<Vec<u32>, OptionError> {
        let Sampling { tokens, temperature, seed, mut stop } = how;
        stop.extend(self.source.config.end_tokens());
        let tokens = tokens.min(self.positions().saturating_sub(prompt.len()));
        let how = Generation { tokens, temperature, seed, stop };
        let compute = Compute::new(std::thread::available_parallelism().map_or(1, usize::from));
        self.model.generate(weights, prompt, &how, compute).map_err(|error| refusal("", error, ""))
    }
}
