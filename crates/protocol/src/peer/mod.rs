//! Decentralised and collective training: one file per algorithm, one row of [`table`] each. A peer is a node
//! that trains on its shard and mixes with its neighbours; there is no server.

mod ad_psgd;
mod adasum;
mod choco;
mod collective;
#[cfg(test)]
mod collective_tests;
#[doc(hidden)]
pub mod custom;
mod d2;
mod d_psgd;
mod dinno;
mod dsgd;
mod dsgt;
mod exchange;
mod extra;
mod formula;
mod gossip;
mod local;
mod matcha;
mod next;
mod prox_pda;
mod push_sum;
mod ring_all_reduce;
mod robust;
mod rounds;
#[cfg(test)]
mod tests;
mod tree_all_reduce;
mod two_level_all_reduce;

use crate::node::Node;
use crate::node::peer::{Memory, PeerState};
use hcddl_domain::{
    Build, Choice, Detail, Head, Kind, Message, NodeId, OptionError, Params, Pluggable, Row, Span, Table,
    Version,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// How long a peer that was started again waits for a neighbour's model before it begins with the first one.
const PATIENCE: Span = Span::from_millis(60_000);
/// The same for one that remembers a model itself: all that were stopped together are there by then.
const RECOLLECTION: Span = Span::from_millis(2_000);

/// A decentralised algorithm: builds its nodes.
pub trait PeerAlgorithm: Send + Sync {
    /// A new peer, or one that continues from a saved state.
    fn node(&self, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node>;
    /// Whether all peers have the same model at the end of a round; tests hold it to that.
    fn agrees(&self) -> bool {
        false
    }
    /// Whether a peer that was started again can take part.
    fn takes_back(&self) -> bool {
        true
    }
    /// Whether the mean of all models moves as the mean of all gradients says; tests hold it to that.
    fn averages(&self) -> bool {
        true
    }
    /// Steps that a peer makes by the scenario's `training.optimizer` between two exchanges; `None`: it hands out
    /// gradients, and `training.local` says of how many batches.
    fn own_steps(&self) -> Option<u64> {
        None
    }
    /// Whether it adds terms to the loss of each local step.
    fn changes_steps(&self) -> bool {
        false
    }
    /// Whether it can exchange the gradients of some layers while those of others are computed (`training.overlap`).
    fn overlaps(&self) -> bool {
        false
    }
    /// What it does with the gradients of a peer's batches.
    fn training(&self) -> Training {
        Training::Gradients
    }
    /// Whether `peers.mixing` says how much neighbours count.
    fn mixes(&self) -> bool {
        true
    }
    /// Whether what peers exchange can be coded (`peers.compression`).
    fn codes(&self) -> bool {
        false
    }
    /// Whether what it codes are differences, of which a codec may leave parts out.
    fn codes_differences(&self) -> bool {
        false
    }
    /// Of an algorithm that draws in each round which links are used: how, for this graph.
    fn drawn(&self, peers: usize, links: &[(u32, u32)]) -> Option<Drawn> {
        let _ = (peers, links);
        None
    }
    /// Checks the graph before a run: for example that it is a ring.
    ///
    /// # Errors
    /// What is wrong with it and which topology would do.
    fn check(&self, neighbours: &[Vec<NodeId>]) -> Result<(), String> {
        let _ = neighbours;
        Ok(())
    }
}

/// What an algorithm does with the gradients of a peer's batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Training {
    /// Its formula is about plain gradients.
    Gradients,
    /// Peers make steps of the configured local optimiser.
    Steps,
    /// Steps where a local optimiser is configured, else plain gradients.
    Either,
}

/// Which links are used in a round, by lot.
#[derive(Clone, Debug, PartialEq)]
pub struct Drawn {
    /// For each link its group, whose links are used together, and the group's chance.
    pub links: Vec<(u32, f64)>,
    /// The mixing weight of a link that is used.
    pub weight: f64,
}

/// Makes an algorithm from its options; optimisers can be named in them.
pub type BuildPeer = Build<Arc<dyn PeerAlgorithm>>;

impl Pluggable for dyn PeerAlgorithm {
    type Build = BuildPeer;
    const KIND: &'static str = "peer algorithm";
    const LIST: &'static str = "peers";
}

/// All peer algorithms.
#[must_use]
pub fn table() -> Table<BuildPeer> {
    Table::new::<dyn PeerAlgorithm>(vec![
        ring_all_reduce::ROW,
        tree_all_reduce::ROW,
        two_level_all_reduce::ROW,
        adasum::ROW,
        d_psgd::ROW,
        dsgd::ROW,
        dsgt::ROW,
        dinno::ROW,
        extra::ROW,
        d2::ROW,
        next::ROW,
        prox_pda::ROW,
        choco::ROW,
        push_sum::ROW,
        matcha::ROW,
        robust::ROW,
        gossip::ROW,
        ad_psgd::ROW,
        local::ROW,
    ])
}

type PeerRow = Row<BuildPeer>;

/// A peer's neighbours from one round on, where the graph changes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Mixing {
    /// The first round.
    pub from_round: u64,
    /// Ascending, with their mixing weights.
    pub neighbours: Vec<(NodeId, f64)>,
}

