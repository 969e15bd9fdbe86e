//! The mean weighted by training samples: sum_i w_i (n_i / sum n) u_i (FedAvg, arXiv 1602.05629). What n_i is says
//! [`Counting`](super::Counting).

use super::{FoldRow, FoldRule};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, NoOptions, OptionError, Tables, options};
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "weighted",
    summary: "mean weighted by each client's number of training samples, or for gradients by the samples used",
    example: "{name: weighted}",
    positional: &[],
    options: options::<NoOptions>,
    build,
};

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let NoOptions {} = choice.options()?;
    Ok(Arc::new(Weighted))
}

#[derive(Debug)]
pub struct Weighted;

impl FoldRule for Weighted {
    fn name(&self) -> &'static str {
        "weighted"
    }

    fn counts_samples(&self) -> bool {
        true
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        let total: u64 = inputs.iter().map(|i| i.counts).sum();
        inputs.iter().map(|i| (f64::from(i.weight) * i.counts as f64 / total.max(1) as f64) as f32).collect()
    }

    fn accepts_sums(&self) -> bool {
        true
    }
}
