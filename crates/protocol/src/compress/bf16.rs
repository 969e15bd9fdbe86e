//! bfloat16: the upper half of an f32, with its 8 bits of exponent and 7 of fraction.

use super::half::{Format, Half, loops};
use super::{BuildCodec, Codec};
use hcddl_domain::{Choice, NoOptions, OptionError, Row, Tables, options};
use hcddl_kernels::Isa;
use std::sync::Arc;

/// The row of the table.
pub(super) fn row() -> Row<BuildCodec> {
    Row {
        name: "bf16",
        summary: "bfloat16: 2 bytes per value, about 2 significant digits, the range of float32",
        example: "{name: bf16}",
        positional: &[],
        options: options::<NoOptions>,
        build,
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Codec>, OptionError> {
    let NoOptions {} = choice.options()?;
    Ok(Arc::new(Half(Bf16)))
}

#[derive(Clone, Copy, Debug)]
struct Bf16;

impl Format for Bf16 {
    const NAME: &'static str = "bf16";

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
    let upper = (magnitude + 0x7fff + ((magnitude >> 16) & 1)) >> 16;
    let upper = if magnitude >= 0x7f7f_0000 { 0x7f7f } else { upper };
    let upper = if magnitude > 0x7f80_0000 { 0x7fc0 } else { upper };
    upper as u16 | (bits >> 16) as u16 & 0x8000
}

#[inline(always)]
fn decoded(upper: u16) -> f32 {
    f32::from_bits(u32::from(upper) << 16)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bfloat16_survives() {
        for upper in 0..=u16::MAX {
            if decoded(upper).is_finite() {
                assert_eq!(encoded(decoded(upper)), upper);
            }
        }
    }

    #[test]
    fn rounds_to_the_nearest_and_ties_to_even() {
        for upper in 0..0x7f7fu16 {
            let middle = f32::from_bits(u32::from(upper) << 16 | 0x8000);
            assert_eq!(encoded(middle), upper + (upper & 1), "{middle}");
            assert_eq!(encoded(middle.next_down()), upper);
            assert_eq!(encoded(-middle.next_up()), 0x8000 | (upper + 1));
        }
        assert_eq!(encoded(f32::MAX), 0x7f7f);
        assert_eq!(encoded(f32::NEG_INFINITY), 0xff7f);
        assert!(decoded(encoded(f32::NAN)).is_nan());
    }
}
