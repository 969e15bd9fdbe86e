//! Batch normalisation (Ioffe and Szegedy, 2015).

use super::count;
use super::share::{self, cut};
use super::{Activation, Backward, Forward, Layer, Pass, Role, Tensor};
use hcddl_core::domain::operation::{Kind, Operation};
use hcddl_kernels::Isa;
use hcddl_kernels::norm::{self, Moments, Planes};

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

/// Pixels of a channel below which activations go over all channels at once, not over each: a call for a few values costs
/// more than reading them again.
const SHORT: usize = 16;

/// Share of the newest batch in the running statistics, as PyTorch's default.
const MOMENTUM: f32 = 0.1;

impl BatchNorm {
    fn planes(&self, channel: usize) -> Planes {
        Planes { start: channel * self.pixels, stride: self.input_len(), len: self.pixels }
    }

    /// Whether the batch is normalised by its own moments.
    fn by_itself(&self, pass: Pass) -> bool {
        pass.training.is_some() || self.statistics == Statistics::Batch
    }

    /// The forward pass channel by channel, each while the cache still has it from taking its moments.
    fn by_channels(&self, isa: Isa, params: &[f32], Forward { x, y, kept, .. }: Forward<'_>) {
        let (scale, shift) = params.split_at(self.channels);
        for c in 0..self.channels {
            let planes = self.planes(c);
            let moments = norm::moments(isa, x, planes);
            (kept[c], kept[self.channels + c]) = (moments.mean, moments.variance);
            norm::shift_and_scale(isa, x, y, planes, moments.mean, moments.precision() * scale[c], shift[c]);
            if self.pixels >= SHORT {
                planes.of_mut(y).for_each(|plane| self.activation.forward(isa, plane));
            }
        }
        if self.pixels < SHORT {
            self.activation.forward(isa, y);
        }
    }

    /// The outputs of some rows in the order of memory, where each channel's mean, factor and shift are known.
    fn by_rows(&self, isa: Isa, channels: &[[f32; 3]], x: &[f32], y: &mut [f32]) {
        for (x, y) in x.chunks_exact(self.input_len()).zip(y.chunks_exact_mut(self.input_len())) {
            norm::shift_and_scale_channels(isa, x, y, self.pixels, channels);
            self.activation.forward(isa, y);
        }
    }

    /// Keeps the moments of all channels; a thread takes some channels over all rows.
    fn measure_shared(&self, pass: Pass, x: &[f32], kept: &mut [f32]) {
        let (mut means, mut variances) = kept.split_at_mut(self.channels);
        let parts = share::ranges(self.channels, pass).map(|channels| {
            (channels.clone(), cut(&mut means, channels.len()), cut(&mut variances, channels.len()))
        });
        share::each(parts, |(channels, means, variances)| {
            for ((c, to_mean), to_variance) in channels.zip(means).zip(variances) {
                Moments { mean: *to_mean, variance: *to_variance } =
                    norm::moments(pass.isa, x, self.planes(c));
            }
        });
    }

    /// The gradients of a channel's scale and shift, and the factors that its dx is combined with.
    fn gradients(
        &self,
        pass: Pass,
        scale: f32,
        planes: Planes,
        moments: Moments,
        (dy, x): (&[f32], &[f32]),
    ) -> ([f32; 2], [f32; 3]) {
        let precision = moments.precision();
        let sums = norm::gradient_sums(pass.isa, dy, x, planes, moments.mean);
        let factors = if self.by_itself(pass) {
            let count = pass.rows() * self.pixels;
            norm::input_factors(sums, count, precision).map(|factor| factor * scale)
        } else {
            [precision * scale, 0.0, 0.0]
        };
        ([(sums[1] * f64::from(precision)) as f32, sums[0] as f32], factors)
    }

    /// The backward pass on several threads: each takes some channels' gradients over all rows, then dx of some rows.
    fn backward_shared(
        &self,
        pass: Pass,
        params: &[f32],
        Slopes { x, y, dy, dx }: Slopes<'_>,
        kept: &[f32],
        [mut scale, mut shift]: [&mut [f32]; 2],
        factors: &mut [f32],
    ) {
        share::activation_backward(pass, self.activation, dy, y);
        let (dy, mut rest) = (&*dy, &mut *factors);
        let parts = share::ranges(self.channels, pass).map(|channels| {
            let own = [cut(&mut scale, channels.len()), cut(&mut shift, channels.len())];
            (channels.clone(), own, cut(&mut rest, 3 * channels.len()))
        });
        share::each(parts, |(channels, [scale, shift], factors)| {
            for (i, c) in channels.enumerate() {
                let moments = self.kept_moments(kept, c);
                let (own, combined) = self.gradients(pass, params[c], self.planes(c), moments, (dy, x));
                [scale[i], shift[i]] = own;
                factors[3 * i..][..3].copy_from_slice(&combined);
            }
        });
        let (Some(mut dx), factors) = (dx, &*factors) else { return };
        let parts = share::ranges(pass.rows(), pass).map(|rows| {
            let own = rows.start * self.input_len()..rows.end * self.input_len();
            (&x[own.clone()], &dy[own.clone()], cut(&mut dx, own.len()))
        });
        share::each(parts, |(x, dy, dx)| {
            for (c, factors) in factors.as_chunks::<3>().0.iter().enumerate() {
                let mean = self.kept_moments(kept, c).mean;
                norm::combine(pass.isa, dy, x, dx, self.planes(c), mean, *factors);
            }
        });
    }

