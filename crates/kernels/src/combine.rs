//! The loops of a server's commit. They are here because a user's tests optimise this crate, and not the protocol's.

use super::multiversion;

multiversion! {
    /// out += weight values, rounded twice.
    pub fn add_one(out: &mut [f32], weight: f32, values: &[f32]) {
        for (sum, value) in out.iter_mut().zip(values) {
            *sum += weight * value;
        }
    }

    /// The bits of four calls of [`add_one`].
    pub fn add_four(out: &mut [f32], weights: [f32; 4], values: [&[f32]; 4]) {
        let [a, b, c, d] = values.map(|values| &values[..out.len()]);
        for (i, sum) in out.iter_mut().enumerate() {
            *sum = *sum + weights[0] * a[i] + weights[1] * b[i] + weights[2] * c[i] + weights[3] * d[i];
        }
    }
}

/// How far a model lies from another one.
#[must_use]
#[inline(never)]
pub fn distance(model: &[f32], base: &[f32]) -> Vec<f32> {
    model.iter().zip(base).map(|(m, b)| m - b).collect()
}

/// Sets all values to 0.
#[inline(never)]
pub fn clear(values: &mut [f32]) {
    values.fill(0.0);
}

/// Turns every sign.
#[inline(never)]
pub fn negate(values: &mut [f32]) {
    values.iter_mut().for_each(|value| *value = -*value);
}
