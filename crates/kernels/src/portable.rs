//! Sixteen f32 lanes without particular instructions.

use super::fused;
use super::lanes::{LANES, Lanes};

impl Lanes for [f32; LANES] {
    type Mask = usize;
    #[inline(always)]
    unsafe fn splat(value: f32) -> Self {
        [value; LANES]
    }
    #[inline(always)]
    unsafe fn load(from: *const f32) -> Self {
        unsafe { from.cast::<Self>().read_unaligned() }
    }
    #[inline(always)]
    unsafe fn store(self, to: *mut f32) {
        unsafe { to.cast::<Self>().write_unaligned(self) }
    }
    #[inline(always)]
    unsafe fn mask(count: usize) -> usize {
        count
    }
    #[inline(always)]
    unsafe fn load_part(from: *const f32, mask: usize) -> Self {
        let mut v = [0f32; LANES];
        unsafe { std::ptr::copy_nonoverlapping(from, v.as_mut_ptr(), mask) };
        v
    }
    #[inline(always)]
    unsafe fn store_part(self, to: *mut f32, mask: usize) {
        unsafe { std::ptr::copy_nonoverlapping(self.as_ptr(), to, mask) }
    }
    #[inline(always)]
    unsafe fn fma(self, b: Self, c: Self) -> Self {
        #[cfg(all(target_arch = "arm", target_os = "linux", target_abi = "eabihf"))]
        if super::vfp::is_available() {
            return std::array::from_fn(|l| unsafe { super::vfp::fma(self[l], b[l], c[l]) });
        }
        fused::fma(self, b, c)
    }
    #[cfg(all(target_arch = "arm", target_os = "linux", target_abi = "eabihf"))]
    #[inline(always)]
    unsafe fn chains<const R: usize, const V: usize>(
        terms: impl Iterator<Item = (*const f32, *const f32)> + Clone,
        stride: usize,
    ) -> [[Self; V]; R] {
        use super::{lanes, vfp};
        unsafe { if vfp::is_available() { vfp::chains(terms, stride) } else { lanes::chains(terms, stride) } }
    }
    #[inline(always)]
    unsafe fn add(mut self, other: Self) -> Self {
        for l in 0..LANES {
            self[l] += other[l];
        }
        self
    }
    #[inline(always)]
    unsafe fn interleave(self, other: Self) -> (Self, Self) {
        let half = |start: usize| {
            std::array::from_fn(|l| if l % 2 == 0 { self[start + l / 2] } else { other[start + l / 2] })
        };
        (half(0), half(LANES / 2))
    }
}
