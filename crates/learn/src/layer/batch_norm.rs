//! Batch normalisation (Ioffe and Szegedy, 2015).

use super::count;
use super::share::{self, cut};
use super::{Activation, Backward, Forward, Layer, Pass, Role, Tensor};
use hcddl_domain::operation::{Kind, Operation};
use hcddl_kernels::Isa;
use hcddl_kernels::norm::{self, Moments};
use std::ops::Range;

/// What normalises when evaluating.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, serde::Deserialize, serde::Serialize, schemars::JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Statistics {
    /// Running statistics, which are parameters like any other: servers aggregate them.
    #[default]
    Aggregated,
    /// Those of the batch that is evaluated; nothing is kept.
    Batch,
}

/// y = activation((x - mean) / sqrt(variance + 1e-5) weight + bias). While training with each channel's mean and
/// biased variance over the batch; when evaluating, see [`Statistics`]. Parameters: weight, bias and, if
/// aggregated, `running_mean` and `running_var` (which takes in the unbiased variance; that of a single value
/// is 0), each `[channels]`.
#[derive(Clone, Debug)]
pub struct BatchNorm {
    /// Channels.
    pub channels: usize,
    /// Pixels of a channel.
    pub pixels: usize,
    /// What normalises when evaluating.
    pub statistics: Statistics,
    /// What is applied to the result.
    pub activation: Activation,
}

/// Values of a row that are read before the next row. The processor fetches ahead only after some lines of each page, and rows often lie
/// a power of two apart: with runs of one page a network of norms and depthwise layers took a quarter longer.
const RUN: usize = 16_384;
/// Values that are normalised and activated while the first cache has them.
const PIECE: usize = 1024;
/// Channels of such a run at most. Tests take everything apart.
const RUN_CHANNELS: usize = if cfg!(test) { 2 } else { 256 };

/// Share of the newest batch in the running statistics, as PyTorch's default.
const MOMENTUM: f32 = 0.1;

impl BatchNorm {
    /// Whether the batch is normalised by its own moments.
    fn by_itself(&self, pass: Pass) -> bool {
        pass.training.is_some() || self.statistics == Statistics::Batch
    }

    fn is_shared(&self, pass: Pass) -> bool {
        share::pays(pass, self.forward_flops() * pass.rows() as f64)
    }

    /// These channels, so many values of a row at a time.
    fn runs(&self, channels: Range<usize>, values: usize) -> impl Iterator<Item = Range<usize>> {
        let (len, end) = ((values / self.pixels).clamp(1, RUN_CHANNELS), channels.end);
        channels.step_by(len).map(move |first| first..end.min(first + len))
    }

    /// Where the values of these channels lie in each row of `x`.
    fn in_rows(&self, x: &[f32], channels: &Range<usize>) -> impl Iterator<Item = Range<usize>> + use<> {
        let (start, end) = (channels.start * self.pixels, channels.end * self.pixels);
        (0..x.len()).step_by(self.input_len()).map(move |row| row + start..row + end)
    }

    /// The moments of a run of channels, in two passes.
    fn measure(&self, isa: Isa, x: &[f32], run: &Range<usize>, means: &mut [f32], variances: &mut [f32]) {
        let (count, totals) = ((x.len() / self.channels) as f64, &mut [0.0; RUN_CHANNELS][..run.len()]);
        let take_means = |totals: &mut [f64], to: &mut [f32]| {
            to.iter_mut().zip(totals).for_each(|(to, total)| *to = (std::mem::take(total) / count) as f32);
        };
        self.in_rows(x, run).for_each(|own| norm::add_sums(isa, &x[own], self.pixels, totals));
        take_means(totals, means);
        self.in_rows(x, run).for_each(|own| norm::add_squares(isa, &x[own], self.pixels, means, totals));
        take_means(totals, variances);
    }

    /// Keeps the moments of all channels; a thread takes some channels over all rows.
    fn measure_shared(&self, pass: Pass, x: &[f32], kept: &mut [f32]) {
        let (mut means, mut variances) = kept.split_at_mut(self.channels);
        let parts = share::ranges(self.channels, pass).map(|channels| {
            (channels.clone(), cut(&mut means, channels.len()), cut(&mut variances, channels.len()))
        });
        share::each(parts, |(channels, mut means, mut variances)| {
            for run in self.runs(channels, RUN) {
                self.measure(pass.isa, x, &run, cut(&mut means, run.len()), cut(&mut variances, run.len()));
            }
        });
    }

    /// A channel's mean, factor and shift.
    fn affine(&self, params: &[f32], kept: &[f32], c: usize) -> [f32; 3] {
        [kept[c], self.precision(kept, c) * params[c], params[self.channels + c]]
    }