    /// Kept are all means, then all variances.
    fn kept_moments(&self, kept: &[f32], channel: usize) -> Moments {
        Moments { mean: kept[channel], variance: kept[self.channels + channel] }
    }
}

/// Values and gradients of all rows, as in [`Backward`].
struct Slopes<'a> {
    x: &'a [f32],
    y: &'a [f32],
    dy: &'a mut [f32],
    dx: Option<&'a mut [f32]>,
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

    fn forward_flops(&self) -> f64 {
        self.input_len() as f64 * (7.0 + self.activation.flops())
    }

    fn operations(&self, pass: Pass, _first: bool, all: &mut Vec<Operation>) {
        let (size, values) = ([self.pixels, pass.rows(), self.channels], pass.rows() * self.input_len());
        all.push(count::rows(Operation::new(Kind::BatchNorm, size, 1).near(2 * values)));
        count::activation(self.activation, self.pixels, pass.rows() * self.channels, all);
        count::activation_backward(self.activation, values, all);
        all.push(count::rows(Operation::new(Kind::BatchNormBackward, size, 1).far(values).near(2 * values)));
    }

    /// A factor for dy, one for x and a summand, for each channel.
    fn scratch_len(&self, _pass: Pass) -> usize {
        3 * self.channels
    }

    fn forward(&self, pass: Pass, params: &[f32], io: Forward<'_>) {
        let is_shared = share::pays(pass, self.forward_flops() * pass.rows() as f64);
        match (self.by_itself(pass), is_shared) {
            (true, false) => return self.by_channels(pass.isa, params, io),
            (true, true) => self.measure_shared(pass, io.x, io.kept),
            (false, _) => io.kept[..2 * self.channels].copy_from_slice(&params[2 * self.channels..]),
        }
        let Forward { x, mut y, kept, scratch } = io;
        let channels = &mut scratch.as_chunks_mut().0[..self.channels];
        for (c, channel) in channels.iter_mut().enumerate() {
            let moments = self.kept_moments(kept, c);
            *channel = [moments.mean, moments.precision() * params[c], params[self.channels + c]];
        }
        if !is_shared {
            return self.by_rows(pass.isa, channels, x, y);
        }
        let parts = share::ranges(pass.rows(), pass).map(|rows| {
            let own = rows.start * self.input_len()..rows.end * self.input_len();
            (&x[own.clone()], cut(&mut y, own.len()))
        });
        share::each(parts, |(x, y)| self.by_rows(pass.isa, channels, x, y));
    }

    fn backward(&self, pass: Pass, params: &[f32], io: Backward<'_>) {
        let Backward { x, y, dy, mut dx, kept, gradient, scratch } = io;
        let (scale, rest) = gradient.split_at_mut(self.channels);
        let (shift, statistics) = rest.split_at_mut(self.channels);
        if share::pays(pass, self.forward_flops() * pass.rows() as f64) {
            let factors = &mut scratch[..3 * self.channels];
            let slopes = Slopes { x, y, dy, dx };
            self.backward_shared(pass, params, slopes, kept, [scale, shift], factors);
        } else {
            let apart = self.pixels >= SHORT;
            if !apart {
                self.activation.backward(pass.isa, dy, y);
            }
            for c in 0..self.channels {
                let planes = self.planes(c);
                if apart {
                    let planes = planes.of_mut(dy).zip(planes.of(y));
                    planes.for_each(|(dy, y)| self.activation.backward(pass.isa, dy, y));
                }
                let moments = self.kept_moments(kept, c);
                let (own, factors) = self.gradients(pass, params[c], planes, moments, (dy, x));
                [scale[c], shift[c]] = own;
                if let Some(dx) = dx.as_mut() {
                    norm::combine(pass.isa, dy, x, dx, planes, moments.mean, factors);
                }
            }
        }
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
