//! Matrix products whose bits do not depend on the machine.
//!
//! [`gemm()`] sums k in blocks of at most 512: within a block one chain of fused multiply-adds in order of k,
//! starting from zero; then the block is added to what is there. It is defined by this order, not by tiles and
//! blocks of rows, so every instruction set, tile and shape (also vectors) gives the same bits.
//!
//! The `gemm` crate would do for large shapes when the caller splits k, but it changes its order for
//! vectors and small shapes (horizontal sums), and allocates in each call.

mod indirect;
mod pack;
mod panels;
mod tile;

use super::lanes::{LANES, Lanes};
use super::{Isa, transpose_strided};

pub use super::lanes::K_BLOCK;
pub use indirect::{Term, gemm_indirect};

/// Rows of A in a block; of K_BLOCK columns they take 384 KiB.
const M_BLOCK: usize = 192;
/// Elements of a block of A from which on it is packed.
const PACK_FROM: usize = 4096;

/// A read-only matrix: element (i, j) lies at `i * row_stride + j * column_stride` of the slice, one of the two being
/// 1; where the other is 0, rows or columns start at offsets of their own.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    data: &'a [f32],
    row_stride: usize,
    column_stride: usize,
    offsets: Option<&'a [u32]>,
    /// Whether it was [packed](Self::packed): panel after panel of `row_stride` columns.
    is_packed: bool,
}

impl<'a> View<'a> {
    /// A matrix stored row after row, `columns` elements each.
    #[must_use]
    pub fn rows(data: &'a [f32], columns: usize) -> Self {
        Self { data, row_stride: columns, column_stride: 1, offsets: None, is_packed: false }
    }

    /// The transpose of a matrix stored row after row, `columns` elements each.
    #[must_use]
    pub fn transposed(data: &'a [f32], columns: usize) -> Self {
        Self { data, row_stride: 1, column_stride: columns, offsets: None, is_packed: false }
    }

    /// A matrix whose rows start at these offsets of the slice; they may overlap. Only a right factor can be one.
    #[must_use]
    pub fn scattered(data: &'a [f32], offsets: &'a [u32]) -> Self {
        Self { data, row_stride: 0, column_stride: 1, offsets: Some(offsets), is_packed: false }
    }

    /// Values that a [packed](Self::packed) matrix of k x n takes at most.
    #[must_use]
    pub fn packed_len(k: usize, n: usize) -> usize {
        k * n.next_multiple_of(2 * LANES)
    }

    /// A copy of this right factor (k x n) in the order in which `isa` reads it, which many products then need not make each.
    /// It is good for nothing else.
    ///
    /// # Panics
    /// If this matrix is scattered or packed, or `to` is shorter than [`Self::packed_len`].
    #[must_use]
    pub fn packed(self, isa: Isa, k: usize, n: usize, to: &mut [f32]) -> View<'_> {
        assert!(self.offsets.is_none() && !self.is_packed, "only a plain matrix can be packed");
        let width = panel_width(isa);
        for j in (0..n).step_by(width) {
            let (columns, to) = (width.min(n - j), &mut to[j * k..][..width * k]);
            if columns < width {
                to.fill(0.0);
            }
            if self.column_stride == 1 {
                for (p, to) in to.chunks_exact_mut(width).enumerate() {
                    to[..columns].copy_from_slice(&self.data[p * self.row_stride + j..][..columns]);
                }
            } else {
                let from = (&self.data[j * self.column_stride..], self.column_stride);
                transpose_strided(isa, (columns, k), from, (to, width));
            }
        }
        View { is_packed: true, ..View::rows(&to[..k * n.next_multiple_of(width)], width) }
    }

    /// Rows as columns.
    #[must_use]
    pub fn transpose(self) -> Self {
        Self { row_stride: self.column_stride, column_stride: self.row_stride, ..self }
    }

    /// The rows from this one on.
    #[must_use]
    pub fn below(self, row: usize) -> Self {
        Self { data: &self.data[row * self.row_stride..], ..self }
    }

    /// Where element (i, j) lies, unless rows or columns are scattered.
    #[inline(always)]
    fn at(&self, i: usize, j: usize) -> *const f32 {
        self.data.as_ptr().wrapping_add(i * self.row_stride + j * self.column_stride)
    }

    /// Where row i starts.
    #[inline(always)]
    pub(super) fn row(&self, i: usize) -> *const f32 {
        self.offsets.map_or_else(|| self.at(i, 0), |offsets| self.at(0, offsets[i] as usize))
    }

    pub(super) fn check(&self, rows: usize, columns: usize) {
        let apart = if self.column_stride == 1 { rows } else { columns };
        let start =
            self.offsets.map_or(0, |all| all[..apart].iter().max().map_or(0, |largest| *largest as usize));
        let last =
            start + rows.saturating_sub(1) * self.row_stride + columns.saturating_sub(1) * self.column_stride;
        assert!(rows * columns == 0 || last < self.data.len(), "a matrix reaches beyond its slice");
    }
}

