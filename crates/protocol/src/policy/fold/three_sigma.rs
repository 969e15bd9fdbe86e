//! Without outliers: the mean of the updates whose distance to the median of each value is not unusually long, where unusual is more
//! than `sigmas` deviations above the usual distance. Usual are the median of the distances and 1.4826 times their median absolute
//! deviation, which a few liars cannot move (Hampel's identifier; FedML's defence `three_sigma` has mean and deviation of the
//! scores here, which hide a liar among fewer than eleven updates).

use super::robust::{counted, rejected, squared_distance};
use super::{FoldRow, FoldRule, Origin, Slice, linear};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "three_sigma",
    summary: "mean after discarding outliers that are far from the median",
    example: "{name: three_sigma, sigmas: 3}",
    positional: &["sigmas"],
    options: options::<ThreeSigma>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct ThreeSigma {
    /// Updates are discarded if their distance exceeds the typical one by this many standard deviations.
    sigmas: f64,
}

impl Default for ThreeSigma {
    fn default() -> Self {
        Self { sigmas: 3.0 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let rule: ThreeSigma = choice.options()?;
    OptionError::check(rule.sigmas > 0.0 && rule.sigmas.is_finite(), "sigmas", rule.sigmas, "above 0")?;
    Ok(Arc::new(rule))
}

/// What makes the median absolute deviation of normal numbers their standard deviation.
const NORMAL: f64 = 1.4826;

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_unstable_by(f64::total_cmp);
    let half = values.len() / 2;
    if values.len().is_multiple_of(2) { 0.5 * (values[half - 1] + values[half]) } else { values[half] }
}

impl FoldRule for ThreeSigma {
    fn name(&self) -> &'static str {
        "three_sigma"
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

    fn fold(&self, inputs: &[Slice<'_>], base: &[f32], state: &mut [Vec<f32>], out: &mut [f32]) {
        self.fold_judging(&Origin::UNKNOWN, inputs, base, state, out);
    }

    fn fold_judging(
        &self,
        _: &Origin<'_>,
        all: &[Slice<'_>],
        _: &[f32],
        _: &mut [Vec<f32>],
        out: &mut [f32],
    ) -> Vec<usize> {
        super::median::medians(all, out);
        let inputs = counted(all);
        if inputs.is_empty() {
            return Vec::new();
        }
        let far: Vec<f64> = inputs.iter().map(|input| squared_distance(input, out).sqrt()).collect();
        let usual = median(far.clone());
        let deviation = NORMAL * median(far.iter().map(|far| (far - usual).abs()).collect());
        // Where most are equal, what differs by rounding is no outlier.
        let most = usual + self.sigmas * deviation.max(1e-3 * usual);
        let kept: Vec<Slice<'_>> =
            inputs.iter().zip(&far).filter(|(_, far)| **far <= most).map(|(input, _)| **input).collect();
        let share = 1.0 / kept.len() as f32;
        let kept: Vec<Slice<'_>> =
            kept.into_iter().map(|input| Slice { weight: share * input.weight, ..input }).collect();
        linear(&kept, out);
        rejected(all, |position| far[position] <= most)
    }

    fn least(&self) -> usize {
        3
    }

    fn passes(&self, _: usize) -> f64 {
        8.5
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Around the median 3 the distances are 2, 1, 0, 1, 997: usual is 1, its deviation 1.48, so up to 5.4 counts.
    #[test]
    fn what_lies_far_out_is_left_out() {
        let values = [[1.0], [2.0], [3.0], [4.0], [1000.0]];
        let inputs = values.each_ref().map(|values| Slice { values, weight: 1.0, snapshot: None });
        let mut out = [9.0];
        ThreeSigma::default().fold(&inputs, &[], &mut [], &mut out);
        assert_eq!(out, [2.5]);
        ThreeSigma::default().fold(&inputs[4..], &[], &mut [], &mut out);
        assert_eq!(out, [1000.0]);
    }
}