    /// The outputs of these channels in all rows of `x`, by the [`Self::affine`] of each channel.
    fn normalise(&self, isa: Isa, channels: Range<usize>, affine: &[[f32; 3]], x: &[f32], y: &mut [f32]) {
        for (x, y) in x.chunks_exact(self.input_len()).zip(y.chunks_exact_mut(self.input_len())) {
            for piece in self.runs(channels.clone(), PIECE) {
                let own = piece.start * self.pixels..piece.end * self.pixels;
                norm::shift_and_scale(isa, &x[own.clone()], &mut y[own.clone()], self.pixels, &affine[piece]);
                self.activation.forward(isa, &mut y[own]);
            }
        }
    }

    /// The gradients of a run of channels, from their sums of dy and of dy (x - mean).
    fn gradients(
        &self,
        pass: Pass,
        [params, kept]: [&[f32]; 2],
        run: Range<usize>,
        sums: &[[f64; 2]],
        to: &mut Gradients<'_>,
    ) {
        for (i, (c, sums)) in run.zip(sums).enumerate() {
            let precision = self.precision(kept, c);
            (to.scale[i], to.shift[i]) = ((sums[1] * f64::from(precision)) as f32, sums[0] as f32);
            to.factors.as_chunks_mut().0[i] = if self.by_itself(pass) {
                norm::input_factors(*sums, pass.rows() * self.pixels, precision)
                    .map(|factor| factor * params[c])
            } else {
                [precision * params[c], 0.0, 0.0]
            };
        }
    }

    /// The backward pass run by run, each while the cache still has it from taking its sums.
    fn backward_alone(
        &self,
        pass: Pass,
        [params, kept]: [&[f32]; 2],
        io: Slopes<'_>,
        mut all: Gradients<'_>,
    ) {
        let (Slopes { x, y, dy, mut dx }, isa) = (io, pass.isa);
        for run in self.runs(0..self.channels, RUN) {
            let (means, sums) = (&kept[run.clone()], &mut [[0.0; 2]; RUN_CHANNELS][..run.len()]);
            for own in self.in_rows(x, &run) {
                self.activation.backward(isa, &mut dy[own.clone()], &y[own.clone()]);
                norm::add_gradient_sums(isa, &dy[own.clone()], &x[own], self.pixels, means, sums);
            }
            let mut to = all.cut(run.len());
            self.gradients(pass, [params, kept], run.clone(), sums, &mut to);
            let (Some(dx), (factors, _)) = (&mut dx, to.factors.as_chunks()) else { continue };
            for own in self.in_rows(x, &run) {
                norm::combine(
                    isa,
                    &dy[own.clone()],
                    &x[own.clone()],
                    &mut dx[own],
                    self.pixels,
                    means,
                    factors,
                );
            }
        }
    }

    /// The backward pass on several threads: each takes some channels' gradients over all rows, then dx of some rows.
    fn backward_shared(&self, pass: Pass, [params, kept]: [&[f32]; 2], io: Slopes<'_>, all: Gradients<'_>) {
        let (Slopes { x, y, dy, dx }, isa) = (io, pass.isa);
        share::activation_backward(pass, self.activation, dy, y);
        let (dy, mut rest) = (&*dy, Gradients { factors: &mut *all.factors, ..all });
        let parts = share::ranges(self.channels, pass).map(|channels| (rest.cut(channels.len()), channels));
        share::each(parts, |(mut to, channels)| {
            for run in self.runs(channels, RUN) {
                let (means, sums) = (&kept[run.clone()], &mut [[0.0; 2]; RUN_CHANNELS][..run.len()]);
                for own in self.in_rows(x, &run) {
                    norm::add_gradient_sums(isa, &dy[own.clone()], &x[own], self.pixels, means, sums);
                }
                self.gradients(pass, [params, kept], run.clone(), sums, &mut to.cut(run.len()));
            }
        });
        let (Some(mut dx), (factors, _)) = (dx, all.factors.as_chunks()) else { return };
        let parts = share::ranges(pass.rows(), pass).map(|rows| {
            let own = rows.start * self.input_len()..rows.end * self.input_len();
            (&x[own.clone()], &dy[own.clone()], cut(&mut dx, own.len()))
        });
        share::each(parts, |(x, dy, dx)| {
            for own in self.in_rows(x, &(0..self.channels)) {
                norm::combine(
                    isa,
                    &dy[own.clone()],
                    &x[own.clone()],
                    &mut dx[own],
                    self.pixels,
                    kept,
                    factors,
                );
            }
        });
    }

    /// Kept are all means, then all variances.
    fn precision(&self, kept: &[f32], channel: usize) -> f32 {
        Moments { mean: kept[channel], variance: kept[self.channels + channel] }.precision()
    }
}

/// Values and gradients of all rows, as in [`Backward`].
struct Slopes<'a> {
    x: &'a [f32],
    y: &'a [f32],
    dy: &'a mut [f32],
    dx: Option<&'a mut [f32]>,
}

/// The gradients of some channels' parameters, and the three factors that each one's dx is combined with.
struct Gradients<'a> {
    scale: &'a mut [f32],
    shift: &'a mut [f32],
    factors: &'a mut [f32],
}

