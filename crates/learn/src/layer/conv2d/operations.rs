//! What a convolution counts of a gradient step.

use super::direct::{PANEL, SAMPLES};
use super::{Conv2d, K_BLOCK, Strips};
use crate::layer::{Layer, count};
use hcddl_domain::operation::{Kind, Operation};

fn transposes(rows: usize, columns: usize, times: usize) -> Operation {
    Operation::new(Kind::Transpose, [rows, columns], times)
}

impl Conv2d {
    /// The operation that makes the columns of samples side by side, or that adds them back.
    fn columns_operation(&self, samples: usize, back: bool, times: usize) -> Operation {
        let (window, strips) = (self.window(), self.has_strips(samples) && !back);
        let (rows, places) = window.places();
        let (run, runs) = match strips {
            true => (places, self.channels * Strips::new(window).channel_len() / places),
            false => (places * samples, self.channels * self.kernel * self.kernel * rows),
        };
        // Of windows apart, runs are the samples of one pixel.
        let apart = self.stride > 1;
        let (run, runs) = if apart && samples > 1 { (samples, runs * places) } else { (run, runs) };
        let kind = match (back, apart && samples == 1) {
            (false, false) if strips && self.padding == 0 => Kind::UnfoldStrips,
            (false, false) => Kind::Unfold,
            (false, true) => Kind::UnfoldStrided,
            (true, false) => Kind::Fold,
            (true, true) => Kind::FoldStrided,
        };
        count::rows(Operation::new(kind, [run, runs], times))
    }

    /// What makes the columns of so many samples side by side, `times` times; `again`: of images from a step ago.
    fn count_columns(&self, [samples, times]: [usize; 2], again: bool, all: &mut Vec<Operation>) {
        let values = times * samples * self.input_len();
        let from = |op: Operation| if again { op.far(values) } else { op.near(values) };
        if samples > 1 {
            all.push(from(transposes(samples, self.input_len(), times)));
        }
        if !self.is_pointwise() {
            let operation = self.columns_operation(samples, false, times);
            all.push(if samples > 1 { operation } else { from(operation) });
        }
    }

    /// What a step over `rows` does by unfolding so many samples side by side, `times` times.
    fn count_unfolded(
        &self,
        rows: usize,
        [samples, times]: [usize; 2],
        first: bool,
        all: &mut Vec<Operation>,
    ) {
        let (depth, per_group, n) = (self.depth(), self.filters / self.groups, samples * self.pixels());
        let product = |kind, size| {
            count::rows(count::product(kind, size, self.groups * times)).far(self.filters * depth)
        };
        let turned = |rows, columns| (samples > 1).then(|| transposes(rows, columns, times));
        let (strips, values_out) = (self.has_strips(samples), times * samples * self.output_len());
        if !self.is_direct(rows) {
            self.count_columns([samples, times], false, all);
            if self.bias {
                all.push(Operation::new(Kind::Fill, [n], self.filters * times));
            }
            let kind = if strips { Kind::ProductStrips } else { Kind::Product };
            all.push(product(kind, [per_group, n, depth]).near(values_out));
            count::activation(self.activation, self.filters * n, times, all);
            all.extend(turned(self.output_len(), samples));
        }
        all.extend(turned(samples, self.output_len()));
        if !self.has_direct_weights(rows) {
            self.count_columns([samples, times], true, all);
            let kind = match (self.is_small(samples), strips) {
                (true, true) => Kind::ProductDotStrips,
                (true, false) => Kind::ProductDot,
                (false, _) => Kind::ProductRight,
            };
            all.push(product(kind, [per_group, depth, n]).near(values_out));
        }
        if self.bias {
            all.push(Operation::new(Kind::Sum, [n], self.filters * times));
        }
        if first || self.is_direct(rows) {
            return;
        }
        all.push(product(Kind::ProductLeft, [depth, n, per_group]));
        if !self.is_pointwise() {
            all.push(self.columns_operation(samples, true, times).near(times * samples * self.input_len()));
        }
        all.extend(turned(self.input_len(), samples));
    }

