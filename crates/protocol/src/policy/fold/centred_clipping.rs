//! Centred clipping: from what came out last, each update may pull by `radius` at most, so that history protects where a
//! majority of one round does not (Karimireddy, He, Jaggi: Learning from History for Byzantine Robust Optimization, arXiv
//! 2012.10333, algorithm 2).
//!
//! v = v + mean_i (u_i - v) min(1, radius / |u_i - v|), `iterations` times.

use super::robust::{counted, squared_distance};
use super::{FoldRow, FoldRule, Slice};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "centred_clipping",
    summary: "Byzantine-robust: clips each update to `radius` around the previous aggregate, then averages",
    example: "{name: centred_clipping, radius: 10.0, iterations: 1}",
    positional: &["radius"],
    options: options::<CentredClipping>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct CentredClipping {
    /// Clipping radius (tau). Choose it near the typical distance between honest updates.
    radius: f64,
    /// Number of clipping iterations per commit.
    iterations: u32,
}

impl Default for CentredClipping {
    fn default() -> Self {
        Self { radius: 10.0, iterations: 1 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let rule: CentredClipping = choice.options()?;
    OptionError::check(rule.radius > 0.0 && rule.radius.is_finite(), "radius", rule.radius, "above 0")?;
    OptionError::check((1..=1000).contains(&rule.iterations), "iterations", rule.iterations, "1 to 1000")?;
    Ok(Arc::new(rule))
}

impl FoldRule for CentredClipping {
    fn name(&self) -> &'static str {
        "centred_clipping"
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

    fn fold(&self, inputs: &[Slice<'_>], _: &[f32], state: &mut [Vec<f32>], out: &mut [f32]) {
        let inputs = counted(inputs);
        let (centre, share) = (&mut state[0], 1.0 / inputs.len().max(1) as f64);
        for _ in 0..self.iterations {
            out.copy_from_slice(centre);
            for input in &inputs {
                let distance = squared_distance(input, centre).sqrt();
                let pull = (share * (self.radius / distance).min(1.0)) as f32;
                for ((out, centre), value) in out.iter_mut().zip(&*centre).zip(input.values) {
                    *out += pull * (input.weight * value - centre);
                }
            }
            centre.copy_from_slice(out);
        }
    }

    /// What came out last; 0 at first.
    fn slots(&self) -> usize {
        1
    }

    fn least(&self) -> usize {
        3
    }

    fn passes(&self, _: usize) -> f64 {
        2.5 * f64::from(self.iterations)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// From 0 with radius 1: 0.5 pulls by .5, 100 and -3 by 1 each way: .5 / 3. From there the next time.
    #[test]
    fn nobody_pulls_further_than_the_radius() {
        let values = [[0.5], [100.0], [-3.0]];
        let inputs = values.each_ref().map(|values| Slice { values, weight: 1.0, snapshot: None });
        let (mut state, mut out) = (vec![vec![0.0]], [9.0]);
        let rule = CentredClipping { radius: 1.0, iterations: 1 };
        for expected in [0.5 / 3.0, 0.5 / 3.0 + (0.5 - 0.5 / 3.0) / 3.0] {
            rule.fold(&inputs, &[], &mut state, &mut out);
            assert!((out[0] - expected).abs() < 1e-6 && state[0] == out, "{out:?}, expected {expected}");
        }
    }
}
