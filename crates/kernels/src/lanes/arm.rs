//! NEON.

use super::{LANES, Lanes};
use std::arch::aarch64::*;

/// Four NEON registers.
#[derive(Clone, Copy)]
pub struct Quad([float32x4_t; 4]);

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
    #[inline(always)]
    unsafe fn interleave(self, other: Self) -> (Self, Self) {
        let (a, b) = (self.0, other.0);
        let low = |i: usize| unsafe { vzip1q_f32(a[i], b[i]) };
        let high = |i: usize| unsafe { vzip2q_f32(a[i], b[i]) };
        (Self([low(0), high(0), low(1), high(1)]), Self([low(2), high(2), low(3), high(3)]))
    }
}
