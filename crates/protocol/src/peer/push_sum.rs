//! Stochastic gradient push: peers that need not hear whom they tell. Each holds a numerator u and a weight w, and shares
//! both out in equal parts among itself and those it tells; its model is z = u/w,
//!
//! u_i <- u_i - eta g_i(z_i);  (u_i, w_i) <- sum_j (u_j, w_j)/(1 + d_j);  z_i = u_i/w_i
//!
//! so that no matrix has to be doubly stochastic (Assran et al., Stochastic Gradient Push, arXiv 1811.10792; Kempe, Dobra
//! and Gehrke, 2003). All weights add up to the number of peers. `to: one` tells one peer a round, 1, 2, 4, .. places on.

use super::formula::{Formula, Links, Lot, MODEL, Round, Step};
use super::rounds;
use super::{PeerAlgorithm, PeerRow, PeerSetup, StepSize};
use crate::node::Node;
use crate::node::peer::PeerState;
use hcddl_domain::{Choice, NodeId, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: PeerRow = PeerRow {
    name: "push_sum",
    summary: "stochastic gradient push: peers send weighted models, which also works over directed links",
    example: "{name: push_sum, lr: 0.1, to: all}",
    positional: &["lr"],
    options: options::<Options>,
    build,
};

#[derive(Clone, Copy, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Learning rate (eta).
    lr: f32,
    /// The neighbours that a peer sends to in each round.
    to: To,
}

impl Default for Options {
    fn default() -> Self {
        Self { lr: 0.1, to: To::All }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
enum To {
    /// All its neighbours.
    All,
    /// In round k, the peer 2^k positions ahead, cyclically. Needs the topology `exponential` or `complete`.
    One,
}

#[derive(Clone, Copy)]
struct PushSum {
    eta: f32,
    to: To,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
    let Options { lr, to } = choice.options()?;
    StepSize::new(lr, 0.0)?;
    Ok(Arc::new(PushSum { eta: lr, to }))
}

/// How many places on the peer is that is told in a round: 1, 2, 4, .. below the number of peers.
fn hop(round: u64, peers: usize) -> usize {
    let hops = u64::from((peers.max(2) - 1).ilog2()) + 1;
    1 << (round % hops)
}

impl PeerAlgorithm for PushSum {
    fn mixes(&self) -> bool {
        false
    }

    fn node(&self, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node> {
        rounds::peer(Arc::new(*self), setup, state)
    }

    fn check(&self, neighbours: &[Vec<NodeId>]) -> Result<(), String> {
        let n = neighbours.len();
        let is_linked = |i: usize, round| neighbours[i].contains(&NodeId(((i + hop(round, n)) % n) as u32));
        if self.to == To::All
            || (0..n).all(|i| (0..u64::from(n.ilog2()) + 1).all(|round| is_linked(i, round)))
        {
            return Ok(());
        }
        Err("`to: one` needs links to the peers 1, 2, 4, ... positions ahead: use `topology: {name: \
         exponential, peers: N}` or `complete`"
            .to_owned())
    }

    /// Their mean by weight does.
    fn averages(&self) -> bool {
        false
    }
}

/// The numerator u.
const U: usize = 0;
/// What each who is told gets of it.
const SHARE: usize = 1;

impl Formula for PushSum {
    fn next(&self, done: u64, at: &Round<'_>) -> Step {
        let u = at.part(U).unwrap_or_else(|| at.model());
        let w = if at.number() == 0.0 { 1.0 } else { at.number() };
        let parts = || 1 + self.links(at.setup, at.lot, at.index()).told.len();
        // What nobody takes stays here: weight that gets lost makes the steps on z longer and longer. Who is lost, or in
        // another round, does not take it; between neighbours who tell each other that is who was not heard.
        let kept = || match self.to {
            To::All => parts() - at.heard().count(),
            To::One => parts() - at.told(),
        };
        let weight = || at.said_number() * kept() as f64 + at.heard().map(|heard| heard.number).sum::<f64>();
        match done {
            0 => Step::Train(at.gradient(at.model())),
            1 => Step::Sum(U, vec![(u, 1.0), (at.trained(), -self.eta)]),
            2 => Step::Sum(SHARE, vec![(u, 1.0 / parts() as f32)]),
            3 => Step::Exchange { tensors: vec![at.made(SHARE)], number: w / parts() as f64, train: None },
            4 => {
                let mut terms = vec![(at.made(SHARE), kept() as f32)];
                terms.extend(at.each(0, 1.0));
                Step::Sum(U, terms)
            }
            5 => Step::Sum(MODEL, vec![(u, (1.0 / weight()) as f32)]),
            _ => Step::End(weight()),
        }
    }

    fn names(&self) -> &'static [&'static str] {
        &["share"]
    }

    fn draws(&self) -> bool {
        self.to == To::One
    }

    /// Who has told a share has not kept it: it would be lost with its weight.
    fn counts_late(&self) -> bool {
        self.to == To::One
    }

    fn links(&self, setup: &PeerSetup, lot: Lot, round: u64) -> Links {
        let neighbours = setup.neighbours_at(round);
        if self.to == To::All {
            return Links {
                told: neighbours.iter().map(|(neighbour, _)| *neighbour).collect(),
                heard: neighbours.to_vec(),
            };
        }
        let (me, n, hop) = (lot.me.index(), setup.peers, hop(round, setup.peers));
        let linked = |place: usize| {
            neighbours.iter().copied().filter(move |(id, _)| id.index() == place % n).collect::<Vec<_>>()
        };
        let told = linked(me + hop).into_iter().map(|(neighbour, _)| neighbour).collect();
        Links { told, heard: linked(me + n - hop) }
    }
}
