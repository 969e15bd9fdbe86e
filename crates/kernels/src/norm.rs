//! Normalisation: moments of channels and groups, and what is made of them. Sums of slices are f32 in sixteen lanes
//! (see `reduce`), sums over slices f64 in order.

use super::{Isa, multiversion, reduce};

/// Added to variances, as PyTorch does by default.
pub const EPSILON: f32 = 1e-5;

/// A loop over the channels of `[channels, pixels]`, with the range of each. The smallest images get loops of their own, which the
/// compiler unrolls: one for any length takes longer to start than these to finish.
macro_rules! for_channels {
    ($c:ident, $own:ident in $channels:expr, $pixels:expr => $body:block) => {
        match $pixels {
            1 => for_channels!(@ $c, $own, 0..$channels, 1, $body),
            4 => for_channels!(@ $c, $own, 0..$channels, 4, $body),
            // A channel is one vector. Seeing through the index, the compiler would put channels into the lanes and gather their pixels.
            16 => for_channels!(@ $c, $own, (0..$channels).map(std::hint::black_box), 16, $body),
            pixels => for_channels!(@ $c, $own, 0..$channels, pixels, $body),
        }
    };
    (@ $c:ident, $own:ident, $channels:expr, $pixels:expr, $body:block) => {
        for $c in $channels {
            let $own = || $c * $pixels..$c * $pixels + $pixels;
            $body
        }
    };
}

/// Mean and biased variance.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Moments {
    /// The mean.
    pub mean: f32,
    /// The mean of the squared distances from the mean.
    pub variance: f32,
}

impl Moments {
    /// 1 / sqrt(variance + [`EPSILON`]).
    #[inline(always)]
    #[must_use]
    pub fn precision(self) -> f32 {
        1.0 / (self.variance + EPSILON).sqrt()
    }
}

#[inline(always)]
fn affine(x: &[f32], y: &mut [f32], [mean, factor, shift]: [f32; 3]) {
    for (y, x) in y.iter_mut().zip(x) {
        *y = (x - mean).mul_add(factor, shift);
    }
}

/// Hands `take` the sums of what `f` makes of the values of each channel of a and b `[channels, pixels]`.
#[inline(always)]
fn channel_sums<const N: usize>(
    isa: Isa,
    [a, b]: [&[f32]; 2],
    [channels, pixels]: [usize; 2],
    f: impl Fn(usize, f32, f32) -> [f32; N],
    mut take: impl FnMut(usize, [f32; N]),
) {
    if reduce::are_many_vectors(channels, pixels) {
        return reduce::planes(isa, [a, b], [channels, pixels], f, take);
    }
    for_channels!(c, own in channels, pixels => {
        take(c, reduce::sums(&a[own()], &b[own()], |a, b| f(c, a, b)));
    });
}

