//! Loops over slices: activations, bias, sums of columns, the optimiser's arithmetic.

use super::{Isa, math, multiversion};
use std::mem::MaybeUninit;

/// A mask that keeps a value as it is. The compiler must not know that: of a choice between a value and 0 it makes masked
/// stores, which take AMD's processors some twenty cycles each.
#[inline(always)]
fn all_bits() -> u32 {
    std::hint::black_box(u32::MAX)
}

/// Fills a vector with a copy of other values. The C library copies 4 KiB and more by `rep movsb`, which on AMD's Zen 3 is twenty times
/// slower wherever the target lies at 16 modulo 64, as long vectors from glibc's `malloc` do: 2 GB/s in place of 50.
pub fn replace(to: &mut Vec<f32>, from: &[f32]) {
    to.clear();
    to.reserve(from.len());
    write(Isa::best(), to.spare_capacity_mut(), from);
    // SAFETY: so many values were just written.
    unsafe { to.set_len(from.len()) };
}

/// factor x + y as a new vector, or with `change` how far that lies from y: the bits of a copy, [`add_scaled`] and [`subtract`], in one pass.
///
/// # Panics
/// If x and y differ in length.
#[must_use]
pub fn stepped(isa: Isa, y: &[f32], factor: f32, x: &[f32], change: bool) -> Vec<f32> {
    assert_eq!(x.len(), y.len(), "a step is as long as what it moves");
    let mut to = Vec::with_capacity(y.len());
    write_stepped(isa, to.spare_capacity_mut(), y, factor, x, change);
    // SAFETY: so many values were just written.
    unsafe { to.set_len(y.len()) };
    to
}

