//! Krum: the update that lies closest to its neighbours, so that `liars` of them can do nothing alone (Blanchard, El Mhamdi,
//! Guerraoui, Stainer: Machine Learning with Adversaries: Byzantine Tolerant Gradient Descent, arXiv 1703.02757).
//!
//! The score of an update is the sum of its squared distances to the n - f - 2 nearest others; the one with the least is taken,
//! or the mean of the `chosen` best (Multi-Krum). Of equal scores the first is taken. The program behind "Byzantine-robust learning on
//! heterogeneous datasets via bucketing" (arXiv 2006.09365) adds up fourth powers: `power: 4`.

use super::robust::{counted, rejected, squared_distances};
use super::{FoldRow, FoldRule, Origin, Slice, linear};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "krum",
    summary: "Byzantine-robust: selects the update closest to the others; `multi_krum` averages the n - f closest",
    example: "{name: krum, liars: 1, chosen: 1}",
    positional: &["liars", "chosen", "power"],
    options: options::<Krum>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Krum {
    /// The number f of Byzantine clients to tolerate. Requires more than 2f + 2 updates.
    liars: usize,
    /// The number m of updates to average, or `auto` for n - f, which is the default of `multi_krum`.
    chosen: Selected,
    /// Exponent of the summed distances: 2, or 4 to match the code of Karimireddy, He and Jaggi.
    power: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", expecting = "expected a number of updates or `auto`")]
enum Selected {
    Auto,
    #[serde(untagged)]
    Count(usize),
}

impl Default for Krum {
    fn default() -> Self {
        Self { liars: 1, chosen: Selected::Count(1), power: 2 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let rule: Krum = choice.options()?;
    OptionError::check(rule.chosen != Selected::Count(0), "chosen", 0, "1 or more")?;
    OptionError::check(rule.liars < 1 << 20, "liars", rule.liars, "fewer than half of the clients")?;
    OptionError::check(matches!(rule.power, 2 | 4), "power", rule.power, "2 or 4")?;
    Ok(Arc::new(rule))
}

/// How far updates lie from each other, squared.
pub(super) struct Apart(Vec<Vec<f64>>);

impl Apart {
    pub(super) fn of(inputs: &[&Slice<'_>]) -> Self {
        Self(squared_distances(inputs))
    }

    /// The fourth powers of the distances.
    fn squared(mut self) -> Self {
        self.0.iter_mut().flatten().for_each(|distance| *distance *= *distance);
        self
    }

    /// Some of the updates, by the sum of the distances to their n - f - 2 nearest among them; of equal ones the first first.
    pub(super) fn ranked(&self, among: &[usize], liars: usize) -> Vec<usize> {
        let near = among.len().saturating_sub(liars + 2).max(1);
        let score = |place: &usize| {
            let others = among.iter().filter(|other| *other != place);
            let mut row: Vec<f64> = others.map(|other| self.0[*place][*other]).collect();
            row.sort_unstable_by(f64::total_cmp);
            (row.iter().take(near).sum::<f64>(), *place)
        };
        let mut scores: Vec<(f64, usize)> = among.iter().map(score).collect();
        scores.sort_by(|a, b| a.0.total_cmp(&b.0).then(a.1.cmp(&b.1)));
        scores.into_iter().map(|(_, place)| place).collect()
    }
}

impl Krum {
    /// Which are taken.
    fn choose(&self, inputs: &[&Slice<'_>]) -> Vec<usize> {
        // Of fewer updates than the guarantee needs, as many liars are allowed for as it would cover.
        let liars = self.liars.min(inputs.len().saturating_sub(3) / 2);
        let apart = Apart::of(inputs);
        let apart = if self.power == 4 { apart.squared() } else { apart };
        let mut ranked = apart.ranked(&(0..inputs.len()).collect::<Vec<_>>(), liars);
        ranked.truncate(match self.chosen {
            Selected::Auto => inputs.len() - liars,
            Selected::Count(count) => count,
        });
        ranked
    }
}

impl FoldRule for Krum {
    fn name(&self) -> &'static str {
        "krum"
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
        let mut chosen = self.choose(&inputs);
        chosen.sort_unstable();
        let share = 1.0 / chosen.len().max(1) as f32;
        let taken: Vec<Slice<'_>> =
            chosen.iter().map(|i| Slice { weight: share * inputs[*i].weight, ..*inputs[*i] }).collect();
        linear(&taken, out);
        rejected(all, |position| chosen.binary_search(&position).is_ok())
    }

    fn least(&self) -> usize {
        2 * self.liars + 3
    }

    /// Each pair once, with three operations a value.
    fn passes(&self, inputs: usize) -> f64 {
        1.0 + 0.75 * inputs as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Five points on a line, one liar: of 0, 1, 3, 4, 50 each sums two neighbours: 0: 1 + 9, 1: 1 + 4, 3: 1 + 4, 4: 1 + 9.
    #[test]
    fn the_closest_is_taken() {
        let values = [[4.0], [50.0], [1.0], [3.0], [0.0]];
        let inputs = values.each_ref().map(|values| Slice { values, weight: 1.0, snapshot: None });
        let fold = |liars, chosen| {
            let mut out = [9.0];
            Krum { liars, chosen, power: 2 }.fold(&inputs, &[], &mut [], &mut out);
            out[0]
        };
        assert_eq!([1, 2, 4].map(|count| fold(1, Selected::Count(count))), [1.0, 2.0, 2.0]);
        assert_eq!([0, 1].map(|liars| fold(liars, Selected::Auto).round()), [12.0, 2.0]);
        // One update alone is what there is.
        let mut out = [9.0];
        Krum::default().fold(&inputs[..1], &[], &mut [], &mut out);
        assert_eq!(out, [4.0]);
    }

    /// Of 0, 3, 6, 7 and 11, with three neighbours each: squares make 34 of 3 and 33 of 7, fourth powers 418 and 513.
    #[test]
    fn fourth_powers_mind_single_distances_more() {
        let values = [[0.0], [3.0], [6.0], [7.0], [11.0]];
        let inputs = values.each_ref().map(|values| Slice { values, weight: 1.0, snapshot: None });
        let taken = [2, 4].map(|power| {
            let mut out = [9.0];
            Krum { liars: 0, chosen: Selected::Count(1), power }.fold(&inputs, &[], &mut [], &mut out);
            out[0]
        });
        assert_eq!(taken, [7.0, 3.0]);
    }
}
