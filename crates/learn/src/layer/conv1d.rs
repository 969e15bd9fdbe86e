//! One-dimensional convolution, as PyTorch's `Conv1d` with zero padding.
//!
//! With the channels last, the inputs of one output step are adjacent, and those of the next overlap them. Windows that are laid end
//! to end are therefore one matrix without unfolding. Its few rows that straddle two windows are computed and dropped.

use super::share::{activation_backward, cut, product};
use super::{Activation, Backward, Forward, Layer, Pass, Role, Tensor, WindowShape, count};
use hcddl_domain::operation::{Kind, Operation};
use hcddl_kernels::{View, elementwise, gemm};

/// Rows of one multiplication, which stay in the cache.
const ROWS: usize = 512;

/// Parameters: W `[filters, channels, kernel]`, then b `[filters]`.
#[derive(Clone, Debug)]
pub struct Conv1d {
    pub input: WindowShape,
    pub filters: usize,
    pub kernel: usize,
    pub stride: usize,
    pub padding: usize,
    pub activation: Activation,
}

impl Conv1d {
    #[must_use]
    pub fn output(&self) -> WindowShape {
        let steps = (self.input.steps + 2 * self.padding - self.kernel) / self.stride + 1;
        WindowShape { channels: self.filters, steps, is_steps_first: false }
    }

    /// The matrix's rows from one window to the next.
    fn pitch(&self) -> usize {
        (self.input.steps + 2 * self.padding).div_ceil(self.stride)
    }

    fn row_stride(&self) -> usize {
        self.stride * self.input.channels
    }

    fn depth(&self) -> usize {
        self.kernel * self.input.channels
    }

    fn padded_len(&self) -> usize {
        self.pitch() * self.row_stride()
    }

    /// Windows of one multiplication.
    fn group(&self) -> usize {
        (ROWS / self.pitch()).max(1)
    }

    fn rows(&self, windows: usize) -> usize {
        (windows - 1) * self.pitch() + self.output().steps
    }

    /// Rows that read one input step.
    fn taps(&self) -> usize {
        self.kernel.div_ceil(self.stride)
    }

    fn weights_len(&self) -> usize {
        self.taps() * self.row_stride() * self.filters
    }

    /// Calls `visit` with each weight's place among the parameters, its filter, and its column of the matrix.
    fn each_weight(&self, mut visit: impl FnMut(usize, usize, usize)) {
        let channels = self.input.channels;
        for filter in 0..self.filters {
            for channel in 0..channels {
                (0..self.kernel).for_each(|step| {
                    visit(
                        (filter * channels + channel) * self.kernel + step,
                        filter,
                        step * channels + channel,
                    )
                });
            }
        }
    }
}

