//! The columns of a block, some panels at a time, and how the right factor is read for that.

use super::tile::{Panels, tile_rows, tiles};
use super::{Block, K_BLOCK, M_BLOCK, Product, ROW, SCATTERED, pack};
use crate::lanes::{LANES, Lanes};
use crate::transpose;

/// Vectors of columns at a time where there is one row.
const WIDE: usize = 4;

impl Product<'_> {
    /// All columns of a block. The rows of a tile go through several panels before the next rows do: where k is short, writing C is
    /// most of the work, and the processor fetches ahead along a few rows, not down a column.
    #[inline(always)]
    pub(super) unsafe fn columns<L: Lanes, const M: usize, const V: usize, const WAY: u8>(
        &self,
        block: &Block,
    ) {
        let mut j0 = 0;
        if WAY == ROW {
            // Several sums at a time hide how long each of them takes, and read longer pieces of B.
            let panels = self.in_place(block, 0, self.n / (WIDE * LANES), WIDE * LANES);
            unsafe { tiles::<L, 1, WIDE, false>(&panels, 0) };
            j0 = panels.count * panels.width;
        }
        let most = (pack::VALUES / (block.depth * V * LANES)).max(pack::PANELS);
        while j0 < self.n {
            let width = (self.n - j0).min(V * LANES);
            let mut panels = self.in_place(block, j0, ((self.n - j0) / (V * LANES)).clamp(1, most), width);
            unsafe {
                if WAY == super::PANELS && self.b.is_packed {
                    panels.b = self.b.at(block.k0, j0 * self.k);
                    panels.b_step = V * LANES * self.k;
                } else if self.copy::<L, M, V, WAY>(&panels, j0) {
                    panels.b = block.packed.add(M_BLOCK * K_BLOCK);
                    (panels.b_stride, panels.b_step) = (width.next_multiple_of(LANES), width * block.depth);
                    panels.offsets = &[];
                }
                match (V == 2 && width > LANES, WAY == SCATTERED && !panels.offsets.is_empty()) {
                    (true, true) => rows::<L, M, 2, true>(&panels),
                    (true, false) => rows::<L, M, 2, false>(&panels),
                    (false, true) => rows::<L, M, 1, true>(&panels),
                    (false, false) => rows::<L, M, 1, false>(&panels),
                }
            }
            j0 += panels.count * width;
        }
    }

    /// Panels from column `j0` on, where B has them.
    #[inline(always)]
    fn in_place<'a>(&'a self, block: &'a Block, j0: usize, count: usize, width: usize) -> Panels<'a> {
        let scattered = self.b.offsets.filter(|_| self.b.column_stride == 1);
        Panels {
            block,
            count,
            width,
            b: self.b.at(block.k0, j0),
            b_stride: self.b.row_stride,
            b_step: width,
            offsets: scattered.map_or(&[], |offsets| &offsets[block.k0..]),
            c: self.c.wrapping_add(block.i0 * self.n + j0),
            c_stride: self.n,
            add: self.add || block.k0 > 0,
        }
    }

    /// Copies panels behind the block of A if that is needed or pays, and says whether it did.
    #[inline(always)]
    unsafe fn copy<L: Lanes, const M: usize, const V: usize, const WAY: u8>(
        &self,
        panels: &Panels,
        j0: usize,
    ) -> bool {
        let Panels { block, count, width, b, b_stride, offsets, .. } = *panels;
        let (depth, to) = (block.depth, block.packed.wrapping_add(M_BLOCK * K_BLOCK));
        unsafe {
            if WAY == super::PANELS && self.b.column_stride != 1 {
                for j in (0..count).map(|panel| panel * width) {
                    let (to, stride) = (to.add(j * depth), width.next_multiple_of(LANES));
                    match self.b.offsets {
                        Some(offsets) => {
                            let column = |c: usize| b.add(offsets[j0 + j + c] as usize);
                            transpose::strided::<L>(width, depth, column, to, stride);
                        }
                        None => {
                            let column = |c: usize| b.add((j + c) * self.b.column_stride);
                            transpose::strided::<L>(width, depth, column, to, stride);
                        }
                    }
                }
            } else if !width.is_multiple_of(LANES) {
                // Masks would take registers from the sums.
                let start = |p: usize| if WAY == SCATTERED { offsets[p] as usize } else { p * b_stride };
                pack::part::<L>(|p| b.add(start(p)), depth, width, to);
            } else if width == V * LANES
                && b_stride > width
                && block.height > M
                && depth * b_stride > pack::NEAR
            {
                pack::panels::<L, V>(b, b_stride, depth, count, to);
            } else {
                return false;
            }
        }
        true
    }
}

/// All rows of panels.
#[inline(always)]
unsafe fn rows<L: Lanes, const M: usize, const V: usize, const APART: bool>(panels: &Panels) {
    let mut i = 0;
    while i < panels.block.height {
        let rows = tile_rows::<M>(panels.block.height - i);
        unsafe {
            match rows {
                12 if M >= 12 => tiles::<L, 12, V, APART>(panels, i),
                8 if M >= 8 => tiles::<L, 8, V, APART>(panels, i),
                6 if M >= 6 => tiles::<L, 6, V, APART>(panels, i),
                4 if M >= 4 => tiles::<L, 4, V, APART>(panels, i),
                3 if M >= 3 => tiles::<L, 3, V, APART>(panels, i),
                2 if M >= 2 => tiles::<L, 2, V, APART>(panels, i),
                _ => tiles::<L, 1, V, APART>(panels, i),
            }
        }
        i += rows;
    }
}
