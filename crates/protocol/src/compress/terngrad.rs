//! TernGrad: a value becomes 0 or the largest size among all, at random, so that the mean over all draws is what went in
//! (Wen et al., TernGrad: Ternary Gradients to Reduce Communication in Distributed Deep Learning, arXiv 1705.07878).
//!
//! s sign(g_i) b_i with s = max |g| and P(b_i = 1) = |g_i| / s. Encoding: s as little-endian f32, then two bits for each value:
//! 0, 1 for +s, 2 for -s.

use super::{BuildCodec, Codec, bits, expect_bytes};
use hcddl_domain::{Choice, OptionError, Row, Stream, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct TernGrad {
    /// Clips values to this many standard deviations before quantisation; the paper uses 2.5. Default: no clipping.
    clip: Option<f32>,
}

/// The row of the table.
pub(super) fn row() -> Row<BuildCodec> {
    Row {
        name: "terngrad",
        summary: "unbiased ternary quantisation, 2 bits per value (TernGrad)",
        example: "{name: terngrad, clip: null}",
        positional: &["clip"],
        options: options::<TernGrad>,
        build,
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Codec>, OptionError> {
    let codec: TernGrad = choice.options()?;
    let clip = codec.clip.unwrap_or(1.0);
    OptionError::check(clip > 0.0 && clip.is_finite(), "clip", clip, "more than 0")?;
    Ok(Arc::new(codec))
}

impl TernGrad {
    /// The size beyond which values are cut.
    fn bound(&self, values: &[f32]) -> f32 {
        let Some(clip) = self.clip else { return f32::INFINITY };
        let count = values.len().max(1) as f64;
        let mean = values.iter().map(|value| f64::from(*value)).sum::<f64>() / count;
        let squares: f64 = values.iter().map(|value| (f64::from(*value) - mean).powi(2)).sum();
        clip * (squares / count).sqrt() as f32
    }
}

impl Codec for TernGrad {
    fn name(&self) -> &'static str {
        "terngrad"
    }

    fn bytes(&self, len: usize) -> u64 {
        4 + bits::bytes(2, len)
    }

    fn keeps_residual(&self) -> bool {
        false
    }

    fn is_random(&self) -> bool {
        true
    }

    fn encode(&self, values: &[f32], _: Option<&mut [f32]>, stream: &mut Stream) -> Vec<u8> {
        let bound = self.bound(values);
        let size = values.iter().map(|value| value.abs().min(bound)).fold(0.0, f32::max);
        let mut bytes = size.to_le_bytes().to_vec();
        let codes = values.iter().map(|value| {
            let is_sent = stream.uniform() * f64::from(size) < f64::from(value.abs());
            u32::from(is_sent) << u32::from(*value < 0.0)
        });
        bits::pack(2, codes, &mut bytes);
        bytes
    }

    fn decode(&self, bytes: &[u8], out: &mut [f32]) -> Result<(), String> {
        expect_bytes(self, bytes, out.len())?;
        let size = f32::from_le_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]);
        for (value, code) in out.iter_mut().zip(bits::unpack(2, &bytes[4..])) {
            *value = match code {
                0 => 0.0,
                1 => size,
                2 => -size,
                _ => return Err("terngrad has the unused code 3".to_owned()),
            };
        }
        Ok(())
    }

    /// A comparison for the largest; a draw, a product and a comparison; the vector is read twice.
    fn cost_per_element(&self) -> (f64, f64) {
        (8.0, 8.25)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The largest is always sent, 0 never, 1 of 4 in a quarter of all draws; cut at one deviation, 4 becomes smaller.
    #[test]
    fn sizes_are_probabilities() {
        let (codec, values) = (TernGrad { clip: None }, [1.0, -4.0, 0.0]);
        let (mut out, mut sent) = ([9.0; 3], 0);
        for draw in 0..10_000 {
            let bytes = codec.encode(&values, None, &mut Stream::new(1, "codec", 0, draw));
            codec.decode(&bytes, &mut out).unwrap();
            assert_eq!(out[1..], [-4.0, 0.0]);
            sent += i32::from(out[0] == 4.0);
        }
        assert!((sent - 2_500).abs() < 220, "{sent}");
        // Mean -1, deviation sqrt(14 / 3) = 2.16.
        let bytes = TernGrad { clip: Some(1.0) }.encode(&values, None, &mut Stream::new(1, "codec", 0, 0));
        assert!((f32::from_le_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]) - 2.160_247).abs() < 1e-5);
    }
}
