//! Depthwise convolution: each filter sees one channel, so that there is no matrix product to make.

use super::conv2d::{Filters, Part};

use hcddl_kernels::{Isa, Window, elementwise, multiversion, transpose_strided};

/// Samples side by side: the lanes of a vector.
const SIDE: usize = 16;

/// Filter f sees channel f channels / filters. The backward pass works plane after plane, on the same plane of 16 samples side by side
/// (the sample is the fastest index; missing samples are zeros): so rows may be short and strided.
#[derive(Clone, Copy, Debug)]
pub(super) struct Depthwise {
    pub(super) channels: usize,
    pub(super) filters: usize,
    pub(super) bias: bool,
    pub(super) window: Window,
}

impl Depthwise {
    /// Values of a plane that goes in, of one that comes out, and of a filter.
    fn sizes(&self) -> (usize, usize, usize) {
        let (rows, columns) = self.window.places();
        (self.window.height * self.window.width, rows * columns, self.window.size * self.window.size)
    }

    pub(super) fn scratch_len(&self) -> usize {
        let (inputs, outputs, taps) = self.sizes();
        SIDE * (2 * inputs + outputs + taps)
    }

    /// All of y, without the activation. Nothing is summed over samples here, so any 16 planes that follow each other go side by
    /// side, each with its own filter: a single sample fills the lanes too, and memory is read in order.
    pub(super) fn forward(&self, isa: Isa, params: &[f32], x: &[f32], y: &mut [f32], scratch: &mut [f32]) {
        let (inputs, outputs, taps) = self.sizes();
        let (weight, bias) = params.split_at(self.filters * taps);
        let (from, rest) = scratch.split_at_mut(SIDE * inputs);
        let (to, rest) = rest.split_at_mut(SIDE * outputs);
        let weights = &mut rest.as_chunks_mut::<SIDE>().0[..taps];
        let per_channel = self.filters / self.channels;
        let parts = x.chunks(SIDE * inputs).zip(y.chunks_mut(SIDE * per_channel * outputs));
        for (part, (x, y)) in parts.enumerate() {
            let (planes, first) = (x.len() / inputs, part * SIDE % self.channels);
            gather(isa, planes, x, (inputs, inputs), from);
            for own in 0..per_channel {
                let filter = |lane: usize| (first + lane) % self.channels * per_channel + own;
                if first + SIDE <= self.channels {
                    let filters = &weight[filter(0) * taps..];
                    gather(isa, SIDE, filters, (taps, per_channel * taps), weights.as_flattened_mut());
                } else {
                    for lane in 0..SIDE {
                        let taps = weights.iter_mut().zip(&weight[filter(lane) * taps..]);
                        taps.for_each(|(lanes, weight)| lanes[lane] = *weight);
                    }
                }
                let bias =
                    if self.bias { std::array::from_fn(|lane| bias[filter(lane)]) } else { [0.0; SIDE] };
                forward_planes(isa, self.window, from, weights, &bias, to);
                let y = (&mut y[own * outputs..], per_channel * outputs);
                transpose_strided(isa, (outputs, planes), (to, SIDE), y);
            }
        }
    }

    /// All of the gradients that are wanted.
    pub(super) fn backward(&self, isa: Isa, params: &[f32], io: Part<'_>) {
        let Part { x, dy, dx, mut filters, scratch } = io;
        let (inputs, outputs, taps) = self.sizes();
        let (x_len, y_len) = (self.channels * inputs, self.filters * outputs);
        let own = filters.as_ref().map_or(0..0, |filters| filters.range.clone());
        if let Some(Filters { weight, bias, .. }) = &mut filters {
            weight.fill(0.0);
            bias.fill(0.0);
        }
        let (side_x, rest) = scratch.split_at_mut(SIDE * inputs);
        let (side_dx, rest) = rest.split_at_mut(SIDE * inputs);
        let (side_dy, rest) = rest.split_at_mut(SIDE * outputs);
        let sums = &mut rest[..SIDE * taps];
        let read = if dx.is_some() { 0..self.filters } else { own.clone() };
        let mut dx = dx.map(|dx| dx.chunks_mut(SIDE * x_len));
        for (x, dy) in x.chunks(SIDE * x_len).zip(dy.chunks(SIDE * y_len)) {
            let samples = x.len() / x_len;
            let mut dx = dx.as_mut().and_then(Iterator::next);
            for filter in read.clone() {
                let channel = filter * self.channels / self.filters;
                gather(isa, samples, &dy[filter * outputs..], (outputs, y_len), side_dy);
                if let Some(Filters { weight, bias, .. }) = filters.as_mut().filter(|_| own.contains(&filter))
                {
                    let at = filter - own.start;
                    gather(isa, samples, &x[channel * inputs..], (inputs, x_len), side_x);
                    weight_plane(isa, self.window, side_x, side_dy, sums, &mut weight[at * taps..][..taps]);
                    if self.bias {
                        bias[at] += elementwise::sum(isa, side_dy);
                    }
                }
                let Some(dx) = dx.as_mut() else { continue };
                if (filter * self.channels).is_multiple_of(self.filters) {
                    side_dx.fill(0.0);
                }
                backward_plane(isa, self.window, side_dy, &params[filter * taps..], side_dx);
                if ((filter + 1) * self.channels).is_multiple_of(self.filters) {
                    let dx = (&mut dx[channel * inputs..], x_len);
                    transpose_strided(isa, (inputs, samples), (side_dx, SIDE), dx);
                }
            }
        }
    }
}

