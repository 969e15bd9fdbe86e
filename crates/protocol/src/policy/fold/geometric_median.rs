//! The geometric median: the point whose distances to all updates have the least sum, by Weiszfeld's algorithm, smoothed
//! (Pillutla, Kakade, Harchaoui: Robust Aggregation for Federated Learning, arXiv 1912.13445, RFA).
//!
//! v = sum b_i u_i / sum b_i with b_i = 1 / max(nu, |v - u_i|), from the median of each value on: the paper begins with the
//! mean, which one far liar takes so far away that a few iterations do not come back.

use super::robust::{counted, squared_distance};
use super::{FoldRow, FoldRule, Slice, linear};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "geometric_median",
    summary: "Byzantine-robust: the point with the smallest total distance to all updates (RFA)",
    example: "{name: geometric_median, iterations: 3, smoothing: 1.0e-6}",
    positional: &["iterations"],
    options: options::<GeometricMedian>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct GeometricMedian {
    /// Steps of Weiszfeld's algorithm.
    iterations: u32,
    /// Lower bound on distances, for numerical stability (nu).
    smoothing: f64,
}

impl Default for GeometricMedian {
    fn default() -> Self {
        Self { iterations: 3, smoothing: 1e-6 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let rule: GeometricMedian = choice.options()?;
    OptionError::check((1..=1000).contains(&rule.iterations), "iterations", rule.iterations, "1 to 1000")?;
    let right = rule.smoothing > 0.0 && rule.smoothing.is_finite();
    OptionError::check(right, "smoothing", rule.smoothing, "above 0")?;
    Ok(Arc::new(rule))
}

impl FoldRule for GeometricMedian {
    fn name(&self) -> &'static str {
        "geometric_median"
    }

    fn is_by_value(&self) -> bool {
        false
    }

    fn is_robust(&self) -> bool {
        true
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        inputs.iter().map(|input| input.weight).collect()
    }

    fn fold(&self, inputs: &[Slice<'_>], _: &[f32], _: &mut [Vec<f32>], out: &mut [f32]) {
        super::median::medians(inputs, out);
        let inputs = counted(inputs);
        for _ in 0..self.iterations {
            let closeness =
                |input: &&Slice<'_>| 1.0 / squared_distance(input, out).sqrt().max(self.smoothing);
            let close: Vec<f64> = inputs.iter().map(closeness).collect();
            let sum: f64 = close.iter().sum();
            let pairs = inputs.iter().zip(&close);
            let weighed: Vec<Slice<'_>> = pairs
                .map(|(input, close)| Slice { weight: input.weight * (close / sum) as f32, ..**input })
                .collect();
            linear(&weighed, out);
        }
    }

    fn least(&self) -> usize {
        3
    }

    /// The medians, and a distance and a sum in each iteration.
    fn passes(&self, _: usize) -> f64 {
        6.0 + 2.5 * f64::from(self.iterations)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Of three corners (0, 0), (2, 0), (1, sqrt 3) the point with the least sum is the centre, (1, 1/sqrt 3).
    #[test]
    fn the_middle_of_a_triangle() {
        let corners = [[0.0, 0.0], [2.0, 0.0], [1.0, 3f32.sqrt()]];
        let inputs = corners.each_ref().map(|values| Slice { values, weight: 1.0, snapshot: None });
        let mut out = [9.0; 2];
        let rule = GeometricMedian { iterations: 50, ..GeometricMedian::default() };
        rule.fold(&inputs, &[], &mut [], &mut out);
        assert!((out[0] - 1.0).abs() < 1e-3 && (out[1] - 1.0 / 3f32.sqrt()).abs() < 1e-3, "{out:?}");
    }
}
