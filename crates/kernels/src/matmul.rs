//! Matrix multiplication with a large right factor that stays in its stored precision. It has the bits of [`crate::gemm()`].
//!
//! The right factor comes from main memory, one panel at a time: each is widened to f32 and multiplied with a block of rows,
//! while the next is prefetched. The left factor is read in place.

mod integer;

use crate::cache::prefetch_line;
use crate::lanes::{K_BLOCK, LANES, Lanes};
use crate::matrix::{BLOCK, Matrix, Precision};
use crate::{Isa, team, transpose};
use std::cell::RefCell;

/// Rows that share one widened panel.
const ROWS: usize = 256;
/// Columns of a panel.
const PANEL: usize = 4 * LANES;
/// Multiply-adds that make another thread worthwhile.
const WORK_PER_THREAD: usize = 1 << 19;
/// Distance between the rows of a copied left factor; a power of two would put them in one cache set.
const LEFT_STRIDE: usize = K_BLOCK + LANES;
/// A panel, rows on their way to being transposed, and a block of the left factor.
const SCRATCH: [usize; 3] = [K_BLOCK * PANEL, LANES * LEFT_STRIDE, ROWS * LEFT_STRIDE];

/// C += A B, where A is m x k, B is k x n and C is m x n. No bit depends on `threads`, or on the other rows.
///
/// If B is quantised, A is rounded to 8 bits in blocks too, and must be rows of unquantised values.
///
/// # Panics
/// If a matrix does not fit its slice.
pub fn matmul(isa: Isa, threads: usize, [m, n, k]: [usize; 3], a: Matrix, b: Matrix, c: &mut [f32]) {
    assert!(c.len() >= m * n, "the result does not fit its slice");
    if m == 0 || n == 0 || k == 0 {
        return;
    }
    assert!(a.at(m - 1, k - 1).bytes.len() >= a.precision.bytes(), "the left factor exceeds its slice");
    assert!(a.blocks.is_none(), "only the right factor can be quantised");
    let whole = Part { m, n, k, a, b, c: c.as_mut_ptr(), c_stride: n };
    // Widening costs about as much as eight rows.
    let threads = threads.min((m + 8).saturating_mul(n).saturating_mul(k) / WORK_PER_THREAD);
    if threads <= 1 {
        return whole.run(isa);
    }
    if m >= threads * ROWS || n < threads * LANES {
        let rows = m.div_ceil(threads);
        let part = |i| Part { m: rows.min(m - i), a: a.at(i, 0), c: whole.c.wrapping_add(i * n), ..whole };
        team::each((0..m).step_by(rows).map(part), |part| part.run(isa));
    } else {
        let columns = n.div_ceil(threads).next_multiple_of(if b.blocks.is_some() { BLOCK } else { LANES });
        let part = |j| Part { n: columns.min(n - j), b: b.at(0, j), c: whole.c.wrapping_add(j), ..whole };
        team::each((0..n).step_by(columns).map(part), |part| part.run(isa));
    }
}

/// A rectangle of the result with its factors.
struct Part<'a> {
    m: usize,
    n: usize,
    k: usize,
    a: Matrix<'a>,
    b: Matrix<'a>,
    c: *mut f32,
    c_stride: usize,
}

// SAFETY: the parts of a result do not overlap, and `matmul` borrows it until all are done.
unsafe impl Send for Part<'_> {}

