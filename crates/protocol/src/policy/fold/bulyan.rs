//! Bulyan: Krum chooses n - 2f updates, one after another, and of each value the n - 4f closest to their median are averaged, so
//! that no liar can hide a large change of a few values in an update that lies close to the others (El Mhamdi, Guerraoui, Rouault:
//! The Hidden Vulnerability of Distributed Learning in Byzantium, arXiv 1802.07927).

use super::krum::Apart;
use super::robust::{by_value, counted, rejected};
use super::{FoldRow, FoldRule, Origin, Slice};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "bulyan",
    summary: "Byzantine-robust: selects updates with Krum, then averages the values closest to each coordinate's median",
    example: "{name: bulyan, liars: 1}",
    positional: &["liars"],
    options: options::<Bulyan>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Bulyan {
    /// Number of Byzantine clients to tolerate (f). Needs at least 4f + 3 updates.
    liars: usize,
}

impl Default for Bulyan {
    fn default() -> Self {
        Self { liars: 1 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let rule: Bulyan = choice.options()?;
    OptionError::check(rule.liars < 1 << 20, "liars", rule.liars, "fewer than a quarter of the clients")?;
    Ok(Arc::new(rule))
}

impl FoldRule for Bulyan {
    fn name(&self) -> &'static str {
        "bulyan"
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
        // Of fewer updates than the guarantee needs, as many liars are allowed for as it would cover.
        let liars = self.liars.min(inputs.len().saturating_sub(3) / 4);
        let apart = Apart::of(&inputs);
        let mut left: Vec<usize> = (0..inputs.len()).collect();
        let mut chosen = Vec::new();
        for _ in 0..inputs.len() - 2 * liars {
            let best = apart.ranked(&left, liars)[0];
            left.retain(|place| *place != best);
            chosen.push(*inputs[best]);
        }
        let kept = (chosen.len() - 2 * liars).max(1);
        by_value(&chosen, out, |sorted| {
            let median = sorted.median();
            // The closest ones stand side by side: from all of them the farther end is left out until enough are left.
            let (mut start, mut end) = (0, sorted.len());
            while end - start > kept {
                match median - sorted.at(start) < sorted.at(end - 1) - median {
                    true => end -= 1,
                    false => start += 1,
                }
            }
            sorted.mean(start..end)
        });
        rejected(all, |position| !left.contains(&position))
    }

    fn least(&self) -> usize {
        4 * self.liars + 3
    }

    /// Each pair once, with three operations a value, and a sort of each value.
    fn passes(&self, inputs: usize) -> f64 {
        3.0 + 0.75 * inputs as f64 + 2.0 * (inputs.max(2) as f64).log2()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 1 to 6 and a liar: Krum chooses five that lie together, and of these the three in the middle count.
    #[test]
    fn what_lies_together_and_in_the_middle_counts() {
        let values = [[1.0], [2.0], [900.0], [3.0], [4.0], [5.0], [6.0]];
        let inputs = values.each_ref().map(|values| Slice { values, weight: 1.0, snapshot: None });
        let mut out = [9.0];
        Bulyan { liars: 1 }.fold(&inputs, &[], &mut [], &mut out);
        assert!((2.0..=5.0).contains(&out[0]), "{out:?}");
        // Of one alone there is nothing to choose.
        Bulyan { liars: 1 }.fold(&inputs[2..3], &[], &mut [], &mut out);
        assert_eq!(out, [900.0]);
        // Liars that say the same do not take the place of the median: of -1, -1, -1, 0, 4, .. the three closest to 0 have it.
        let values = [[-1.0], [-1.0], [-1.0], [0.0], [4.0], [4.5], [5.0]];
        let inputs = values.each_ref().map(|values| Slice { values, weight: 1.0, snapshot: None });
        Bulyan { liars: 1 }.fold(&inputs, &[], &mut [], &mut out);
        assert!((out[0] + 2.0 / 3.0).abs() < 1e-6, "{out:?}");
    }
}