/// What a peer is told once.
#[derive(Clone, Debug)]
pub struct PeerSetup {
    /// All whom it ever mixes with, in the order of the topology (a ring: previous, next), with their mixing weights. Who
    /// mixes in a round asks [`PeerSetup::neighbours_at`].
    pub neighbours: Vec<(NodeId, f64)>,
    /// Of a graph that changes: the neighbours from when on, the first from round 0; else empty.
    pub phases: Arc<[Mixing]>,
    /// For each neighbour the group of its link and the group's chance, where links are drawn ([`Drawn`]); else empty.
    pub drawn: Vec<(u32, f64)>,
    /// What its neighbours are called.
    pub names: BTreeMap<NodeId, String>,
    /// Its position among the peers, along the ring where they form one.
    pub position: usize,
    /// Number of peers.
    pub peers: usize,
    /// The model that all start from.
    pub init: Params,
    /// Gradient steps (batches behind one gradient) in a round.
    pub steps: u64,
    /// Where the parameters of each slice of the network lie, if gradients are computed slice by slice; else empty.
    pub slices: Vec<std::ops::Range<usize>>,
    /// Whether its steps are those of the configured local optimiser, and not plain gradients ([`Training`]).
    pub local_steps: bool,
    /// Codec of what it exchanges: index into the plan's codecs.
    pub codec: Option<u16>,
    /// Rounds after which it stops.
    pub rounds: Option<u64>,
    /// Whether it was started again: it takes the model of the first neighbour it hears, unless its own is nearly as new.
    pub restarted: bool,
    /// What it then remembers.
    pub memory: Option<Box<Memory>>,
}

impl PeerSetup {
    /// The state of a peer that begins. One that was started again waits for a neighbour's model, unless it has made all its
    /// rounds, or has nobody to take one from.
    fn first(&self) -> PeerState {
        let mut state = PeerState::new(&self.init, &self.neighbours, self.restarted);
        let is_over = |memory: &Memory| self.rounds.is_some_and(|rounds| memory.round >= rounds);
        match self.memory.clone() {
            Some(memory) if !self.restarted || is_over(&memory) => {
                state.idle = is_over(&memory);
                (state.model, state.round, state.opt, state.cursor) =
                    (memory.model, memory.round, memory.opt, memory.cursor);
            }
            memory => state.memory = memory,
        }
        state
    }

    /// Its neighbours in a round with their mixing weights. Both ends of a link know of it, so nobody waits for a peer
    /// that is no neighbour then.
    #[must_use]
    pub fn neighbours_at(&self, round: u64) -> &[(NodeId, f64)] {
        match self.phases.partition_point(|phase| phase.from_round <= round) {
            0 => &self.neighbours,
            now => &self.phases[now - 1].neighbours,
        }
    }

    /// The first round from this one on in which a neighbour is one.
    fn meets(&self, neighbour: NodeId, from: u64) -> u64 {
        let now = self.phases.partition_point(|phase| phase.from_round <= from).max(1) - 1;
        let linked = |phase: &&Mixing| phase.neighbours.iter().any(|(id, _)| *id == neighbour);
        match self.phases.get(now..).unwrap_or(&[]) {
            [] => from,
            phases => phases.iter().find(linked).map_or(u64::MAX, |phase| phase.from_round.max(from)),
        }
    }

    /// What a neighbour is called.
    pub(crate) fn name(&self, neighbour: NodeId) -> &str {
        self.names.get(&neighbour).map_or("an unknown node", String::as_str)
    }
}

/// The detail of a tensor that peers exchange in several steps of a round.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Piece {
    /// The step.
    step: u64,
    /// Which chunk of the whole it is.
    chunk: u32,
}

impl From<Piece> for Detail {
    fn from(Piece { step, chunk }: Piece) -> Self {
        Self { long: step, short: chunk }
    }
}

impl From<Detail> for Piece {
    fn from(Detail { long, short }: Detail) -> Self {
        Self { step: long, chunk: short }
    }
}

/// A message of a peer: a tensor of a round.
fn piece(kind: Kind, name: &'static str, round: u64, piece: Piece, tensor: Params) -> Message {
    let head = Head { version: Version(round), loss: f32::NAN, detail: piece.into(), ..Head::default() };
    Message::with(kind, head, name, hcddl_domain::Data::Dense(tensor))
}

/// A step size, constant or with DSGD's decay: alpha becomes alpha (1 - decay alpha) before each round.
#[derive(Clone, Copy, Debug)]
struct StepSize {
    lr: f64,
    decay: f64,
}

impl StepSize {
    fn new(lr: f32, decay: f64) -> Result<Self, OptionError> {
        check_lr(lr)?;
        let lr = f64::from(lr);
        let is_small = decay >= 0.0 && decay * lr < 1.0;
        OptionError::check(is_small, "decay", decay, "0 or more, and below 1 / step size")?;
        Ok(Self { lr, decay })
    }

    /// Of this round, after that of the last one, which the peer has kept as its number.
    fn at(&self, round: &formula::Round<'_>) -> f64 {
        let next = |alpha: f64| alpha * (1.0 - self.decay * alpha);
        match round.number() {
            _ if self.decay == 0.0 => self.lr,
            0.0 => (0..=round.index()).fold(self.lr, |alpha, _| next(alpha)),
            last => next(last),
        }
    }
}

/// The options of an algorithm with a constant step size and nothing else.
#[derive(Clone, Copy, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct ConstantStep {
    /// Step size alpha.
    lr: f32,
}

impl Default for ConstantStep {
    fn default() -> Self {
        Self { lr: 0.1 }
    }
}

impl ConstantStep {
    /// The step size that was chosen.
    fn of(choice: &Choice) -> Result<f32, OptionError> {
        let Self { lr } = choice.options()?;
        check_lr(lr).map(|()| lr)
    }
}

fn check_lr(lr: f32) -> Result<(), OptionError> {
    if lr > 0.0 && lr.is_finite() {
        return Ok(());
    }
    Err(OptionError::new("lr", format!("expected a learning rate, found {lr}"), "above 0"))
}
