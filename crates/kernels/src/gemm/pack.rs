//! Copies of parts of both factors, in the order in which tiles read them.

use super::tile::tile_rows;
use super::{K_BLOCK, M_BLOCK, View};
use crate::lanes::{LANES, Lanes};
use crate::transpose;
use std::cell::RefCell;

/// Panels of B that are copied at once, so that more than one cache line is read of each row. Its rows often lie whole
/// pages apart.
pub(super) const PANELS: usize = 4;
/// Where k is short they are more: so many values, 64 KiB.
pub(super) const VALUES: usize = 16_384;
/// Rows of B that span no more values stay in the first cache as they are: 16 KiB.
pub(super) const NEAR: usize = 4096;

/// Copies `depth` rows of `panels` panels of `V` vectors each, so that a panel is contiguous.
#[inline(always)]
pub(super) unsafe fn panels<L: Lanes, const V: usize>(
    from: *const f32,
    stride: usize,
    depth: usize,
    panels: usize,
    to: *mut f32,
) {
    for p in 0..depth {
        let from = from.wrapping_add(p * stride);
        for panel in 0..panels {
            for v in 0..V {
                unsafe {
                    L::load(from.add((panel * V + v) * LANES))
                        .store(to.add(((panel * depth + p) * V + v) * LANES));
                }
            }
        }
    }
}

/// Copies rows of `width` elements so that whole vectors can be read.
#[inline(always)]
pub(super) unsafe fn part<L: Lanes>(
    row: impl Fn(usize) -> *const f32,
    depth: usize,
    width: usize,
    to: *mut f32,
) {
    let (whole, mask) = (width / LANES, unsafe { L::mask(width % LANES) });
    for p in 0..depth {
        let (from, to) = (row(p), to.wrapping_add(p * (whole + 1) * LANES));
        unsafe {
            (0..whole).for_each(|v| L::load(from.add(v * LANES)).store(to.add(v * LANES)));
            L::load_part(from.add(whole * LANES), mask).store(to.add(whole * LANES));
        }
    }
}

/// Copies a block of A as [`super::Block`] says.
#[inline(always)]
pub(super) unsafe fn rows<L: Lanes, const M: usize>(
    from: *const f32,
    a: View,
    height: usize,
    depth: usize,
    to: *mut f32,
) {
    let mut i = 0;
    while i < height {
        let rows = tile_rows::<M>(height - i);
        unsafe {
            let (from, to) = (from.add(i * a.row_stride), to.add(i * depth));
            if a.column_stride == 1 {
                transpose::strided::<L>(rows, depth, |r| from.add(r * a.row_stride), to, rows);
            } else {
                // Whole vectors: the next one overwrites what is too much, and behind the last lies the memory for B.
                let (whole, mask) = (i + LANES <= height, L::mask(rows));
                for p in 0..depth {
                    let from = from.add(p * a.column_stride);
                    let column = if whole { L::load(from) } else { L::load_part(from, mask) };
                    column.store(to.add(p * rows));
                }
            }
        }
        i += rows;
    }
}

/// This thread's memory for a block of A and, behind it, panels of B.
pub(super) fn memory() -> *mut f32 {
    const LEN: usize = M_BLOCK * K_BLOCK + 2 * PANELS * K_BLOCK * LANES;
    thread_local! {
        // Zeros come from the system as they are, so small products touch only the pages that they use.
        static MEMORY: RefCell<Vec<f32>> = RefCell::new(vec![0.0; LEN + LANES]);
    }
    let start = MEMORY.with_borrow_mut(Vec::as_mut_ptr);
    start.wrapping_add(start.align_offset(LANES * size_of::<f32>()).min(LANES))
}
