//! NEON.

use super::{LANES, Lanes};
use std::arch::aarch64::*;

/// Four NEON registers.
#[derive(Clone, Copy)]
pub struct Quad(pub [float32x4_t; 4]);

impl Lanes for Quad {
    type Mask = usize;
    #[inline(always)]
    unsafe fn splat(value: f32) -> Self {
        unsafe { Self([vdupq_n_f32(value); 4]) }
    }
    #[inline(always)]
    unsafe fn load(from: *const f32) -> Self {
        unsafe {
            Self([vld1q_f32(from), vld1q_f32(from.add(4)), vld1q_f32(from.add(8)), vld1q_f32(from.add(12))])
        }
    }
    #[inline(always)]
    unsafe fn store(self, to: *mut f32) {
        unsafe {
            for (i, v) in self.0.into_iter().enumerate() {
                vst1q_f32(to.add(4 * i), v);
            }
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
    unsafe fn fma(self, b: Self, mut c: Self) -> Self {
        for i in 0..4 {
            c.0[i] = unsafe { vfmaq_f32(c.0[i], self.0[i], b.0[i]) };
        }
        c
    }
    #[inline(always)]
    unsafe fn add(mut self, other: Self) -> Self {
        for i in 0..4 {
            self.0[i] = unsafe { vaddq_f32(self.0[i], other.0[i]) };
        }
        self
    }
    /// Loads four terms of each row at once and multiplies by lane: a broadcast would take a slot of the multipliers.
    #[inline(always)]
    #[allow(clippy::needless_range_loop, reason = "the indexes are constants that name registers")]
    unsafe fn row_chains<const R: usize, const V: usize>(
        depth: usize,
        (a, a_stride): (*const f32, usize),
        (b, b_stride): (*const f32, usize),
    ) -> [[Self; V]; R] {
        unsafe {
            let (mut sums, mut left) = ([[Self::splat(0.0); V]; R], [vdupq_n_f32(0.0); R]);
            for four in 0..depth / 4 {
                let p = 4 * four;
                for r in 0..R {
                    left[r] = vld1q_f32(a.add(r * a_stride + p));
                }
                add_term::<0, R, V>(&mut sums, &left, b.add(p * b_stride));
                add_term::<1, R, V>(&mut sums, &left, b.add((p + 1) * b_stride));
                add_term::<2, R, V>(&mut sums, &left, b.add((p + 2) * b_stride));
                add_term::<3, R, V>(&mut sums, &left, b.add((p + 3) * b_stride));
            }
            for p in depth / 4 * 4..depth {
                for r in 0..R {
                    left[r] = vld1q_dup_f32(a.add(r * a_stride + p));
                }
                add_term::<0, R, V>(&mut sums, &left, b.add(p * b_stride));
            }
            sums
        }
    }
    #[inline(always)]
    unsafe fn interleave(self, other: Self) -> (Self, Self) {
        let (a, b) = (self.0, other.0);
        let low = |i: usize| unsafe { vzip1q_f32(a[i], b[i]) };
        let high = |i: usize| unsafe { vzip2q_f32(a[i], b[i]) };
        (Self([low(0), high(0), low(1), high(1)]), Self([low(2), high(2), low(3), high(3)]))
    }
}

/// Adds one lane of each row of the left factor times a row of the right one.
#[inline(always)]
#[allow(clippy::needless_range_loop, reason = "the indexes are constants that name registers")]
unsafe fn add_term<const LANE: i32, const R: usize, const V: usize>(
    sums: &mut [[Quad; V]; R],
    left: &[float32x4_t; R],
    right: *const f32,
) {
    for v in 0..V {
        let right = unsafe { Quad::load(right.add(v * LANES)) };
        for r in 0..R {
            for i in 0..4 {
                sums[r][v].0[i] = unsafe { vfmaq_laneq_f32::<LANE>(sums[r][v].0[i], right.0[i], left[r]) };
            }
        }
    }
}
