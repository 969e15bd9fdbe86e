//! Convolution without unfolding: filters or channels lie in the lanes of vectors, and only those pixels of a window that lie
//! inside of the image are multiplied. Of 3 x 3 windows on 2 x 2 pixels, as deep in AlexNet and ResNet, that is 4 of 9.
//!
//! Each sum has the terms of the unfolded product in their order and in their blocks, less the zeros of the padding, so finite
//! results are the same.

use super::{Conv2d, Filters, LARGE};
use crate::layer::Layer;
use crate::layer::share::cut;
use hcddl_kernels::cache::prefetch;
use hcddl_kernels::gemm::{K_BLOCK, Term, gemm_indirect};
use hcddl_kernels::{Isa, elementwise, transpose, transpose_strided};

/// Lanes of a vector.
const LANES: usize = 16;
/// Filters or channels whose weights are packed at a time.
pub(crate) const PANEL: usize = 32;
/// Samples that go through them at a time.
pub(super) const SAMPLES: usize = 64;
/// Output pixels of an image of which much is padding.
const PIXELS: usize = 49;
/// Samples that keep the multipliers busy.
const ENOUGH: usize = 4;
/// Output pixels of all samples that pay for transposing the weights.
const WORTH: usize = 32;
/// Filters by which packing looks ahead.
const AHEAD: usize = 3;

/// Prefetches a run of weights, if there is one. Packing reads runs that are too short and too far apart for the processor to foresee them.
fn ask_for(weights: &[f32], start: usize, len: usize) {
    weights.get(start..start + len).into_iter().for_each(prefetch);
}

impl Conv2d {
    pub(super) fn taps(&self) -> usize {
        self.kernel * self.kernel
    }

    pub(super) fn plane(&self) -> usize {
        self.height * self.width
    }

    /// The middle of the window, if the image is one pixel and no other weight ever meets it. Only that one is packed then.
    pub(super) fn only_tap(&self) -> Option<usize> {
        (self.plane() == 1 && self.window().keeps_size()).then_some(self.taps() / 2)
    }

    /// Whether channels and filters fill vectors, and are enough to pay for listing the terms.
    fn fills_lanes(&self) -> bool {
        let whole = self.channels.is_multiple_of(LANES) && self.filters.is_multiple_of(LANES);
        whole && self.groups == 1 && self.kernel > 1 && self.weights() >= LARGE
    }

    /// Whether outputs and their gradient with respect to the images are computed here, for so many samples.
    pub(super) fn is_direct(&self, samples: usize) -> bool {
        let pays = samples >= ENOUGH && samples * self.pixels() >= WORTH && self.pixels() <= PIXELS;
        // More filters would be summed in several blocks before they are added to a pixel.
        self.fills_lanes() && self.filters <= K_BLOCK && (pays || self.only_tap().is_some())
    }

    /// Whether the gradient of the weights is. Small products are summed in another order.
    pub(super) fn has_direct_weights(&self, samples: usize) -> bool {
        let together = self.together(samples);
        let is_any_small = self.is_small(together) || self.is_small(samples % together);
        self.fills_lanes() && !is_any_small && samples * self.pixels() >= WORTH
    }

    /// Values of working memory for up to so many samples.
    pub(super) fn direct_len(&self, samples: usize) -> usize {
        let weights = self.together(samples) * (self.turned_len() + self.output_len());
        let packed = K_BLOCK.max(self.taps() * (self.filters + 1));
        let images = PANEL * (packed + SAMPLES.min(samples) * self.plane().max(self.pixels()));
        let needs = [(self.fills_lanes(), weights.max(self.depth())), (self.is_direct(samples), images)];
        needs.into_iter().filter_map(|(used, len)| used.then_some(len)).max().unwrap_or(0)
    }

    /// Values of an image `[pixels, channels]`, and a line of the cache, so that the same pixel of all samples is not in one set of it.
    fn turned_len(&self) -> usize {
        self.input_len() + LANES
    }

    /// For a pixel of the window: the places of the window where it lies inside of the image, with the pixel that it sees there.
    pub(super) fn seen_by(&self, tap: usize) -> impl Iterator<Item = (usize, usize)> + use<> {
        let Self { height, width, kernel, stride, padding, .. } = *self;
        let ((rows, columns), ky, kx) = (self.output_size(), tap / kernel, tap % kernel);
        let run = self.window().inside(kx, width, columns);
        self.window().inside(ky, height, rows).flat_map(move |row| {
            let line = (row * stride + ky - padding) * width;
            run.clone().map(move |column| (row * columns + column, line + column * stride + kx - padding))
        })
    }

