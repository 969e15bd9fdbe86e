//! What folds share that some of the updates may be made to mislead.

use super::{FoldRule, Slice, linear};
use hcddl_domain::Params;
use hcddl_domain::work::FoldInput;
use hcddl_kernels::Isa;
use hcddl_kernels::sort::{self, WIDTH};
use std::ops::Range;

/// The inputs that count: one whose weight is 0 says nothing, and must not pull towards 0 either.
pub(super) fn counted<'a, 'b>(inputs: &'b [Slice<'a>]) -> Vec<&'b Slice<'a>> {
    inputs.iter().filter(|input| input.weight != 0.0).collect()
}

/// The indices of the inputs that a rule has left out. `is_taken` gets a position among those that are [`counted`].
pub(super) fn rejected(inputs: &[Slice<'_>], is_taken: impl Fn(usize) -> bool) -> Vec<usize> {
    let indices = (0..inputs.len()).filter(|index| inputs[*index].weight != 0.0);
    indices.enumerate().filter(|(position, _)| !is_taken(*position)).map(|(_, index)| index).collect()
}

/// What all inputs say of one value, ascending; there is one at least.
#[derive(Clone, Copy)]
pub(super) struct Sorted<'a> {
    rows: &'a [[f32; WIDTH]],
    column: usize,
}

impl Sorted<'_> {
    pub fn len(self) -> usize {
        self.rows.len()
    }

    pub fn at(self, rank: usize) -> f32 {
        self.rows[rank][self.column]
    }

    /// Of an even number the middle of the two.
    pub fn median(self) -> f32 {
        let half = self.len() / 2;
        if self.len().is_multiple_of(2) {
            self.at(half - 1) / 2.0 + self.at(half) / 2.0
        } else {
            self.at(half)
        }
    }

    pub fn mean(self, ranks: Range<usize>) -> f32 {
        let count = ranks.len() as f64;
        (ranks.map(|rank| f64::from(self.at(rank))).sum::<f64>() / count) as f32
    }
}

/// Lets `rule` decide each value by those of all inputs, times their weights.
pub(super) fn by_value(inputs: &[Slice<'_>], out: &mut [f32], rule: impl Fn(Sorted<'_>) -> f32) {
    let inputs = counted(inputs);
    if inputs.is_empty() {
        return out.fill(0.0);
    }
    let mut rows = vec![[0.0; WIDTH]; inputs.len()];
    for (block, out) in out.chunks_mut(WIDTH).enumerate() {
        for (row, input) in rows.iter_mut().zip(&inputs) {
            for (to, value) in row.iter_mut().zip(&input.values[block * WIDTH..]) {
                *to = input.weight * value;
            }
        }
        sort::columns(Isa::best(), &mut rows);
        for (column, out) in out.iter_mut().enumerate() {
            *out = rule(Sorted { rows: &rows, column });
        }
    }
}

/// Lets another rule fold the means of some inputs at a time.
pub(super) fn by_means<'a>(
    then: &dyn FoldRule,
    buckets: impl Iterator<Item = Vec<Slice<'a>>>,
    base: &[f32],
    state: &mut [Vec<f32>],
    out: &mut [f32],
) {
    let mean = |mut bucket: Vec<Slice<'_>>| {
        let share = 1.0 / bucket.len() as f32;
        bucket.iter_mut().for_each(|input| input.weight *= share);
        let mut mean = vec![0.0; out.len()];
        linear(&bucket, &mut mean);
        mean
    };
    let means: Vec<Vec<f32>> = buckets.map(mean).collect();
    let inputs: Vec<FoldInput> = means.iter().map(|_| FoldInput::new(Params::absent(0), 1.0, 1)).collect();
    let weights = then.weights(&inputs);
    let slices: Vec<Slice<'_>> =
        means.iter().zip(weights).map(|(values, weight)| Slice { values, weight, snapshot: None }).collect();
    then.fold(&slices, base, state, out);
}

/// Sums that are made side by side and added up in order: a single one would wait for each addition.
const LANES: usize = 32;

hcddl_kernels::multiversion! {
    fn squares_apart(weights: [f32; 2], a: &[f32], b: &[f32]) -> f64 {
        let square = |a: f32, b: f32| {
            let apart = f64::from(weights[0] * a - weights[1] * b);
            apart * apart
        };
        let ((a, a_rest), (b, b_rest)) = (a.as_chunks::<LANES>(), b.as_chunks::<LANES>());
        let mut lanes = [0.0; LANES];
        for (a, b) in a.iter().zip(b) {
            for lane in 0..LANES {
                lanes[lane] += square(a[lane], b[lane]);
            }
        }
        lanes.iter().sum::<f64>() + a_rest.iter().zip(b_rest).map(|(a, b)| square(*a, *b)).sum::<f64>()
    }
}

/// The squared distance of an input, times its weight, from a place.
pub(super) fn squared_distance(input: &Slice<'_>, place: &[f32]) -> f64 {
    squares_apart(Isa::best(), [input.weight, 1.0], input.values, place)
}

/// The squared length of an input, times its weight; its values are finite.
pub(super) fn squared_norm(input: &Slice<'_>) -> f64 {
    squares_apart(Isa::best(), [input.weight, 0.0], input.values, input.values)
}

