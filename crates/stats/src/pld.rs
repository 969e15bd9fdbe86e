//! A tighter accountant: the distribution of what one step can tell (its privacy loss), added to itself for each step (Koskela,
//! Jälkö, Honkela: Computing Tight Differential Privacy Guarantees Using FFT, arXiv 1906.03049), on a grid whose points keep the
//! probabilities under both neighbours (Doroshenko, Ghazi, Kamath, Kumar, Manurangsi: Connect the Dots, arXiv 2207.04380). Google's
//! dp-accounting computes the same, and the tests hold its values.

use hcddl_domain::math;

/// Grid points of a sum of losses at most, and of one step's.
const POINTS_MAX: usize = 1 << 20;
const STEP_POINTS_MAX: f64 = 262_144.0;
/// Grid points of one step at least.
const STEP_POINTS_MIN: f64 = 4096.0;
/// The usual distance between points: that of dp-accounting.
const WIDTH: f64 = 1e-4;
/// Deviations of the noise beyond which nothing is looked at: a probability of 2e-33.
const FAR: f64 = 12.0;
/// ln of the probability that may lie outside the grid.
const OUTSIDE: f64 = -40.0;

/// epsilon at `delta` of runs with their own sampling rate, noise and steps, all above 0. A Gaussian mechanism of this `precision`
/// on all samples comes on top.
pub(super) fn epsilon(runs: &[(f64, f64, u64)], precision: f64, delta: f64) -> f64 {
    let mut mechanisms: Vec<_> =
        runs.iter().map(|&(rate, noise, steps)| (Step { rate, noise }, steps)).collect();
    mechanisms.extend((precision > 0.0).then(|| (Step { rate: 1.0, noise: 1.0 / precision.sqrt() }, 1)));
    // A sample that is there in one of two sets of data may be so in the first or in the second.
    [true, false].map(|first| composed(&mechanisms, delta, first)).into_iter().fold(0.0, f64::max)
}

/// The probability that a standard normal lies between two values.
fn between(low: f64, high: f64) -> f64 {
    let tail = |x: f64| 0.5 * math::erfc(x / std::f64::consts::SQRT_2);
    // On the side where the tails are small their difference has all its digits.
    if low + high > 0.0 { tail(low) - tail(high) } else { tail(-high) - tail(-low) }
}

/// One step: what it outputs with the sample in question is a mixture of N(0, noise^2) and, with probability `rate`, N(1, noise^2),
/// without it the first of these alone.
struct Step {
    rate: f64,
    noise: f64,
}

impl Step {
    /// ln of the ratio of both densities at an output; it grows with the output.
    fn ratio(&self, x: f64) -> f64 {
        let exponent = (2.0 * x - 1.0) / (2.0 * self.noise * self.noise);
        // exp overflows only where the other term does not matter.
        if exponent > 500.0 {
            return exponent + math::ln(self.rate);
        }
        math::ln((1.0 - self.rate) + self.rate * math::exp(exponent))
    }

    /// Where the ratio is that.
    fn output(&self, ratio: f64) -> f64 {
        let above = (math::exp(ratio) - 1.0 + self.rate) / self.rate;
        match above > 0.0 {
            true => self.noise * self.noise * math::ln(above) + 0.5,
            false => f64::NEG_INFINITY,
        }
    }

    /// Probabilities of outputs between two, with and without the sample.
    fn chances(&self, low: f64, high: f64) -> (f64, f64) {
        let without = between(low / self.noise, high / self.noise);
        let moved = between((low - 1.0) / self.noise, (high - 1.0) / self.noise);
        ((1.0 - self.rate) * without + self.rate * moved, without)
    }
}

/// Probabilities of losses of `first`, `first` + 1, .. times `width`.
struct Losses {
    width: f64,
    first: i64,
    chances: Vec<f64>,
}

impl Losses {
    /// Those of one step, where the sample is in the first of both sets, or in the second.
    fn of(step: &Step, is_in_first: bool, width: f64) -> Self {
        let ends = [step.ratio(-FAR * step.noise), step.ratio(1.0 + FAR * step.noise)];
        let (low, high) = if is_in_first { (ends[0], ends[1]) } else { (-ends[1], -ends[0]) };
        let (first, last) = ((low / width).floor() as i64, (high / width).ceil() as i64);
        let mut chances = vec![0.0; (last - first + 1) as usize];
        let shrink = 1.0 - math::exp(-width);
        let mut before = step.output(if is_in_first { first } else { -first } as f64 * width);
        for place in 0..chances.len() - 1 {
            let upper = (first + place as i64 + 1) as f64 * width;
            let after = step.output(if is_in_first { upper } else { -upper });
            let (here, there) = if is_in_first {
                step.chances(before, after)
            } else {
                let (with, without) = step.chances(after, before);
                (without, with)
            };
            before = after;
            // Both ends of the interval share its probabilities so that either sum is what it was.
            let above = ((here - there * math::exp(upper - width)) / shrink).clamp(0.0, here.max(0.0));
            chances[place] += here - above;
            chances[place + 1] += above;
        }
        Self { width, first, chances }
    }

