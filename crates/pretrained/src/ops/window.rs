//! Windows over images `[images, height, width, channels]`.

use super::{Gradients, Inputs, Op};
use crate::Compute;
use crate::base::Stored;
use hcddl_kernels::channels_last::{Lines, max_pool, max_pool_backward, unfold, unfold_backward};
use hcddl_kernels::matmul::matmul;
use hcddl_kernels::matrix::Matrix;
use hcddl_kernels::{Window, team};

#[derive(Clone, Copy)]
pub(crate) struct Windows {
    pub images: usize,
    pub channels: usize,
    pub window: Window,
}

impl Windows {
    /// The shape of a result with so many values for each window.
    pub fn shape(&self, values: usize) -> [usize; 4] {
        let (height, width) = self.window.places();
        [self.images, height, width, values]
    }

    fn image<'a>(&self, all: &'a [f32], number: usize) -> &'a [f32] {
        let len = all.len() / self.images;
        &all[number * len..][..len]
    }

    fn for_each_image(&self, compute: Compute, all: &mut [f32], f: &(dyn Fn(usize, &mut [f32]) + Sync)) {
        let len = all.len() / self.images;
        let share = compute.share(all.len(), len);
        team::each(all.chunks_mut(share).enumerate(), |(part, images)| {
            (part * share / len..).zip(images.chunks_mut(len)).for_each(|(number, image)| f(number, image));
        });
    }
}

/// Each window as a row, which turns a convolution into a matrix multiplication.
pub(crate) struct Unfold(pub Windows);

impl Op for Unfold {
    fn forward(&self, compute: Compute, [x, ..]: Inputs, y: &mut [f32]) {
        let Self(of) = self;
        of.for_each_image(compute, y, &|i, y| unfold(of.window, of.channels, of.image(x, i), y));
    }

    fn backward(&self, compute: Compute, _: Inputs, dy: &[f32], [dx, ..]: Gradients) {
        let Self(of) = self;
        of.for_each_image(compute, dx, &|i, dx| unfold_backward(of.window, of.channels, of.image(dy, i), dx));
    }

    fn reads(&self, _: [bool; 3]) -> [bool; 3] {
        [false; 3]
    }
}

/// [`Unfold`] and the multiplication by frozen filters, where no gradient is wanted. Rows are unfolded as they are needed, and so
/// stay in the cache.
pub(crate) struct Convolve {
    pub windows: Windows,
    pub filters: Stored,
    pub outputs: usize,
}

impl Op for Convolve {
    fn forward(&self, compute: Compute, [x, ..]: Inputs, y: &mut [f32]) {
        /// Whole tiles, within one block of the multiplication.
        const ROWS: usize = 252;
        let Self { windows, outputs, .. } = *self;
        let depth = windows.channels * windows.window.size.pow(2);
        let places = y.len() / outputs / windows.images;
        let share = compute.share(y.len(), outputs);
        team::each(y.chunks_mut(share).enumerate(), |(part, y)| {
            let mut lines = Lines::new(windows.window, windows.channels);
            let mut rows = vec![0.0; ROWS.min(y.len() / outputs) * depth];
            let first = part * share / outputs;
            for (y, start) in y.chunks_mut(ROWS * outputs).zip((first..).step_by(ROWS)) {
                let count = y.len() / outputs;
                for (row, number) in rows.chunks_exact_mut(depth).zip(start..start + count) {
                    if number == first || number % places == 0 {
                        lines.load(compute.isa, windows.image(x, number / places));
                    }
                    lines.unfold(number % places, row);
                }
                matmul(
                    compute.isa,
                    1,
                    [count, outputs, depth],
                    Matrix::new(&rows, depth),
                    self.filters.matrix(depth).transpose(),
                    y,
                );
            }
        });
    }

    fn backward(&self, _: Compute, _: Inputs, _: &[f32], _: Gradients) {
        unreachable!("neither the filters nor the images have a gradient")
    }
}

/// The largest value of each window and channel.
pub(crate) struct MaxPool(pub Windows);

impl Op for MaxPool {
    fn forward(&self, compute: Compute, [x, ..]: Inputs, y: &mut [f32]) {
        let Self(of) = self;
        of.for_each_image(compute, y, &|i, y| max_pool(of.window, of.channels, of.image(x, i), y));
    }

    fn backward(&self, compute: Compute, [x, ..]: Inputs, dy: &[f32], [dx, ..]: Gradients) {
        let Self(of) = self;
        of.for_each_image(compute, dx, &|i, dx| {
            max_pool_backward(of.window, of.channels, of.image(x, i), of.image(dy, i), dx)
        });
    }
}
