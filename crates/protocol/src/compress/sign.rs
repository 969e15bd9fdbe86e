//! Signs: one bit for each value, and one size for all of them. With error feedback what that leaves out waits for the next
//! vector: p = g + e; send (|p|_1 / d) sign(p); e = p - sent (Karimireddy et al., Error Feedback Fixes SignSGD, arXiv
//! 1901.09847). Without it this is signSGD (Bernstein et al., arXiv 1802.04434), whose majority vote is the fold `majority`.
//!
//! Encoding: the size as little-endian f32, then a bit for each value, 1 for below 0.

use super::{BuildCodec, Codec, bits, expect_bytes};
use hcddl_domain::{Choice, OptionError, Row, Stream, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Sign {
    /// Whether the quantisation error is added to the next update. Without it training may diverge.
    error_feedback: bool,
}

impl Default for Sign {
    fn default() -> Self {
        Self { error_feedback: true }
    }
}

/// The row of the table.
pub(super) fn row() -> Row<BuildCodec> {
    Row {
        name: "sign",
        summary: "1-bit quantisation with error feedback: sends the signs and the mean magnitude (EF-signSGD)",
        example: "{name: sign, error_feedback: true}",
        positional: &[],
        options: options::<Sign>,
        build,
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Codec>, OptionError> {
    Ok(Arc::new(choice.options::<Sign>()?))
}

impl Codec for Sign {
    fn name(&self) -> &'static str {
        "sign"
    }

    fn bytes(&self, len: usize) -> u64 {
        4 + bits::bytes(1, len)
    }

    fn keeps_residual(&self) -> bool {
        self.error_feedback
    }

    fn encode(&self, values: &[f32], residual: Option<&mut [f32]>, _: &mut Stream) -> Vec<u8> {
        let code = |values: &[f32]| {
            let sum: f64 = values.iter().map(|value| f64::from(value.abs())).sum();
            let size = (sum / values.len().max(1) as f64) as f32;
            let mut bytes = size.to_le_bytes().to_vec();
            bytes.extend(values.chunks(8).map(|eight| {
                eight.iter().enumerate().fold(0, |byte, (i, value)| byte | u8::from(*value < 0.0) << i)
            }));
            (size, bytes)
        };
        let Some(residual) = residual else { return code(values).1 };
        residual.iter_mut().zip(values).for_each(|(left, value)| *left += value);
        let (size, bytes) = code(residual);
        residual.iter_mut().for_each(|left| *left -= if *left < 0.0 { -size } else { size });
        bytes
    }

    fn decode(&self, bytes: &[u8], out: &mut [f32]) -> Result<(), String> {
        expect_bytes(self, bytes, out.len())?;
        let size = f32::from_le_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]);
        for (eight, byte) in out.chunks_mut(8).zip(&bytes[4..]) {
            for (i, value) in eight.iter_mut().enumerate() {
                *value = if byte >> i & 1 == 1 { -size } else { size };
            }
        }
        Ok(())
    }

    /// Add, take the size, add that; compare and subtract; the vector is read, the residual read and written twice.
    fn cost_per_element(&self) -> (f64, f64) {
        (5.0, 20.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sizes 1, 2, 3 have the mean 2; the second time [0, 0, 1] + [1, 0, -1] = [1, 0, 0] has 1/3.
    #[test]
    fn the_mean_size_travels_and_the_rest_waits() {
        let codec = Sign { error_feedback: true };
        let (mut residual, mut out, mut stream) = ([0.0; 3], [9.0; 3], Stream::new(0, "codec", 0, 0));
        let bytes = codec.encode(&[1.0, -2.0, 3.0], Some(&mut residual), &mut stream);
        codec.decode(&bytes, &mut out).unwrap();
        assert_eq!((bytes[4], out, residual), (0b010, [2.0, -2.0, 2.0], [-1.0, 0.0, 1.0]));
        let bytes = codec.encode(&[2.0, 0.0, -1.0], Some(&mut residual), &mut stream);
        codec.decode(&bytes, &mut out).unwrap();
        assert_eq!(out, [1.0 / 3.0; 3]);
        assert!((residual[0] - 2.0 / 3.0).abs() < 1e-6);
    }
}