    /// ln of the mean of exp(order loss).
    fn moment(&self, order: f64) -> f64 {
        let loss = |place: usize| (self.first + place as i64) as f64 * self.width;
        let sum = self.chances.iter().enumerate().map(|(i, chance)| chance * math::exp(order * loss(i)));
        math::ln(sum.sum())
    }

    /// Between which losses the sum of so many steps lies, but for a negligible part (Chernoff's bound).
    fn reach(&self, steps: f64) -> (f64, f64) {
        let orders = (-12..=8).map(|power| math::pow(2.0, f64::from(power)));
        let ends = orders.map(|order| {
            let end = |order: f64| (steps * self.moment(order) - OUTSIDE) / order;
            (end(-order), end(order))
        });
        let tighter = |(low, high): (f64, f64), (other_low, other_high): (f64, f64)| {
            // What overflows bounds nothing; `max` and `min` leave it out.
            let finite = |x: f64| if x.is_finite() { x } else { f64::NAN };
            (low.max(finite(other_low)), high.min(finite(other_high)))
        };
        ends.fold((f64::NEG_INFINITY, f64::INFINITY), tighter)
    }
}

/// Of mechanisms that are each repeated so many times.
fn composed(mechanisms: &[(Step, u64)], delta: f64, is_in_first: bool) -> f64 {
    let spans = || {
        mechanisms.iter().map(|(step, _)| step.ratio(1.0 + FAR * step.noise) - step.ratio(-FAR * step.noise))
    };
    // Fine enough for steps that tell little, of which there may be many.
    let finest = spans().map(|span| span / STEP_POINTS_MIN).fold(WIDTH, f64::min);
    let mut width = spans().map(|span| span / STEP_POINTS_MAX).fold(finest, f64::max);
    let (losses, low, size) = loop {
        let losses: Vec<_> =
            mechanisms.iter().map(|(step, count)| (Losses::of(step, is_in_first, width), *count)).collect();
        let reaches = losses.iter().map(|(losses, count)| losses.reach(*count as f64));
        let (low, high) = reaches.fold((0.0, 0.0), |sum, reach| (sum.0 + reach.0, sum.1 + reach.1));
        let points = ((high - low) / width).ceil() + 2.0;
        if points <= POINTS_MAX as f64 {
            break (losses, (low / width).floor() as i64, (points as usize).next_power_of_two());
        }
        if !points.is_finite() || width > 1.0 {
            return f64::INFINITY;
        }
        width *= (points / POINTS_MAX as f64).max(2.0);
    };
    let place = |loss: i64| loss.rem_euclid(size as i64) as usize;
    let (turns, mut values) = (turns(size), vec![(1.0, 0.0); size]);
    for (losses, count) in losses {
        let mut own = vec![(0.0, 0.0); size];
        for (i, chance) in losses.chances.iter().enumerate() {
            own[place(losses.first + i as i64)].0 += chance;
        }
        transform(&mut own, &turns);
        values.iter_mut().zip(own).for_each(|(value, own)| *value = times(*value, power(own, count)));
    }
    // The inverse is the transform of the conjugate, but for its length; the result is real.
    values.iter_mut().for_each(|value| value.1 = -value.1);
    transform(&mut values, &turns);
    let chance = |loss: i64| (values[place(loss)].0 / size as f64).max(0.0);
    bound(delta, (low..low + size as i64).rev().map(|loss| (loss as f64 * width, chance(loss))))
}

/// The least epsilon at which the losses above it, which come in falling order, exceed it in `delta` of all cases at most:
/// delta(epsilon) is the sum of p (1 - exp(epsilon - loss)) over them.
fn bound(delta: f64, falling: impl Iterator<Item = (f64, f64)>) -> f64 {
    let (mut above, mut shrunk) = (0.0, 0.0);
    for (loss, chance) in falling {
        if above > delta && above - math::exp(loss) * shrunk > delta {
            return math::ln((above - delta) / shrunk).max(0.0);
        }
        if loss < 0.0 {
            return 0.0;
        }
        above += chance;
        shrunk += chance * math::exp(-loss);
    }
    0.0
}

type Complex = (f64, f64);

fn times(a: Complex, b: Complex) -> Complex {
    (a.0 * b.0 - a.1 * b.1, a.0 * b.1 + a.1 * b.0)
}

