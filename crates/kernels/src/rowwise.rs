//! What a transformer does to each row between its matrix multiplications: normalisation, softmax and rotation.

use super::lanes::LANES;
use super::{math, multiversion, reduce};

/// Layer normalisation, or RMS normalisation if it is not centred.
#[derive(Clone, Copy, Debug)]
pub struct Normalisation {
    /// Whether the mean is subtracted.
    pub is_centred: bool,
    /// Added to the variance.
    pub epsilon: f32,
}

impl Normalisation {
    /// What is subtracted from a row, and what it is then multiplied by.
    #[inline(always)]
    fn of(self, x: &[f32]) -> (f32, f32) {
        let mean = if self.is_centred { reduce::sum(x) / x.len() as f32 } else { 0.0 };
        let [squares] = reduce::sums(x, x, |x, _| [(x - mean) * (x - mean)]);
        (mean, 1.0 / (squares / x.len() as f32 + self.epsilon).sqrt())
    }
}

/// Exponentials of less are zero: they change no sum, and would lead to slow subnormal numbers.
const EXPONENT_MIN: f32 = -50.0;

multiversion! {
    /// Each row of x normalised, times `scale`, plus `shift` unless that is empty.
    pub fn normalise(how: Normalisation, x: &[f32], scale: &[f32], shift: &[f32], y: &mut [f32]) {
        for (x, y) in x.chunks_exact(scale.len()).zip(y.chunks_exact_mut(scale.len())) {
            let (mean, factor) = how.of(x);
            for ((y, x), scale) in y.iter_mut().zip(x).zip(scale) {
                *y = (x - mean) * factor * scale;
            }
            for (y, shift) in y.iter_mut().zip(shift) {
                *y += shift;
            }
        }
    }

    /// The gradient of the input of [`normalise`].
    pub fn normalise_backward(how: Normalisation, x: &[f32], scale: &[f32], dy: &[f32], dx: &mut [f32]) {
        let len = scale.len();
        for ((x, dy), dx) in x.chunks_exact(len).zip(dy.chunks_exact(len)).zip(dx.chunks_exact_mut(len)) {
            let (mean, factor) = how.of(x);
            for ((dx, dy), scale) in dx.iter_mut().zip(dy).zip(scale) {
                *dx = dy * scale;
            }
            let offset = if how.is_centred { reduce::sum(dx) / len as f32 } else { 0.0 };
            let slope = reduce::sums(dx, x, |dx, x| [dx * (x - mean)])[0] * factor * factor / len as f32;
            for (dx, x) in dx.iter_mut().zip(x) {
                *dx = (*dx - offset - slope * (x - mean)) * factor;
            }
        }
    }

    /// y = (x - mean) scale + shift, with these three for each column.
    pub fn scale_columns(x: &[f32], mean: &[f32], scale: &[f32], shift: &[f32], y: &mut [f32]) {
        for (x, y) in x.chunks_exact(scale.len()).zip(y.chunks_exact_mut(scale.len())) {
            for ((((y, x), mean), scale), shift) in y.iter_mut().zip(x).zip(mean).zip(scale).zip(shift) {
                *y = (x - mean) * scale + shift;
            }
        }
    }

    /// Adds a b to the sum of its column, in order of the rows.
    pub fn add_column_products(a: &[f32], b: &[f32], sums: &mut [f32]) {
        for (a, b) in a.chunks_exact(sums.len()).zip(b.chunks_exact(sums.len())) {
            for ((sum, a), b) in sums.iter_mut().zip(a).zip(b) {
                *sum += a * b;
            }
        }
    }

    /// The largest value that is not NaN, or minus infinity.
    pub fn maximum(values: &[f32]) -> f32 {
        // Integers in the order of the floats, because the compiler vectorises only their maximum.
        let ordered = |bits: i32| bits ^ ((bits >> 31) & i32::MAX);
        let least = ordered(f32::NEG_INFINITY.to_bits() as i32);
        let mut largest = least;
        for value in values {
            largest = largest.max(if value.is_nan() { least } else { ordered(value.to_bits() as i32) });
        }
        f32::from_bits(ordered(largest) as u32)
    }

    /// x = exp((x - shift) scale); returns their sum.
    pub fn exponentiate(values: &mut [f32], shift: f32, scale: f32) -> f32 {
        for value in values.iter_mut() {
            let exponent = (*value - shift) * scale;
            let power = math::exp(if exponent < EXPONENT_MIN { EXPONENT_MIN } else { exponent });
            *value = if exponent < EXPONENT_MIN { 0.0 } else { power };
        }
        reduce::sum(values)
    }

    /// The softmax of `scale` times the first `visible` values; the others become zero.
    pub fn masked_softmax[isa](row: &mut [f32], visible: usize, scale: f32) {
        let (row, hidden) = row.split_at_mut(visible.next_multiple_of(LANES).min(row.len()));
        hidden.fill(0.0);
        row[visible..].fill(f32::NEG_INFINITY);
        let largest = maximum(isa, row);
        let factor = 1.0 / exponentiate(isa, row, largest, scale);
        for value in row {
            *value *= factor;
        }
    }

    /// Turns the gradient of the results `p` of [`masked_softmax`], in rows of `len`, into that of its inputs.
    pub fn softmax_backward(p: &[f32], gradient: &mut [f32], len: usize, scale: f32) {
        for (p, gradient) in p.chunks_exact(len).zip(gradient.chunks_exact_mut(len)) {
            let [mean] = reduce::sums(p, gradient, |p, gradient| [p * gradient]);
            for (gradient, p) in gradient.iter_mut().zip(p) {
                *gradient = (*gradient - mean) * p * scale;
            }
        }
    }

    /// Rotary position embedding: in each head, value i of the first half and value i of the second turn by angle i.
    /// `angles` holds the cosines, then the sines. A `direction` of -1 turns back.
    pub fn rotate(heads: &mut [f32], angles: &[f32], direction: f32) {
        let (cosines, sines) = angles.split_at(angles.len() / 2);
        for head in heads.chunks_exact_mut(angles.len()) {
            let (first, second) = head.split_at_mut(cosines.len());
            for (((x, y), cos), sin) in first.iter_mut().zip(second).zip(cosines).zip(sines) {
                let sin = sin * direction;
                (*x, *y) = (*x * cos - *y * sin, *y * cos + *x * sin);
            }
        }
    }
}
