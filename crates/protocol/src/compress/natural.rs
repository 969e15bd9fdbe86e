//! Natural compression: each value is rounded at random to one of the two powers of two beside it, so that the mean over all
//! draws is what went in (Horvath et al., Natural Compression for Distributed Deep Learning, arXiv 1905.10988).
//!
//! Of |v| = 2^a (1 + f) the larger power is taken with probability f. Encoding: nine bits for each value, its exponent and,
//! above it, its sign.

use super::{BuildCodec, Codec, bits, expect_bytes};
use hcddl_domain::{Choice, NoOptions, OptionError, Row, Stream, Tables, options};
use std::sync::Arc;

/// The exponent of the largest power of two.
const LARGEST: u32 = 254;

#[derive(Clone, Copy, Debug)]
struct Natural;

/// The row of the table.
pub(super) fn row() -> Row<BuildCodec> {
    Row {
        name: "natural",
        summary: "unbiased stochastic rounding to powers of two, 9 bits per value (natural compression)",
        example: "{name: natural}",
        positional: &[],
        options: options::<NoOptions>,
        build: |choice, _: &dyn Tables| build(choice),
    }
}

fn build(choice: &Choice) -> Result<Arc<dyn Codec>, OptionError> {
    let NoOptions {} = choice.options()?;
    Ok(Arc::new(Natural))
}

impl Codec for Natural {
    fn name(&self) -> &'static str {
        "natural"
    }

    fn bytes(&self, len: usize) -> u64 {
        bits::bytes(9, len)
    }

    fn keeps_residual(&self) -> bool {
        false
    }

    fn is_random(&self) -> bool {
        true
    }

    fn encode(&self, values: &[f32], _: Option<&mut [f32]>, stream: &mut Stream) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.bytes(values.len()) as usize);
        let codes = values.iter().map(|value| {
            let word = value.to_bits();
            let (exponent, fraction) = (word >> 23 & 0xff, word & 0x7f_ffff);
            let is_above = (stream.word() >> 41) < u64::from(fraction);
            // What is not finite stays so, for who receives it to refuse.
            let rounded = if exponent < LARGEST { exponent + u32::from(is_above) } else { exponent };
            rounded | word >> 31 << 8
        });
        bits::pack(9, codes, &mut bytes);
        bytes
    }

    fn decode(&self, bytes: &[u8], out: &mut [f32]) -> Result<(), String> {
        expect_bytes(self, bytes, out.len())?;
        for (value, code) in out.iter_mut().zip(bits::unpack(9, bytes)) {
            *value = f32::from_bits(code >> 8 << 31 | (code & 0xff) << 23);
        }
        Ok(())
    }

    /// A draw, a comparison and integer operations; the vector is read, nine bits written.
    fn cost_per_element(&self) -> (f64, f64) {
        (6.0, 5.125)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2.5 = 2 (1 + 1/4): 4 in a quarter of all draws. Powers of two and 0 stay what they are.
    #[test]
    fn fractions_are_probabilities() {
        let (mut out, mut above) = ([9.0; 4], 0);
        for draw in 0..10_000 {
            let bytes =
                Natural.encode(&[2.5, -0.125, 0.0, f32::MAX], None, &mut Stream::new(1, "codec", 0, draw));
            Natural.decode(&bytes, &mut out).unwrap();
            assert_eq!(out[1..], [-0.125, 0.0, 2f32.powi(127)]);
            above += i32::from(out[0] == 4.0);
        }
        assert!((above - 2_500).abs() < 220, "{above}");
        let bytes = Natural.encode(&[f32::NAN], None, &mut Stream::new(1, "codec", 0, 0));
        Natural.decode(&bytes, &mut out[..1]).unwrap();
        assert!(!out[0].is_finite());
    }
}
