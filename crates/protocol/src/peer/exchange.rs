//! Who sends which part of a vector to whom in an all-reduce: what its algorithms differ in.

use hcddl_domain::NodeId;
use std::ops::Range;

/// Who sends what to whom, step by step. A vector is cut into parts; ranges are of these. Peers count from 0 in their own
/// order, along the ring where an exchange goes around one. Pure functions of their arguments, so that nobody keeps a plan.
pub(super) trait Exchange: Send + Sync {
    /// Parts of a vector.
    fn parts(&self, peers: usize) -> usize;
    /// Steps of an exchange; every peer counts them alike.
    fn steps(&self, peers: usize) -> u64;
    /// What this peer does in a step; nothing in some of them.
    fn step(&self, me: usize, peers: usize, step: u64) -> Step;
    /// Whether it goes around a ring.
    fn around(&self) -> bool {
        false
    }
    /// Whether there is everybody whom this exchange needs.
    ///
    /// # Errors
    /// Which topology would do.
    fn check(&self, neighbours: &[Vec<NodeId>]) -> Result<(), String>;
}

/// What a peer does in one step of an exchange: it sends at once, and waits for what it shall receive.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Step {
    /// To whom, and which parts.
    pub send: Option<(usize, Range<usize>)>,
    /// From whom, which parts, and whether they are combined with one's own or take their place.
    pub receive: Option<(usize, Range<usize>, Take)>,
}

/// What becomes of parts that were received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Take {
    /// They are combined with one's own.
    Combine,
    /// They take the place of one's own.
    Replace,
}

/// Steps of a broadcast from peer 0: along the ring, or by a binomial tree, in which everybody who has it passes it on.
pub(super) fn broadcast_steps(around: bool, peers: usize) -> u64 {
    if around { peers as u64 - 1 } else { u64::from(peers.next_power_of_two().ilog2()) }
}

/// What a peer does in one of these, with so many parts.
pub(super) fn broadcast(around: bool, me: usize, peers: usize, step: u64, parts: usize) -> Step {
    let (all, take) = (0..parts, Take::Replace);
    if around {
        let step = step as usize;
        return Step {
            send: (me == step).then(|| (me + 1, all.clone())),
            receive: (me == step + 1).then(|| (me - 1, all, take)),
        };
    }
    // Distances from the largest to 1.
    let distance = peers.next_power_of_two() >> (step + 1);
    match me % (2 * distance) {
        0 if me + distance < peers => Step { send: Some((me + distance, all)), receive: None },
        from if from == distance => Step { send: None, receive: Some((me - distance, all, take)) },
        _ => Step::default(),
    }
}

/// Whether neighbours are there for every message of an exchange.
pub(super) fn has_all_links(exchange: &dyn Exchange, neighbours: &[Vec<NodeId>]) -> bool {
    let peers = neighbours.len();
    let linked = |me: usize, to: usize| neighbours[me].contains(&NodeId(to as u32));
    peers >= 2
        && (0..peers).all(|me| {
            let exchanged = (0..exchange.steps(peers)).map(|step| exchange.step(me, peers, step));
            let first = (0..broadcast_steps(false, peers)).map(|step| broadcast(false, me, peers, step, 1));
            exchanged.chain(first).filter_map(|step| step.send).all(|(to, _)| linked(me, to))
        })
}
