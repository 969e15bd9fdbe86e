//! Images unfolded to the columns of a matrix, so that a convolution becomes a matrix product; [`super::fold`] is the
//! way back.
//!
//! The pixels that one pixel of the window sees, over all places of the window, are a row of that matrix. Rows of
//! pixels of the window in one column of it overlap in memory if the image is unfolded along its width alone: these
//! are [`Strips`], a kernel's side times smaller than the matrix.

use super::{Window, multiversion};
use std::ops::Range;

/// As many values as `to` holds. A run is often shorter than what a call of memcpy pays for.
#[inline(always)]
fn copy(from: &[f32], to: &mut [f32]) {
    const STEP: usize = 8;
    let len = to.len();
    if !(STEP..8 * STEP).contains(&len) {
        return to.copy_from_slice(&from[..len]);
    }
    for start in (0..len - STEP).step_by(STEP).chain([len - STEP]) {
        to[start..start + STEP].copy_from_slice(&from[start..start + STEP]);
    }
}

/// Every `stride`-th value, as many as `to` holds. Every second one, the common case, is picked eight at a time.
#[inline(always)]
fn pick(from: &[f32], stride: usize, to: &mut [f32]) {
    const STEP: usize = 8;
    let len = to.len();
    if stride != 2 || len < STEP || from.len() < 2 * len {
        return to.iter_mut().zip(from.iter().step_by(stride)).for_each(|(to, from)| *to = *from);
    }
    for start in (0..len - STEP).step_by(STEP).chain([len - STEP]) {
        let (from, to) = (&from[2 * start..][..2 * STEP], &mut to[start..start + STEP]);
        for i in 0..STEP {
            to[i] = from[2 * i];
        }
    }
}

/// Rows of pixels (`samples` values each) moved to the side: the places of `run` see the image, the others lie beside it. Most of it
/// is one copy, also where a row ends and the next begins; what is wrong there becomes zero afterwards.
#[inline(always)]
fn moved(run: &Range<usize>, places: usize, samples: usize, image: &[f32], to: &mut [f32]) {
    let (before, after) = (run.start * samples, (places - run.end) * samples);
    let len = to.len() - before - after;
    to[before..before + len].copy_from_slice(&image[after..after + len]);
    for column in (0..run.start).chain(run.end..places) {
        for row in to.chunks_exact_mut(places * samples) {
            if samples == 1 {
                row[column] = 0.0;
            } else {
                row[column * samples..][..samples].fill(0.0);
            }
        }
    }
}

/// An image unfolded along its width: for each channel and column of the window, the image's rows of pixels that this
/// column sees. Rows that are a stride apart are neighbours, so that those of all places are contiguous.
#[derive(Clone, Copy, Debug)]
pub struct Strips {
    window: Window,
    /// Rows of the image that are a stride apart.
    rows: usize,
    /// Classes of such rows.
    phases: usize,
}

impl Strips {
    /// Those of these windows.
    #[must_use]
    pub fn new(window: Window) -> Self {
        let (rows, _) = window.places();
        let phases = window.size.min(window.stride);
        Self { window, rows: rows + (window.size - 1) / window.stride, phases }
    }

    /// Values of one column of the window.
    fn strip(&self) -> usize {
        self.phases * self.rows * self.window.places().1
    }

    /// Values of a channel.
    #[must_use]
    pub fn channel_len(&self) -> usize {
        self.window.size * self.strip()
    }

    /// Where the rows of the matrix start, of as many channels as there are offsets for.
    pub fn offsets(&self, offsets: &mut [u32]) {
        let Window { size, stride, .. } = self.window;
        let places = self.window.places().1;
        for (channel, offsets) in offsets.chunks_mut(size * size).enumerate() {
            for (tap, offset) in offsets.iter_mut().enumerate() {
                let (ky, kx) = (tap / size, tap % size);
                let row = ky % stride * self.rows + ky / stride;
                *offset = ((channel * size + kx) * self.strip() + row * places) as u32;
            }
        }
    }
}

/// The strips of windows at every place of the image. `N` values are copied of each row, at least as many as there are places: what
/// is too much is overwritten by the next row. Of copies whose length varies the compiler makes calls of memcpy.
#[inline(always)]
fn plain_strips<const N: usize>(window: Window, rows: usize, image: &[f32], to: &mut [f32]) {
    let places = window.places().1;
    let mut at = 0;
    for plane in (0..image.len()).step_by(window.height * window.width) {
        for kx in 0..window.size {
            for row in 0..rows {
                let start = plane + row * window.width + kx;
                let chunks = (image[start..].first_chunk::<N>(), to[at..].first_chunk_mut::<N>());
                if let (Some(from), Some(to)) = chunks {
                    *to = *from;
                } else {
                    to[at..at + places].copy_from_slice(&image[start..start + places]);
                }
                at += places;
            }
        }
    }
}

