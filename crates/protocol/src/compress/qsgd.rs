//! QSGD: each value is rounded at random to one of a few levels between 0 and the length of its bucket, so that the mean over
//! all draws is what went in (Alistarh et al., QSGD: Communication-Efficient SGD via Gradient Quantization and Encoding, arXiv
//! 1610.02132).
//!
//! Q(v) = |bucket| sign(v) floor(s |v| / |bucket| + u) / s with u uniform in [0, 1) and s = 2^(bits - 1) - 1 levels.
//! Encoding: the lengths of the buckets as little-endian f32, then for each value its level plus s, in `bits` bits.

use super::{BuildCodec, Codec, bits, expect_bytes};
use hcddl_domain::{Choice, OptionError, Row, Stream, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Qsgd {
    /// Bits per value, including the sign, from 2 to 8.
    bits: u32,
    /// Number of values that share one norm. Smaller buckets are more accurate; each costs 4 bytes.
    bucket: usize,
}

impl Default for Qsgd {
    fn default() -> Self {
        Self { bits: 4, bucket: 512 }
    }
}

/// The row of the table.
pub(super) fn row() -> Row<BuildCodec> {
    Row {
        name: "qsgd",
        summary: "unbiased stochastic quantisation to `bits` bits per value (QSGD)",
        example: "{name: qsgd, bits: 4, bucket: 512}",
        positional: &["bits", "bucket"],
        options: options::<Qsgd>,
        build,
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Codec>, OptionError> {
    let codec: Qsgd = choice.options()?;
    OptionError::check((2..=8).contains(&codec.bits), "bits", codec.bits, "2 to 8")?;
    OptionError::check(codec.bucket > 0, "bucket", codec.bucket, "1 or more")?;
    Ok(Arc::new(codec))
}

impl Qsgd {
    /// s.
    fn levels(&self) -> u32 {
        (1 << (self.bits - 1)) - 1
    }
}

impl Codec for Qsgd {
    fn name(&self) -> &'static str {
        "qsgd"
    }

    fn bytes(&self, len: usize) -> u64 {
        4 * len.div_ceil(self.bucket) as u64 + bits::bytes(self.bits, len)
    }

    fn keeps_residual(&self) -> bool {
        false
    }

    fn is_random(&self) -> bool {
        true
    }

    fn encode(&self, values: &[f32], _: Option<&mut [f32]>, stream: &mut Stream) -> Vec<u8> {
        let levels = self.levels();
        let length = |bucket: &[f32]| -> f32 {
            let squares: f64 = bucket.iter().map(|value| f64::from(*value) * f64::from(*value)).sum();
            squares.sqrt() as f32
        };
        let lengths: Vec<f32> = values.chunks(self.bucket).map(length).collect();
        let mut bytes: Vec<u8> = lengths.iter().flat_map(|length| length.to_le_bytes()).collect();
        let codes = values.iter().enumerate().map(|(i, value)| {
            let length = lengths[i / self.bucket];
            let place = if length > 0.0 { f64::from(value.abs()) / f64::from(length) } else { 0.0 };
            let level = ((place * f64::from(levels) + stream.uniform()) as u32).min(levels);
            if *value < 0.0 { levels - level } else { levels + level }
        });
        bits::pack(self.bits, codes, &mut bytes);
        bytes
    }

    fn decode(&self, bytes: &[u8], out: &mut [f32]) -> Result<(), String> {
        expect_bytes(self, bytes, out.len())?;
        let levels = self.levels();
        let (lengths, codes) = bytes.split_at(4 * out.len().div_ceil(self.bucket));
        let lengths = lengths.chunks_exact(4).map(|l| f32::from_le_bytes([l[0], l[1], l[2], l[3]]));
        let mut codes = bits::unpack(self.bits, codes);
        for (bucket, length) in out.chunks_mut(self.bucket).zip(lengths) {
            for (value, code) in bucket.iter_mut().zip(&mut codes) {
                if code > 2 * levels {
                    return Err(format!("qsgd has the unused code {code}"));
                }
                *value = length * (code as f32 - levels as f32) / levels as f32;
            }
        }
        Ok(())
    }

    /// Square, add; divide, multiply, draw, round; the vector is read twice.
    fn cost_per_element(&self) -> (f64, f64) {
        (12.0, 9.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Buckets [3, -4] of length 5 and [0, 0]: with one level 3 becomes 5 with probability .6 and -4 becomes -5 with .8.
    #[test]
    fn levels_are_those_of_the_paper() {
        let codec = Qsgd { bits: 2, bucket: 2 };
        let (mut up, mut down) = (0, 0);
        for draw in 0..10_000 {
            let bytes = codec.encode(&[3.0, -4.0, 0.0, 0.0], None, &mut Stream::new(1, "codec", 0, draw));
            assert_eq!(bytes.len(), 9);
            let mut out = [9.0; 4];
            codec.decode(&bytes, &mut out).unwrap();
            assert!([0.0, 5.0].contains(&out[0]) && [0.0, -5.0].contains(&out[1]) && out[2..] == [0.0, 0.0]);
            up += i32::from(out[0] > 0.0);
            down += i32::from(out[1] < 0.0);
        }
        assert!((up - 6_000).abs() < 250 && (down - 8_000).abs() < 200, "{up} {down}");
        assert!(codec.decode(&[0, 0, 0, 0, 0b11], &mut [0.0; 1]).unwrap_err().contains("unused code 3"));
    }
}
