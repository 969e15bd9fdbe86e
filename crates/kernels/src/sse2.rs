//! Sixteen f32 in four SSE2 registers, which every x86-64 has. There is no fused multiply-add among its instructions: see
//! [`super::fused`].

mod chain;

use super::fused;
use super::lanes::{LANES, Lanes};
use std::arch::x86_64::*;

#[derive(Clone, Copy)]
pub(super) struct Four([__m128; 4]);

/// The two halves of four f32, as f64.
#[inline(always)]
unsafe fn wide(v: __m128) -> [__m128d; 2] {
    unsafe { [_mm_cvtps_pd(v), _mm_cvtps_pd(_mm_movehl_ps(v, v))] }
}

/// Of four f64 those 32 bits that `PLACES` names.
#[inline(always)]
unsafe fn parts<const PLACES: i32>([a, b]: [__m128d; 2]) -> __m128i {
    unsafe { _mm_castps_si128(_mm_shuffle_ps::<PLACES>(_mm_castpd_ps(a), _mm_castpd_ps(b))) }
}

/// Sums of products, as f64 has them, that may be rounded to another f32 than the exact ones.
#[inline(always)]
unsafe fn doubtful(sums: [__m128d; 2]) -> __m128i {
    unsafe {
        let (low, high) = (parts::<0x88>(sums), parts::<0xdd>(sums));
        // In the middle between two f32.
        let rest = _mm_and_si128(low, _mm_set1_epi32(0x1FFF_FFFF));
        let middle = _mm_cmpeq_epi32(rest, _mm_set1_epi32(0x1000_0000));
        // Below the smallest normal f32, and not 0: middles lie elsewhere.
        let size = _mm_and_si128(high, _mm_set1_epi32(0x7FFF_FFFF));
        let small = _mm_cmplt_epi32(size, _mm_set1_epi32((1023 - 126) << 20));
        _mm_or_si128(middle, _mm_and_si128(small, _mm_cmpgt_epi32(size, _mm_setzero_si128())))
    }
}

impl Lanes for Four {
    type Mask = usize;
    #[inline(always)]
    unsafe fn splat(value: f32) -> Self {
        unsafe { Self([_mm_set1_ps(value); 4]) }
    }
    #[inline(always)]
    unsafe fn load(from: *const f32) -> Self {
        unsafe { Self(std::array::from_fn(|i| _mm_loadu_ps(from.add(4 * i)))) }
    }
    #[inline(always)]
    unsafe fn store(self, to: *mut f32) {
        for (i, v) in self.0.into_iter().enumerate() {
            unsafe { _mm_storeu_ps(to.add(4 * i), v) };
        }
    }
    #[inline(always)]
    unsafe fn mask(count: usize) -> usize {
        count
    }
    #[inline(always)]
    unsafe fn load_part(from: *const f32, mask: usize) -> Self {
        unsafe { Self::load(<[f32; LANES]>::load_part(from, mask).as_ptr()) }
    }
    #[inline(always)]
    unsafe fn store_part(self, to: *mut f32, mask: usize) {
        let mut v = [0f32; LANES];
        unsafe {
            self.store(v.as_mut_ptr());
            v.store_part(to, mask);
        }
    }
    #[inline(always)]
    unsafe fn fma(self, b: Self, c: Self) -> Self {
        unsafe {
            let mut doubt = _mm_setzero_si128();
            let results = std::array::from_fn(|i| {
                let ([a0, a1], [b0, b1], [c0, c1]) = (wide(self.0[i]), wide(b.0[i]), wide(c.0[i]));
                let sums = [_mm_add_pd(_mm_mul_pd(a0, b0), c0), _mm_add_pd(_mm_mul_pd(a1, b1), c1)];
                doubt = _mm_or_si128(doubt, doubtful(sums));
                _mm_movelh_ps(_mm_cvtpd_ps(sums[0]), _mm_cvtpd_ps(sums[1]))
            });
            if _mm_movemask_epi8(doubt) == 0 { Self(results) } else { self.carefully(b, c) }
        }
    }
    // Its sums go through memory anyway, so inlining would only cost compile time.
    #[inline(never)]
    unsafe fn chains<const R: usize, const V: usize>(
        terms: impl Iterator<Item = (*const f32, *const f32)> + Clone,
        stride: usize,
    ) -> [[Self; V]; R] {
        unsafe {
            let mut sums = [[Self::splat(0.0); V]; R];
            for v in 0..V {
                let terms = terms.clone().map(|(a, b)| (a, b.add(v * LANES)));
                let safe = chain::safe_factors(terms.clone().map(|(_, b)| b));
                for (r, sums) in sums.iter_mut().enumerate() {
                    sums[v] = chain::sum(terms.clone().map(|(a, b)| (*a.add(r * stride), b)), safe.as_ref());
                }
            }
            sums
        }
    }
    #[inline(always)]
    unsafe fn add(self, other: Self) -> Self {
        unsafe { Self(std::array::from_fn(|i| _mm_add_ps(self.0[i], other.0[i]))) }
    }
    #[inline(always)]
    unsafe fn interleave(self, other: Self) -> (Self, Self) {
        let (a, b) = (self.0, other.0);
        let low = |i: usize| unsafe { _mm_unpacklo_ps(a[i], b[i]) };
        let high = |i: usize| unsafe { _mm_unpackhi_ps(a[i], b[i]) };
        (Self([low(0), high(0), low(1), high(1)]), Self([low(2), high(2), low(3), high(3)]))
    }
}

impl Four {
    /// The same where some are doubtful. Mostly these are exact: numbers of few bits often lie in the middle.
    #[inline(never)]
    unsafe fn carefully(self, b: Self, c: Self) -> Self {
        unsafe {
            let mut values = [[0f32; LANES]; 3];
            for (values, v) in values.iter_mut().zip([self, b, c]) {
                v.store(values.as_mut_ptr());
            }
            Self::load(fused::fma(values[0], values[1], values[2]).as_ptr())
        }
    }
}
