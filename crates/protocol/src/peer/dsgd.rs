//! DSGD with a decaying step: z_i = sum_j W_ij x_j, then x_i+ = z_i - alpha g_i(z_i), alpha <- alpha (1 - mu alpha), as
//! the comparisons of DiNNO have it (Yu, Vincent and Schwager, arXiv 2109.08665). With `first: step` each peer steps
//! before it mixes, x_i+ = sum_j W_ij (x_j - alpha g_j(x_j)), as FedML's decentralised online learning does.
//!
//! `order: gauss_seidel` mixes in place, peer after peer: of neighbours before it (by number) a peer takes what they have
//! mixed already, as a loop over one array of models does. That matrix is not doubly stochastic; it is there to be compared.

use super::formula::{Formula, MODEL, Round, Step};
use super::rounds;
use super::{PeerAlgorithm, PeerRow, PeerSetup, StepSize};
use crate::node::Node;
use crate::node::peer::PeerState;
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: PeerRow = PeerRow {
    name: "dsgd",
    summary: "each peer mixes its neighbours' models, then takes a gradient step there; the step size decays",
    example: "{name: dsgd, lr: 0.1, decay: 0, first: mix, order: jacobi}",
    positional: &["lr", "decay"],
    options: options::<Options>,
    build,
};

#[derive(Clone, Copy, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Step size alpha.
    lr: f32,
    /// Step size decay mu: alpha becomes alpha (1 - mu alpha) before each round.
    decay: f64,
    /// Whether peers mix or step first.
    first: First,
    /// Which neighbour models are mixed: those from the start of the round, or those that preceding peers have already mixed.
    order: Order,
}

impl Default for Options {
    fn default() -> Self {
        Self { lr: 0.1, decay: 0.0, first: First::Mix, order: Order::Jacobi }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
enum First {
    Mix,
    Step,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Order {
    Jacobi,
    GaussSeidel,
}

#[derive(Clone, Copy)]
struct Dsgd {
    steps: StepSize,
    first: First,
    order: Order,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
    let Options { lr, decay, first, order } = choice.options()?;
    if (first, order) == (First::Step, Order::GaussSeidel) {
        return Err(OptionError::new(
            "order",
            "`gauss_seidel` cannot be combined with `first: step`",
            "jacobi, or `first: mix`",
        ));
    }
    Ok(Arc::new(Dsgd { steps: StepSize::new(lr, decay)?, first, order }))
}

impl PeerAlgorithm for Dsgd {
    fn node(&self, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node> {
        rounds::peer(Arc::new(*self), setup, state)
    }

    /// In place, half of what is said in a round is said after the codec's turn.
    fn codes(&self) -> bool {
        self.order == Order::Jacobi
    }
}

/// The model after its step.
const STEPPED: usize = 0;

impl Formula for Dsgd {
    fn next(&self, done: u64, at: &Round<'_>) -> Step {
        let (x, alpha) = (at.model(), self.steps.at(at));
        let step = |x| vec![(x, 1.0), (at.trained(), -alpha as f32)];
        match (self.first, done) {
            (First::Mix, 0) => Step::exchange(vec![x]),
            (First::Mix, 1) => Step::Sum(MODEL, at.mix(x, 0, 1.0)),
            (First::Mix, 2) if self.order == Order::GaussSeidel => Step::Tell(vec![x]),
            (First::Mix, 2) => Step::skip(),
            (First::Mix, 3) => Step::Train(at.gradient(x)),
            (First::Mix, 4) => Step::Sum(MODEL, step(x)),
            (First::Step, 0) => Step::Train(at.gradient(x)),
            (First::Step, 1) => Step::Sum(STEPPED, step(x)),
            (First::Step, 2) => Step::exchange(vec![at.made(STEPPED)]),
            (First::Step, 3) => Step::Sum(MODEL, at.mix(at.made(STEPPED), 0, 1.0)),
            _ => Step::End(alpha),
        }
    }

    fn names(&self) -> &'static [&'static str] {
        if self.first == First::Mix { &["model"] } else { &["stepped"] }
    }

    fn in_place(&self) -> bool {
        self.order == Order::GaussSeidel
    }
}