impl Part<'_> {
    fn run(&self, isa: Isa) {
        thread_local! {
            static MEMORY: RefCell<Vec<f32>> = RefCell::new(vec![0.0; SCRATCH.iter().sum::<usize>() + LANES]);
        }
        if let Some(format) = self.b.blocks {
            return integer::multiply(self, isa, format);
        }
        MEMORY.with_borrow_mut(|memory| {
            let start = memory.as_ptr().align_offset(LANES * size_of::<f32>()).min(LANES);
            let scratch = &mut memory[start..];
            // SAFETY: `matmul` checked the bounds, and `Isa::available` offers only what the processor has.
            unsafe {
                match isa {
                    #[cfg(target_arch = "x86_64")]
                    Isa::Avx512 => self.avx512(scratch),
                    #[cfg(target_arch = "x86_64")]
                    Isa::Avx2 => self.avx2(scratch),
                    #[cfg(target_arch = "aarch64")]
                    Isa::Neon => self.blocks::<crate::lanes::arm::Quad, 5, 1>(scratch),
                    #[cfg(target_arch = "x86_64")]
                    _ => self.blocks::<crate::sse2::Four, 4, 1>(scratch),
                    #[cfg(not(target_arch = "x86_64"))]
                    _ => self.blocks::<[f32; LANES], 4, 1>(scratch),
                }
            }
        });
    }

    #[cfg(target_arch = "x86_64")]
    #[target_feature(enable = "avx2,fma,avx512f")]
    unsafe fn avx512(&self, scratch: &mut [f32]) {
        unsafe { self.blocks::<std::arch::x86_64::__m512, 6, 4>(scratch) }
    }

    #[cfg(target_arch = "x86_64")]
    #[target_feature(enable = "avx2,fma")]
    unsafe fn avx2(&self, scratch: &mut [f32]) {
        unsafe { self.blocks::<crate::lanes::x86::Pair, 6, 1>(scratch) }
    }

    /// Computes with tiles of at most `R` rows and `V` vectors.
    #[inline(always)]
    unsafe fn blocks<L: Lanes, const R: usize, const V: usize>(&self, scratch: &mut [f32]) {
        let (right, rest) = scratch.split_at_mut(SCRATCH[0]);
        let (staging, left) = rest.split_at_mut(SCRATCH[1]);
        for i in (0..self.m).step_by(ROWS) {
            for p in (0..self.k).step_by(K_BLOCK) {
                let (height, depth) = (ROWS.min(self.m - i), K_BLOCK.min(self.k - p));
                let block = self.a.at(i, p);
                let (mut a, mut a_stride) = (block.bytes.as_ptr().cast::<f32>(), block.stride);
                if block.is_transposed || block.precision != Precision::F32 || !a.is_aligned() {
                    unsafe { copy::<L>(block, [height, depth], staging, left, LEFT_STRIDE) };
                    (a, a_stride) = (left.as_ptr(), LEFT_STRIDE);
                }
                for j in (0..self.n).step_by(PANEL) {
                    let width = PANEL.min(self.n - j);
                    // Each column of tiles gets a contiguous strip.
                    for first in (0..width).step_by(V * LANES) {
                        let (size, to) =
                            ([depth, (V * LANES).min(width - first)], &mut right[first * depth..]);
                        unsafe { copy::<L>(self.b.at(p, j + first), size, staging, to, V * LANES) };
                    }
                    let (b, c) = (right.as_ptr(), self.c.wrapping_add(i * self.c_stride + j));
                    let panel = Panel {
                        a,
                        a_stride,
                        b,
                        b_stride: V * LANES,
                        c,
                        c_stride: self.c_stride,
                        depth,
                        width,
                    };
                    unsafe { panel.rows::<L, R, V>(height, self.panel_after(p, j)) };
                }
            }
        }
    }

    /// The next panel of B with its stored rows and columns, of which the last has none.
    #[inline(always)]
    fn panel_after(&self, p: usize, j: usize) -> (Matrix<'_>, (usize, usize)) {
        let (p, j) = if j + PANEL < self.n { (p, j + PANEL) } else { (p + K_BLOCK, 0) };
        if p >= self.k {
            return (self.b, (0, 0));
        }
        (self.b.at(p, j), self.b.as_stored(K_BLOCK.min(self.k - p), PANEL.min(self.n - j)))
    }
}

/// Copies the start of a matrix as f32 rows that lie `stride` apart. `to` must have room for them.
#[inline(always)]
unsafe fn copy<L: Lanes>(
    from: Matrix,
    [rows, columns]: [usize; 2],
    staging: &mut [f32],
    to: &mut [f32],
    stride: usize,
) {
    if !from.is_transposed {
        for row in 0..rows {
            from.widen(row, &mut to[row * stride..][..columns]);
        }
        return;
    }
    for first in (0..columns).step_by(LANES) {
        let count = LANES.min(columns - first);
        for column in 0..count {
            from.widen(first + column, &mut staging[column * LEFT_STRIDE..][..rows]);
        }
        let staged = |column: usize| staging.as_ptr().wrapping_add(column * LEFT_STRIDE);
        let whole = if count == LANES { rows / LANES * LANES } else { 0 };
        unsafe {
            let to = to.as_mut_ptr().add(first);
            // A constant size keeps a square in registers.
            for row in (0..whole).step_by(LANES) {
                L::transpose((LANES, LANES), |column| staged(column).add(row), to.add(row * stride), stride);
            }
            let rest = to.wrapping_add(whole * stride);
            transpose::strided::<L>(count, rows - whole, |column| staged(column).add(whole), rest, stride);
        }
    }
}

