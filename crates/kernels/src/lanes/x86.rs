//! AVX2 and AVX-512.

use super::{LANES, Lanes};
use std::arch::x86_64::*;

/// Vectors of which any range of lanes can be read alone.
pub trait Windowed: Lanes {
    /// Some lanes that come after each other.
    type Window: Copy;
    /// The lanes from `start` to before `end`; none if `end` is not larger.
    unsafe fn between(start: usize, end: usize) -> Self::Window;
    /// Zero in the lanes outside of the window, whose memory is not touched unless `whole` says that it may be.
    unsafe fn load_between(from: *const f32, window: Self::Window, whole: bool) -> Self;
}

impl Windowed for __m512 {
    type Window = __mmask16;
    #[inline(always)]
    unsafe fn between(start: usize, end: usize) -> __mmask16 {
        unsafe { Self::mask(end) & !Self::mask(start) }
    }
    #[inline(always)]
    unsafe fn load_between(from: *const f32, window: __mmask16, _: bool) -> Self {
        unsafe { Self::load_part(from, window) }
    }
}

impl Windowed for Pair {
    type Window = (__m256i, __m256i);
    #[inline(always)]
    unsafe fn between(start: usize, end: usize) -> Self::Window {
        unsafe {
            let (before, all) = (window(start), window(end));
            (_mm256_andnot_si256(before.0, all.0), _mm256_andnot_si256(before.1, all.1))
        }
    }
    /// A masked load takes AMD's processors ten cycles more than a plain one.
    #[inline(always)]
    unsafe fn load_between(from: *const f32, (low, high): Self::Window, whole: bool) -> Self {
        unsafe {
            if whole {
                let Self(a, b) = Self::load(from);
                let (low, high) = (_mm256_castsi256_ps(low), _mm256_castsi256_ps(high));
                return Self(_mm256_and_ps(a, low), _mm256_and_ps(b, high));
            }
            Self(_mm256_maskload_ps(from, low), _mm256_maskload_ps(from.wrapping_add(8), high))
        }
    }
}

impl Lanes for __m512 {
    type Mask = __mmask16;
    #[inline(always)]
    unsafe fn splat(value: f32) -> Self {
        unsafe { _mm512_set1_ps(value) }
    }
    #[inline(always)]
    unsafe fn load(from: *const f32) -> Self {
        unsafe { _mm512_loadu_ps(from) }
    }
    #[inline(always)]
    unsafe fn store(self, to: *mut f32) {
        unsafe { _mm512_storeu_ps(to, self) }
    }
    #[inline(always)]
    unsafe fn mask(count: usize) -> __mmask16 {
        ((1u32 << count) - 1) as __mmask16
    }
    #[inline(always)]
    unsafe fn load_part(from: *const f32, mask: __mmask16) -> Self {
        unsafe { _mm512_maskz_loadu_ps(mask, from) }
    }
    #[inline(always)]
    unsafe fn store_part(self, to: *mut f32, mask: __mmask16) {
        unsafe { _mm512_mask_storeu_ps(to, mask, self) }
    }
    #[inline(always)]
    unsafe fn fma(self, b: Self, c: Self) -> Self {
        unsafe { _mm512_fmadd_ps(self, b, c) }
    }
    #[inline(always)]
    unsafe fn add(self, other: Self) -> Self {
        unsafe { _mm512_add_ps(self, other) }
    }
    #[inline(always)]
    unsafe fn interleave(self, other: Self) -> (Self, Self) {
        // From 16 on, an index names a lane of the other.
        unsafe {
            let first = _mm512_setr_epi32(0, 16, 1, 17, 2, 18, 3, 19, 4, 20, 5, 21, 6, 22, 7, 23);
            let second = _mm512_setr_epi32(8, 24, 9, 25, 10, 26, 11, 27, 12, 28, 13, 29, 14, 30, 15, 31);
            (_mm512_permutex2var_ps(self, first, other), _mm512_permutex2var_ps(self, second, other))
        }
    }
}

/// Two AVX registers.
#[derive(Clone, Copy)]
pub struct Pair(pub __m256, pub __m256);

/// Sixteen ones, then sixteen zeros: a mask is a window on it.
static WINDOW: [i32; 2 * LANES] = {
    let mut window = [0; 2 * LANES];
    let mut i = 0;
    while i < LANES {
        window[i] = -1;
        i += 1;
    }
    window
};

/// Ones in the first `count` of sixteen lanes.
#[inline(always)]
unsafe fn window(count: usize) -> (__m256i, __m256i) {
    unsafe {
        let start = WINDOW.as_ptr().add(LANES - count).cast::<__m256i>();
        (_mm256_loadu_si256(start), _mm256_loadu_si256(start.add(1)))
    }
}

