//! FoolsGold: children whose updates look alike count less, since sybils that follow one plan do, and honest children with data of
//! their own do not (Fung, Yoon, Beschastnikh: Mitigating Sybils in Federated Learning Poisoning, arXiv 1808.04866). The paper
//! compares the sums of all updates of each child; here those of one commit are compared, as in FedML with `use_memory: false`.

use super::robust::{counted, rejected};
use super::{FoldRow, FoldRule, Origin, Slice, linear};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, NoOptions, OptionError, Tables, math, options};
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "fools_gold",
    summary: "Sybil defence: gives less weight to clients whose updates are similar (FoolsGold)",
    example: "{name: fools_gold}",
    positional: &[],
    options: options::<NoOptions>,
    build,
};

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let NoOptions {} = choice.options()?;
    Ok(Arc::new(FoolsGold))
}

#[derive(Debug)]
struct FoolsGold;

/// The cosine of the angle between each two updates; 0 for each with itself.
fn likeness(values: &[&[f32]]) -> Vec<Vec<f64>> {
    let dot = |a: &[f32], b: &[f32]| a.iter().zip(b).map(|(a, b)| f64::from(*a) * f64::from(*b)).sum::<f64>();
    let lengths: Vec<f64> = values.iter().map(|values| dot(values, values).sqrt()).collect();
    let mut alike = vec![vec![0.0; values.len()]; values.len()];
    for i in 0..values.len() {
        for j in 0..i {
            let lengths = lengths[i] * lengths[j];
            let cosine = if lengths > 0.0 { dot(values[i], values[j]) / lengths } else { 0.0 };
            (alike[i][j], alike[j][i]) = (cosine, cosine);
        }
    }
    alike
}

/// How much each counts, from 0 to 1.
fn trust(values: &[&[f32]]) -> Vec<f64> {
    let mut alike = likeness(values);
    let most = |row: &Vec<f64>| row.iter().copied().fold(0.0, f64::max);
    let highest: Vec<f64> = alike.iter().map(most).collect();
    // An honest child that happens to look like a sybil is pardoned: the sybil looks more like others.
    for (i, row) in alike.iter_mut().enumerate() {
        for (j, cosine) in row.iter_mut().enumerate() {
            if highest[j] > highest[i] {
                *cosine *= highest[i] / highest[j];
            }
        }
    }
    let mut trust: Vec<f64> = alike.iter().map(|row| (1.0 - most(row)).clamp(0.0, 1.0)).collect();
    let best = trust.iter().copied().fold(0.0, f64::max);
    for trust in &mut trust {
        let share = if best > 0.0 { *trust / best } else { 1.0 };
        // The logit spreads what lies in the middle.
        *trust = match share {
            share if share >= 1.0 => 1.0,
            share if share <= 0.0 => 0.0,
            share => (math::ln(share / (1.0 - share)) + 0.5).clamp(0.0, 1.0),
        };
    }
    trust
}

impl FoldRule for FoolsGold {
    fn name(&self) -> &'static str {
        "fools_gold"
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
        let inputs = counted(all);
        let trust = trust(&inputs.iter().map(|input| input.values).collect::<Vec<_>>());
        let sum = trust.iter().sum::<f64>().max(f64::MIN_POSITIVE);
        let trusted: Vec<Slice<'_>> = inputs
            .iter()
            .zip(trust)
            .map(|(input, trust)| Slice { weight: (f64::from(input.weight) * trust / sum) as f32, ..**input })
            .collect();
        linear(&trusted, out);
        rejected(all, |position| trusted[position].weight != 0.0)
    }

    fn least(&self) -> usize {
        3
    }

    fn passes(&self, inputs: usize) -> f64 {
        1.0 + 0.5 * inputs as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two sybils point the same way, two honest ones each elsewhere.
    #[test]
    fn sybils_do_not_count() {
        let (a, b, sybil): (&[f32], &[f32], &[f32]) = (&[1.0, 0.0, 0.0], &[0.0, 1.0, 0.0], &[0.0, 0.0, 1.0]);
        assert_eq!(trust(&[a, sybil, b, sybil]), [1.0, 0.0, 1.0, 0.0]);
        let inputs = [a, sybil, b, sybil].map(|values| Slice { values, weight: 1.0, snapshot: None });
        let mut out = [9.0; 3];
        FoolsGold.fold(&inputs, &[], &mut [], &mut out);
        assert_eq!(out, [0.5, 0.5, 0.0]);
        // All alike: nobody can be told from anybody, and all count the same.
        assert_eq!((trust(&[a]), trust(&[a, a])), (vec![1.0], vec![1.0, 1.0]));
    }
}
