//! IEEE 754 half precision: 5 bits of exponent, 10 of fraction.

use super::half::{Format, Half, loops};
use super::{BuildCodec, Codec};
use hcddl_domain::{Choice, NoOptions, OptionError, Row, Tables, options};
use hcddl_kernels::Isa;
use std::sync::Arc;

/// The row of the table.
pub(super) fn row() -> Row<BuildCodec> {
    Row {
        name: "fp16",
        summary: "half precision: 2 bytes per value, about 3 significant digits, magnitudes up to 65504",
        example: "{name: fp16}",
        positional: &[],
        options: options::<NoOptions>,
        build,
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Codec>, OptionError> {
    let NoOptions {} = choice.options()?;
    Ok(Arc::new(Half(Fp16)))
}

#[derive(Clone, Copy, Debug)]
struct Fp16;

impl Format for Fp16 {
    const NAME: &'static str = "fp16";

    fn encode(isa: Isa, values: &[f32], bytes: &mut [u8]) {
        encode(isa, values, bytes);
    }

    fn decode(isa: Isa, bytes: &[u8], out: &mut [f32]) {
        decode(isa, bytes, out);
    }
}

loops! { encoded, decoded }

#[inline(always)]
fn encoded(value: f32) -> u16 {
    let bits = value.to_bits();
    let magnitude = bits & 0x7fff_ffff;
    // From 2^-14 on: move the exponent's bias from 127 to 15, then drop 13 bits of the fraction.
    let moved = magnitude.wrapping_sub(112 << 23);
    let normal = moved.wrapping_add(0xfff + ((moved >> 13) & 1)) >> 13;
    // Below: a multiple of 2^-24, which is the last place of 1/2.
    let small = (f32::from_bits(magnitude) + 0.5).to_bits().wrapping_sub(0.5f32.to_bits());
    let half = if magnitude < 0x3880_0000 { small } else { normal };
    // 65504 and all above.
    let half = if magnitude >= 0x477f_e000 { 0x7bff } else { half };
    let half = if magnitude > 0x7f80_0000 { 0x7e00 } else { half };
    half as u16 | (bits >> 16) as u16 & 0x8000
}

#[inline(always)]
fn decoded(half: u16) -> f32 {
    let magnitude = u32::from(half & 0x7fff);
    let normal = (magnitude << 13) + (112 << 23);
    let small = (magnitude as i32 as f32 / 16_777_216.0).to_bits();
    let bits = if magnitude < 0x400 { small } else { normal };
    let bits = if magnitude >= 0x7c00 { magnitude << 13 | 0x7f80_0000 } else { bits };
    f32::from_bits(bits | u32::from(half & 0x8000) << 16)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_half_survives() {
        for half in 0..=u16::MAX {
            let value = decoded(half);
            if value.is_finite() {
                assert_eq!(encoded(value), half, "{value}");
            }
        }
    }

    /// The next half above is the bit pattern plus one; in the middle the even one wins.
    #[test]
    fn rounds_to_the_nearest_and_ties_to_even() {
        for half in 0..0x7bffu16 {
            let (low, high) = (decoded(half), decoded(half + 1));
            let middle = (low + high) / 2.0;
            assert_eq!(encoded(middle), half + (half & 1), "{middle}");
            assert_eq!(encoded(middle.next_down()), half);
            assert_eq!(encoded(-middle.next_up()), 0x8000 | (half + 1));
        }
    }

    #[test]
    fn saturates_and_keeps_nan() {
        for (value, expected) in
            [(65504.0, 65504.0), (65519.0, 65504.0), (1e30, 65504.0), (f32::INFINITY, 65504.0)]
        {
            assert_eq!(decoded(encoded(value)), expected);
            assert_eq!(decoded(encoded(-value)), -expected);
        }
        assert_eq!(decoded(encoded(2e-8)), 0.0);
        assert!(decoded(encoded(f32::NAN)).is_nan());
    }
}
