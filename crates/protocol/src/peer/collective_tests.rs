//! Exchanges by themselves: everybody does each step at the same time, vectors are numbers.

use super::adasum::{Adasum, Pairs};
use super::exchange::{Exchange, Step, Take};
use super::ring_all_reduce::Ring;
use super::tree_all_reduce::Tree;
use super::two_level_all_reduce::TwoLevel;
use crate::policy::fold::{FoldRule, Slice};

/// Goes through an exchange of these vectors, one value for each part. Each peer's vector afterwards, and how many values
/// it has sent.
fn exchanged(exchange: &dyn Exchange, mut vectors: Vec<Vec<f64>>) -> Vec<(Vec<f64>, usize)> {
    let peers = vectors.len();
    let mut sent = vec![0; peers];
    for step in 0..exchange.steps(peers) {
        let before = vectors.clone();
        let steps: Vec<Step> = (0..peers).map(|me| exchange.step(me, peers, step)).collect();
        for (me, Step { send, receive }) in steps.iter().enumerate() {
            if let Some((to, parts)) = send {
                sent[me] += parts.len();
                let taken = steps[*to].receive.as_ref().map(|(from, parts, _)| (*from, parts.clone()));
                assert_eq!(
                    taken,
                    Some((me, parts.clone())),
                    "{peers} peers, step {step}: {me} sends to {to}"
                );
            }
            let Some((from, parts, take)) = receive else { continue };
            assert!(steps[*from].send.is_some(), "{peers} peers, step {step}: {me} waits for {from}");
            for part in parts.clone() {
                let theirs = before[*from][part];
                vectors[me][part] = if *take == Take::Combine { before[me][part] + theirs } else { theirs };
            }
        }
    }
    vectors.into_iter().zip(sent).collect()
}

fn exchanges() -> Vec<(&'static str, Box<dyn Exchange>)> {
    vec![
        ("ring", Box::new(Ring)),
        ("tree", Box::new(Tree)),
        ("clusters of 1", Box::new(TwoLevel { cluster: 1 })),
        ("clusters of 3", Box::new(TwoLevel { cluster: 3 })),
        ("clusters of 4", Box::new(TwoLevel { cluster: 4 })),
        ("one cluster", Box::new(TwoLevel { cluster: 100 })),
        ("pairs", Box::new(Pairs)),
    ]
}

/// Peer i brings 2^i, so that a sum tells who is in it, and how often.
#[test]
fn everybody_has_the_sum_of_all_in_every_part() {
    for (name, exchange) in exchanges() {
        for peers in 2..=17 {
            let parts = exchange.parts(peers);
            let vectors = (0..peers).map(|peer| vec![f64::from(1 << peer); parts]).collect();
            for (me, (vector, _)) in exchanged(exchange.as_ref(), vectors).into_iter().enumerate() {
                let all = f64::from((1 << peers) - 1);
                assert_eq!(vector, vec![all; parts], "{name}, {peers} peers, at {me}");
            }
        }
    }
}

/// 2(n - 1)/n of the vector for ring and tree, log2 n times all of it for pairs. Of two levels with g clusters, a head
/// sends 2(g - 1)/g to other heads; in its cluster of 4 all go to it and back by two peers.
#[test]
fn each_sends_as_much_as_the_formulas_say() {
    let sent = |exchange: &dyn Exchange, peers: usize| -> Vec<f64> {
        let parts = exchange.parts(peers);
        let all = exchanged(exchange, vec![vec![0.0; parts]; peers]);
        all.into_iter().map(|(_, values)| values as f64 / parts as f64).collect()
    };
    for peers in [2, 4, 8, 16] {
        let formula = 2.0 * (peers as f64 - 1.0) / peers as f64;
        assert_eq!(sent(&Ring, peers), vec![formula; peers]);
        assert_eq!(sent(&Tree, peers), vec![formula; peers]);
        assert_eq!(sent(&Pairs, peers), vec![f64::from(peers.ilog2()); peers]);
    }
    assert_eq!(sent(&Ring, 5), vec![1.6; 5]);
    // 4 of 5 halve and double; the first two are a pair.
    assert_eq!(sent(&Tree, 5), [1.0, 2.5, 1.5, 1.5, 1.5]);
    // Head: 2 x 1/2 to the other head, and the sum to two of its cluster.
    assert_eq!(sent(&TwoLevel { cluster: 4 }, 8), [3.0, 1.0, 2.0, 1.0, 3.0, 1.0, 2.0, 1.0]);
}

/// Four peers with (1, 0, 0, 0), (0, 2, 0, 0) and so on: peer 0 gets the first half of peer 2's (0, 0), then the second
/// part... after two steps it has the sum of part 0, which is 1, and after four (1, 2, 3, 4).
#[test]
fn a_tree_by_hand() {
    let halves = |step| Tree.step(0, 4, step);
    assert_eq!(halves(0), Step { send: Some((2, 2..4)), receive: Some((2, 0..2, Take::Combine)) });
    assert_eq!(halves(1), Step { send: Some((1, 1..2)), receive: Some((1, 0..1, Take::Combine)) });
    assert_eq!(halves(2), Step { send: Some((1, 0..1)), receive: Some((1, 1..2, Take::Replace)) });
    assert_eq!(halves(3), Step { send: Some((2, 0..2)), receive: Some((2, 2..4, Take::Replace)) });
    let vectors =
        (0..4).map(|peer| (0..4).map(|part| if part == peer { f64::from(peer + 1) } else { 0.0 }).collect());
    for (vector, _) in exchanged(&Tree, vectors.collect()) {
        assert_eq!(vector, [1.0, 2.0, 3.0, 4.0]);
    }
}

/// a = (2, 0), b = (1, 1): <a, b> = 2, |a|^2 = 4, |b|^2 = 2, so (1 - 1/4) a + (1 - 1/2) b = (1.5, 0) + (0.5, 0.5). The same
/// vector twice is itself, orthogonal ones are added, nothing changes nothing.
#[test]
fn adasum_by_hand() {
    let adasum = |a: [f32; 2], b: [f32; 2]| {
        let slice = |values| Slice { values, weight: 1.0, snapshot: None };
        let mut out = [0.0; 2];
        Adasum.fold(&[slice(&a), slice(&b)], &[0.0; 2], &mut [], &mut out);
        out
    };
    assert_eq!(adasum([2.0, 0.0], [1.0, 1.0]), [2.0, 0.5]);
    assert_eq!(adasum([1.0, 1.0], [2.0, 0.0]), [2.0, 0.5]);
    assert_eq!(adasum([3.0, 4.0], [3.0, 4.0]), [3.0, 4.0]);
    assert_eq!(adasum([3.0, 0.0], [0.0, 4.0]), [3.0, 4.0]);
    assert_eq!(adasum([3.0, 4.0], [0.0, 0.0]), [3.0, 4.0]);
    // Of two tensors each is combined by itself: the first ones are the same, the second ones orthogonal.
    let rule = crate::policy::fold::fitted(std::sync::Arc::new(Adasum), &[1, 2].into());
    let (a, b, mut out) = ([2.0, 3.0, 0.0], [2.0, 0.0, 4.0], [0.0; 3]);
    let slice = |values| Slice { values, weight: 1.0, snapshot: None };
    rule.fold(&[slice(&a), slice(&b)], &[0.0; 3], &mut [], &mut out);
    assert_eq!(out, [2.0, 3.0, 4.0]);
}
