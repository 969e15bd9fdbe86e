//! The columns of a matrix added back to the images that they were [unfolded](super::unfold) from.

use super::{Isa, Window, multiversion};

/// Adds values to the first ones of `to`; eight at a time, since runs are short.
#[inline(always)]
fn add(from: &[f32], to: &mut [f32]) {
    const STEP: usize = 8;
    let to = &mut to[..from.len()];
    let whole = from.len() / STEP * STEP;
    let steps = to[..whole].chunks_exact_mut(STEP).zip(from[..whole].chunks_exact(STEP));
    for (to, from) in steps {
        for i in 0..STEP {
            to[i] += from[i];
        }
    }
    for (to, from) in to[whole..].iter_mut().zip(&from[whole..]) {
        *to += from;
    }
}

/// Adds columns back to where [`unfold`](super::unfold::unfold) takes them from, in order of the window's pixels.
///
/// # Panics
/// If the columns or the images are shorter than that.
pub fn fold(isa: Isa, window: Window, samples: usize, columns: &[f32], images: &mut [f32]) {
    #[cfg(target_arch = "x86_64")]
    if samples == 1 && window.stride == 1 && window.size <= by_rows::SIZE_MAX {
        let planes = images.len() / (window.height * window.width);
        let (rows, places) = window.places();
        assert!(columns.len() >= planes * window.size * window.size * rows * places, "columns are missing");
        // SAFETY: the bounds were checked, and `Isa::available` offers only what the processor has.
        match isa {
            Isa::Avx512 => return unsafe { by_rows::avx512(window, columns, images) },
            Isa::Avx2 => return unsafe { by_rows::avx2(window, columns, images) },
            _ => {}
        }
    }
    by_pixels(isa, window, samples, columns, images);
}

multiversion! {
    /// As [`fold`], pixel after pixel of the window.
    fn by_pixels(window: Window, samples: usize, columns: &[f32], images: &mut [f32]) {
        let ((rows, places), step) = (window.places(), window.stride * samples);
        let (plane, line) = (window.height * window.width * samples, window.width * samples);
        let (taps, len) = (window.size * window.size, rows * places * samples);
        images.fill(0.0);
        for tap in 0..taps {
            let (ky, kx) = (tap / window.size, tap % window.size);
            let (lines, run) = (window.inside(ky, window.height, rows), window.inside(kx, window.width, places));
            if run.is_empty() {
                continue;
            }
            let left = (run.start * window.stride + kx - window.padding) * samples;
            for (image, from) in images.chunks_exact_mut(plane).zip(columns[tap * len..].chunks(taps * len)) {
                for row in lines.clone() {
                    let to = &mut image[(row * window.stride + ky - window.padding) * line + left..];
                    let from = &from[(row * places + run.start) * samples..][..run.len() * samples];
                    if window.stride == 1 {
                        add(from, to);
                    } else if samples == 1 {
                        from.iter().enumerate().for_each(|(place, from)| to[place * step] += from);
                    } else {
                        for (to, from) in to.chunks_mut(step).zip(from.chunks_exact(samples)) {
                            for (to, from) in to.iter_mut().zip(from) {
                                *to += from;
                            }
                        }
                    }
                }
            }
        }
    }
}

/// Row after row of the image, each in registers until all that belongs to it was added: one pixel of the window after the other
/// would read what was written a moment ago, at other addresses.
#[cfg(target_arch = "x86_64")]
mod by_rows {
    use super::Window;
    use crate::lanes::LANES;
    use crate::lanes::x86::{Pair, Windowed};
    use std::arch::x86_64::__m512;

    /// Side of the largest window.
    pub(super) const SIZE_MAX: usize = 16;

    #[target_feature(enable = "avx2,fma,avx512f")]
    pub(super) unsafe fn avx512(window: Window, columns: &[f32], images: &mut [f32]) {
        unsafe { all::<__m512>(window, columns, images) }
    }

    #[target_feature(enable = "avx2,fma")]
    pub(super) unsafe fn avx2(window: Window, columns: &[f32], images: &mut [f32]) {
        unsafe { all::<Pair>(window, columns, images) }
    }

    #[inline(always)]
    unsafe fn all<L: Windowed>(window: Window, columns: &[f32], images: &mut [f32]) {
        let Window { height, width, size, padding, .. } = window;
        let (rows, places) = window.places();
        let len = rows * places;
        let all = columns.as_ptr_range();
        for first in (0..width).step_by(LANES) {
            // The place whose pixel number kx lies at the first lane is `first + padding - kx`.
            let windows: [L::Window; SIZE_MAX] = std::array::from_fn(|kx| {
                let lane = |place: usize| (place + kx).saturating_sub(first + padding).min(LANES);
                unsafe { L::between(lane(0), lane(places)) }
            });
            let inside = unsafe { L::mask(LANES.min(width - first)) };
            for (channel, image) in images.chunks_exact_mut(height * width).enumerate() {
                let columns = columns[channel * size * size * len..].as_ptr().wrapping_add(first + padding);
                for (y, to) in image.chunks_exact_mut(width).enumerate() {
                    let mut sum = unsafe { L::splat(0.0) };
                    for ky in (y + padding + 1).saturating_sub(rows)..size.min(y + padding + 1) {
                        let mut from = columns.wrapping_add(ky * size * len + (y + padding - ky) * places);
                        for window in &windows[..size] {
                            let whole = all.contains(&from) && all.contains(&from.wrapping_add(LANES - 1));
                            sum = unsafe { sum.add(L::load_between(from, *window, whole)) };
                            from = from.wrapping_add(len).wrapping_sub(1);
                        }
                    }
                    unsafe { sum.store_part(to.as_mut_ptr().add(first), inside) };
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bits;

    #[test]
    fn every_way_gives_the_same_bits() {
        for (height, width, size, stride, padding) in [
            (12, 12, 5, 1, 0),
            (5, 7, 3, 1, 1),
            (3, 40, 4, 1, 3),
            (33, 17, 16, 1, 2),
            (20, 18, 17, 1, 1),
            (6, 5, 3, 2, 1),
            (1, 1, 1, 1, 0),
        ] {
            let window = Window { height, width, size, stride, padding };
            let (rows, places) = window.places();
            let len = 2 * size * size * rows * places;
            let columns: Vec<f32> = (0..len).map(|i| ((i * 7919 % 1009) as f32 - 504.0) / 7.0).collect();
            let mut expected = vec![9.0; 2 * height * width];
            by_pixels(Isa::Portable, window, 1, &columns, &mut expected);
            for isa in Isa::available() {
                let mut images = vec![9.0; expected.len()];
                fold(*isa, window, 1, &columns, &mut images);
                assert_eq!(bits(&images), bits(&expected), "{window:?} {isa:?}");
            }
        }
    }
}