    /// What a step does without unfolding.
    fn count_direct(&self, rows: usize, first: bool, all: &mut Vec<Operation>) {
        let (channels, filters, depth, weights) = (self.channels, self.filters, self.depth(), self.weights());
        let inside: usize = (0..self.taps()).map(|tap| self.seen_by(tap).count()).sum();
        // Multiply-adds of the pixels inside, in chains of about k.
        let product = |m: usize, n: usize, k: usize| {
            let k = k.clamp(1, K_BLOCK);
            let times = ((rows * inside) as f64 * (channels * filters) as f64 / (m * n * k) as f64).round();
            count::rows(count::product(Kind::ProductIndirect, [m, n, k], times as usize))
        };
        let (values_in, values_out) = (rows * self.input_len(), rows * self.output_len());
        let turned = |kind, times| Operation::new(kind, [channels, filters, self.taps()], times).far(weights);
        if self.is_direct(rows) {
            let (parts, blocks) = (rows.div_ceil(SAMPLES), depth.div_ceil(K_BLOCK));
            let [by_filters, by_channels] = match self.only_tap() {
                Some(_) => [Kind::GatherFilters, Kind::GatherChannels],
                None => [Kind::PackFilters, Kind::PackChannels],
            };
            all.push(turned(by_filters, parts));
            let terms = channels * inside / self.pixels() / blocks;
            let lists = parts * filters.div_ceil(PANEL) * blocks * self.pixels();
            all.push(Operation::new(Kind::ListTerms, [terms, inside.div_ceil(self.pixels()).max(1)], lists));
            all.push(product(rows.div_ceil(parts), PANEL, terms).near(values_in));
            all.push(Operation::new(Kind::FillRows, [PANEL, rows * self.pixels()], filters.div_ceil(PANEL)));
            all.push(
                count::rows(transposes(self.pixels(), PANEL, rows * filters.div_ceil(PANEL)))
                    .near(values_out),
            );
            count::activation(self.activation, values_out, 1, all);
            if !first {
                all.push(turned(by_channels, 1));
                let (size, panels) =
                    ([rows.div_ceil(parts), self.pixels(), filters], channels.div_ceil(PANEL));
                all.push(Operation::new(Kind::Fill, [rows * self.plane() * PANEL], panels));
                all.push(count::rows(Operation::new(Kind::ProductPlanes, size, parts * panels * inside)));
                all.push(count::rows(transposes(self.plane(), PANEL, rows * panels)).near(values_in));
            }
        }
        if self.has_direct_weights(rows) {
            let (samples, taps) = (self.together(rows), self.only_tap().map_or(self.taps(), |_| 1));
            all.push(transposes(channels, self.plane(), rows).far(values_in));
            all.push(product(filters, channels, samples * inside / taps).near(values_out));
            all.push(count::rows(turned(Kind::UnpackWeights, 1)));
        }
    }

    /// All that a step over so many rows does.
    pub(super) fn count(&self, rows: usize, first: bool, all: &mut Vec<Operation>) {
        count::activation_backward(self.activation, rows * self.output_len(), all);
        if self.is_depthwise() {
            let size = [self.output_size().1, self.filters * rows.div_ceil(16), self.kernel * self.kernel];
            let (values_in, values_out) = (rows * self.input_len(), rows * self.output_len());
            let side_by_side = self.filters / self.channels * (rows * self.channels).div_ceil(16);
            let forward = Operation::new(Kind::Depthwise, [size[0], side_by_side, size[2]], 1)
                .near(values_in + values_out);
            all.push(count::rows(forward));
            count::activation(self.activation, rows * self.output_len(), 1, all);
            let backward = Operation::new(Kind::DepthwiseBackward, size, 1);
            return all.push(count::rows(backward.far(values_in).near(values_in + values_out)));
        }
        // Where rows start in strips, for each of both passes.
        all.push(Operation::new(Kind::Fill, [K_BLOCK], 2));
        let samples = self.together(rows);
        for (samples, times) in [(samples, rows / samples), (rows % samples, 1)] {
            if samples * times > 0 {
                self.count_unfolded(rows, [samples, times], first, all);
            }
        }
        self.count_direct(rows, first, all);
    }
}
