//! Majority vote: every update votes for a direction at each value, by its weight, and what wins is a step of one: the server's
//! part of signSGD (Bernstein et al., signSGD: Compressed Optimisation for Non-Convex Problems, arXiv 1802.04434, algorithm 3).

use super::{FoldRow, FoldRule, Slice};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, NoOptions, OptionError, Tables, options};
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "majority",
    summary: "majority vote on the sign of each coordinate; the learning rate sets the step size (signSGD)",
    example: "{name: majority}",
    positional: &[],
    options: options::<NoOptions>,
    build,
};

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let NoOptions {} = choice.options()?;
    Ok(Arc::new(Majority))
}

#[derive(Debug)]
struct Majority;

fn sign(value: f32) -> f32 {
    if value == 0.0 { 0.0 } else { value.signum() }
}

impl FoldRule for Majority {
    fn name(&self) -> &'static str {
        "majority"
    }

    fn is_robust(&self) -> bool {
        true
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        inputs.iter().map(|input| input.weight).collect()
    }

    fn fold(&self, inputs: &[Slice<'_>], _: &[f32], _: &mut [Vec<f32>], out: &mut [f32]) {
        for (i, out) in out.iter_mut().enumerate() {
            *out = sign(inputs.iter().map(|input| input.weight * sign(input.values[i])).sum());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Three votes at each of four values; two against one win, one against one is none.
    #[test]
    fn most_votes_win() {
        let votes = [[0.1, -5.0, 3.0, 0.0], [2.0, 1.0, -9.0, 0.0], [-7.0, -0.1, 0.0, 0.0]];
        let inputs = votes.each_ref().map(|values| Slice { values, weight: 1.0, snapshot: None });
        let mut out = [9.0; 4];
        Majority.fold(&inputs, &[], &mut [], &mut out);
        assert_eq!(out, [1.0, -1.0, 0.0, 0.0]);
    }
}
