//! All-reduce over a ring: reduce-scatter, then all-gather, in n parts: 2(n - 1) steps and 2(n - 1)/n of the vector's bytes
//! for each node (Patarasuk and Yuan, Bandwidth Optimal All-reduce Algorithms for Clusters of Workstations, JPDC 2009).
//! Each part is added up in ring order, starting at its own peer: that order is part of the result.

use super::PeerRow;
use super::collective::Options;
use super::exchange::{Exchange, Step, Take};
use hcddl_domain::{NodeId, options};

pub(super) const ROW: PeerRow = PeerRow {
    name: "ring_all_reduce",
    summary: "synchronous SGD that averages gradients with ring all-reduce",
    example: "{name: ring_all_reduce, optimizer: null, every: null, broadcast: false}",
    positional: &[],
    options: options::<Options>,
    build: |choice, tables| choice.options::<Options>()?.summing(tables, Ring),
};

pub(super) struct Ring;

impl Exchange for Ring {
    fn parts(&self, peers: usize) -> usize {
        peers
    }

    fn steps(&self, peers: usize) -> u64 {
        2 * (peers as u64 - 1)
    }

    /// In step s peer i sends part i - s to the next one and receives part i - s - 1 from the one before.
    fn step(&self, me: usize, peers: usize, step: u64) -> Step {
        let part = |back: usize| {
            let part = (me + 2 * peers - back) % peers;
            part..part + 1
        };
        let back = step as usize % peers;
        let take = if step < peers as u64 - 1 { Take::Combine } else { Take::Replace };
        Step {
            send: Some(((me + 1) % peers, part(back))),
            receive: Some(((me + peers - 1) % peers, part(back + 1), take)),
        }
    }

    fn around(&self) -> bool {
        true
    }

    fn check(&self, neighbours: &[Vec<NodeId>]) -> Result<(), String> {
        if neighbours.len() >= 2 && neighbours.iter().all(|n| n.len() == 2 || neighbours.len() == 2) {
            return Ok(());
        }
        Err("ring all-reduce needs a ring of at least 2 peers: use `topology: {name: ring, peers: N}`"
            .to_owned())
    }
}