/// The squared distances of all inputs, times their weights, from each other.
pub(super) fn squared_distances(inputs: &[&Slice<'_>]) -> Vec<Vec<f64>> {
    /// Values at a time: those of all inputs stay in a cache, where whole updates would be fetched for each pair.
    const BLOCK: usize = 4096;
    let mut all = vec![vec![0.0; inputs.len()]; inputs.len()];
    let len = inputs.first().map_or(0, |input| input.values.len());
    for start in (0..len).step_by(BLOCK) {
        let block = |i: usize| &inputs[i].values[start..len.min(start + BLOCK)];
        for (i, j) in (0..inputs.len()).flat_map(|i| (0..i).map(move |j| (i, j))) {
            all[i][j] += squares_apart(Isa::best(), [inputs[i].weight, inputs[j].weight], block(i), block(j));
            all[j][i] = all[i][j];
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::super::table;
    use super::*;
    use hcddl_domain::Choice;
    use serde_json::json;
    use std::sync::Arc;

    fn rule(text: serde_json::Value) -> Arc<dyn FoldRule> {
        let table = table();
        let (row, choice) = table.resolve(&Choice::from_value(&text).unwrap()).unwrap();
        (row.build)(&choice, &table).unwrap()
    }

    fn folded(rule: &dyn FoldRule, values: &[f32]) -> f32 {
        let values: Vec<[f32; 1]> = values.iter().map(|value| [*value]).collect();
        let inputs: Vec<Slice<'_>> =
            values.iter().map(|values| Slice { values, weight: 1.0, snapshot: None }).collect();
        let mut out = [9.0];
        rule.fold(&inputs, &[0.0], &mut vec![vec![0.0]; rule.slots()], &mut out);
        out[0]
    }

    /// Five updates near 1 and two that lie as far as they like: the mean goes with the liars, these do not. With as many
    /// liars as honest ones nothing holds.
    #[test]
    fn a_few_liars_move_little() {
        let all = |lie: f32, liars: usize| {
            let honest = [0.9, 0.95, 1.0, 1.05, 1.1];
            honest.into_iter().chain(vec![lie; liars]).collect::<Vec<f32>>()
        };
        for text in [
            json!("median"),
            json!("trimmed_mean(0.3)"),
            json!("krum(2)"),
            json!({"name": "krum", "liars": 2, "chosen": 3}),
            json!({"name": "geometric_median", "iterations": 60}),
            json!({"name": "centred_clipping", "radius": 0.5, "iterations": 20}),
            json!("bulyan"),
            json!("three_sigma"),
        ] {
            let rule = rule(text.clone());
            for lie in [1e4, -1e4, 1e6] {
                let found = folded(rule.as_ref(), &all(lie, 2));
                assert!((found - 1.0).abs() < 0.4, "{text}, lie {lie}: {found}");
            }
            assert!((folded(rule.as_ref(), &[1.0; 7]) - 1.0).abs() < 1e-3, "{text}: who agree are believed");
        }
        assert!(folded(rule(json!("mean")).as_ref(), &all(1e4, 2)) > 100.0);
        assert!(folded(rule(json!("median")).as_ref(), &all(1e4, 6)) > 100.0);
    }

    #[test]
    fn silence_does_not_count() {
        let inputs = [(1.0, 1.0), (3.0, 1.0), (5.0, 0.0)].map(|(value, weight)| ([value], weight));
        let inputs =
            inputs.each_ref().map(|(values, weight)| Slice { values, weight: *weight, snapshot: None });
        let mut out = [9.0];
        rule(json!("median")).fold(&inputs, &[0.0], &mut [], &mut out);
        assert_eq!(out, [2.0]);
        rule(json!("median")).fold(&inputs[2..], &[0.0], &mut [], &mut out);
        assert_eq!(out, [0.0]);
    }

    /// Lengths that end inside of a block, a row of the sort and the lanes of a sum.
    #[test]
    fn long_updates_agree_with_plain_loops() {
        let mut stream = hcddl_domain::Stream::new(1, "long updates", 0, 0);
        let len = 2 * 4096 + 77;
        let values: Vec<Vec<f32>> =
            (0..5).map(|_| (0..len).map(|_| stream.normal() as f32).collect()).collect();
        let slice = |i: usize| Slice { values: &values[i], weight: 1.0 + i as f32, snapshot: None };
        let inputs: Vec<Slice<'_>> = (0..5).map(slice).collect();
        let weighed = |i: usize, at: usize| inputs[i].weight * values[i][at];
        let mut medians = vec![0.0; len];
        by_value(&inputs, &mut medians, |sorted| sorted.median());
        for (at, median) in medians.iter().enumerate() {
            assert_eq!((0..5).filter(|i| weighed(*i, at) < *median).count(), 2, "value {at}");
        }
        let check = |found: f64, apart: &dyn Fn(usize) -> f32| {
            let expected: f64 = (0..len).map(|at| f64::from(apart(at)).powi(2)).sum();
            assert!((found - expected).abs() <= 1e-12 * expected, "{found}, expected {expected}");
        };
        for (i, row) in squared_distances(&counted(&inputs)).into_iter().enumerate() {
            check(squared_norm(&inputs[i]), &|at| weighed(i, at));
            check(squared_distance(&inputs[i], &medians), &|at| weighed(i, at) - medians[at]);
            (0..5).for_each(|j| check(row[j], &|at| weighed(i, at) - weighed(j, at)));
            let sum = |isa: &Isa| squares_apart(*isa, [0.3, 0.7], &values[i], &medians).to_bits();
            assert!(Isa::available().iter().all(|isa| sum(isa) == sum(&Isa::Portable)));
        }
    }
}