/// C = A B, or C += A B when `add`. A is m x k, B is k x n, C is m x n, row after row.
///
/// # Panics
/// If a matrix does not fit its slice.
#[allow(clippy::too_many_arguments)]
pub fn gemm(isa: Isa, m: usize, n: usize, k: usize, a: View, b: View, c: &mut [f32], add: bool) {
    assert!(a.offsets.is_none() && !a.is_packed, "the left factor of a product is scattered or packed");
    a.check(m, k);
    if b.is_packed {
        let width = panel_width(isa);
        let fits = (b.row_stride, b.data.len()) == (width, k * n.next_multiple_of(width));
        assert!(fits, "the right factor was packed for another product");
    } else {
        b.check(k, n);
    }
    assert!(c.len() >= m * n, "the result of a product does not fit its slice");
    if n == 1 && m > 1 && b.offsets.is_none() && !b.is_packed {
        // A column is computed as a row, so that vectors are full.
        return gemm(isa, 1, m, k, b.transpose(), a.transpose(), c, add);
    }
    if k == 0 && !add {
        c[..m * n].fill(0.0);
    }
    let job = Product { m, n, k, a, b, c: c.as_mut_ptr(), add };
    // SAFETY: the bounds were checked, and `Isa::available` offers only what the processor has.
    unsafe {
        match (b.offsets.is_some(), b.column_stride == 1) {
            (true, true) => job.on::<SCATTERED>(isa),
            (false, true) if m == 1 && !b.is_packed => job.on::<ROW>(isa),
            _ => job.on::<PANELS>(isa),
        }
    }
}

/// Columns of a tile.
#[must_use]
pub fn panel_width(isa: Isa) -> usize {
    if isa == Isa::Avx512 { 2 * LANES } else { LANES }
}

// How the right factor is read. Each way is a function of its own, so that small products do not pay for the others.
/// Its rows start anywhere.
const SCATTERED: u8 = 0;
/// The left factor has one row.
const ROW: u8 = 1;
/// Any other, panel by panel.
const PANELS: u8 = 2;

/// Enables the features for everything that is inlined below it.
#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2,fma,avx512f")]
unsafe fn gemm_avx512<const WAY: u8>(job: Product) {
    unsafe { job.run::<std::arch::x86_64::__m512, 12, 2, WAY>() }
}

#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2,fma")]
unsafe fn gemm_avx2<const WAY: u8>(job: Product) {
    unsafe { job.run::<super::lanes::x86::Pair, 6, 1, WAY>() }
}

/// The arguments of a product.
struct Product<'a> {
    m: usize,
    n: usize,
    k: usize,
    a: View<'a>,
    b: View<'a>,
    c: *mut f32,
    add: bool,
}

impl Product<'_> {
    unsafe fn on<const WAY: u8>(self, isa: Isa) {
        unsafe {
            match isa {
                #[cfg(target_arch = "x86_64")]
                Isa::Avx512 => gemm_avx512::<WAY>(self),
                #[cfg(target_arch = "x86_64")]
                Isa::Avx2 => gemm_avx2::<WAY>(self),
                #[cfg(target_arch = "aarch64")]
                Isa::Neon => self.run::<super::lanes::arm::Quad, 6, 1, WAY>(),
                #[cfg(target_arch = "x86_64")]
                _ => self.run::<super::sse2::Four, 12, 1, WAY>(),
                #[cfg(not(target_arch = "x86_64"))]
                _ => self.run::<[f32; LANES], 4, 1, WAY>(),
            }
        }
    }

    /// Tiles of at most `M` rows and `V` vectors, for each block of k and of rows.
    #[inline(always)]
    unsafe fn run<L: Lanes, const M: usize, const V: usize, const WAY: u8>(self) {
        let packed = pack::memory();
        for k0 in (0..self.k).step_by(K_BLOCK) {
            let depth = K_BLOCK.min(self.k - k0);
            for i0 in (0..self.m).step_by(M_BLOCK) {
                let height = M_BLOCK.min(self.m - i0);
                let a = self.a.at(i0, k0);
                // Tiles of more than eight rows would read from more places than a first cache has ways.
                let apart = self.a.column_stride != 1 || (M > 8 && self.n > V * LANES);
                let pack = apart && height * depth > PACK_FROM;
                if pack {
                    unsafe { pack::rows::<L, M>(a, self.a, height, depth, packed) };
                }
                let a = (!pack).then_some((a, self.a.row_stride, self.a.column_stride));
                let block = Block { i0, k0, height, depth, a, packed };
                unsafe {
                    match WAY {
                        ROW => self.columns::<L, 1, V, WAY>(&block),
                        _ => self.columns::<L, M, V, WAY>(&block),
                    }
                }
            }
        }
    }
}

/// A block of k and of rows.
struct Block {
    i0: usize,
    k0: usize,
    height: usize,
    depth: usize,
    /// Start of A's part, distance of its rows and of its columns, unless it is packed: then tile after tile, each with
    /// its columns one after another.
    a: Option<(*const f32, usize, usize)>,
    /// [`pack::memory`].
    packed: *mut f32,
}

#[cfg(test)]
#[path = "gemm_tests.rs"]
mod tests;