multiversion! {
    fn write(to: &mut [MaybeUninit<f32>], from: &[f32]) {
        let keep = all_bits();
        for (to, from) in to.iter_mut().zip(from) {
            to.write(f32::from_bits(from.to_bits() & keep));
        }
    }

    /// y = tanh(y).
    pub fn tanh(y: &mut [f32]) {
        for y in y {
            *y = math::tanh(*y);
        }
    }

    /// y = 1 / (1 + exp(-y)).
    pub fn sigmoid(y: &mut [f32]) {
        for y in y {
            *y = math::sigmoid(*y);
        }
    }

    /// dy = dy y (1 - y), for y = sigmoid(x).
    pub fn sigmoid_backward(dy: &mut [f32], y: &[f32]) {
        for (dy, y) in dy.iter_mut().zip(y) {
            *dy *= y * (1.0 - y);
        }
    }

    /// y = sin(scale x).
    pub fn sine(x: &[f32], y: &mut [f32], scale: f32) {
        for (y, x) in y.iter_mut().zip(x) {
            *y = math::sin(scale * x);
        }
    }

    /// dx = dy scale cos(scale x).
    pub fn sine_backward(x: &[f32], dy: &[f32], dx: &mut [f32], scale: f32) {
        for ((dx, dy), x) in dx.iter_mut().zip(dy).zip(x) {
            *dx = dy * scale * math::cos(scale * x);
        }
    }

    /// y = max(y, 0); NaN stays.
    pub fn relu(y: &mut [f32]) {
        let keep = all_bits();
        for y in y {
            *y = f32::from_bits(y.to_bits() & if *y < 0.0 { 0 } else { keep });
        }
    }

    /// dy = dy (1 - y^2), for y = tanh(x).
    pub fn tanh_backward(dy: &mut [f32], y: &[f32]) {
        for (dy, y) in dy.iter_mut().zip(y) {
            *dy *= (-*y).mul_add(*y, 1.0);
        }
    }

    /// dy = dy where y > 0, else 0, for y = max(x, 0).
    pub fn relu_backward(dy: &mut [f32], y: &[f32]) {
        let keep = all_bits();
        for (dy, y) in dy.iter_mut().zip(y) {
            *dy = f32::from_bits(dy.to_bits() & if *y > 0.0 { keep } else { 0 });
        }
    }

    /// Each row of y becomes the bias.
    pub fn fill_rows(y: &mut [f32], bias: &[f32]) {
        for row in y.chunks_exact_mut(bias.len()) {
            row.copy_from_slice(bias);
        }
    }

    /// sums = the sum of the rows of dy, in order of the rows.
    pub fn sum_rows(dy: &[f32], sums: &mut [f32]) {
        sums.fill(0.0);
        for row in dy.chunks_exact(sums.len()) {
            for (sum, d) in sums.iter_mut().zip(row) {
                *sum += d;
            }
        }
    }

    /// The sum of values: sixteen lanes, then a fixed tree.
    pub fn sum(values: &[f32]) -> f32 {
        let mut lanes = [0f32; 16];
        let chunks = values.chunks_exact(16);
        let rest = chunks.remainder();
        for chunk in chunks {
            for (lane, v) in lanes.iter_mut().zip(chunk) {
                *lane += v;
            }
        }
        for (lane, v) in lanes.iter_mut().zip(rest) {
            *lane += v;
        }
        for half in [8, 4, 2, 1] {
            for i in 0..half {
                lanes[i] += lanes[i + half];
            }
        }
        lanes[0]
    }

    /// The sum of squares in f64: sixteen lanes, then a fixed tree.
    pub fn sum_squares(values: &[f32]) -> f64 {
        let mut lanes = [0f64; 16];
        // Whole chunks alone, so that the lanes stay in registers; zeros change no sum.
        let ((chunks, rest), mut last) = (values.as_chunks::<16>(), [0.0; 16]);
        last[..rest.len()].copy_from_slice(rest);
        let mut add = |chunk: &[f32; 16]| {
            for l in 0..16 {
                // The square of an f32 is exact in f64, so this is rounded once; `mul_add` would be a call where there is no such instruction.
                lanes[l] += f64::from(chunk[l]) * f64::from(chunk[l]);
            }
        };
        for chunk in chunks {
            add(chunk);
        }
        add(&last);
        for half in [8, 4, 2, 1] {
            for i in 0..half {
                lanes[i] += lanes[i + half];
            }
        }
        lanes[0]
    }

    /// The largest magnitude, 0 of no values; NaN if a value is.
    pub fn largest(values: &[f32]) -> f32 {
        // Magnitudes have the order of their bits, and NaN lies above infinity.
        f32::from_bits(values.iter().fold(0, |largest, value| largest.max(value.abs().to_bits())))
    }

    fn write_stepped(to: &mut [MaybeUninit<f32>], y: &[f32], factor: f32, x: &[f32], change: bool) {
        for ((to, y), x) in to.iter_mut().zip(y).zip(x) {
            let after = factor.mul_add(*x, *y);
            to.write(if change { after - y } else { after });
        }
    }

    /// y = (1 - share) y + share x.
    pub fn average(y: &mut [f32], share: f32, x: &[f32]) {
        for (y, x) in y.iter_mut().zip(x) {
            *y = share.mul_add(x - *y, *y);
        }
    }

    /// y = factor x + y.
    pub fn add_scaled(y: &mut [f32], factor: f32, x: &[f32]) {
        for (y, x) in y.iter_mut().zip(x) {
            *y = factor.mul_add(*x, *y);
        }
    }

    /// y = factor y.
    pub fn scale(y: &mut [f32], factor: f32) {
        for y in y {
            *y *= factor;
        }
    }

    /// y = y - x.
    pub fn subtract(y: &mut [f32], x: &[f32]) {
        for (y, x) in y.iter_mut().zip(x) {
            *y -= x;
        }
    }

    /// to = (from / divisor - mean) / deviation.
    pub fn normalise(to: &mut [f32], from: &[u8], divisor: f32, mean: f32, deviation: f32) {
        for (to, from) in to.iter_mut().zip(from) {
            *to = (f32::from(*from) / divisor - mean) / deviation;
        }
    }

    /// to = (from / divisor - mean) / deviation, each value with its own mean and deviation.
    pub fn normalise_each(to: &mut [f32], from: &[u8], divisor: f32, mean: &[f32], deviation: &[f32]) {
        for (((to, from), mean), deviation) in to.iter_mut().zip(from).zip(mean).zip(deviation) {
            *to = (f32::from(*from) / divisor - mean) / deviation;
        }
    }

    /// to = from / divisor.
    pub fn divide(to: &mut [f32], from: &[u8], divisor: f32) {
        for (to, from) in to.iter_mut().zip(from) {
            *to = f32::from(*from) / divisor;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Isa, bits};

    #[test]
    fn every_instruction_set_gives_the_same_bits() {
        for len in [0, 1, 15, 16, 17, 100] {
            let x: Vec<f32> = (0..len).map(|i| (i as f32 * 0.37 - 9.0).abs() * 0.3 - 1.0).collect();
            let all: Vec<_> = Isa::available()
                .iter()
                .map(|isa| {
                    let mut y = x.clone();
                    tanh(*isa, &mut y);
                    tanh_backward(*isa, &mut y, &x);
                    add_scaled(*isa, &mut y, 0.3, &x);
                    relu_backward(*isa, &mut y, &x);
                    let mut sines = x.clone();
                    sine(*isa, &x, &mut sines, 30.0);
                    sine_backward(*isa, &x, &sines, &mut y, 30.0);
                    average(*isa, &mut y, 0.3, &x);
                    let (total, squares) = (sum(*isa, &y), sum_squares(*isa, &y));
                    y.extend([total, squares as f32]);
                    bits(&y)
                })
                .collect();
            assert!(all.windows(2).all(|pair| pair[0] == pair[1]), "{len}");
        }
    }

    #[test]
    fn sums_and_normalisation() {
        let isa = Isa::best();
        let values: Vec<f32> = (1..=100).map(|i| i as f32).collect();
        assert_eq!(sum(isa, &values), 5050.0);
        assert_eq!(sum_squares(isa, &values), 338_350.0);
        assert_eq!(
            [&values[..], &[], &[-3.0, 2.0, -0.0]].map(|values| largest(isa, values)),
            [100.0, 0.0, 3.0]
        );
        for broken in [f32::NAN, -f32::NAN, f32::INFINITY, f32::NEG_INFINITY] {
            let with = [&values[..], &[broken]].concat();
            assert!(!largest(isa, &with).is_finite() && !largest(isa, &[broken]).is_finite(), "{broken}");
        }
        assert_eq!(largest(isa, &[f32::MIN, f32::MIN_POSITIVE]), f32::MAX);
        let mut sums = [9.0; 3];
        sum_rows(isa, &[1.0, 2.0, 3.0, 4.0, 5.0, 6.0], &mut sums);
        assert_eq!(sums, [5.0, 7.0, 9.0]);
        let mut x = [0.0; 2];
        normalise(isa, &mut x, &[0, 255], 255.0, 0.5, 0.25);
        assert_eq!(x, [-2.0, 2.0]);
        divide(isa, &mut x, &[0, 51], 255.0);
        assert_eq!(x, [0.0, 51.0 / 255.0]);
    }

    #[test]
    fn relu_keeps_nan() {
        let mut y = [f32::NAN, -1.0, 2.0];
        relu(Isa::best(), &mut y);
        assert!(y[0].is_nan() && y[1..] == [0.0, 2.0]);
    }
}
