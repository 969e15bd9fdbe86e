//! Sixteen f32 lanes on each instruction set: one AVX-512 register, two AVX2, four NEON, or an array.
//!
//! Always sixteen, so that a sum over lanes has the same order everywhere.

/// Lanes of a vector.
pub const LANES: usize = 16;
/// Longest chain of fused multiply-adds.
pub const K_BLOCK: usize = 512;

/// Sixteen f32.
///
/// # Safety
/// The methods of an implementation need its instruction set; pointers must be valid for the lanes that
/// are read or written.
pub(super) trait Lanes: Copy {
    /// Which of the first lanes take part.
    type Mask: Copy;
    unsafe fn splat(value: f32) -> Self;
    unsafe fn load(from: *const f32) -> Self;
    unsafe fn store(self, to: *mut f32);
    /// The first `count` lanes, at most sixteen.
    unsafe fn mask(count: usize) -> Self::Mask;
    /// Zero in the lanes outside of the mask, whose memory is not touched.
    unsafe fn load_part(from: *const f32, mask: Self::Mask) -> Self;
    unsafe fn store_part(self, to: *mut f32, mask: Self::Mask);
    /// `self * b + c` with one rounding.
    unsafe fn fma(self, b: Self, c: Self) -> Self;
    unsafe fn add(self, other: Self) -> Self;
    /// `a0 b0 a1 b1 ...`: the first halves of both, lane by lane, and the second halves.
    unsafe fn interleave(self, other: Self) -> (Self, Self);

    /// A tile of a product, `R` rows by `V` vectors: chains of fused multiply-adds from zero, of at most [`K_BLOCK`] terms. A term
    /// is a column of the left factor, whose values lie `stride` apart, and a row of the right one.
    #[inline(always)]
    unsafe fn chains<const R: usize, const V: usize>(
        terms: impl Iterator<Item = (*const f32, *const f32)> + Clone,
        stride: usize,
    ) -> [[Self; V]; R] {
        unsafe { chains(terms, stride) }
    }

    /// [`Lanes::chains`] where the rows of the left factor are contiguous. Each factor is its start and the distance of its rows.
    #[inline(always)]
    unsafe fn row_chains<const R: usize, const V: usize>(
        depth: usize,
        (a, a_stride): (*const f32, usize),
        (b, b_stride): (*const f32, usize),
    ) -> [[Self; V]; R] {
        unsafe { Self::chains((0..depth).map(move |p| (a.add(p), b.add(p * b_stride))), a_stride) }
    }

    /// Rows of values become columns that lie `to_stride` apart; both sides are 8 to 16.
    #[inline(always)]
    unsafe fn transpose(
        size: (usize, usize),
        row: impl Fn(usize) -> *const f32,
        to: *mut f32,
        to_stride: usize,
    ) {
        unsafe { transpose_part::<Self>(size, row, to, to_stride) }
    }

    /// The sum as a fixed tree: halves of 8, 4, 2, 1.
    #[inline(always)]
    unsafe fn sum(self) -> f32 {
        let mut v = [0f32; LANES];
        unsafe { self.store(v.as_mut_ptr()) };
        let mut half = LANES / 2;
        while half > 0 {
            for i in 0..half {
                v[i] += v[i + half];
            }
            half /= 2;
        }
        v[0]
    }
}

/// [`Lanes::chains`] with all sums in registers.
#[inline(always)]
#[allow(clippy::needless_range_loop, reason = "the indexes are constants that name registers")]
pub(super) unsafe fn chains<L: Lanes, const R: usize, const V: usize>(
    terms: impl Iterator<Item = (*const f32, *const f32)>,
    stride: usize,
) -> [[L; V]; R] {
    unsafe {
        let mut sums = [[L::splat(0.0); V]; R];
        for (a, b) in terms {
            let mut row = [L::splat(0.0); V];
            for v in 0..V {
                row[v] = L::load(b.add(v * LANES));
            }
            for r in 0..R {
                let left = L::splat(*a.add(r * stride));
                for v in 0..V {
                    sums[r][v] = left.fma(row[v], sums[r][v]);
                }
            }
        }
        sums
    }
}

/// Transposes at most 16 x 16 values by four perfect shuffles of their rows.
#[inline(always)]
pub(super) unsafe fn transpose_part<L: Lanes>(
    (height, width): (usize, usize),
    row: impl Fn(usize) -> *const f32,
    to: *mut f32,
    to_stride: usize,
) {
    unsafe {
        let mut rows = [L::splat(0.0); LANES];
        for (r, to) in rows.iter_mut().enumerate().take(height) {
            let from = row(r);
            *to = if width == LANES { L::load(from) } else { L::load_part(from, L::mask(width)) };
        }
        for _ in 0..4 {
            let mut shuffled = rows;
            for r in 0..LANES / 2 {
                (shuffled[2 * r], shuffled[2 * r + 1]) = rows[r].interleave(rows[r + LANES / 2]);
            }
            rows = shuffled;
        }
        for (c, column) in rows.iter().enumerate().take(width) {
            let to = to.add(c * to_stride);
            if height == LANES { column.store(to) } else { column.store_part(to, L::mask(height)) }
        }
    }
}

/// The sums of sixteen vectors, each as [`Lanes::sum`] has it.
#[inline(always)]
pub(super) unsafe fn sums<L: Lanes>(mut vectors: [L; LANES]) -> L {
    // Each step adds halves; the vectors then share what it leaves, lane by lane.
    for half in [8, 4, 2, 1] {
        for i in 0..half {
            let (low, high) = unsafe { vectors[i].interleave(vectors[i + half]) };
            vectors[i] = unsafe { low.add(high) };
        }
    }
    vectors[0]
}

#[cfg(target_arch = "x86_64")]
pub(super) mod x86;

#[cfg(target_arch = "aarch64")]
pub(super) mod arm;