/// A block of A, a widened panel of B, and where their product is added.
struct Panel {
    a: *const f32,
    a_stride: usize,
    b: *const f32,
    b_stride: usize,
    c: *mut f32,
    c_stride: usize,
    depth: usize,
    width: usize,
}

impl Panel {
    #[inline(always)]
    unsafe fn rows<L: Lanes, const R: usize, const V: usize>(
        &self,
        height: usize,
        (next, (rows, columns)): (Matrix, (usize, usize)),
    ) {
        let (bytes, per_tile) = (next.precision.bytes(), rows.div_ceil(height.div_ceil(R)));
        let (mut i, mut ahead) = (0, 0..rows);
        while i < height {
            for row in ahead.by_ref().take(per_tile) {
                let start = next.bytes.as_ptr().wrapping_add(row * next.stride * bytes);
                (0..=columns * bytes / 64).for_each(|line| prefetch_line(start.wrapping_add(line * 64)));
            }
            i += unsafe {
                match height - i {
                    // Two tiles of four are faster than one of six and two single rows.
                    left if left >= R && left != 8 => self.tiles::<L, R, V>(i),
                    4.. => self.tiles::<L, 4, V>(i),
                    _ => self.tiles::<L, 1, V>(i),
                }
            };
        }
    }

    /// Computes `R` rows from row i, and returns `R`.
    #[inline(always)]
    unsafe fn tiles<L: Lanes, const R: usize, const V: usize>(&self, i: usize) -> usize {
        let mut j = 0;
        while j < self.width {
            j += unsafe {
                match (self.width - j) / LANES {
                    0 => self.partial_tile::<L, R>(i, j),
                    vectors if vectors >= V => self.tile::<L, R, V>(i, j),
                    1 => self.tile::<L, R, 1>(i, j),
                    _ => self.tile::<L, R, 2>(i, j),
                }
            };
        }
        R
    }

    #[inline(always)]
    unsafe fn sums<L: Lanes, const R: usize, const V: usize>(&self, i: usize, j: usize) -> [[L; V]; R] {
        let (within, b_stride) = (j % self.b_stride, self.b_stride);
        unsafe {
            let (a, b) = (self.a.add(i * self.a_stride), self.b.add((j - within) * self.depth + within));
            L::row_chains(self.depth, (a, self.a_stride), (b, b_stride))
        }
    }

    /// Returns the number of columns computed.
    #[inline(always)]
    #[allow(clippy::needless_range_loop, reason = "the indexes are constants that name registers")]
    unsafe fn tile<L: Lanes, const R: usize, const V: usize>(&self, i: usize, j: usize) -> usize {
        let c = |r: usize, v: usize| self.c.wrapping_add((i + r) * self.c_stride + j + v * LANES);
        for r in 0..R {
            (0..V).for_each(|v| prefetch_line(c(r, v)));
        }
        unsafe {
            let sums = self.sums::<L, R, V>(i, j);
            for r in 0..R {
                for v in 0..V {
                    L::load(c(r, v)).add(sums[r][v]).store(c(r, v));
                }
            }
        }
        V * LANES
    }

    /// The last columns. Lanes beyond them multiply whatever an earlier panel left, and are dropped.
    #[inline(always)]
    unsafe fn partial_tile<L: Lanes, const R: usize>(&self, i: usize, j: usize) -> usize {
        unsafe {
            let mask = L::mask(self.width - j);
            for (r, [sum]) in self.sums::<L, R, 1>(i, j).into_iter().enumerate() {
                let c = self.c.add((i + r) * self.c_stride + j);
                L::load_part(c, mask).add(sum).store_part(c, mask);
            }
        }
        LANES
    }
}

#[cfg(test)]
#[path = "matmul_tests.rs"]
mod tests;
