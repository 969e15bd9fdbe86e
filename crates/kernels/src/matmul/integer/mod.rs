//! Matrix multiplication in integers, for a quantised right factor.
//!
//! Both factors are cut into blocks of 32 terms, each of integers with one scale. The dot product of two blocks is exact, in
//! whatever order an instruction adds it up. The blocks are then added to the result in order, as
//! `c = fma(dot, scale_a * scale_b, c)`, so every instruction set gives the same bits.

#![allow(clippy::needless_range_loop, reason = "the indexes of a tile are constants that name registers")]

#[cfg(target_arch = "aarch64")]
mod arm;
mod pack;
#[cfg(target_arch = "x86_64")]
mod row;
#[cfg(test)]
mod tests;
#[cfg(target_arch = "x86_64")]
mod x86;

use super::{PANEL, Part, ROWS};
use crate::Isa;
use crate::cache::prefetch_line;
use crate::lanes::{K_BLOCK, LANES, Lanes};
use crate::matrix::{BLOCK, BlockFormat};
use pack::{Left, Right};
use std::cell::RefCell;

/// Blocks of a row or column that are packed at a time.
const DEPTH: usize = K_BLOCK / BLOCK;

/// The integer instructions of a processor.
///
/// # Safety
/// Its methods need those instructions.
trait Dots {
    type Floats: Lanes;
    /// Integers in a word of 32 bits: 2 or 4.
    const PER_WORD: usize;

    /// The dot products of block `at` of each row with sixteen columns.
    unsafe fn dots<const R: usize>(
        rows: &[[Left; DEPTH]; R],
        at: usize,
        columns: &Right,
    ) -> [Self::Floats; R];

    /// What `dots` adds for a block of a row, whatever the column.
    #[inline(always)]
    unsafe fn row_offset(_row: &Left) -> i32 {
        0
    }

    /// What it adds for a block of each column, whatever the row.
    #[inline(always)]
    unsafe fn column_offsets(_columns: &Right) -> [i32; LANES] {
        [0; LANES]
    }
}

struct Portable;

impl Dots for Portable {
    type Floats = [f32; LANES];
    const PER_WORD: usize = 4;

    #[inline(always)]
    unsafe fn dots<const R: usize>(
        rows: &[[Left; DEPTH]; R],
        at: usize,
        columns: &Right,
    ) -> [Self::Floats; R] {
        rows.each_ref().map(|row| {
            let mut sums = [0; LANES];
            for (left, right) in row[at].words.iter().zip(&columns.words[..BLOCK / 4]) {
                for (sum, right) in sums.iter_mut().zip(right) {
                    for shift in [0, 8, 16, 24] {
                        *sum += i32::from((left >> shift) as i8) * i32::from((right >> shift) as i8);
                    }
                }
            }
            sums.map(|sum| sum as f32)
        })
    }
}

struct Scratch {
    rows: Vec<[Left; DEPTH]>,
    /// Sixteen columns of a panel each.
    strips: Vec<[Right; DEPTH]>,
}

pub(super) fn multiply(part: &Part, isa: Isa, format: BlockFormat) {
    thread_local! {
        static SCRATCH: RefCell<Scratch> = RefCell::new(Scratch {
            rows: vec![Default::default(); ROWS],
            strips: vec![Default::default(); PANEL / LANES],
        });
    }
    assert!(!part.a.is_transposed, "the left factor of a quantised one is stored by rows");
    // SAFETY: `matmul` checked the result's bounds, and `Isa::available` and the guards offer only what the processor has.
    SCRATCH.with_borrow_mut(|scratch| unsafe {
        match isa {
            #[cfg(target_arch = "x86_64")]
            Isa::Avx2 | Isa::Avx512 if row::applies(part, format) => row::multiply(part, scratch),
            #[cfg(target_arch = "x86_64")]
            Isa::Avx512 if is_x86_feature_detected!("avx512vnni") => x86::vnni(part, format, scratch),
            #[cfg(target_arch = "x86_64")]
            Isa::Avx512 if is_x86_feature_detected!("avx512bw") => x86::avx512(part, format, scratch),
            #[cfg(target_arch = "x86_64")]
            Isa::Avx2 | Isa::Avx512 => x86::avx2(part, format, scratch),
            #[cfg(target_arch = "aarch64")]
            Isa::Neon if std::arch::is_aarch64_feature_detected!("dotprod") => {
                arm::sdot(part, format, scratch)
            }
            #[cfg(target_arch = "aarch64")]
            Isa::Neon => arm::neon(part, format, scratch),
            _ => panels::<Portable, 1>(part, format, scratch),
        }
    });
}

