//! The mean by the policy's weights: sum_i w_i u_i / sum_i w_i.

use super::{FoldRow, FoldRule};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, NoOptions, OptionError, Tables, options};
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "normalized",
    summary: "mean weighted by the policy's weights, which are divided by their sum",
    example: "{name: normalized}",
    positional: &[],
    options: options::<NoOptions>,
    build,
};

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let NoOptions {} = choice.options()?;
    Ok(Arc::new(Normalized))
}

#[derive(Debug)]
struct Normalized;

impl FoldRule for Normalized {
    fn name(&self) -> &'static str {
        "normalized"
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        let total: f64 = inputs.iter().map(|input| f64::from(input.weight)).sum();
        // Weights that cancel leave the model as it is.
        let total = if total == 0.0 { f64::INFINITY } else { total };
        inputs.iter().map(|input| (f64::from(input.weight) / total) as f32).collect()
    }
}
