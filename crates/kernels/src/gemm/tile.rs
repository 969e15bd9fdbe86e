//! The innermost loop: a few rows and vectors of the result in registers.

// The indexes of a tile are constants that name registers.
#![allow(clippy::needless_range_loop)]

use super::Block;
use crate::cache::prefetch_line;
use crate::lanes::{LANES, Lanes};

/// Columns of a result that is fetched ahead of its tiles. Such are the planes of a convolution, which often no cache holds.
const LONG_ROW: usize = 256;
/// By how many panels.
const AHEAD: usize = 2;

/// Rows of the next tile when this many are left.
#[inline(always)]
pub(super) fn tile_rows<const M: usize>(left: usize) -> usize {
    match left {
        12.. if M >= 12 && left != 16 => 12,
        8.. if M >= 8 => 8,
        // One or two rows at the end would leave most of the multipliers without work.
        7.. if M >= 6 && matches!(left % 6, 1 | 2) => 4,
        6.. if M >= 6 => 6,
        4.. if M >= 4 => 4,
        left => left.min(M),
    }
}

/// Panels of a block side by side; only one if its last vector is not full.
pub(super) struct Panels<'a> {
    pub(super) block: &'a Block,
    pub(super) count: usize,
    /// Columns of each.
    pub(super) width: usize,
    /// Start of the first one in B, distance of its rows, and from one panel to the next.
    pub(super) b: *const f32,
    pub(super) b_stride: usize,
    pub(super) b_step: usize,
    /// Where rows start, if they are scattered.
    pub(super) offsets: &'a [u32],
    pub(super) c: *mut f32,
    pub(super) c_stride: usize,
    pub(super) add: bool,
}

/// R rows from row i, of all panels; `SCATTERED`: the rows of B have offsets.
#[inline(always)]
pub(super) unsafe fn tiles<L: Lanes, const R: usize, const V: usize, const SCATTERED: bool>(
    panels: &Panels,
    i: usize,
) {
    let Panels { block, count, width, b, b_step, .. } = *panels;
    let a = match block.a {
        Some((a, stride, step)) => (a.wrapping_add(i * stride), stride, step),
        None => (block.packed.wrapping_add(i * block.depth).cast_const(), 1, R),
    };
    unsafe {
        let c = panels.c.add(i * panels.c_stride);
        if !SCATTERED && width < V * LANES {
            return store::<L, R, V, true>(panels, sums::<L, R, V, false>(panels, a, b), c);
        }
        for panel in 0..count {
            if panels.c_stride >= LONG_ROW {
                for r in 0..R {
                    let ahead = c.wrapping_add(r * panels.c_stride + (panel + AHEAD) * V * LANES);
                    (0..V).for_each(|v| prefetch_line(ahead.wrapping_add(v * LANES)));
                }
            }
            let sums = sums::<L, R, V, SCATTERED>(panels, a, b.add(panel * b_step));
            store::<L, R, V, false>(panels, sums, c.add(panel * V * LANES));
        }
    }
}

/// R x (V vectors) results in registers. A is given by its start and the distances of its rows and of its columns.
#[inline(always)]
unsafe fn sums<L: Lanes, const R: usize, const V: usize, const SCATTERED: bool>(
    panels: &Panels,
    (mut a, a_stride, a_step): (*const f32, usize, usize),
    b: *const f32,
) -> [[L; V]; R] {
    let (mut offsets, b_stride, mut row) = (panels.offsets.as_ptr(), panels.b_stride, b);
    // Pointers that move on: with products of an index the loop of a small tile is a twentieth slower.
    let term = move |_| unsafe {
        let term = (a, if SCATTERED { b.add(*offsets as usize) } else { row });
        (a, row, offsets) = (a.wrapping_add(a_step), row.wrapping_add(b_stride), offsets.wrapping_add(1));
        term
    };
    unsafe { L::chains((0..panels.block.depth).map(term), a_stride) }
}

/// Writes them to C, or adds them; `PART`: the last vector is not full.
#[inline(always)]
unsafe fn store<L: Lanes, const R: usize, const V: usize, const PART: bool>(
    panels: &Panels,
    sums: [[L; V]; R],
    c: *mut f32,
) {
    let Panels { width, c_stride, add, .. } = *panels;
    unsafe {
        let mask = L::mask(width - (V - 1) * LANES);
        // Of the last vectors, if they are not full. They go through memory: where rows are no constants the sums would not
        // stay in registers.
        let mut last = [[0f32; LANES]; R];
        for r in 0..R {
            for v in 0..V {
                let to = c.add(r * c_stride + v * LANES);
                if PART && v == V - 1 {
                    let sum = if add { L::load_part(to, mask).add(sums[r][v]) } else { sums[r][v] };
                    sum.store(last[r].as_mut_ptr());
                } else {
                    let sum = if add { L::load(to).add(sums[r][v]) } else { sums[r][v] };
                    sum.store(to);
                }
            }
        }
        if PART {
            for (r, last) in last.iter().enumerate() {
                L::load(last.as_ptr()).store_part(c.add(r * c_stride + (V - 1) * LANES), mask);
            }
        }
    }
}
