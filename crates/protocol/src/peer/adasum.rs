//! Adasum: two gradients become (1 - <a, b> / 2|a|^2) a + (1 - <a, b> / 2|b|^2) b: their sum where they are orthogonal,
//! their mean where they are the same, so that no learning rate has to grow with the number of peers (Maleki et al.,
//! Scaling Distributed Training with Adaptive Summation, arXiv 2006.02924). More than two are combined in pairs, then
//! pairs of pairs: neighbours first.
//!
//! Rule and order are those of Horovod's `op=Adasum`, tensor by tensor; with `every: 1` it combines the changes that each peer's
//! own optimiser makes, as its `DistributedAdasumOptimizer` does. One thing differs: Horovod halves what is exchanged
//! (2(n - 1)/n of the vector's bytes for each node and sums of products besides), while here pairs exchange all of it: log2 n
//! times its bytes.

use super::PeerRow;
use super::collective::Options;
use super::exchange::{Exchange, Step, Take, has_all_links};
use super::tree_all_reduce::Core;
use crate::policy::fold::{FoldRule, Slice, linear};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{NodeId, options};
use std::sync::Arc;

pub(super) const ROW: PeerRow = PeerRow {
    name: "adasum",
    summary: "all-reduce that combines gradients pairwise and discounts their common direction (Adasum)",
    example: "{name: adasum, optimizer: null, every: null, broadcast: false}",
    positional: &[],
    options: options::<Options>,
    build: |choice, tables| choice.options::<Options>()?.algorithm(tables, Pairs, Arc::new(Adasum), false),
};

#[derive(Debug)]
pub(super) struct Adasum;

impl FoldRule for Adasum {
    fn name(&self) -> &'static str {
        "adasum"
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        vec![1.0; inputs.len()]
    }

    fn is_by_tensor(&self) -> bool {
        true
    }

    fn fold(&self, inputs: &[Slice<'_>], _: &[f32], _: &mut [Vec<f32>], out: &mut [f32]) {
        let [a, b] = inputs else { return linear(inputs, out) };
        let product = |x: &[f32], y: &[f32]| -> f64 {
            x.iter().zip(y).map(|(x, y)| f64::from(*x) * f64::from(*y)).sum()
        };
        let common = product(a.values, b.values);
        // A vector of zeros has nothing in common with any.
        let weight = |own: f64| if own > 0.0 { (1.0 - common / (2.0 * own)) as f32 } else { 1.0 };
        let weighted =
            [a, b].map(|slice| Slice { weight: weight(product(slice.values, slice.values)), ..*slice });
        linear(&weighted, out);
    }
}

/// Pairs exchange all that they have; both then hold the same.
pub(super) struct Pairs;

impl Exchange for Pairs {
    fn parts(&self, _: usize) -> usize {
        1
    }

    fn steps(&self, peers: usize) -> u64 {
        let core = Core::of(peers);
        core.levels() + if core.rest > 0 { 2 } else { 0 }
    }

    fn step(&self, me: usize, peers: usize, step: u64) -> Step {
        let core = Core::of(peers);
        let step = match (core.rest, step) {
            (0, step) => step,
            (_, 0) => return core.pair(me, 0..1, false),
            (_, step) if step > core.levels() => return core.pair(me, 0..1, true),
            (_, step) => step - 1,
        };
        let Some(number) = core.number(me) else { return Step::default() };
        let other = core.peer(number ^ (1 << step));
        Step { send: Some((other, 0..1)), receive: Some((other, 0..1, Take::Combine)) }
    }

    fn check(&self, neighbours: &[Vec<NodeId>]) -> Result<(), String> {
        if has_all_links(self, neighbours) {
            return Ok(());
        }
        Err("adasum needs links between peers whose numbers differ in one bit: use `topology: {name: complete, peers: N}`"
            .to_owned())
    }
}
