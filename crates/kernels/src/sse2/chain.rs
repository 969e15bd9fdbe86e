//! Chains of fused multiply-adds whose sums stay f64 from the first term to the last, and are cut to the precision of f32 by
//! integer arithmetic. That is right unless a sum lies in the middle between two f32, which each step sees, or leaves the range
//! of f32, which the magnitudes of the factors rule out beforehand.

use super::{Four, parts, wide};
use crate::lanes::{K_BLOCK, Lanes};
use std::arch::x86_64::*;
use std::mem::MaybeUninit;
use std::ops::RangeInclusive;

/// Sixteen sums.
type Sums = [__m128d; 8];

/// Half of the last bit of an f32, in the bits of an f64.
const HALF: i64 = 1 << 28;

/// The biased exponents of left factors whose products with these rows are 0 or lie between 2^-100 and 2^102. Those are
/// multiples of the smallest f32, so a small sum needs no rounding, and 512 of them do not overflow. None if a value of the rows
/// is not finite.
#[inline(always)]
pub(super) unsafe fn safe_factors(rows: impl Iterator<Item = *const f32>) -> Option<RangeInclusive<u32>> {
    unsafe {
        let (mut least, mut most) = (_mm_set1_epi8(-1), _mm_setzero_si128());
        for row in rows {
            for values in Four::load(row).0 {
                // Without the sign the highest byte is the exponent; less one, that of zero is the largest.
                let bits = _mm_slli_epi32::<1>(_mm_castps_si128(values));
                least = _mm_min_epu8(least, _mm_sub_epi32(bits, _mm_set1_epi32(1)));
                most = _mm_max_epu8(most, bits);
            }
        }
        let exponents = |v| std::mem::transmute::<__m128i, [u32; 4]>(v).into_iter().map(|bits| bits >> 24);
        let (least, most) = (exponents(least).min()?, exponents(most).max()?);
        (most < 255).then(|| 154u32.saturating_sub(least)..=(354 - most).min(254))
    }
}

/// The chain of these left factors and rows of sixteen right ones, of which `safe` is [`safe_factors`].
// Inlined, it would be compiled once for each row of each tile.
#[inline(never)]
pub(super) unsafe fn sum(
    terms: impl Iterator<Item = (f32, *const f32)> + Clone,
    safe: Option<&RangeInclusive<u32>>,
) -> Four {
    if let Some(safe) = safe {
        // Half of what follows a ReLU is zero and changes no sum. A branch could not predict which half.
        let mut listed = [MaybeUninit::uninit(); K_BLOCK];
        let (mut count, mut least, mut most) = (0, u32::MAX, 0);
        for term in terms.clone() {
            let bits = term.0.to_bits() << 1;
            listed[count].write(term);
            count += usize::from(bits != 0);
            (least, most) = (least.min(bits.wrapping_sub(1)), most.max(bits));
        }
        if least >> 24 >= *safe.start() && most >> 24 <= *safe.end() {
            // SAFETY: so many were written.
            return unsafe { in_range(std::slice::from_raw_parts(listed.as_ptr().cast(), count)) };
        }
    }
    unsafe { terms.fold(Four::splat(0.0), |sum, (a, b)| any_step(a, b, sum)) }
}

#[inline(never)]
unsafe fn any_step(a: f32, b: *const f32, sum: Four) -> Four {
    unsafe { Four::splat(a).fma(Four::load(b), sum) }
}

#[inline(never)]
unsafe fn in_range(terms: &[(f32, *const f32)]) -> Four {
    unsafe {
        let mut sums = [_mm_setzero_pd(); 8];
        // A few steps at a time: there are no registers for the sums before each one.
        let mut rest = terms;
        while !rest.is_empty() {
            let (some, later) = rest.split_at(rest.len().min(16));
            let Some(after) = without_ties(some, sums) else { break };
            (sums, rest) = (after, later);
        }
        let sums = narrow(sums);
        if rest.is_empty() {
            return sums;
        }
        // Ties come of factors with few bits, such as pixels: more will follow, and nearly all are exact.
        with_exact_ties(rest, sums)
            .unwrap_or_else(|| rest.iter().fold(sums, |sum, (a, b)| any_step(*a, *b, sum)))
    }
}

/// Two values of a row times a factor, exactly.
#[inline(always)]
unsafe fn products(a: f32, b: *const f32, pair: usize) -> __m128d {
    unsafe {
        let two = _mm_castsi128_ps(_mm_loadl_epi64(b.add(2 * pair).cast()));
        _mm_mul_pd(_mm_cvtps_pd(two), _mm_set1_pd(f64::from(a)))
    }
}

#[inline(always)]
unsafe fn narrow(sums: Sums) -> Four {
    unsafe {
        Four(std::array::from_fn(|i| _mm_movelh_ps(_mm_cvtpd_ps(sums[2 * i]), _mm_cvtpd_ps(sums[2 * i + 1]))))
    }
}

/// The sums after these terms, unless one was in the middle between two f32 on the way.
#[inline(always)]
unsafe fn without_ties(terms: &[(f32, *const f32)], mut sums: Sums) -> Option<Sums> {
    unsafe {
        let mut ties = _mm_setzero_si128();
        for &(a, b) in terms {
            for (pair, sum) in sums.iter_mut().enumerate() {
                let exact = _mm_castpd_si128(_mm_add_pd(*sum, products(a, b, pair)));
                let raised = _mm_add_epi64(exact, _mm_set1_epi64x(HALF));
                let cut = _mm_and_si128(raised, _mm_set1_epi64x(-2 * HALF));
                ties = _mm_or_si128(ties, _mm_cmpeq_epi32(raised, cut));
                *sum = _mm_castsi128_pd(cut);
            }
        }
        // The upper halves are always equal.
        (_mm_movemask_epi8(ties) & 0x0f0f == 0).then_some(sums)
    }
}

/// The sums after these terms, unless f64 had to round one to the middle between two f32.
#[inline(always)]
unsafe fn with_exact_ties(terms: &[(f32, *const f32)], mut sums: Four) -> Option<Four> {
    unsafe {
        let mut doubt = _mm_setzero_si128();
        for &(a, b) in terms {
            for (i, four) in sums.0.iter_mut().enumerate() {
                let (c, p) = (wide(*four), [products(a, b, 2 * i), products(a, b, 2 * i + 1)]);
                let s = [_mm_add_pd(c[0], p[0]), _mm_add_pd(c[1], p[1])];
                let differs = |s, x, y| _mm_cmpneq_pd(_mm_sub_pd(s, x), y);
                let inexact = |h: usize| _mm_or_pd(differs(s[h], c[h], p[h]), differs(s[h], p[h], c[h]));
                let tie = _mm_cmpeq_epi32(_mm_slli_epi32::<3>(parts::<0x88>(s)), _mm_set1_epi32(i32::MIN));
                doubt = _mm_or_si128(doubt, _mm_and_si128(tie, parts::<0x88>([inexact(0), inexact(1)])));
                *four = _mm_movelh_ps(_mm_cvtpd_ps(s[0]), _mm_cvtpd_ps(s[1]));
            }
        }
        (_mm_movemask_epi8(doubt) == 0).then_some(sums)
    }
}
