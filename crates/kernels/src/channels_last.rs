//! Convolution and pooling windows of an image stored as `[height, width, channels]`.

use super::{Isa, Window};
use crate::transpose::transpose_strided;

/// Calls `visit(place, tap, pixel)` for each pixel of each window that lies inside the image, in row-major order.
#[inline(always)]
fn for_each_tap(window: Window, mut visit: impl FnMut(usize, usize, usize)) {
    let (rows, columns) = window.places();
    let tap = |pixel: usize, place: usize| pixel + window.padding - place * window.stride;
    for row in 0..rows {
        for column in 0..columns {
            for y in window.pixels(row, window.height) {
                for x in window.pixels(column, window.width) {
                    visit(
                        row * columns + column,
                        tap(y, row) * window.size + tap(x, column),
                        y * window.width + x,
                    );
                }
            }
        }
    }
}

/// Writes each window as a row `[channels, size, size]`, the order of PyTorch's filters.
pub fn unfold(window: Window, channels: usize, image: &[f32], rows: &mut [f32]) {
    let mut lines = Lines::new(window, channels);
    lines.load(Isa::best(), image);
    for (place, row) in rows.chunks_exact_mut(channels * window.size * window.size).enumerate() {
        lines.unfold(place, row);
    }
}

/// A padded image as `[height, channels, width]`, in which each line of a window is contiguous.
#[doc(hidden)]
pub struct Lines {
    window: Window,
    channels: usize,
    width: usize,
    values: Vec<f32>,
}

impl Lines {
    #[must_use]
    pub fn new(window: Window, channels: usize) -> Self {
        let [height, width] = [window.height, window.width].map(|side| side + 2 * window.padding);
        Self { window, channels, width, values: vec![0.0; height * channels * width] }
    }

    pub fn load(&mut self, isa: Isa, image: &[f32]) {
        let Self { window, channels, width, .. } = *self;
        let lines = self.values.chunks_exact_mut(channels * width).skip(window.padding);
        for (from, to) in image.chunks_exact(window.width * channels).zip(lines) {
            transpose_strided(
                isa,
                (window.width, channels),
                (from, channels),
                (&mut to[window.padding..], width),
            );
        }
    }

    /// Writes one row of [`unfold`].
    pub fn unfold(&self, place: usize, row: &mut [f32]) {
        // A constant size makes each copy two moves.
        match self.window.size {
            1 => self.copy(1, place, row),
            3 => self.copy(3, place, row),
            7 => self.copy(7, place, row),
            size => self.copy(size, place, row),
        }
    }

    #[inline(always)]
    fn copy(&self, size: usize, place: usize, row: &mut [f32]) {
        let (columns, line) = (self.window.places().1, self.channels * self.width);
        let from = &self.values[(place / columns * line + place % columns) * self.window.stride..];
        assert!(from.len() + self.width >= size * line + size && row.len() == self.channels * size * size);
        for (channel, taps) in row.chunks_exact_mut(size * size).enumerate() {
            for (y, to) in taps.chunks_exact_mut(size).enumerate() {
                let start = y * line + channel * self.width;
                // SAFETY: the assertion covers the last line of the last channel.
                to.copy_from_slice(unsafe { from.get_unchecked(start..start + size) });
            }
        }
    }
}

/// Adds the gradient of the rows of [`unfold`] to that of the image.
pub fn unfold_backward(window: Window, channels: usize, rows: &[f32], image: &mut [f32]) {
    let taps = window.size * window.size;
    for_each_tap(window, |place, tap, pixel| {
        let row = &rows[place * channels * taps + tap..];
        for (channel, sum) in image[pixel * channels..][..channels].iter_mut().enumerate() {
            *sum += row[channel * taps];
        }
    });
}

/// The largest value of each window and channel, or NaN if there is one.
pub fn max_pool(window: Window, channels: usize, image: &[f32], pooled: &mut [f32]) {
    pooled.fill(f32::NEG_INFINITY);
    for_each_tap(window, |place, _, pixel| {
        for (largest, value) in
            pooled[place * channels..][..channels].iter_mut().zip(&image[pixel * channels..])
        {
            *largest = if *value > *largest || value.is_nan() { *value } else { *largest };
        }
    });
}

/// Adds the gradient of each window of [`max_pool`] to its first largest pixel.
pub fn max_pool_backward(window: Window, channels: usize, image: &[f32], dy: &[f32], dx: &mut [f32]) {
    let mut sought = vec![0.0; dy.len()];
    max_pool(window, channels, image, &mut sought);
    for_each_tap(window, |place, _, pixel| {
        for (from, to) in (place * channels..).zip(pixel * channels..).take(channels) {
            if image[to] == sought[from] {
                dx[to] += dy[from];
                // No later pixel equals NaN.
                sought[from] = f32::NAN;
            }
        }
    });
}