    /// The terms of an output pixel among the block of weights from `first` on: a pixel of the image, a row of packed weights.
    pub(crate) fn terms_of<'a>(
        &self,
        place: usize,
        first: usize,
        terms: &'a mut [Term; K_BLOCK],
    ) -> &'a [Term] {
        let Self { height, width, kernel, stride, padding, .. } = *self;
        let (row, column) = (place / self.output_size().1, place % self.output_size().1);
        let (lines, run) = (self.window().pixels(row, height), self.window().pixels(column, width));
        let mut count = 0;
        for channel in first / self.taps()..(first + K_BLOCK).div_ceil(self.taps()).min(self.channels) {
            for y in lines.clone() {
                let line = (channel * kernel + y + padding - row * stride) * kernel + padding;
                for x in run.clone() {
                    let weight = (line + x - column * stride).wrapping_sub(first);
                    if weight < K_BLOCK {
                        terms[count] = [((channel * height + y) * width + x) as u32, (weight * PANEL) as u32];
                        count += 1;
                    }
                }
            }
        }
        &terms[..count]
    }

    /// The block of these filters' weights from `first` on, as `[weights, PANEL]`.
    pub(crate) fn pack_filters(&self, isa: Isa, filters: &[f32], first: usize, packed: &mut [f32]) {
        let (depth, taps) = (self.depth(), self.taps());
        let len = K_BLOCK.min(depth - first);
        let Some(tap) = self.only_tap() else {
            return transpose_strided(
                isa,
                (filters.len() / depth, len),
                (&filters[first..], depth),
                (packed, PANEL),
            );
        };
        let used = ((tap + taps - first % taps) % taps..len).step_by(taps);
        for (lane, filter) in filters.chunks_exact(depth).enumerate() {
            ask_for(filters, (lane + AHEAD) * depth + first, len);
            used.clone().for_each(|weight| packed[weight * PANEL + lane] = filter[first + weight]);
        }
    }

    /// Values that are packed for each tap; one more filter keeps the taps in different sets of the cache.
    pub(crate) fn tap_len(&self) -> usize {
        (self.filters + 1) * PANEL
    }

    /// The weights of the channels from this one on, as `[taps, filters, PANEL]`.
    pub(crate) fn pack_channels(&self, isa: Isa, weight: &[f32], channel: usize, packed: &mut [f32]) {
        let (taps, tap_len, n) = (self.taps(), self.tap_len(), PANEL.min(self.channels - channel));
        let only_tap = self.only_tap();
        for filter in 0..self.filters {
            let (from, to) =
                (&weight[(filter * self.channels + channel) * taps..], &mut packed[filter * PANEL..]);
            ask_for(from, AHEAD * self.depth(), n * taps);
            match only_tap {
                Some(tap) => (0..n).for_each(|lane| to[tap * tap_len + lane] = from[lane * taps + tap]),
                None => transpose_strided(isa, (n, taps), (from, taps), (to, tap_len)),
            }
        }
    }

    /// Turns gradients `[filters, taps, channels]` into the order of the weights.
    pub(crate) fn unpack(&self, isa: Isa, weight: &mut [f32], scratch: &mut [f32]) {
        let depth = self.depth();
        for filter in weight.chunks_exact_mut(depth) {
            scratch[..depth].copy_from_slice(filter);
            transpose(isa, self.taps(), self.channels, scratch, filter);
        }
    }

    /// The outputs before the activation.
    pub(super) fn direct_forward(
        &self,
        isa: Isa,
        params: &[f32],
        x: &[f32],
        y: &mut [f32],
        scratch: &mut [f32],
    ) {
        let (depth, pixels, inputs, outputs) =
            (self.depth(), self.pixels(), self.input_len(), self.output_len());
        let (weight, bias) = params.split_at(self.weights());
        let (packed, sums) = scratch.split_at_mut(K_BLOCK * PANEL);
        let mut terms = [[0; 2]; K_BLOCK];
        for (x, y) in x.chunks(SAMPLES * inputs).zip(y.chunks_mut(SAMPLES * outputs)) {
            let samples = x.len() / inputs;
            for filter in (0..self.filters).step_by(PANEL) {
                let n = PANEL.min(self.filters - filter);
                // [samples, pixels, filters]
                let sums = &mut sums[..samples * pixels * n];
                elementwise::fill_rows(isa, sums, bias.get(filter..filter + n).unwrap_or(&[0.0; LANES]));
                for first in (0..depth).step_by(K_BLOCK) {
                    self.pack_filters(isa, &weight[filter * depth..][..n * depth], first, packed);
                    for place in 0..pixels {
                        let (terms, to) = (self.terms_of(place, first, &mut terms), &mut sums[place * n..]);
                        gemm_indirect(isa, [samples, n], terms, (x, inputs), packed, (to, pixels * n));
                    }
                }
                for (sums, y) in sums.chunks_exact(pixels * n).zip(y.chunks_exact_mut(outputs)) {
                    transpose(isa, pixels, n, sums, &mut y[filter * pixels..]);
                }
            }
        }
    }

    /// The gradient with respect to the images.
    pub(super) fn direct_images(
        &self,
        isa: Isa,
        weight: &[f32],
        dy: &[f32],
        dx: &mut [f32],
        scratch: &mut [f32],
    ) {
        let (taps, plane, inputs, outputs) = (self.taps(), self.plane(), self.input_len(), self.output_len());
        let (tap_len, pixels) = (self.tap_len(), self.pixels());
        let (packed, sums) = scratch.split_at_mut(taps * tap_len);
        let terms: [Term; K_BLOCK] = std::array::from_fn(|f| [(f * pixels) as u32, (f * PANEL) as u32]);
        for channel in (0..self.channels).step_by(PANEL) {
            let n = PANEL.min(self.channels - channel);
            self.pack_channels(isa, weight, channel, packed);
            for (dy, dx) in dy.chunks(SAMPLES * outputs).zip(dx.chunks_mut(SAMPLES * inputs)) {
                let samples = dy.len() / outputs;
                // [samples, pixels, channels]
                let sums = &mut sums[..samples * plane * n];
                sums.fill(0.0);
                for (tap, packed) in packed.chunks_exact(tap_len).enumerate() {
                    for (place, pixel) in self.seen_by(tap) {
                        let (dy, to) = ((&dy[place..], outputs), (&mut sums[pixel * n..], plane * n));
                        gemm_indirect(isa, [samples, n], &terms[..self.filters], dy, packed, to);
                    }
                }
                for (sums, dx) in sums.chunks_exact(plane * n).zip(dx.chunks_exact_mut(inputs)) {
                    transpose(isa, plane, n, sums, &mut dx[channel * plane..]);
                }
            }
        }
    }

    /// The gradients of some filters' parameters.
    pub(super) fn direct_weights(
        &self,
        isa: Isa,
        x: &[f32],
        dy: &[f32],
        filters: Filters<'_>,
        scratch: &mut [f32],
    ) {
        let (channels, depth, inputs, outputs) =
            (self.channels, self.depth(), self.input_len(), self.output_len());
        let Filters { range, weight, bias } = filters;
        // Until the end: [filters, taps, channels].
        weight.fill(0.0);
        bias.fill(0.0);
        let together = self.together(x.len() / inputs);
        for (x, mut dy) in x.chunks(together * inputs).zip(dy.chunks(together * outputs)) {
            let (samples, mut rest) = (x.len() / inputs, &mut *scratch);
            let images = cut(&mut rest, samples * self.turned_len());
            for (x, to) in x.chunks_exact(inputs).zip(images.chunks_exact_mut(self.turned_len())) {
                transpose(isa, channels, self.plane(), x, to);
            }
            dy = &dy[range.start * self.pixels()..];
            if samples > 1 {
                transpose_strided(
                    isa,
                    (samples, range.len() * self.pixels()),
                    (dy, outputs),
                    (rest, samples),
                );
                dy = rest;
            }
            let n = samples * self.pixels();
            for tap in 0..self.taps() {
                self.chains_of(tap, samples, |terms| {
                    let to = (&mut weight[tap * channels..], depth);
                    gemm_indirect(isa, [range.len(), channels], terms, (dy, n), images, to);
                });
            }
            for (sum, plane) in bias.iter_mut().zip(dy.chunks_exact(n)) {
                *sum += elementwise::sum(isa, plane);
            }
        }
        self.unpack(isa, weight, scratch);
    }

    /// Block after block, the terms of a tap's gradient: an output of samples side by side, the channels of the pixel seen.
    fn chains_of(&self, tap: usize, samples: usize, mut add: impl FnMut(&[Term])) {
        let (mut terms, mut count, mut block) = ([[0; 2]; K_BLOCK], 0, 0);
        let (image, channels) = (self.turned_len(), self.channels);
        self.seen_by(tap).for_each(|(place, pixel)| {
            for sample in 0..samples {
                let output = place * samples + sample;
                if output / K_BLOCK != block {
                    add(&terms[..count]);
                    (count, block) = (0, output / K_BLOCK);
                }
                terms[count] = [output as u32, (sample * image + pixel * channels) as u32];
                count += 1;
            }
        });
        add(&terms[..count]);
    }
}