fn power(mut base: Complex, mut exponent: u64) -> Complex {
    let mut result = (1.0, 0.0);
    while exponent > 0 {
        if exponent & 1 == 1 {
            result = times(result, base);
        }
        base = times(base, base);
        exponent >>= 1;
    }
    result
}

/// exp(-2 pi i k / size) for the lower half of all k.
fn turns(size: usize) -> Vec<Complex> {
    let angle = |k: usize| -std::f64::consts::TAU * k as f64 / size as f64;
    (0..size / 2).map(|k| (math::cos(angle(k)), math::sin(angle(k)))).collect()
}

/// The discrete Fourier transform in place (Cooley and Tukey, 1965), of a power of two. Written here, since a library's kernels
/// differ from machine to machine in the last bits.
fn transform(values: &mut [Complex], turns: &[Complex]) {
    let size = values.len();
    let bits = size.trailing_zeros();
    for i in 0..size {
        let j = i.reverse_bits() >> (usize::BITS - bits.max(1));
        if i < j && bits > 0 {
            values.swap(i, j);
        }
    }
    let mut half = 1;
    while half < size {
        let stride = size / (2 * half);
        for block in values.chunks_exact_mut(2 * half) {
            let (low, high) = block.split_at_mut(half);
            for (k, (a, b)) in low.iter_mut().zip(high).enumerate() {
                let turned = times(*b, turns[k * stride]);
                *b = (a.0 - turned.0, a.1 - turned.1);
                *a = (a.0 + turned.0, a.1 + turned.1);
            }
        }
        half *= 2;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn epsilon(rate: f64, noise: f64, steps: u64, delta: f64) -> f64 {
        super::epsilon(&[(rate, noise, steps)], 0.0, delta)
    }

    #[test]
    fn a_sum_of_dice_is_their_convolution() {
        let mut values: Vec<Complex> = vec![(0.0, 0.0); 16];
        (1..=6).for_each(|eyes| values[eyes].0 = 1.0 / 6.0);
        let turns = turns(16);
        transform(&mut values, &turns);
        values.iter_mut().for_each(|value| *value = power(*value, 2));
        values.iter_mut().for_each(|value| value.1 = -value.1);
        transform(&mut values, &turns);
        for (eyes, ways) in [(1, 0.0), (2, 1.0), (7, 6.0), (8, 5.0), (12, 1.0), (13, 0.0)] {
            assert!((values[eyes].0 / 16.0 - ways / 36.0).abs() < 1e-15, "{eyes}: {:?}", values[eyes]);
        }
    }

    /// Without sampling n steps with noise s are one with s / sqrt n, whose epsilon is known (Balle and Wang, arXiv 1805.06530).
    #[test]
    fn the_gaussian_mechanism_is_exact() {
        for (noise, steps) in [(5.0, 100), (1000.0, 1_000_000)] {
            let epsilon = epsilon(1.0, noise, steps, 1e-5);
            let apart = (steps as f64).sqrt() / noise;
            let tail = |x: f64| 0.5 * math::erfc(x / 2f64.sqrt());
            let (near, far) = (epsilon / apart - apart / 2.0, epsilon / apart + apart / 2.0);
            let delta = tail(near) - math::exp(epsilon) * tail(far);
            assert!((delta / 1e-5 - 1.0).abs() < 1e-2, "{noise}, {steps} steps: {epsilon}, {delta}");
        }
    }

    /// `PLDAccountant` of dp-accounting 0.6.
    #[test]
    #[ignore = "gate: takes many seconds"]
    fn epsilon_is_that_of_dp_accounting() {
        for (rate, noise, steps, delta, expected) in [
            (0.01, 1.1, 10_000, 1e-5, 5.192_620_131_649_874),
            (256.0 / 60_000.0, 1.1, 14_063, 1e-5, 2.381_778_813_576_912),
            (0.1, 4.0, 100, 1e-3, 0.619_725_262_950_433_8),
            (0.5, 2.0, 50, 1e-5, 9.473_593_844_646_512),
            (1.0, 5.0, 100, 1e-5, 9.997_256_150_242_432),
            (64.0 / 60_000.0, 0.7, 4685, 1e-5, 1.022_323_116_501_134_4),
            (0.001, 0.5, 1000, 1e-6, 4.235_070_995_933_637),
            (0.02, 1.0, 1, 1e-5, 0.438_864_496_512_242_9),
        ] {
            let found = epsilon(rate, noise, steps, delta);
            let off = (found / expected - 1.0).abs();
            assert!(off < 1e-3, "{rate} {noise} {steps}: {found}, expected {expected}");
        }
    }
}
