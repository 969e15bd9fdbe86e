//! All-reduce by recursive halving and doubling: in step k peers whose numbers differ in one bit exchange halves of what
//! they are still responsible for, and add; then they hand the sums on the other way round. 2 log2 n steps and
//! 2(n - 1)/n of the vector's bytes for each node, so it beats a ring where latencies count (Thakur, Rabenseifner and
//! Gropp, Optimization of Collective Communication Operations in MPICH, IJHPCA 2005).
//!
//! Where n is no power of 2, the first 2r peers (r = n less the power below it) pair up before, and the even one of each
//! pair gets the result afterwards: two steps and two whole vectors more for these.

use super::PeerRow;
use super::collective::Options;
use super::exchange::{Exchange, Step, Take, has_all_links};
use hcddl_domain::{NodeId, options};
use std::ops::Range;

pub(super) const ROW: PeerRow = PeerRow {
    name: "tree_all_reduce",
    summary: "all-reduce by recursive halving and doubling: the traffic of a ring in 2 log2 n steps",
    example: "{name: tree_all_reduce, optimizer: null, every: null, broadcast: false}",
    positional: &[],
    options: options::<Options>,
    build: |choice, tables| choice.options::<Options>()?.summing(tables, Tree),
};

pub(super) struct Tree;

/// The peers that halve and double among themselves: a power of 2.
#[derive(Clone, Copy, Debug)]
pub(super) struct Core {
    /// How many they are.
    pub size: usize,
    /// Peers besides: each is one of a pair.
    pub rest: usize,
}

impl Core {
    pub(super) fn of(peers: usize) -> Self {
        let size = 1 << peers.ilog2();
        Self { size, rest: peers - size }
    }

    /// Exchanges that halve the distance to 1.
    pub(super) fn levels(self) -> u64 {
        u64::from(self.size.ilog2())
    }

    /// The number of a peer among them; `None`: the odd one of its pair speaks for it.
    pub(super) fn number(self, peer: usize) -> Option<usize> {
        match peer.checked_sub(2 * self.rest) {
            Some(above) => Some(above + self.rest),
            None => (peer % 2 == 1).then_some(peer / 2),
        }
    }

    pub(super) fn peer(self, number: usize) -> usize {
        if number < self.rest { 2 * number + 1 } else { number + self.rest }
    }

    /// What a peer does before (or, with `back`, after) the others' exchange of `parts`.
    pub(super) fn pair(self, me: usize, parts: Range<usize>, back: bool) -> Step {
        let odd = me % 2 == 1;
        if me >= 2 * self.rest {
            Step::default()
        } else if odd == back {
            let other = if odd { me - 1 } else { me + 1 };
            Step { send: Some((other, parts)), receive: None }
        } else {
            let (other, take) = if odd { (me - 1, Take::Combine) } else { (me + 1, Take::Replace) };
            Step { send: None, receive: Some((other, parts, take)) }
        }
    }
}

/// The parts that a peer is responsible for after so many halvings.
fn own(number: usize, size: usize, halvings: u64) -> Range<usize> {
    let len = size >> halvings;
    let start = number / len * len;
    start..start + len
}

impl Exchange for Tree {
    fn parts(&self, peers: usize) -> usize {
        Core::of(peers).size
    }

    fn steps(&self, peers: usize) -> u64 {
        let core = Core::of(peers);
        2 * core.levels() + if core.rest > 0 { 2 } else { 0 }
    }

    fn step(&self, me: usize, peers: usize, step: u64) -> Step {
        let core = Core::of(peers);
        let (size, levels) = (core.size, core.levels());
        let step = match (core.rest, step) {
            (0, step) => step,
            (_, 0) => return core.pair(me, 0..size, false),
            (_, step) if step > 2 * levels => return core.pair(me, 0..size, true),
            (_, step) => step - 1,
        };
        let Some(number) = core.number(me) else { return Step::default() };
        if step < levels {
            // The half of mine that the other keeps, for the half that I keep.
            let other = number ^ (size >> (step + 1));
            let receive = (core.peer(other), own(number, size, step + 1), Take::Combine);
            return Step {
                send: Some((core.peer(other), own(other, size, step + 1))),
                receive: Some(receive),
            };
        }
        let halvings = 2 * levels - step;
        let other = number ^ (size >> halvings);
        Step {
            send: Some((core.peer(other), own(number, size, halvings))),
            receive: Some((core.peer(other), own(other, size, halvings), Take::Replace)),
        }
    }

    fn check(&self, neighbours: &[Vec<NodeId>]) -> Result<(), String> {
        if has_all_links(self, neighbours) {
            return Ok(());
        }
        Err("recursive halving and doubling needs links between peers whose numbers differ in one bit: use \
             `topology: {name: complete, peers: N}`"
            .to_owned())
    }
}
