//! Weighted sums of updates, which most rules are made of.

use super::Slice;
use hcddl_kernels::Isa;
pub(super) use hcddl_kernels::combine::distance;
use hcddl_kernels::combine::{add_four, add_one, clear};

/// Elements that are combined at a time, so that `out` stays in the first-level cache.
const BLOCK: usize = 4096;

/// out = sum_j w_j x_j, added up in the order of the inputs.
pub fn linear(inputs: &[Slice<'_>], out: &mut [f32]) {
    let isa = Isa::best();
    for (block, out) in out.chunks_mut(BLOCK).enumerate() {
        let range = block * BLOCK..block * BLOCK + out.len();
        clear(out);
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
