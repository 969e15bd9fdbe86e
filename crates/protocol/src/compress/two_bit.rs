//! Two bits for each value, with the rest kept: the gradient compression of MXNet, which GeoMX uses too.
//!
//! r += g; if r >= t send +t and r -= t; if r <= -t send -t and r += t; otherwise send 0. The codes are 11, 10
//! and 00; 16 values share a 32-bit word, the first in the top two bits of its first byte.

use super::{BuildCodec, Codec, expect_bytes};
use hcddl_domain::{Choice, OptionError, Row, Stream, Tables, options};
use hcddl_kernels::{Isa, multiversion};
use serde::Deserialize;
use std::sync::Arc;

/// Values that are coded at a time.
const BLOCK: usize = 64;

/// Sends plus or minus the threshold, or nothing.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct TwoBit {
    /// What one code is worth; more than zero.
    pub threshold: f32,
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Values above it are sent as `threshold`, values below its negative as `-threshold`, and all others as 0.
    threshold: f32,
}

impl Default for Options {
    fn default() -> Self {
        Self { threshold: 0.5 }
    }
}

/// The row of the table.
pub(super) fn row() -> Row<BuildCodec> {
    Row {
        name: "two_bit",
        summary: "2-bit quantisation to 0 or plus or minus `threshold`, with error feedback",
        example: "{name: two_bit, threshold: 0.5}",
        positional: &["threshold"],
        options: options::<Options>,
        build,
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Codec>, OptionError> {
    let Options { threshold } = choice.options()?;
    OptionError::check(threshold > 0.0 && threshold.is_finite(), "threshold", threshold, "more than zero")?;
    Ok(Arc::new(TwoBit { threshold }))
}

/// The code of an accumulated value, from which what is sent is taken away. Without branches, so that loops over it are
/// vectorised.
#[inline(always)]
fn code(left: &mut f32, threshold: f32) -> u8 {
    let (plus, minus) = (*left >= threshold, *left <= -threshold);
    let (less, more) = (*left - threshold, *left + threshold);
    let rest = if minus { more } else { *left };
    *left = if plus { less } else { rest };
    u8::from(plus | minus) << 1 | u8::from(plus)
}

multiversion! {
    fn encode(values: &[f32], residual: &mut [f32], bytes: &mut [u8], threshold: f32) {
        let len = values.len() / BLOCK * BLOCK;
        let (blocks, rest) = residual.split_at_mut(len);
        let blocks = blocks.chunks_exact_mut(BLOCK).zip(values.chunks_exact(BLOCK));
        for ((left, values), bytes) in blocks.zip(bytes.chunks_exact_mut(BLOCK / 4)) {
            let mut codes = [0u8; BLOCK];
            for ((left, value), to) in left.iter_mut().zip(values).zip(&mut codes) {
                *left += value;
                *to = code(left, threshold);
            }
            for (byte, four) in bytes.iter_mut().zip(codes.chunks_exact(4)) {
                *byte = four[0] << 6 | four[1] << 4 | four[2] << 2 | four[3];
            }
        }
        for (i, (left, value)) in rest.iter_mut().zip(&values[len..]).enumerate() {
            *left += value;
            bytes[(len + i) / 4] |= code(left, threshold) << (6 - 2 * (i % 4));
        }
    }

    /// Codes are checked before.
    fn decode(bytes: &[u8], out: &mut [f32], threshold: f32) {
        let value = |byte: u8, i: usize| {
            let code = u32::from(byte) >> (6 - 2 * i) & 0b11;
            let size = if code & 1 == 1 { threshold } else { -threshold };
            if code & 2 == 2 { size } else { 0.0 }
        };
        let whole = out.len() / 4;
        let (fours, rest) = out.split_at_mut(4 * whole);
        for (four, byte) in fours.chunks_exact_mut(4).zip(bytes) {
            four.copy_from_slice(&[0, 1, 2, 3].map(|i| value(*byte, i)));
        }
        for (i, to) in rest.iter_mut().enumerate() {
            *to = value(bytes[whole], i);
        }
    }
}

impl Codec for TwoBit {
    fn name(&self) -> &'static str {
        "two_bit"
    }

    fn bytes(&self, len: usize) -> u64 {
        4 * len.div_ceil(16) as u64
    }

    fn keeps_residual(&self) -> bool {
        true
    }

    fn encode(&self, values: &[f32], residual: Option<&mut [f32]>, _: &mut Stream) -> Vec<u8> {
        let mut fresh = Vec::new();
        let residual = residual.unwrap_or_else(|| {
            fresh.resize(values.len(), 0.0);
            &mut fresh
        });
        let mut bytes = vec![0u8; self.bytes(values.len()) as usize];
        encode(Isa::best(), values, residual, &mut bytes, self.threshold);
        bytes
    }

    fn decode(&self, bytes: &[u8], out: &mut [f32]) -> Result<(), String> {
        expect_bytes(self, bytes, out.len())?;
        let code = |i: usize| bytes[i / 4] >> (6 - 2 * (i % 4)) & 0b11;
        // The lower bit of a code without the upper one.
        if let Some(at) = bytes.iter().position(|byte| byte & !(byte >> 1) & 0b0101_0101 != 0) {
            let value = (4 * at..).find(|i| code(*i) == 1).unwrap_or(4 * at);
            return Err(format!("two_bit has the unused code 1 at value {value}"));
        }
        if let Some(code) = (out.len()..4 * bytes.len()).map(code).find(|code| *code != 0) {
            return Err(format!("two_bit has code {code} after its last value"));
        }
        decode(Isa::best(), bytes, out, self.threshold);
        Ok(())
    }

    /// Add, two comparisons, subtract; the vector and the residual are read, the residual written, 2 bits sent.
    fn cost_per_element(&self) -> (f64, f64) {
        (4.0, 12.25)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_are_packed_from_the_top_and_the_rest_waits() {
        let codec = TwoBit { threshold: 0.5 };
        let mut stream = Stream::new(0, "codec", 0, 0);
        let mut residual = [0.25, 0.0, 0.0, 0.0, 0.0];
        let bytes = codec.encode(&[0.25, -1.25, 0.25, 0.0, 0.75], Some(&mut residual), &mut stream);
        assert_eq!(bytes, [0b1110_0000, 0b1100_0000, 0, 0]);
        assert_eq!(residual, [0.0, -0.75, 0.25, 0.0, 0.25]);
        let mut out = [9.0; 5];
        codec.decode(&bytes, &mut out).unwrap();
        assert_eq!(out, [0.5, -0.5, 0.0, 0.0, 0.5]);
    }

    /// By hand, with MXNet's threshold .5: what is left over of .6, -.7, .2 and .49 is .1, -.2, .2 and .49, and with the same values once
    /// more .7, -.9, .4 and .98.
    #[test]
    fn what_is_left_over_goes_with_the_next_ones() {
        let codec = TwoBit { threshold: 0.5 };
        let (mut residual, mut sent) = ([0.0; 4], [9.0; 4]);
        for expected in [[0.5, -0.5, 0.0, 0.0], [0.5, -0.5, 0.0, 0.5]] {
            let bytes = codec.encode(
                &[0.6, -0.7, 0.2, 0.49],
                Some(&mut residual),
                &mut Stream::new(0, "codec", 0, 0),
            );
            codec.decode(&bytes, &mut sent).unwrap();
            assert_eq!(sent, expected);
        }
        let left = residual.map(|value: f32| (value * 100.0).round());
        assert_eq!(left, [20.0, -40.0, 40.0, 48.0]);
    }

    #[test]
    fn unused_codes_and_a_dirty_tail_are_refused() {
        let codec = TwoBit { threshold: 0.5 };
        let error = |bytes: [u8; 4]| codec.decode(&bytes, &mut [0.0; 5]).unwrap_err();
        assert!(error([0b0001_0000, 0, 0, 0]).contains("unused code 1 at value 1"));
        assert!(error([0, 0b0011_0000, 0, 0]).contains("code 3 after its last value"));
    }
}
