//! The mean of each value without its largest and smallest ones (Yin et al., Byzantine-Robust Distributed Learning: Towards
//! Optimal Statistical Rates, arXiv 1803.01498, option II).

use super::robust::{by_value, counted};
use super::{FoldRow, FoldRule, Slice};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "trimmed_mean",
    summary: "Byzantine-robust: coordinate-wise mean without the fraction `trim` of values at each end",
    example: "{name: trimmed_mean, trim: 0.2}",
    positional: &["trim"],
    options: options::<TrimmedMean>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct TrimmedMean {
    /// Fraction of the values to discard at each end, below 0.5. This is the Byzantine fraction tolerated.
    trim: f64,
}

impl Default for TrimmedMean {
    fn default() -> Self {
        Self { trim: 0.2 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let rule: TrimmedMean = choice.options()?;
    let right = rule.trim > 0.0 && rule.trim < 0.5;
    OptionError::check(right, "trim", rule.trim, "above 0 and below 0.5")?;
    Ok(Arc::new(rule))
}

impl FoldRule for TrimmedMean {
    fn name(&self) -> &'static str {
        "trimmed_mean"
    }

    fn is_robust(&self) -> bool {
        true
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        inputs.iter().map(|input| input.weight).collect()
    }

    fn fold(&self, inputs: &[Slice<'_>], _: &[f32], _: &mut [Vec<f32>], out: &mut [f32]) {
        // Rounded up, so that one liar among few is left out too; somebody always remains.
        // A share such as .07 is a little more in binary, and 7 of 100 must not become 8.
        let count = counted(inputs).len();
        let cut = ((count as f64 * self.trim - 1e-9).ceil() as usize).min(count.saturating_sub(1) / 2);
        by_value(inputs, out, |sorted| sorted.mean(cut..count - cut));
    }

    /// One at either end, and one between them.
    fn least(&self) -> usize {
        3
    }

    fn passes(&self, inputs: usize) -> f64 {
        2.0 + 2.0 * (inputs.max(2) as f64).log2()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Of five the largest and the smallest: (2 + 3 + 4) / 3. Of two nothing can be left out.
    #[test]
    fn the_ends_are_left_out() {
        let mean = |values: &[f32]| {
            let values: Vec<[f32; 1]> = values.iter().map(|value| [*value]).collect();
            let slice = |values| Slice { values, weight: 1.0, snapshot: None };
            let inputs: Vec<Slice<'_>> = values.iter().map(|values| slice(&values[..])).collect();
            let mut out = [9.0];
            TrimmedMean::default().fold(&inputs, &[], &mut [], &mut out);
            out[0]
        };
        assert_eq!([mean(&[4.0, -50.0, 3.0, 90.0, 2.0]), mean(&[1.0, 4.0])], [3.0, 2.5]);
    }

    /// 100 x .07 is 7.000000000000001 in binary.
    #[test]
    fn seven_percent_of_a_hundred_are_seven() {
        let values: Vec<[f32; 1]> =
            (0..100).map(|i| [if (7..=92).contains(&i) { 1.0 } else { 0.0 }]).collect();
        let slice = |values| Slice { values, weight: 1.0, snapshot: None };
        let inputs: Vec<Slice<'_>> = values.iter().map(|values| slice(&values[..])).collect();
        let mut out = [9.0];
        TrimmedMean { trim: 0.07 }.fold(&inputs, &[], &mut [], &mut out);
        // 14 zeros, of which 7 go, and 7 ones at the other end.
        assert_eq!(out, [(79.0f64 / 86.0) as f32]);
    }
}
