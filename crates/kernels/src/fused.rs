//! Fused multiply-add where the processor may have none: a call of the C library for each value takes tens of cycles there. A product of
//! two f32 is exact in f64, so that arithmetic in f64 has the result but for rounding twice, which seldom matters and can be seen.

use super::lanes::LANES;

/// `a * b + c`, rounded once. By rounding to odd: the last bit of the first result says whether it is exact, and the second rounding
/// (f64 has more than twice the bits) then cannot take it for a middle between two f32.
/// (Boldo and Melquiond: Emulation of FMA and correctly rounded sums, IEEE Transactions on Computers 57, 2008.)
#[inline(never)]
fn exact(a: f32, b: f32, c: f32) -> f32 {
    let (product, c) = (f64::from(a) * f64::from(b), f64::from(c));
    let sum = product + c;
    // What the sum has lost (Knuth's TwoSum).
    let rest = sum - product;
    let lost = (product - (sum - rest)) + (c - rest);
    let bits = sum.to_bits();
    if lost == 0.0 || bits & 1 == 1 || !sum.is_finite() {
        return sum as f32;
    }
    let outwards = (lost > 0.0) == (sum > 0.0);
    f64::from_bits(if outwards { bits + 1 } else { bits - 1 }) as f32
}

/// `a * b + c`, lane by lane, as [`f32::mul_add`] has it.
#[inline(always)]
pub(super) fn fma(a: [f32; LANES], b: [f32; LANES], c: [f32; LANES]) -> [f32; LANES] {
    if cfg!(any(target_arch = "aarch64", target_feature = "fma")) {
        return std::array::from_fn(|l| a[l].mul_add(b[l], c[l]));
    }
    let products: [f64; LANES] = std::array::from_fn(|l| f64::from(a[l]) * f64::from(b[l]));
    let sums: [f64; LANES] = std::array::from_fn(|l| products[l] + f64::from(c[l]));
    // Where the sum is exact there is one rounding. Numbers of few bits often have such sums, in the middle between two f32.
    let is_exact =
        |l: usize| sums[l] - products[l] == f64::from(c[l]) && sums[l] - f64::from(c[l]) == products[l];
    let mut doubtful = 0;
    for (l, sum) in sums.iter().enumerate() {
        // In the middle between two f32, as far as f64 can tell. Small f32 have fewer bits, and their middles lie elsewhere.
        let in_middle = sum.to_bits() as u32 & 0x1FFF_FFFF == 0x1000_0000;
        let is_small = sum.abs() < f64::from(f32::MIN_POSITIVE);
        doubtful |= u32::from((in_middle | is_small) & !is_exact(l));
    }
    if doubtful != 0 {
        return std::array::from_fn(|l| exact(a[l], b[l], c[l]));
    }
    sums.map(|sum| sum as f32)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn check(a: f32, b: f32, c: f32) {
        let expected = a.mul_add(b, c);
        let [all_a, all_b, all_c] = [[a; LANES], [b; LANES], [c; LANES]];
        #[allow(unused_mut, reason = "only x86-64 adds to it")]
        let mut found = vec![exact(a, b, c), fma(all_a, all_b, all_c)[LANES - 1]];
        #[cfg(target_arch = "x86_64")]
        {
            use crate::{lanes::Lanes, sse2::Four};
            let mut out = [0.0; LANES];
            // SAFETY: every x86-64 has SSE2, and the arrays have all lanes.
            unsafe {
                let [a, b, c] = [all_a, all_b, all_c].map(|all| Four::load(all.as_ptr()));
                a.fma(b, c).store(out.as_mut_ptr());
            }
            found.push(out[LANES - 1]);
        }
        for found in found {
            let same = found.to_bits() == expected.to_bits() || found.is_nan() && expected.is_nan();
            assert!(same, "{a:e} * {b:e} + {c:e} is {expected:e}, found {found:e}");
        }
    }

    #[test]
    fn what_would_be_rounded_twice_is_not() {
        let tiny = f32::from_bits(1);
        // In the middle between 1 and the next f32, and a little more or less that f64 does not hold.
        let middle = 1.0 + 2f32.powi(-12);
        for (a, b, c) in [
            (middle, middle, -2f32.powi(-11)),
            (2f32.powi(-12), 2f32.powi(-12), 1.0),
            (1.0 + f32::EPSILON, 2f32.powi(-24), 1.0),
            (1.0 - f32::EPSILON, 2f32.powi(-24), 1.0),
            (1.0 + f32::EPSILON, -(2f32.powi(-25)), 1.0),
            (2f32.powi(-75), 2f32.powi(-75), tiny),
            (2f32.powi(-75) * (1.0 + f32::EPSILON), 2f32.powi(-75), tiny),
            (2f32.powi(-75) * (1.0 + f32::EPSILON), 2f32.powi(-75), -tiny),
            (2f32.powi(-76), 2f32.powi(-75), 3.0 * tiny),
            (0.0, -1.0, 0.0),
            (-0.0, 1.0, -0.0),
            (1.5, 2.0, -3.0),
            (f32::MAX, 2.0, -f32::MAX),
            (f32::MAX, 2.0, 0.0),
            (f32::INFINITY, 0.0, 1.0),
            (f32::INFINITY, 1.0, f32::NEG_INFINITY),
        ] {
            check(a, b, c);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(20_000))]
        #[test]
        fn any_values(a: u32, b: u32, c: u32) {
            check(f32::from_bits(a), f32::from_bits(b), f32::from_bits(c));
        }

        /// Few bits, so that many sums lie in the middle between two f32, or beside it.
        #[test]
        fn middles(a in 1u32..64, b in 1u32..64, c in 1u32..64, shift in -60..60i32, near: bool, sign: bool) {
            let scale = 2f32.powi(shift) * if sign { -1.0 } else { 1.0 };
            let a = (a as f32 + if near { 2f32.powi(-16) } else { 0.0 }) * 2f32.powi(-24);
            check(a * scale, b as f32, c as f32 * scale);
            check(a * 2f32.powi(-62), b as f32 * 2f32.powi(-63), c as f32 * f32::from_bits(1));
        }
    }
}
