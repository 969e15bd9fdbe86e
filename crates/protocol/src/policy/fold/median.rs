//! The median of each value: right as long as fewer than half of the updates lie (Yin et al., Byzantine-Robust Distributed
//! Learning: Towards Optimal Statistical Rates, arXiv 1803.01498, option I).

use super::robust::by_value;
use super::{FoldRow, FoldRule, Slice};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, NoOptions, OptionError, Tables, options};
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "median",
    summary: "Byzantine-robust: coordinate-wise median, which tolerates a minority of malicious updates",
    example: "{name: median}",
    positional: &[],
    options: options::<NoOptions>,
    build,
};

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let NoOptions {} = choice.options()?;
    Ok(Arc::new(Median))
}

#[derive(Debug)]
struct Median;

/// The median of each value; of an even number the middle of the two.
pub(super) fn medians(inputs: &[Slice<'_>], out: &mut [f32]) {
    by_value(inputs, out, |sorted| sorted.median());
}

impl FoldRule for Median {
    fn name(&self) -> &'static str {
        "median"
    }

    fn is_robust(&self) -> bool {
        true
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        inputs.iter().map(|input| input.weight).collect()
    }

    fn fold(&self, inputs: &[Slice<'_>], _: &[f32], _: &mut [Vec<f32>], out: &mut [f32]) {
        medians(inputs, out);
    }

    fn least(&self) -> usize {
        3
    }

    fn passes(&self, _: usize) -> f64 {
        6.0
    }
}