/// Computes with tiles of at most `R` rows and sixteen columns.
#[inline(always)]
unsafe fn panels<D: Dots, const R: usize>(part: &Part, format: BlockFormat, scratch: &mut Scratch) {
    for i in (0..part.m).step_by(ROWS) {
        for p in (0..part.k).step_by(K_BLOCK) {
            let (rows, terms) = (&mut scratch.rows[..ROWS.min(part.m - i)], K_BLOCK.min(part.k - p));
            unsafe { pack::left::<D>(part.a.at(i, p), terms, rows) };
            let (tiles, rest) = rows.as_chunks::<R>();
            for j in (0..part.n).step_by(PANEL) {
                let width = PANEL.min(part.n - j);
                unsafe { pack::right::<D>(part.b.at(p, j), format, [terms, width], &mut scratch.strips) };
                let (next, (lines, values)) = part.panel_after(p, j);
                let (mut ahead, per_tile) = (0..lines, lines.div_ceil((tiles.len() * PANEL / LANES).max(1)));
                let (line_stride, line_bytes) = (next.bytes_of(next.stride), next.bytes_of(values));
                for (first, strip) in (0..width).step_by(LANES).zip(&scratch.strips) {
                    let (strip, columns) = (&strip[..terms.div_ceil(BLOCK)], LANES.min(width - first));
                    let mut c = part.c.wrapping_add(i * part.c_stride + j + first);
                    for rows in tiles {
                        for line in ahead.by_ref().take(per_tile) {
                            let start = next.bytes.as_ptr().wrapping_add(line * line_stride);
                            (0..line_bytes / 64 + 1)
                                .for_each(|at| prefetch_line(start.wrapping_add(64 * at)));
                        }
                        unsafe { tile::<D, R>(rows, strip, (c, part.c_stride), columns) };
                        c = c.wrapping_add(R * part.c_stride);
                    }
                    for row in rest {
                        unsafe {
                            tile::<D, 1>(std::array::from_ref(row), strip, (c, part.c_stride), columns)
                        };
                        c = c.wrapping_add(part.c_stride);
                    }
                }
            }
        }
    }
}

/// Adds to the first `columns` values of `R` rows of the result.
#[inline(always)]
unsafe fn tile<D: Dots, const R: usize>(
    rows: &[[Left; DEPTH]; R],
    strip: &[Right],
    (c, stride): (*mut f32, usize),
    columns: usize,
) {
    unsafe {
        let (mask, zero) = (D::Floats::mask(columns), D::Floats::splat(-0.0));
        let mut sums = [zero; R];
        for r in 0..R {
            let from = c.add(r * stride);
            prefetch_line(from.wrapping_add(R * stride));
            sums[r] = if columns == LANES { D::Floats::load(from) } else { D::Floats::load_part(from, mask) };
        }
        for (at, block) in (0..DEPTH).zip(strip) {
            let dots = D::dots(rows, at, block);
            for r in 0..R {
                // Adding -0 changes nothing, so this compiles to a multiplication.
                let scales =
                    D::Floats::splat(rows[r][at].scale).fma(D::Floats::load(block.scales.as_ptr()), zero);
                sums[r] = dots[r].fma(scales, sums[r]);
            }
        }
        for r in 0..R {
            let to = c.add(r * stride);
            if columns == LANES { sums[r].store(to) } else { sums[r].store_part(to, mask) }
        }
    }
}
