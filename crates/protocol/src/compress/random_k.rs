//! Random-k: values at random places travel, and the places are known from a seed, so that they cost no bytes (Stich,
//! Cordonnier, Jaggi: Sparsified SGD with Memory, arXiv 1809.07599; Konecny et al., arXiv 1610.05492, "random mask").
//!
//! With error feedback the rest is added to the next vector. Without it values are sent times d/k, so that the mean over all
//! draws is what went in. Encoding: the seed as little-endian u64, then k values as little-endian f32, by their places.

use super::top_k::share_of;
use super::{BuildCodec, Codec, expect_bytes};
use hcddl_domain::{Choice, OptionError, Row, Stream, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct RandomK {
    /// Fraction of the values to send.
    fraction: f64,
    /// Whether unsent values are added to the next update. If false, the sent values are scaled up instead.
    error_feedback: bool,
}

impl Default for RandomK {
    fn default() -> Self {
        Self { fraction: 0.01, error_feedback: true }
    }
}

/// The row of the table.
pub(super) fn row() -> Row<BuildCodec> {
    Row {
        name: "random_k",
        summary: "random sparsification with error feedback: sends a `fraction` of the values and no indices",
        example: "{name: random_k, fraction: 0.01, error_feedback: true}",
        positional: &["fraction"],
        options: options::<RandomK>,
        build,
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Codec>, OptionError> {
    let codec: RandomK = choice.options()?;
    let fraction = codec.fraction;
    OptionError::check(fraction > 0.0 && fraction <= 1.0, "fraction", fraction, "more than 0, up to 1")?;
    Ok(Arc::new(codec))
}

impl RandomK {
    /// The places that a seed stands for, ascending.
    fn places(&self, seed: u64, len: usize) -> impl Iterator<Item = usize> + use<> {
        let count = share_of(self.fraction, len);
        // Fewer draws: either those that travel, or those that stay.
        let stay = count > len / 2;
        let mut drawn = vec![false; len];
        let mut stream = Stream::new(seed, "places", 0, 0);
        let mut left = if stay { len - count } else { count };
        while left > 0 {
            let place = &mut drawn[stream.below(len as u64) as usize];
            left -= usize::from(!*place);
            *place = true;
        }
        (0..len).filter(move |place| drawn[*place] != stay)
    }
}

impl Codec for RandomK {
    fn name(&self) -> &'static str {
        "random_k"
    }

    fn bytes(&self, len: usize) -> u64 {
        8 + 4 * share_of(self.fraction, len) as u64
    }

    fn keeps_residual(&self) -> bool {
        self.error_feedback
    }

    fn plain_values(&self, len: usize) -> usize {
        share_of(self.fraction, len)
    }

    fn is_random(&self) -> bool {
        !self.error_feedback
    }

    fn encode(&self, values: &[f32], residual: Option<&mut [f32]>, stream: &mut Stream) -> Vec<u8> {
        let seed = stream.word();
        let places = self.places(seed, values.len());
        let mut bytes = seed.to_le_bytes().to_vec();
        if self.error_feedback {
            let mut fresh = Vec::new();
            let residual = residual.unwrap_or_else(|| {
                fresh.resize(values.len(), 0.0);
                &mut fresh
            });
            residual.iter_mut().zip(values).for_each(|(left, value)| *left += value);
            places.for_each(|place| bytes.extend(std::mem::take(&mut residual[place]).to_le_bytes()));
        } else {
            let scale = values.len() as f32 / share_of(self.fraction, values.len()) as f32;
            places.for_each(|place| bytes.extend((scale * values[place]).to_le_bytes()));
        }
        bytes
    }

    fn decode(&self, bytes: &[u8], out: &mut [f32]) -> Result<(), String> {
        expect_bytes(self, bytes, out.len())?;
        let (seed, values) = bytes.split_at(8);
        let seed = u64::from_le_bytes(seed.try_into().map_err(|_| "random_k has no seed".to_owned())?);
        out.fill(0.0);
        for (place, four) in self.places(seed, out.len()).zip(values.chunks_exact(4)) {
            out[place] = f32::from_le_bytes([four[0], four[1], four[2], four[3]]);
        }
        Ok(())
    }

    /// An addition and a look at each place; the vector and the residual are read, the residual written.
    fn cost_per_element(&self) -> (f64, f64) {
        (2.0, 13.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2 of 5, times 5/2 without feedback.
    #[test]
    fn places_come_from_the_seed_and_the_rest_waits() {
        let values = [1.0, 2.0, 3.0, 4.0, 5.0];
        let mut out = [9.0; 5];
        let plain = RandomK { fraction: 0.4, error_feedback: false };
        let bytes = plain.encode(&values, None, &mut Stream::new(3, "codec", 0, 0));
        assert_eq!(bytes.len(), 16);
        plain.decode(&bytes, &mut out).unwrap();
        assert_eq!(out.iter().filter(|value| **value != 0.0).count(), 2);
        assert!(out.iter().zip(values).all(|(out, value)| [0.0, 2.5 * value].contains(out)), "{out:?}");

        let kept = RandomK { fraction: 0.4, error_feedback: true };
        let mut residual = [0.0; 5];
        let bytes = kept.encode(&values, Some(&mut residual), &mut Stream::new(3, "codec", 0, 0));
        kept.decode(&bytes, &mut out).unwrap();
        assert!(
            (0..5)
                .all(|i| (out[i], residual[i]) == (values[i], 0.0)
                    || (out[i], residual[i]) == (0.0, values[i]))
        );
    }
}