multiversion! {
    /// The strips of all channels of an image.
    pub fn unfold_strips(strips: Strips, image: &[f32], to: &mut [f32]) {
        let Strips { window, rows, .. } = strips;
        let (places, strip) = (window.places().1, strips.strip());
        if (window.stride, window.padding) == (1, 0) {
            match places {
                ..=8 => return plain_strips::<8>(window, rows, image, to),
                9..=16 => return plain_strips::<16>(window, rows, image, to),
                17..=24 => return plain_strips::<24>(window, rows, image, to),
                25..=32 => return plain_strips::<32>(window, rows, image, to),
                _ => {}
            }
        }
        let channels = image.chunks_exact(window.height * window.width).zip(to.chunks_exact_mut(strips.channel_len()));
        for (image, to) in channels {
            for (kx, to) in to.chunks_exact_mut(strip).enumerate() {
                let run = window.inside(kx, window.width, places);
                if window.keeps_size() && !run.is_empty() {
                    let frame = window.padding * places;
                    let (inside, below) = to[frame..].split_at_mut(image.len());
                    moved(&run, places, 1, image, inside);
                    below.fill(0.0);
                    to[..frame].fill(0.0);
                    continue;
                }
                let left = (run.start * window.stride + kx).saturating_sub(window.padding);
                if run.len() < places {
                    to.fill(0.0);
                }
                // This column of the kernel never meets the image.
                if run.is_empty() {
                    continue;
                }
                let phases = to.chunks_exact_mut(rows * places).enumerate();
                for (line, to) in phases.flat_map(|(phase, to)| {
                    let lines = (0..rows).map(move |row| (row * window.stride + phase).wrapping_sub(window.padding));
                    lines.zip(to.chunks_exact_mut(places))
                }) {
                    if line >= window.height {
                        to.fill(0.0);
                        continue;
                    }
                    let (from, to) = (&image[line * window.width + left..], &mut to[run.clone()]);
                    if window.stride == 1 {
                        copy(from, to);
                    } else {
                        pick(from, window.stride, to);
                    }
                }
            }
        }
    }

    /// For `samples` images side by side [channels, height, width, samples]: the columns [channels, pixel of the
    /// window, place of the window, samples]; zero outside of the image.
    pub fn unfold(window: Window, samples: usize, images: &[f32], columns: &mut [f32]) {
        let ((rows, places), step) = (window.places(), window.stride * samples);
        let (plane, line) = (window.height * window.width * samples, window.width * samples);
        let (taps, len) = (window.size * window.size, rows * places * samples);
        for tap in 0..taps {
            let (ky, kx) = (tap / window.size, tap % window.size);
            let (lines, run) = (window.inside(ky, window.height, rows), window.inside(kx, window.width, places));
            let whole = lines.len() == rows && run.len() == places;
            let left = (run.start * window.stride + kx).saturating_sub(window.padding) * samples;
            for (image, to) in images.chunks_exact(plane).zip(columns[tap * len..].chunks_mut(taps * len)) {
                if window.keeps_size() && !run.is_empty() && !lines.is_empty() {
                    let (to, below) = to[..len].split_at_mut(lines.end * line);
                    let (above, inside) = to.split_at_mut(lines.start * line);
                    let seen = &image[(lines.start + ky).saturating_sub(window.padding) * line..];
                    moved(&run, places, samples, seen, inside);
                    above.fill(0.0);
                    below.fill(0.0);
                    continue;
                }
                if !whole {
                    to[..len].fill(0.0);
                }
                if run.is_empty() {
                    continue;
                }
                for row in lines.clone() {
                    let from = &image[(row * window.stride + ky - window.padding) * line + left..];
                    let to = &mut to[(row * places + run.start) * samples..][..run.len() * samples];
                    if window.stride == 1 {
                        copy(from, to);
                    } else if samples == 1 {
                        pick(from, step, to);
                    } else {
                        for (to, from) in to.chunks_exact_mut(samples).zip(from.chunks(step)) {
                            to.copy_from_slice(&from[..samples]);
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Isa;

    #[test]
    fn strips_hold_the_rows_of_the_matrix() {
        for (height, width, size, stride, padding) in [
            (12, 12, 5, 1, 0),
            (5, 7, 3, 1, 1),
            (6, 4, 5, 1, 2),
            (1, 5, 3, 1, 1),
            (2, 7, 7, 1, 3),
            (1, 1, 3, 1, 1),
            (9, 30, 5, 3, 4),
            (6, 5, 3, 2, 1),
            (4, 4, 2, 3, 0),
            (7, 6, 1, 2, 0),
            (1, 1, 3, 2, 1),
        ] {
            let window = Window { height, width, size, stride, padding };
            let ((rows, places), taps) = (window.places(), size * size);
            let image: Vec<f32> = (0..2 * height * width).map(|i| 1.0 + i as f32).collect();
            let strips = Strips::new(window);
            let mut offsets = vec![0; 2 * taps];
            strips.offsets(&mut offsets);
            for isa in Isa::available() {
                let mut columns = vec![-1.0; 2 * taps * rows * places];
                let mut unfolded = vec![-1.0; 2 * strips.channel_len()];
                unfold(*isa, window, 1, &image, &mut columns);
                unfold_strips(*isa, strips, &image, &mut unfolded);
                for (row, offset) in columns.chunks(rows * places).zip(&offsets) {
                    assert_eq!(row, &unfolded[*offset as usize..][..rows * places], "{window:?}");
                }
            }
        }
    }
}