multiversion! {
    /// Adds the sum of each channel of `[channels, pixels]` to its total.
    pub fn add_sums[isa](x: &[f32], pixels: usize, totals: &mut [f64]) {
        channel_sums(isa, [x, x], [totals.len(), pixels], |_, x, _| [x], |c, [sum]| totals[c] += f64::from(sum));
    }

    /// As [`add_sums`], of the squared distances from each channel's mean.
    pub fn add_squares[isa](x: &[f32], pixels: usize, means: &[f32], totals: &mut [f64]) {
        let square = |c: usize, x: f32, _| [(x - means[c]) * (x - means[c])];
        channel_sums(isa, [x, x], [totals.len(), pixels], square, |c, [sum]| totals[c] += f64::from(sum));
    }

    /// y = (x - mean) factor + shift, with these three of each channel of `[channels, pixels]`.
    pub fn shift_and_scale(x: &[f32], y: &mut [f32], pixels: usize, channels: &[[f32; 3]]) {
        for_channels!(c, own in channels.len(), pixels => {
            affine(&x[own()], &mut y[own()], channels[c]);
        });
    }

    /// A row `[channels, pixels]` normalised by groups of channels, times `scale` plus `shift`; `kept` gets each group's mean and variance.
    pub fn group_norm(x: &[f32], y: &mut [f32], scale: &[f32], shift: &[f32], kept: &mut [[f32; 2]]) {
        let (pixels, channels) = (x.len() / scale.len(), scale.len() / kept.len());
        let len = channels * pixels;
        let mean_of = |sum: f32| (f64::from(sum) / len as f64) as f32;
        // All moments first: the divisions of small groups then overlap.
        for (x, kept) in x.chunks_exact(len).zip(&mut *kept) {
            let mean = mean_of(reduce::sum(x));
            *kept = [mean, mean_of(reduce::sums(x, x, |x, _| [(x - mean) * (x - mean)])[0])];
        }
        for (group, &[mean, variance]) in kept.iter().enumerate() {
            let precision = Moments { mean, variance }.precision();
            for c in group * channels..(group + 1) * channels {
                affine(&x[c * pixels..][..pixels], &mut y[c * pixels..][..pixels], [mean, precision * scale[c], shift[c]]);
            }
        }
    }

    /// As [`add_sums`], of dy and of dy (x - mean).
    pub fn add_gradient_sums[isa](dy: &[f32], x: &[f32], pixels: usize, means: &[f32], totals: &mut [[f64; 2]]) {
        channel_sums(isa, [dy, x], [totals.len(), pixels], |c, d, x| [d, d * (x - means[c])], |c, sums| {
            totals[c] = [totals[c][0] + f64::from(sums[0]), totals[c][1] + f64::from(sums[1])];
        });
    }

    /// dx = a dy + b (x - mean) + c, with the factors a, b, c of each channel of `[channels, pixels]`.
    pub fn combine(dy: &[f32], x: &[f32], dx: &mut [f32], pixels: usize, means: &[f32], factors: &[[f32; 3]]) {
        for_channels!(channel, own in factors.len(), pixels => {
            let ([a, b, c], mean) = (factors[channel], means[channel]);
            for ((dx, dy), x) in dx[own()].iter_mut().zip(&dy[own()]).zip(&x[own()]) {
                *dx = a.mul_add(*dy, b.mul_add(x - mean, c));
            }
        });
    }

    /// Each row of x normalised, times `scale` plus `shift`; `kept` gets each row's mean and variance.
    pub fn layer_norm(x: &[f32], y: &mut [f32], scale: &[f32], shift: &[f32], kept: &mut [f32]) {
        let len = scale.len();
        let rows = x.chunks_exact(len).zip(y.chunks_exact_mut(len)).zip(kept.chunks_exact_mut(2));
        for ((x, y), kept) in rows {
            let mean = reduce::sum(x) / len as f32;
            let variance = reduce::sums(x, x, |x, _| [(x - mean) * (x - mean)])[0] / len as f32;
            let precision = Moments { mean, variance }.precision();
            for (((y, x), scale), shift) in y.iter_mut().zip(x).zip(scale).zip(shift) {
                *y = ((x - mean) * precision).mul_add(*scale, *shift);
            }
            kept.copy_from_slice(&[mean, variance]);
        }
    }

    /// The gradients with respect to the scale and shift of [`layer_norm`], summed in order of the rows.
    pub fn layer_norm_gradient(x: &[f32], dy: &[f32], scale: &mut [f32], shift: &mut [f32], kept: &[f32]) {
        let len = scale.len();
        scale.fill(0.0);
        shift.fill(0.0);
        for ((x, dy), kept) in x.chunks_exact(len).zip(dy.chunks_exact(len)).zip(kept.chunks_exact(2)) {
            let (mean, precision) = (kept[0], Moments { mean: kept[0], variance: kept[1] }.precision());
            for (((scale, shift), x), dy) in scale.iter_mut().zip(shift.iter_mut()).zip(x).zip(dy) {
                *scale = ((x - mean) * precision).mul_add(*dy, *scale);
                *shift += dy;
            }
        }
    }

    /// The gradient with respect to the input of [`layer_norm`].
    pub fn layer_norm_backward(x: &[f32], dy: &[f32], dx: &mut [f32], scale: &[f32], kept: &[f32]) {
        let len = scale.len();
        let rows = x.chunks_exact(len).zip(dy.chunks_exact(len)).zip(dx.chunks_exact_mut(len));
        for (((x, dy), dx), kept) in rows.zip(kept.chunks_exact(2)) {
            let (mean, precision) = (kept[0], Moments { mean: kept[0], variance: kept[1] }.precision());
            for ((dx, dy), scale) in dx.iter_mut().zip(dy).zip(scale) {
                *dx = dy * scale;
            }
            let sums = reduce::sums(dx, x, |d, x| [d, d * (x - mean)]);
            let [a, b, c] = input_factors(sums.map(f64::from), len, precision);
            for (dx, x) in dx.iter_mut().zip(x) {
                *dx = a.mul_add(*dx, b.mul_add(x - mean, c));
            }
        }
    }
}