/// The first `count` values, less than eight, and zeros; in pieces, as [`Pair::store_part`] does it.
#[inline(always)]
unsafe fn few(from: *const f32, count: usize) -> __m256 {
    unsafe {
        let two = |from: *const f32| _mm_castsi128_ps(_mm_loadl_epi64(from.cast()));
        let less_than_four = |from: *const f32, count: usize| match count {
            0 => _mm_setzero_ps(),
            1 => _mm_load_ss(from),
            2 => two(from),
            _ => _mm_movelh_ps(two(from), _mm_load_ss(from.add(2))),
        };
        if count < 4 {
            return _mm256_zextps128_ps256(less_than_four(from, count));
        }
        let four = _mm256_castps128_ps256(_mm_loadu_ps(from));
        _mm256_insertf128_ps::<1>(four, less_than_four(from.add(4), count - 4))
    }
}

impl Lanes for Pair {
    /// How many lanes.
    type Mask = usize;
    #[inline(always)]
    unsafe fn splat(value: f32) -> Self {
        unsafe { Self(_mm256_set1_ps(value), _mm256_set1_ps(value)) }
    }
    #[inline(always)]
    unsafe fn load(from: *const f32) -> Self {
        unsafe { Self(_mm256_loadu_ps(from), _mm256_loadu_ps(from.add(8))) }
    }
    #[inline(always)]
    unsafe fn store(self, to: *mut f32) {
        unsafe {
            _mm256_storeu_ps(to, self.0);
            _mm256_storeu_ps(to.add(8), self.1);
        }
    }
    #[inline(always)]
    unsafe fn mask(count: usize) -> usize {
        count
    }
    #[inline(always)]
    unsafe fn load_part(from: *const f32, count: usize) -> Self {
        unsafe {
            match count {
                LANES => Self::load(from),
                8.. => Self(_mm256_loadu_ps(from), few(from.add(8), count - 8)),
                _ => Self(few(from, count), _mm256_setzero_ps()),
            }
        }
    }
    /// In pieces of 8, 4, 2 and 1: a masked store is one instruction, but takes AMD's processors some twenty cycles.
    #[inline(always)]
    unsafe fn store_part(self, mut to: *mut f32, mut left: usize) {
        unsafe {
            if left == LANES {
                return self.store(to);
            }
            let mut eight = self.0;
            if left >= 8 {
                _mm256_storeu_ps(to, eight);
                (to, left, eight) = (to.add(8), left - 8, self.1);
            }
            let mut four = _mm256_castps256_ps128(eight);
            if left >= 4 {
                _mm_storeu_ps(to, four);
                (to, left, four) = (to.add(4), left - 4, _mm256_extractf128_ps::<1>(eight));
            }
            if left >= 2 {
                _mm_storeu_si64(to.cast(), _mm_castps_si128(four));
                (to, left, four) = (to.add(2), left - 2, _mm_movehl_ps(four, four));
            }
            if left == 1 {
                _mm_store_ss(to, four);
            }
        }
    }
    #[inline(always)]
    unsafe fn fma(self, b: Self, c: Self) -> Self {
        unsafe { Self(_mm256_fmadd_ps(self.0, b.0, c.0), _mm256_fmadd_ps(self.1, b.1, c.1)) }
    }
    #[inline(always)]
    unsafe fn add(self, other: Self) -> Self {
        unsafe { Self(_mm256_add_ps(self.0, other.0), _mm256_add_ps(self.1, other.1)) }
    }
    #[inline(always)]
    unsafe fn interleave(self, other: Self) -> (Self, Self) {
        let both = |a, b| unsafe {
            let (low, high) = (_mm256_unpacklo_ps(a, b), _mm256_unpackhi_ps(a, b));
            Self(_mm256_permute2f128_ps(low, high, 0x20), _mm256_permute2f128_ps(low, high, 0x31))
        };
        (both(self.0, other.0), both(self.1, other.1))
    }
    /// In blocks of eight, whose rows fit the registers; the second one of a side below 16 overlaps the first.
    #[inline(always)]
    unsafe fn transpose(
        (height, width): (usize, usize),
        row: impl Fn(usize) -> *const f32,
        to: *mut f32,
        to_stride: usize,
    ) {
        for i in (0..height).step_by(8) {
            for j in (0..width).step_by(8) {
                let (i, j) = (i.min(height - 8), j.min(width - 8));
                unsafe { eight(|r| row(i + r).add(j), to.add(j * to_stride + i), to_stride) };
            }
        }
    }
}

