//! Weighted sums of updates, which most rules are made of.

use super::Slice;
use hcddl_kernels::Isa;

/// Elements that are combined at a time, so that `out` stays in the first-level cache.
const BLOCK: usize = 4096;

hcddl_kernels::multiversion! {
    fn add_one(out: &mut [f32], weight: f32, values: &[f32]) {
        for (sum, value) in out.iter_mut().zip(values) {
            *sum += weight * value;
        }
    }

    fn add_four(out: &mut [f32], weights: [f32; 4], values: [&[f32]; 4]) {
        let [a, b, c, d] = values.map(|values| &values[..out.len()]);
        for (i, sum) in out.iter_mut().enumerate() {
            *sum = *sum + weights[0] * a[i] + weights[1] * b[i] + weights[2] * c[i] + weights[3] * d[i];
        }
    }
}

/// out = sum_j w_j x_j, added up in the order of the inputs.
pub fn linear(inputs: &[Slice<'_>], out: &mut [f32]) {
    let isa = Isa::best();
    for (block, out) in out.chunks_mut(BLOCK).enumerate() {
        let range = block * BLOCK..block * BLOCK + out.len();
        out.fill(0.0);
        let part = |j: usize| &inputs[j].values[range.clone()];
        // Four at a time: sums are read and written once for them.
        let fours = inputs.len() / 4 * 4;
        for j in (0..fours).step_by(4) {
            let four = [j, j + 1, j + 2, j + 3];
            add_four(isa, out, four.map(|j| inputs[j].weight), four.map(part));
        }
        (fours..inputs.len()).for_each(|j| add_one(isa, out, inputs[j].weight, part(j)));
    }
}

/// How far a model lies from another one.
pub(super) fn distance(model: &[f32], base: &[f32]) -> Vec<f32> {
    model.iter().zip(base).map(|(m, b)| m - b).collect()
}