/// For n normalised values and d the gradient with respect to them: from the sums of d and of d (x - mean) the
/// factors a, b, c of dx = a d + b (x - mean) + c.
#[inline(always)]
#[must_use]
pub fn input_factors(sums: [f64; 2], n: usize, precision: f32) -> [f32; 3] {
    let p = f64::from(precision);
    let [plain, product] = sums.map(|sum| sum / n as f64);
    [precision, (-p * p * p * product) as f32, (-p * plain) as f32]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bits;

    #[test]
    fn sums_of_channels_by_hand_and_far_from_zero() {
        let (isa, mut sums, mut squares) = (Isa::best(), [0.0; 2], [0.0; 2]);
        for row in [[1.0, 2.0, 3.0, 9.0, 9.0, 9.0], [4.0, 5.0, 6.0, 9.0, 9.0, 9.0]] {
            add_sums(isa, &row, 3, &mut sums);
            add_squares(isa, &row, 3, &[3.5, 9.0], &mut squares);
        }
        assert_eq!((sums, squares), ([21.0, 54.0], [17.5, 0.0]));
        let far: Vec<f32> = (0..1000).map(|i| 10_000.0 + (i % 2) as f32).collect();
        add_squares(isa, &far, 1000, &[10_000.5], &mut squares[1..]);
        assert_eq!(squares[1], 250.0);
    }

    #[test]
    fn channels_together_have_the_sums_of_each_alone() {
        for (channels, pixels) in [(4, 16), (16, 16), (37, 48), (5, 17)] {
            let values = |salt: usize| {
                (0..channels * pixels).map(move |i| ((i + salt).pow(2) % 1009) as f32 / 7.0 - 70.0)
            };
            let (x, dy): (Vec<f32>, Vec<f32>) = (values(0).collect(), values(5).collect());
            let sums = |isa, own: std::ops::Range<usize>| {
                let (means, at) = (&dy[own.clone()], own.start * pixels);
                let (mut totals, mut pairs) = (vec![0.0; own.len()], vec![[0.0; 2]; own.len()]);
                add_sums(isa, &x[at..], pixels, &mut totals);
                add_squares(isa, &x[at..], pixels, means, &mut totals);
                add_gradient_sums(isa, &dy[at..], &x[at..], pixels, means, &mut pairs);
                totals.into_iter().zip(pairs)
            };
            for isa in Isa::available() {
                let alone = (0..channels).flat_map(|c| sums(Isa::Portable, c..c + 1));
                assert!(sums(*isa, 0..channels).eq(alone), "{channels} x {pixels} {isa:?}");
            }
        }
    }

    #[test]
    fn every_instruction_set_gives_the_same_bits() {
        for len in [1usize, 3, 4, 15, 16, 17, 50] {
            let x: Vec<f32> = (0..6 * len).map(|i| (i * i % 101) as f32 * 0.37 - 9.0).collect();
            let run = |isa: &Isa| {
                let (mut y, mut dx, mut kept) = (x.clone(), x.clone(), vec![0.0; 12]);
                let (means, mut totals, mut sums) = ([0.7; 6], [0.0; 6], [[0.0; 2]; 6]);
                add_sums(*isa, &x, len, &mut totals);
                add_squares(*isa, &x, len, &means, &mut totals);
                shift_and_scale(*isa, &x, &mut y, len, &totals.map(|total| [0.7, 1.0 / total as f32, 0.3]));
                add_gradient_sums(*isa, &y, &x, len, &means, &mut sums);
                combine(*isa, &y, &x, &mut dx, len, &means, &sums.map(|[a, b]| [a as f32, b as f32, 0.1]));
                let (scale, shift) = (&x[..len], &x[len..2 * len]);
                layer_norm(*isa, &dx.clone(), &mut dx, scale, shift, &mut kept);
                layer_norm_backward(*isa, &x, &dx, &mut y, scale, &kept);
                let (scale, shift) = y[..2 * len].split_at_mut(len);
                layer_norm_gradient(*isa, &x, &dx, scale, shift, &kept);
                y.extend(dx);
                bits(&y)
            };
            let all: Vec<_> = Isa::available().iter().map(run).collect();
            assert!(all.windows(2).all(|pair| pair[0] == pair[1]), "{len}");
        }
    }
}
