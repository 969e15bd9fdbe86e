//! Continuing a text, with a cache of keys and values.

use crate::batch::{MicroBatch, check_row};
use crate::ops::LayerCache;
use crate::pass::Pass;
use crate::{Compute, Error, Model, Task};
use hcddl_domain::rng::Stream;
use hcddl_kernels::Isa;
use hcddl_kernels::rowwise::{exponentiate, maximum};

/// How to continue a text.
#[derive(Clone, Debug, PartialEq)]
pub struct Generation {
    /// The most tokens to add.
    pub tokens: usize,
    /// Divides the logits before sampling; 0 takes the likeliest token.
    pub temperature: f32,
    /// Seeds the sampling.
    pub seed: u64,
    /// Tokens that end the text. They are not returned.
    pub stop: Vec<u32>,
}

impl Model {
    /// The tokens that follow a prompt.
    ///
    /// # Errors
    /// The model classifies, the text would be longer than the model allows, or as [`Self::gradient`].
    pub fn generate(
        &self,
        weights: &[f32],
        prompt: &[u32],
        how: &Generation,
        compute: Compute,
    ) -> Result<Vec<u32>, Error> {
        self.check_size(weights)?;
        self.check_generation(prompt, how)?;
        let caches: Vec<_> = (0..self.architecture().sizes().layers).map(|_| LayerCache::default()).collect();
        let (mut text, mut cached, mut stream) =
            (prompt.to_vec(), 0, Stream::new(how.seed, "generate", 0, 0));
        for _ in 0..how.tokens {
            let mut batch = MicroBatch { start: cached, ..MicroBatch::default() };
            batch.push(&text[cached..], None);
            let logits = Pass { caches: &caches, ..Pass::new(self, weights, &batch, compute) }.outputs()?;
            let token = choose(compute.isa, logits, how.temperature, &mut stream).ok_or_else(|| {
                Error::Input(
                    "the model's output is not finite; train it again with a lower learning rate".into(),
                )
            })? as u32;
            if how.stop.contains(&token) {
                break;
            }
            cached = text.len();
            text.push(token);
        }
        Ok(text.split_off(prompt.len()))
    }

    fn check_generation(&self, prompt: &[u32], how: &Generation) -> Result<(), Error> {
        if self.options.task != Task::NextToken {
            return Err(Error::Options(
                "this model classifies; only one trained on text without labels generates".into(),
            ));
        }
        if !(how.temperature.is_finite() && how.temperature >= 0.0) {
            return Err(Error::Options(format!(
                "the temperature is {}; allowed: 0 or more",
                how.temperature
            )));
        }
        check_row(self, prompt)?;
        let (length, positions) = (prompt.len(), self.base.config().positions());
        if how.tokens > positions - length {
            return Err(Error::Input(format!(
                "a prompt of {length} tokens and {} new ones exceed the model's {positions} positions; ask for at most {}",
                how.tokens,
                positions - length
            )));
        }
        if self.base.has_weights() { Ok(()) } else { Err(Error::NoWeights) }
    }
}

fn choose(isa: Isa, mut logits: Vec<f32>, temperature: f32, stream: &mut Stream) -> Option<usize> {
    if !logits.iter().all(|logit| logit.is_finite()) {
        return None;
    }
    let largest = maximum(isa, &logits);
    if temperature < f32::MIN_POSITIVE {
        return logits.iter().position(|logit| *logit == largest);
    }
    exponentiate(isa, &mut logits, largest, 1.0 / temperature);
    let mut odds = logits.into_iter().map(f64::from);
    let (threshold, mut sum) = (stream.uniform() * odds.clone().sum::<f64>(), 0.0);
    odds.position(|odds| {
        sum += odds;
        sum > threshold
    })
}