impl Layer for Conv1d {
    fn kind(&self) -> &'static str {
        "conv"
    }

    fn input_len(&self) -> usize {
        self.input.values()
    }

    fn output_len(&self) -> usize {
        self.output().values()
    }

    fn tensors(&self) -> Vec<Tensor> {
        let weight =
            Tensor::new("weight", vec![self.filters, self.input.channels, self.kernel], Role::Weight);
        [weight, Tensor::new("bias", vec![self.filters], Role::Bias)]
            .map(|tensor| tensor.fans(self.depth(), self.filters * self.kernel))
            .into()
    }

    /// The padded windows, channels last.
    fn kept_len(&self, pass: Pass) -> usize {
        pass.rows() * self.padded_len()
    }

    fn scratch_len(&self, _pass: Pass) -> usize {
        2 * self.weights_len()
            + (self.group() * self.pitch() + self.taps()) * self.filters
            + self.group() * self.padded_len()
    }

    fn forward_flops(&self) -> f64 {
        self.output_len() as f64 * (2.0 * self.depth() as f64 + 1.0 + self.activation.flops())
    }

    fn operations(&self, pass: Pass, first: bool, all: &mut Vec<Operation>) {
        let (windows, groups) = (pass.rows(), pass.rows().div_ceil(self.group()));
        let (rows, outputs) = (self.rows(windows.div_ceil(groups)), windows * self.output_len());
        all.extend([
            self.input.copies(windows * if first { 1 } else { 2 }),
            self.output().copies(2 * windows),
            Operation::new(Kind::FillRows, [self.filters, rows], groups),
            count::product(Kind::Product, [rows, self.filters, self.depth()], groups),
            Operation {
                shared: false,
                ..count::product(Kind::ProductLeft, [self.depth(), self.filters, rows], groups)
            },
            Operation::new(Kind::SumRows, [self.filters, rows], groups),
        ]);
        all.extend((!first).then(|| {
            count::product(Kind::Product, [rows, self.row_stride(), self.taps() * self.filters], groups)
        }));
        count::activation(self.activation, outputs, 1, all);
        count::activation_backward(self.activation, outputs, all);
    }

    fn rows_apart(&self) -> bool {
        true
    }

    fn forward(&self, pass: Pass, params: &[f32], mut io: Forward<'_>) {
        let (isa, filters, channels, group) = (pass.isa, self.filters, self.input.channels, self.group());
        let weight = cut(&mut io.scratch, self.depth() * filters);
        self.each_weight(|place, filter, column| weight[column * filters + filter] = params[place]);
        for (x, y) in io.x.chunks(group * self.input_len()).zip(io.y.chunks_mut(group * self.output_len())) {
            let windows = x.len() / self.input_len();
            let (padded, rows) = (cut(&mut io.kept, windows * self.padded_len()), self.rows(windows));
            for (window, to) in
                x.chunks_exact(self.input_len()).zip(padded.chunks_exact_mut(self.padded_len()))
            {
                let (before, rest) = to.split_at_mut(self.padding * channels);
                before.fill(0.0);
                rest[window.len()..].fill(0.0);
                self.input.read(isa, window, rest, channels);
            }
            let sums = &mut io.scratch[..rows * filters];
            elementwise::fill_rows(isa, sums, &params[weight.len()..]);
            gemm(
                isa,
                rows,
                filters,
                self.depth(),
                View::rows(padded, self.row_stride()),
                View::rows(weight, filters),
                sums,
                true,
            );
            for (sums, window) in
                sums.chunks(self.pitch() * filters).zip(y.chunks_exact_mut(self.output_len()))
            {
                self.output().write(isa, sums, filters, window);
            }
            self.activation.forward(isa, y);
        }
    }

    fn backward(&self, pass: Pass, params: &[f32], mut io: Backward<'_>) {
        let (isa, filters, width, taps, group) =
            (pass.isa, self.filters, self.row_stride(), self.taps(), self.group());
        activation_backward(pass, self.activation, io.dy, io.y);
        let lead = (taps - 1) * filters;
        let [flipped, sums, bias, slopes] =
            [self.weights_len(), self.weights_len(), filters, lead + group * self.pitch() * filters]
                .map(|len| cut(&mut io.scratch, len));
        [&mut *flipped, sums, slopes, io.gradient].into_iter().for_each(|values| values.fill(0.0));
        // The gradient of the input is a convolution too, of the slopes with the kernel backwards.
        self.each_weight(|place, filter, column| {
            flipped[((taps - 1 - column / width) * filters + filter) * width + column % width] = params[place]
        });
        for (dy, padded) in
            io.dy.chunks(group * self.output_len()).zip(io.kept.chunks(group * self.padded_len()))
        {
            let (windows, own) = (dy.len() / self.output_len(), &mut slopes[lead..]);
            for (window, to) in dy.chunks_exact(self.output_len()).zip(own.chunks_mut(self.pitch() * filters))
            {
                self.output().read(isa, window, to, filters);
            }
            let rows = self.rows(windows);
            gemm(
                isa,
                self.depth(),
                filters,
                rows,
                View::transposed(padded, width),
                View::rows(own, filters),
                sums,
                true,
            );
            elementwise::sum_rows(isa, &own[..rows * filters], bias);
            elementwise::add_scaled(isa, &mut io.gradient[self.depth() * filters..], 1.0, bias);
            let Some(dx) = io.dx.as_mut().map(|dx| cut(dx, windows * self.input_len())) else { continue };
            product(
                pass,
                [windows * self.pitch(), width, taps * filters],
                View::rows(slopes, filters),
                View::rows(flipped, width),
                io.scratch,
            );
            for (window, padded) in
                dx.chunks_exact_mut(self.input_len()).zip(io.scratch.chunks(self.padded_len()))
            {
                self.input.write(
                    isa,
                    &padded[self.padding * self.input.channels..],
                    self.input.channels,
                    window,
                );
            }
        }
        self.each_weight(|place, filter, column| io.gradient[place] = sums[column * filters + filter]);
    }
}