/// Planes that lie a stride apart, side by side.
fn gather(isa: Isa, planes: usize, from: &[f32], (len, stride): (usize, usize), to: &mut [f32]) {
    if planes < SIDE {
        to.fill(0.0);
    }
    transpose_strided(isa, (planes, len), (from, stride), (to, SIDE));
}

/// sum = factor x + sum in each lane.
#[inline(always)]
fn add_product(sum: &mut [f32; SIDE], factor: &[f32; SIDE], x: &[f32; SIDE]) {
    for l in 0..SIDE {
        sum[l] = factor[l].mul_add(x[l], sum[l]);
    }
}

/// Calls `f` for each window in order.
#[inline(always)]
fn for_places(window: Window, mut f: impl FnMut(usize, Place)) {
    let (rows, columns) = window.places();
    for row in 0..rows {
        for column in 0..columns {
            let [top, left] = [row * window.stride, column * window.stride];
            f(row * columns + column, Place { window, top, left });
        }
    }
}

/// A window at its place in the image with its padding.
#[derive(Clone, Copy)]
struct Place {
    window: Window,
    top: usize,
    left: usize,
}

impl Place {
    /// Calls `f` with each pixel of the window that lies inside of the image, in order, and with its number in the image.
    #[inline(always)]
    fn for_taps(self, mut f: impl FnMut(usize, usize)) {
        let Window { height, width, size, padding, .. } = self.window;
        for ky in 0..size {
            for kx in 0..size {
                let (y, x) = ((self.top + ky).wrapping_sub(padding), (self.left + kx).wrapping_sub(padding));
                if y < height && x < width {
                    f(ky * size + kx, y * width + x);
                }
            }
        }
    }
}

/// The same code twice: for windows of 3 x 3 the compiler unrolls it, and keeps a value for each tap in registers.
macro_rules! unrolled {
    ($window:ident, $body:block) => {
        if $window.size == 3 {
            let $window = Window { size: 3, ..$window };
            $body
        } else {
            $body
        }
    };
}

multiversion! {
    /// y = bias, then pixel after pixel of the window y = w x + y.
    fn forward_planes(window: Window, x: &[f32], weight: &[[f32; SIDE]], bias: &[f32; SIDE], y: &mut [f32]) {
        let (x, y) = (x.as_chunks::<SIDE>().0, y.as_chunks_mut::<SIDE>().0);
        unrolled!(window, {
            let weight = &weight[..window.size * window.size];
            for_places(window, #[inline(always)] |at, place| {
                let mut sum = *bias;
                place.for_taps(#[inline(always)] |tap, pixel| add_product(&mut sum, &weight[tap], &x[pixel]));
                y[at] = sum;
            });
        });
    }

    /// For each window in order, for each of its pixels dx = w dy + dx.
    fn backward_plane(window: Window, dy: &[f32], weight: &[f32], dx: &mut [f32]) {
        let (dx, dy) = (dx.as_chunks_mut::<SIDE>().0, dy.as_chunks::<SIDE>().0);
        unrolled!(window, {
            let weight = &weight[..window.size * window.size];
            for_places(window, #[inline(always)] |at, place| {
                let dy = dy[at];
                place.for_taps(#[inline(always)] |tap, pixel| add_product(&mut dx[pixel], &[weight[tap]; SIDE], &dy));
            });
        });
    }

    /// Adds to each weight's gradient the sum of x dy: over the windows in order, each sample in a lane of its own;
    /// then the lanes as a fixed tree.
    fn weight_plane(window: Window, x: &[f32], dy: &[f32], sums: &mut [f32], gradient: &mut [f32]) {
        let (x, dy) = (x.as_chunks::<SIDE>().0, dy.as_chunks::<SIDE>().0);
        let sums = sums.as_chunks_mut::<SIDE>().0;
        unrolled!(window, {
            let sums = &mut sums[..window.size * window.size];
            sums.fill([0.0; SIDE]);
            for_places(window, #[inline(always)] |at, place| {
                let dy = dy[at];
                place.for_taps(#[inline(always)] |tap, pixel| add_product(&mut sums[tap], &x[pixel], &dy));
            });
        });
        for (gradient, lanes) in gradient.iter_mut().zip(sums) {
            for half in [8, 4, 2, 1] {
                for l in 0..half {
                    lanes[l] += lanes[l + half];
                }
            }
            *gradient += lanes[0];
        }
    }
}
