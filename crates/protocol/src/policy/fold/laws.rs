//! Symmetries of folds: who sends an update does not matter, nor the unit of its values, nor where zero is.

use super::{FoldRule, Slice, table};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Params, Pick, Stream};

/// As many as Bulyan needs for three liars. With fewer its last choices are between two nearest neighbours of equal scores,
/// and the first one is taken.
const UPDATES: usize = 15;
const VALUES: usize = 70;

/// Rules whose result moves with the updates, whatever their scale.
const EQUIVARIANT: [&str; 8] = [
    "mean",
    "median",
    "trimmed_mean(0.2)",
    "krum(3)",
    "krum(3, 5)",
    "bulyan(3)",
    "geometric_median(20)",
    "three_sigma",
];
/// Its radius is a length and its first centre is zero.
const CLIPPING: &str = "centred_clipping(2)";
/// It compares angles, which a shift changes.
const ANGLES: &str = "fools_gold";

/// Honest updates, and three that lie together far from them.
fn updates(seed: u64) -> Vec<Vec<f32>> {
    let mut stream = Stream::new(seed, "laws of folds", 0, 0);
    let mut update = |mean: f32| (0..VALUES).map(|_| mean + stream.normal() as f32).collect();
    (0..UPDATES).map(|i| update(if i % 5 == 0 { 6.0 } else { 0.0 })).collect()
}

fn folded(name: &str, updates: &[Vec<f32>]) -> Vec<f32> {
    let rule = Pick::<dyn FoldRule>::text(name).build(&table()).unwrap();
    let weights = rule.weights(&vec![FoldInput::new(Params::absent(VALUES), 1.0, 1); updates.len()]);
    let inputs: Vec<_> = updates
        .iter()
        .zip(weights)
        .map(|(values, weight)| Slice { values, weight, snapshot: None })
        .collect();
    let mut out = vec![0.0; VALUES];
    rule.fold(&inputs, &[0.0; VALUES], &mut vec![vec![0.0; VALUES]; rule.slots()], &mut out);
    out
}

fn are_close(a: &[f32], b: &[f32]) -> bool {
    a.iter().zip(b).all(|(a, b)| (a - b).abs() < 1e-3)
}

/// Whether to change the value at each place of all updates changes the result in the same way.
fn commutes(name: &str, seed: u64, change: impl Fn(usize, f32) -> f32) -> bool {
    let changed =
        |values: &Vec<f32>| values.iter().enumerate().map(|(at, x)| change(at, *x)).collect::<Vec<_>>();
    let updates = updates(seed);
    are_close(
        &folded(name, &updates.iter().map(changed).collect::<Vec<_>>()),
        &changed(&folded(name, &updates)),
    )
}

#[test]
fn the_order_of_updates_does_not_matter() {
    for (name, seed) in cases() {
        let updates = updates(seed);
        let permuted: Vec<_> = (0..UPDATES).map(|i| updates[(7 * i + 1) % UPDATES].clone()).collect();
        assert!(are_close(&folded(name, &permuted), &folded(name, &updates)), "{name}, seed {seed}");
    }
}

#[test]
fn scaled_updates_give_a_scaled_result() {
    for (name, seed) in cases() {
        assert_eq!(commutes(name, seed, |_, x| -3.0 * x), name != CLIPPING, "{name}, seed {seed}");
    }
}

#[test]
fn shifted_updates_give_a_shifted_result() {
    for (name, seed) in cases() {
        let shifts = commutes(name, seed, |at, x| x + (at % 7) as f32 - 8.0);
        assert_eq!(shifts, EQUIVARIANT.contains(&name), "{name}, seed {seed}");
    }
}

fn cases() -> impl Iterator<Item = (&'static str, u64)> {
    EQUIVARIANT.into_iter().chain([CLIPPING, ANGLES]).flat_map(|name| (0..5).map(move |seed| (name, seed)))
}
