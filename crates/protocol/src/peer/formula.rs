//! What the file of a synchronous algorithm says: its steps in a round ([`Formula`]), by what it sees then ([`Round`]). The
//! machine that goes through them is `rounds`.

use super::PeerSetup;
use crate::node::peer::{Heard, PeerState};
use crate::node::work::{Train, UpdateKind};
use crate::policy::fold::FoldRule;
use hcddl_domain::work::LossTerms;
use hcddl_domain::{NodeId, Params, Seeds};
use std::sync::Arc;

/// An algorithm of rounds.
pub(super) trait Formula: Send + Sync {
    /// What comes next in a round in which so many steps are done. It may be asked more than once, and answers alike.
    fn next(&self, done: u64, at: &Round<'_>) -> Step;
    /// What it exchanges: a name for each tensor. `model` in front is the peer's model of that round, from which one that
    /// was started again can go on.
    fn names(&self) -> &'static [&'static str] {
        &["model"]
    }
    /// Whom a peer sends to in a round, and whom it hears with which weight.
    fn links(&self, setup: &PeerSetup, _: Lot, round: u64) -> Links {
        let heard = setup.neighbours_at(round).to_vec();
        Links { told: heard.iter().map(|(neighbour, _)| *neighbour).collect(), heard }
    }
    /// Whether who is linked is drawn in each round, by [`Formula::links`].
    fn draws(&self) -> bool {
        false
    }
    /// Whether what a neighbour said in rounds that are over still counts.
    fn counts_late(&self) -> bool {
        false
    }
    /// Whether peers mix one after the other: those before a peer (by number) tell it what they have mixed, by
    /// [`Step::Tell`].
    fn in_place(&self) -> bool {
        false
    }
    /// At the end of a round in which a neighbour was met: puts the peer's vectors right for it.
    fn met(&self, _: &mut Vec<Params>) {}
}

/// What names the draws of a round.
#[derive(Clone, Copy, Debug)]
pub(super) struct Lot {
    /// The peer.
    pub me: NodeId,
    /// The run's.
    pub seeds: Seeds,
}

/// The neighbours of a round.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Links {
    /// Who is told something.
    pub told: Vec<NodeId>,
    /// Who is heard, with the weight of what it says.
    pub heard: Vec<(NodeId, f64)>,
}

/// A linear combination.
pub(super) type Terms = Vec<(Params, f32)>;

/// The vector that is the peer's model.
pub(super) const MODEL: usize = usize::MAX;

/// One step of a round.
pub(super) enum Step {
    /// Tells the neighbours these tensors and a number, and waits for what they say; trains meanwhile.
    Exchange { tensors: Vec<Params>, number: f64, train: Option<Train> },
    /// Tells the neighbours after this peer these tensors, where peers mix in place.
    Tell(Vec<Params>),
    /// Trains: [`Round::trained`] is the result.
    Train(Train),
    /// Makes a linear combination one of the peer's vectors, or its [`MODEL`].
    Sum(usize, Terms),
    /// Makes what a rule makes of these models and the peer's own its [`MODEL`].
    Fold(Arc<dyn FoldRule>, Vec<Params>),
    /// Makes these tensors vectors of the peer.
    Keep(Vec<(usize, Params)>),
    /// The round is over; the peer's number for the next one.
    End(f64),
}

impl Step {
    /// An exchange of tensors.
    pub fn exchange(tensors: Vec<Params>) -> Self {
        Step::Exchange { tensors, number: 0.0, train: None }
    }

    /// Nothing to do.
    pub fn skip() -> Self {
        Step::Keep(Vec::new())
    }
}

/// What a formula sees.
pub(super) struct Round<'a> {
    pub state: &'a PeerState,
    pub setup: &'a PeerSetup,
    pub lot: Lot,
}

impl Round<'_> {
    /// Which one it is, from 0.
    pub fn index(&self) -> u64 {
        self.state.round
    }

    /// What [`Step::End`] said last; 0 before.
    pub fn number(&self) -> f64 {
        self.state.number
    }

    /// The number that this peer told in this round.
    pub fn said_number(&self) -> f64 {
        self.state.said_number
    }

    /// How many neighbours were told something in this round.
    pub fn told(&self) -> usize {
        self.state.told as usize
    }

    /// Whether a neighbour is lost.
    pub fn is_lost(&self, neighbour: NodeId) -> bool {
        self.state.lost.contains(&neighbour)
    }

    /// The peer's model.
    pub fn model(&self) -> Params {
        self.state.model.clone()
    }

    /// One of the peer's vectors, if it was made.
    pub fn part(&self, at: usize) -> Option<Params> {
        self.state.parts.get(at).filter(|part| !part.is_empty()).cloned()
    }

    /// One of the peer's vectors, which an earlier step has made.
    pub fn made(&self, at: usize) -> Params {
        self.part(at).expect("an earlier step made it")
    }

    /// What the last training of this round returned.
    pub fn trained(&self) -> Params {
        self.state.gradient.clone().expect("an earlier step trained")
    }

    /// What neighbours said in this round, in their order.
    pub fn heard(&self) -> impl Iterator<Item = &Heard> {
        self.state.heard.iter().filter(|heard| !heard.own)
    }

    /// Tensor `k` of everybody who was heard, each with this factor.
    pub fn each(&self, k: usize, factor: f32) -> Terms {
        self.heard().map(|heard| (heard.tensor(k), factor)).collect()
    }

    /// Number of neighbours that were heard.
    pub fn degree(&self) -> f32 {
        self.heard().count() as f32
    }

    /// `factor` times sum_j W_ij t_j, where `own` is this peer's tensor `k`. The weight of whom it did not hear falls to
    /// itself, so that the row still sums to 1. Where tensors are coded it is t_i + sum_j W_ij (Q(t_j) - Q(t_i)), which
    /// keeps the mean whatever the codec leaves out.
    pub fn mix(&self, own: Params, k: usize, factor: f64) -> Terms {
        let mut rest = 1.0;
        let mut terms = Vec::with_capacity(self.state.heard.len() + 1);
        for heard in self.heard() {
            rest -= heard.weight;
            terms.push((heard.tensor(k), (heard.weight * factor) as f32));
        }
        match self.state.heard.iter().find(|heard| heard.own) {
            Some(coded) => {
                terms.insert(0, (own, factor as f32));
                terms.push((coded.tensor(k), ((rest - 1.0) * factor) as f32));
            }
            None => terms.insert(0, (own, (rest * factor) as f32)),
        }
        terms
    }

    /// What this peer's own tensor `k` became for the others.
    pub fn coded(&self, k: usize) -> Option<Params> {
        self.state.heard.iter().find(|heard| heard.own).map(|heard| heard.tensor(k))
    }

    /// The mean gradient of the next batches at this model.
    pub fn gradient(&self, model: Params) -> Train {
        // A learner may keep state of its own with the optimiser's.
        Train { model, output: UpdateKind::Gradient, ..self.steps(None) }
    }

    /// Steps of the configured local optimiser from the peer's model, with terms added to the loss.
    pub fn steps(&self, terms: Option<LossTerms>) -> Train {
        let opt = (self.state.opt.step > 0).then(|| self.state.opt.clone());
        let train = Train::new(self.model(), self.setup.steps, UpdateKind::Model);
        Train { cursor: self.state.cursor, opt, terms: terms.map(Box::new), ..train }
    }
}
