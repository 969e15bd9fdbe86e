//! Convolution and pooling windows of an image stored as `[height, width, channels]`.

use super::Window;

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

/// Writes each window as a row `[channels, size, size]`, the order of PyTorch's filters. Padding is left as it is.
pub fn unfold(window: Window, channels: usize, image: &[f32], rows: &mut [f32]) {
    let taps = window.size * window.size;
    for_each_tap(window, |place, tap, pixel| {
        let row = &mut rows[place * channels * taps + tap..];
        for (channel, value) in image[pixel * channels..][..channels].iter().enumerate() {
            row[channel * taps] = *value;
        }
    });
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