/// Transposes 8 x 8 values. Rows i and i + 4 share registers from the start, so that no halves have to change places.
#[inline(always)]
unsafe fn eight(from: impl Fn(usize) -> *const f32, to: *mut f32, to_stride: usize) {
    unsafe {
        let halves = |row: usize, column: usize| {
            let half = |row: usize| _mm_loadu_ps(from(row).add(column));
            _mm256_insertf128_ps::<1>(_mm256_castps128_ps256(half(row)), half(row + 4))
        };
        for column in [0, 4] {
            let [a, b, c, d] = [halves(0, column), halves(1, column), halves(2, column), halves(3, column)];
            let (ab, cd) = (_mm256_unpacklo_ps(a, b), _mm256_unpacklo_ps(c, d));
            let to = to.add(column * to_stride);
            _mm256_storeu_ps(to, _mm256_shuffle_ps::<0x44>(ab, cd));
            _mm256_storeu_ps(to.add(to_stride), _mm256_shuffle_ps::<0xee>(ab, cd));
            let (ab, cd) = (_mm256_unpackhi_ps(a, b), _mm256_unpackhi_ps(c, d));
            _mm256_storeu_ps(to.add(2 * to_stride), _mm256_shuffle_ps::<0x44>(ab, cd));
            _mm256_storeu_ps(to.add(3 * to_stride), _mm256_shuffle_ps::<0xee>(ab, cd));
        }
    }
}

/// The dot products of two rows of `k` values, one after the other, with four, to two rows of results: each as a sum
/// over sixteen lanes. Eight such sums at a time would not fit the registers, their halves do.
#[inline]
#[target_feature(enable = "avx2,fma")]
pub unsafe fn dots_2x4(k: usize, a: *const f32, b: [*const f32; 4], c: *mut f32, stride: usize, add: bool) {
    let full = k / LANES * LANES;
    let mut sums = [_mm256_setzero_ps(); 8];
    for half in [0, LANES / 2] {
        let mut own = [_mm256_setzero_ps(); 8];
        unsafe {
            for p in (half..full).step_by(LANES) {
                let (first, second) = (_mm256_loadu_ps(a.add(p)), _mm256_loadu_ps(a.add(k + p)));
                for s in 0..4 {
                    let right = _mm256_loadu_ps(b[s].add(p));
                    own[s] = _mm256_fmadd_ps(first, right, own[s]);
                    own[4 + s] = _mm256_fmadd_ps(second, right, own[4 + s]);
                }
            }
            let inside = (k - full).saturating_sub(half).min(LANES / 2);
            if inside > 0 {
                // The last values of a row are the end of its last eight.
                let moved = _mm256_add_epi32(
                    _mm256_setr_epi32(0, 1, 2, 3, 4, 5, 6, 7),
                    _mm256_set1_epi32((LANES / 2 - inside) as i32),
                );
                let mask = _mm256_castsi256_ps(window(inside).0);
                let part = |from: *const f32| match (inside, k) {
                    (8, _) => _mm256_loadu_ps(from.add(full + half)),
                    (_, 8..) => {
                        let last = _mm256_loadu_ps(from.add(k - LANES / 2));
                        _mm256_and_ps(_mm256_permutevar8x32_ps(last, moved), mask)
                    }
                    _ => few(from, inside),
                };
                let (first, second) = (part(a), part(a.wrapping_add(k)));
                for s in 0..4 {
                    let right = part(b[s]);
                    own[s] = _mm256_fmadd_ps(first, right, own[s]);
                    own[4 + s] = _mm256_fmadd_ps(second, right, own[4 + s]);
                }
            }
        }
        for (sum, own) in sums.iter_mut().zip(own) {
            *sum = if half == 0 { own } else { _mm256_add_ps(*sum, own) };
        }
    }
    let sums = sums_of_eight(sums);
    for (row, sums) in
        [_mm256_castps256_ps128(sums), _mm256_extractf128_ps::<1>(sums)].into_iter().enumerate()
    {
        unsafe {
            let to = c.add(row * stride);
            _mm_storeu_ps(to, if add { _mm_add_ps(_mm_loadu_ps(to), sums) } else { sums });
        }
    }
}

/// The sums of eight vectors as a fixed tree: halves of 4, 2, 1. Each step adds two halves of two vectors each; a blend and
/// one shuffle bring them side by side.
#[inline]
#[target_feature(enable = "avx2,fma")]
fn sums_of_eight(v: [__m256; 8]) -> __m256 {
    let fours: [__m256; 4] = std::array::from_fn(|i| {
        let (a, b) = (v[i], v[i + 4]);
        _mm256_add_ps(_mm256_blend_ps::<0xf0>(a, b), _mm256_permute2f128_ps::<0x21>(a, b))
    });
    let twos: [__m256; 2] = std::array::from_fn(|i| {
        let (a, b) = (fours[i], fours[i + 2]);
        _mm256_add_ps(_mm256_blend_ps::<0xcc>(a, b), _mm256_shuffle_ps::<0x4e>(a, b))
    });
    let [a, b] = twos;
    _mm256_add_ps(_mm256_blend_ps::<0xaa>(a, b), _mm256_permute_ps::<0xb1>(_mm256_blend_ps::<0x55>(a, b)))
}
