//! Synchronous peer algorithms from outside this crate. They state the arithmetic of a round; waiting for neighbours,
//! failures and checkpoints work as for the built-in ones.

use super::formula::{Formula, MODEL, Round, Step};
use super::{PeerAlgorithm, PeerSetup, Training, rounds};
use crate::node::Node;
use crate::node::peer::PeerState;
use hcddl_domain::{NodeId, Params};
use std::sync::Arc;

/// The first is not `model`, which a restarted neighbour would adopt.
const NAMES: [&str; 4] = ["first", "second", "third", "fourth"];
/// The most vectors that a peer can send in a round.
pub const VECTORS_MAX: usize = NAMES.len();
/// Where the rule's state is stored among a peer's vectors.
const STATE: usize = VECTORS_MAX;

/// A peer that has trained in this round.
pub struct Peer {
    /// Its number.
    pub id: NodeId,
    /// The round, from 0.
    pub round: u64,
    /// Its model before training.
    pub model: Params,
    /// The gradient at that model, or the model after local steps.
    pub trained: Params,
    /// What the rule has stored here, of any length.
    pub state: Option<Params>,
}

/// The arithmetic of a round. All vectors are as long as the model.
pub trait Rule: Send + Sync {
    /// The vectors for all neighbours.
    fn send(&self, peer: &mut Peer) -> Vec<Params>;
    /// The next model, from the mixing weights and vectors of the peer itself and of each neighbour that it heard.
    fn mix(&self, peer: &mut Peer, received: &[(NodeId, f64, Vec<Params>)]) -> Params;
}

/// The algorithm of a rule.
#[derive(Clone)]
pub struct Custom {
    /// Its arithmetic.
    pub rule: Arc<dyn Rule>,
    /// How many vectors it sends: 1 to [`VECTORS_MAX`].
    pub vectors: usize,
    /// Whether peers compute gradients or take local steps.
    pub training: Training,
}

impl PeerAlgorithm for Custom {
    fn node(&self, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node> {
        rounds::peer(Arc::new(self.clone()), setup, state)
    }

    fn training(&self) -> Training {
        self.training
    }

    fn averages(&self) -> bool {
        false
    }
}

impl Custom {
    /// Stores the vectors that a call of the rule returns, and its state. A timing-only run has nothing to compute.
    fn keep(&self, at: &Round<'_>, call: impl FnOnce(&mut Peer) -> Vec<Params>) -> Step {
        let (model, trained, state) = (at.model(), at.trained(), at.part(STATE));
        let mut peer = Peer { id: at.lot.me, round: at.index(), model, trained, state };
        let vectors =
            if peer.model.values().is_some() { call(&mut peer) } else { vec![at.model(); self.vectors] };
        let state = peer.state.unwrap_or_else(|| Params::absent(0));
        Step::Keep(vectors.into_iter().enumerate().chain([(STATE, state)]).collect())
    }

    fn sent(&self, at: &Round<'_>) -> Vec<Params> {
        (0..self.vectors).map(|k| at.made(k)).collect()
    }

    fn received(&self, at: &Round<'_>) -> Vec<(NodeId, f64, Vec<Params>)> {
        let mut all = vec![(at.lot.me, 1.0, self.sent(at))];
        for heard in at.heard() {
            all[0].1 -= heard.weight;
            all.push((heard.node, heard.weight, (0..self.vectors).map(|k| heard.tensor(k)).collect()));
        }
        all
    }
}

impl Formula for Custom {
    fn next(&self, done: u64, at: &Round<'_>) -> Step {
        match done {
            0 if at.setup.local_steps => Step::Train(at.steps(None)),
            0 => Step::Train(at.gradient(at.model())),
            1 => self.keep(at, |peer| self.rule.send(peer)),
            2 => Step::exchange(self.sent(at)),
            3 => self.keep(at, |peer| vec![self.rule.mix(peer, &self.received(at))]),
            4 => {
                // The terms of weight 0 charge the time of one pass over each received vector.
                let mut terms = vec![(at.made(0), 0.0); 1 + self.vectors * at.heard().count()];
                terms[0].1 = 1.0;
                Step::Sum(MODEL, terms)
            }
            _ => Step::End(0.0),
        }
    }

    fn names(&self) -> &'static [&'static str] {
        &NAMES[..self.vectors]
    }
}
