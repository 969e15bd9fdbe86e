//! D-PSGD: x_i+ = sum_j W_ij x_j - eta g_i(x_i) with the neighbours' models of the same round (Jacobi) and
//! doubly stochastic W (Lian et al., Can Decentralized Algorithms Outperform Centralized Algorithms?,
//! arXiv 1705.09056). The exchange and the gradient overlap. With a local optimiser the change that its steps make takes
//! the place of -eta g_i.

use super::formula::{Formula, MODEL, Round, Step};
use super::rounds;
use super::{PeerAlgorithm, PeerRow, PeerSetup, StepSize, Training};
use crate::node::Node;
use crate::node::peer::PeerState;
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: PeerRow = PeerRow {
    name: "d_psgd",
    summary: "each peer mixes its neighbours' models (Jacobi) and takes a gradient step",
    example: "{name: d_psgd, lr: 0.1}",
    positional: &["lr"],
    options: options::<Options>,
    build,
};

#[derive(Clone, Copy, Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Learning rate. Default: 0.1, unless `training` sets an optimizer, schedule or proximal term, which then determine the
    /// step.
    lr: Option<f32>,
    /// Factor mu of a decaying step size: eta becomes eta (1 - mu eta) before each round.
    decay: f64,
}

#[derive(Clone, Copy)]
pub(super) struct Dpsgd {
    pub steps: StepSize,
    /// Whether the step size was written.
    pub is_fixed: bool,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
    let Options { lr, decay } = choice.options()?;
    let is_fixed = lr.is_some() || decay != 0.0;
    Ok(Arc::new(Dpsgd { steps: StepSize::new(lr.unwrap_or(0.1), decay)?, is_fixed }))
}

impl PeerAlgorithm for Dpsgd {
    fn node(&self, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node> {
        rounds::peer(Arc::new(*self), setup, state)
    }

    fn training(&self) -> Training {
        if self.is_fixed { Training::Gradients } else { Training::Either }
    }

    fn codes(&self) -> bool {
        true
    }
}

impl Formula for Dpsgd {
    fn next(&self, done: u64, at: &Round<'_>) -> Step {
        let x = at.model();
        match (done, at.setup.local_steps) {
            (0, local) => {
                let train = if local { at.steps(None) } else { at.gradient(x.clone()) };
                Step::Exchange { tensors: vec![x], number: 0.0, train: Some(train) }
            }
            (1, false) => {
                let mut terms = at.mix(x, 0, 1.0);
                terms.push((at.trained(), -self.steps.at(at) as f32));
                Step::Sum(MODEL, terms)
            }
            (1, true) => {
                let mut terms = at.mix(x.clone(), 0, 1.0);
                terms.extend([(at.trained(), 1.0), (x, -1.0)]);
                Step::Sum(MODEL, terms)
            }
            _ => Step::End(self.steps.at(at)),
        }
    }
}
