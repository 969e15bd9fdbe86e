//! The mean weighted by work: w_i = n_i (n_i / K_i), samples times samples for each step (as Decoupled DiLoCo weighs the
//! tokens of its learners, arXiv 2604.21428).

use super::{FoldRow, FoldRule};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, NoOptions, OptionError, Tables, options};
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "by_work",
    summary: "mean weighted by samples times samples per step (Decoupled DiLoCo)",
    example: "{name: by_work}",
    positional: &[],
    options: options::<NoOptions>,
    build,
};

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let NoOptions {} = choice.options()?;
    Ok(Arc::new(ByWork))
}

#[derive(Debug)]
struct ByWork;

impl FoldRule for ByWork {
    fn name(&self) -> &'static str {
        "by_work"
    }

    fn counts_samples(&self) -> bool {
        true
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        let work = |input: &FoldInput| {
            let samples = input.samples as f64;
            samples * samples / input.steps.max(1) as f64
        };
        let total: f64 = inputs.iter().map(work).sum();
        let total = if total > 0.0 { total } else { 1.0 };
        inputs.iter().map(|input| (f64::from(input.weight) * work(input) / total) as f32).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_domain::Params;

    /// 10 steps of 8 samples against 5 steps of 8: 80 x 8 against 40 x 8. The same 80 samples in 5 steps count double.
    #[test]
    fn weights_by_hand() {
        let input = |samples, steps| FoldInput { steps, ..FoldInput::new(Params::absent(1), 1.0, samples) };
        let of = |a, b| ByWork.weights(&[a, b]);
        assert_eq!(of(input(80, 10), input(40, 5)), [2.0 / 3.0, 1.0 / 3.0].map(|w: f64| w as f32));
        assert_eq!(of(input(80, 10), input(80, 5)), [1.0 / 3.0, 2.0 / 3.0].map(|w: f64| w as f32));
    }
}
