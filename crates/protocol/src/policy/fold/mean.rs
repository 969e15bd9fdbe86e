//! The unweighted mean: (1/n) sum_i w_i u_i. The older HCDDL averages over its local servers like this.

use super::{FoldRow, FoldRule};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, NoOptions, OptionError, Tables, options};
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "mean",
    summary: "unweighted mean of the updates",
    example: "{name: mean}",
    positional: &[],
    options: options::<NoOptions>,
    build,
};

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let NoOptions {} = choice.options()?;
    Ok(Arc::new(Mean))
}

#[derive(Debug)]
struct Mean;

impl FoldRule for Mean {
    fn name(&self) -> &'static str {
        "mean"
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        inputs.iter().map(|i| (f64::from(i.weight) / inputs.len() as f64) as f32).collect()
    }

    fn accepts_sums(&self) -> bool {
        true
    }
}
