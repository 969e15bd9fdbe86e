//! Selecting, joining and averaging rows.

use super::{Gradients, Inputs, Op, weight};
use crate::Compute;
use crate::base::Stored;
use hcddl_kernels::elementwise::{add_scaled, scale, sum_rows};
use std::ops::Range;

/// Rows of a table, which is frozen or the first input.
pub(crate) struct Gather {
    pub rows: Vec<u32>,
    pub width: usize,
    pub frozen: Option<Stored>,
    /// A row that gets no gradient, as PyTorch's `padding_idx`.
    pub padding: Option<u32>,
}

impl Op for Gather {
    fn forward(&self, _: Compute, [table, ..]: Inputs, y: &mut [f32]) {
        let table = weight(self.frozen.as_ref(), table, self.width);
        for (y, row) in y.chunks_exact_mut(self.width).zip(&self.rows) {
            table.read(*row as usize, y);
        }
    }

    fn backward(&self, compute: Compute, _: Inputs, dy: &[f32], [dtable, ..]: Gradients) {
        for (dy, row) in dy.chunks_exact(self.width).zip(&self.rows) {
            if Some(*row) != self.padding {
                add_scaled(compute.isa, &mut dtable[*row as usize * self.width..][..self.width], 1.0, dy);
            }
        }
    }

    fn reads(&self, _: [bool; 3]) -> [bool; 3] {
        [false; 3]
    }
}

/// The mean of each span of rows.
pub(crate) struct Mean {
    pub spans: Vec<Range<usize>>,
    pub width: usize,
}

impl Op for Mean {
    fn forward(&self, compute: Compute, [x, ..]: Inputs, y: &mut [f32]) {
        for (y, span) in y.chunks_exact_mut(self.width).zip(&self.spans) {
            sum_rows(compute.isa, &x[span.start * self.width..span.end * self.width], y);
            scale(compute.isa, y, 1.0 / span.len() as f32);
        }
    }

    fn backward(&self, compute: Compute, _: Inputs, dy: &[f32], [dx, ..]: Gradients) {
        for (dy, span) in dy.chunks_exact(self.width).zip(&self.spans) {
            for row in span.clone() {
                add_scaled(
                    compute.isa,
                    &mut dx[row * self.width..][..self.width],
                    1.0 / span.len() as f32,
                    dy,
                );
            }
        }
    }

    fn reads(&self, _: [bool; 3]) -> [bool; 3] {
        [false; 3]
    }
}

/// Of the inputs patches, class token and positions: for each image the token and then its patches, plus the positions.
pub(crate) struct Sequence {
    pub tokens: usize,
    pub width: usize,
}

impl Op for Sequence {
    fn forward(&self, compute: Compute, [patches, class, positions]: Inputs, y: &mut [f32]) {
        for (y, patches) in y.chunks_mut(positions.len()).zip(patches.chunks(positions.len() - self.width)) {
            y[..self.width].copy_from_slice(class);
            y[self.width..].copy_from_slice(patches);
            add_scaled(compute.isa, y, 1.0, positions);
        }
    }

    fn backward(&self, compute: Compute, _: Inputs, dy: &[f32], [dpatches, dclass, dpositions]: Gradients) {
        let mut dpatches = dpatches.chunks_mut((self.tokens - 1) * self.width);
        for dy in dy.chunks(self.tokens * self.width) {
            dpatches.next().into_iter().for_each(|dpatches| dpatches.copy_from_slice(&dy[self.width..]));
            add_scaled(compute.isa, dclass, 1.0, &dy[..dclass.len()]);
            add_scaled(compute.isa, dpositions, 1.0, &dy[..dpositions.len()]);
        }
    }

    fn reads(&self, _: [bool; 3]) -> [bool; 3] {
        [false; 3]
    }
}