impl Gradients<'_> {
    /// Those of the first channels, which it loses.
    fn cut(&mut self, channels: usize) -> Self {
        let (scale, shift) = (cut(&mut self.scale, channels), cut(&mut self.shift, channels));
        Self { scale, shift, factors: cut(&mut self.factors, 3 * channels) }
    }
}

impl Layer for BatchNorm {
    fn kind(&self) -> &'static str {
        "batch_norm"
    }

    /// One value has no variance.
    fn batch_min(&self) -> usize {
        if self.pixels == 1 { 2 } else { 1 }
    }

    fn mixes_samples(&self) -> bool {
        true
    }

    fn input_len(&self) -> usize {
        self.channels * self.pixels
    }

    fn output_len(&self) -> usize {
        self.input_len()
    }

    fn tensors(&self) -> Vec<Tensor> {
        let tensor = |name, role| Tensor::new(name, vec![self.channels], role);
        let mut tensors = vec![tensor("weight", Role::Scale), tensor("bias", Role::Shift)];
        if self.statistics == Statistics::Aggregated {
            let starting = |start| Role::Statistic { start, momentum: MOMENTUM };
            tensors.push(tensor("running_mean", starting(0.0)));
            tensors.push(tensor("running_var", starting(1.0)));
        }
        tensors
    }

    fn kept_len(&self, _pass: Pass) -> usize {
        2 * self.channels
    }

    fn evaluates_rows_apart(&self) -> bool {
        self.statistics == Statistics::Aggregated
    }

    fn spares_outputs(&self) -> bool {
        self.activation == Activation::Identity
    }

    fn forward_flops(&self) -> f64 {
        self.input_len() as f64 * (7.0 + self.activation.flops())
    }

    fn operations(&self, pass: Pass, _first: bool, all: &mut Vec<Operation>) {
        let (size, values) = ([self.pixels, pass.rows(), self.channels], pass.rows() * self.input_len());
        all.push(count::rows(Operation::new(Kind::BatchNorm, size, 1).near(2 * values)));
        let runs = self.runs(0..self.channels, PIECE).count();
        count::activation(self.activation, self.input_len() / runs, pass.rows() * runs, all);
        count::activation_backward(self.activation, values, all);
        all.push(count::rows(Operation::new(Kind::BatchNormBackward, size, 1).far(values).near(2 * values)));
    }

    /// A factor for dy, one for x and a summand, for each channel.
    fn scratch_len(&self, _pass: Pass) -> usize {
        3 * self.channels
    }

    fn forward(&self, pass: Pass, params: &[f32], io: Forward<'_>) {
        let Forward { x, mut y, kept, scratch } = io;
        let affine = scratch.as_chunks_mut().0;
        match (self.by_itself(pass), self.is_shared(pass)) {
            // Each run while the cache still has it from taking its moments.
            (true, false) => {
                return self.runs(0..self.channels, RUN).for_each(|run| {
                    let (means, variances) = kept[run.start..].split_at_mut(self.channels);
                    self.measure(pass.isa, x, &run, means, variances);
                    run.clone().for_each(|c| affine[c] = self.affine(params, kept, c));
                    self.normalise(pass.isa, run, affine, x, y);
                });
            }
            (true, true) => self.measure_shared(pass, x, kept),
            (false, _) => kept[..2 * self.channels].copy_from_slice(&params[2 * self.channels..]),
        }
        (0..self.channels).for_each(|c| affine[c] = self.affine(params, kept, c));
        if !self.is_shared(pass) {
            return self.normalise(pass.isa, 0..self.channels, affine, x, y);
        }
        let parts = share::ranges(pass.rows(), pass).map(|rows| {
            let own = rows.start * self.input_len()..rows.end * self.input_len();
            (&x[own.clone()], cut(&mut y, own.len()))
        });
        share::each(parts, |(x, y)| self.normalise(pass.isa, 0..self.channels, affine, x, y));
    }

    fn backward(&self, pass: Pass, params: &[f32], io: Backward<'_>) {
        let Backward { x, y, dy, dx, kept, gradient, scratch } = io;
        let (scale, rest) = gradient.split_at_mut(self.channels);
        let (shift, statistics) = rest.split_at_mut(self.channels);
        let all = Gradients { scale, shift, factors: &mut scratch[..3 * self.channels] };
        let backward = if self.is_shared(pass) { Self::backward_shared } else { Self::backward_alone };
        backward(self, pass, [params, kept], Slopes { x, y, dy, dx }, all);
        // In the place of the gradient of running statistics: those of this batch.
        if self.statistics == Statistics::Aggregated {
            statistics.copy_from_slice(&kept[..2 * self.channels]);
            if self.by_itself(pass) {
                let count = pass.rows() * self.pixels;
                let unbiased = count as f32 / count.saturating_sub(1).max(1) as f32;
                statistics[self.channels..].iter_mut().for_each(|variance| *variance *= unbiased);
            }
        }
    }
}
