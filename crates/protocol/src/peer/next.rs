//! NEXT: successive convex approximation with gradient tracking. Each peer minimises its own loss, in which y_i - g_i
//! stands for what the others' losses add, then goes a part of the way and mixes:
//!
//! x~_i = about argmin f_i(x) + <y_i - g_i, x> + tau/2 |x - x_i|^2,  by steps of the local optimiser
//! z_i = x_i + alpha (x~_i - x_i);  x_i+ = sum_j W_ij z_j;  y_i+ = sum_j W_ij y_j + g_i(x_i+) - g_i(x_i)
//!
//! with alpha <- alpha (1 - mu alpha) (Di Lorenzo and Scutari, NEXT, arXiv 1602.00591; here for the mean of the losses,
//! not their sum).

use super::formula::{Formula, MODEL, Round, Step};
use super::rounds;
use super::{PeerAlgorithm, PeerRow, PeerSetup, StepSize, Training};
use crate::node::Node;
use crate::node::peer::PeerState;
use hcddl_domain::work::LossTerms;
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: PeerRow = PeerRow {
    name: "next",
    summary: "each peer trains on its loss plus a tracked estimate of the others' gradients, then mixes",
    example: "{name: next, alpha: 1, decay: 0, tau: 0.1}",
    positional: &["alpha"],
    options: options::<Options>,
    build,
};

#[derive(Clone, Copy, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Step size towards the peer's local minimiser, up to 1.
    alpha: f32,
    /// Step size decay mu: alpha becomes alpha (1 - mu alpha) before each round.
    decay: f64,
    /// Factor tau of the proximal term.
    tau: f32,
}

impl Default for Options {
    fn default() -> Self {
        Self { alpha: 1.0, decay: 0.0, tau: 0.1 }
    }
}

#[derive(Clone, Copy)]
struct Next {
    steps: StepSize,
    tau: f32,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
    let Options { alpha, decay, tau } = choice.options()?;
    OptionError::check(alpha > 0.0 && alpha <= 1.0, "alpha", alpha, "above 0, at most 1")?;
    OptionError::check(tau >= 0.0 && tau.is_finite(), "tau", tau, "0 or more")?;
    Ok(Arc::new(Next { steps: StepSize::new(alpha, decay)?, tau }))
}

impl PeerAlgorithm for Next {
    fn changes_steps(&self) -> bool {
        true
    }

    fn node(&self, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node> {
        rounds::peer(Arc::new(*self), setup, state)
    }

    fn training(&self) -> Training {
        Training::Steps
    }

    fn codes(&self) -> bool {
        true
    }

    /// By the gradients of the round before.
    fn averages(&self) -> bool {
        false
    }
}

/// The estimate of the mean gradient.
const Y: usize = 0;
/// The last gradient.
const G: usize = 1;
/// What the others' losses add to the gradient.
const OTHERS: usize = 2;
/// What is mixed.
const Z: usize = 3;

impl Formula for Next {
    fn next(&self, done: u64, at: &Round<'_>) -> Step {
        let (x, alpha) = (at.model(), self.steps.at(at));
        match done {
            0 if at.part(Y).is_none() => Step::Train(at.gradient(x)),
            1 if at.part(Y).is_none() => Step::Keep(vec![(Y, at.trained()), (G, at.trained())]),
            0 | 1 => Step::skip(),
            2 => Step::Sum(OTHERS, vec![(at.made(Y), 1.0), (at.made(G), -1.0)]),
            3 => {
                let terms =
                    LossTerms { linear: at.part(OTHERS), pull: self.tau, centre: Some(x), anchor: None };
                Step::Train(at.steps(Some(terms)))
            }
            4 => Step::Sum(Z, vec![(x, 1.0 - alpha as f32), (at.trained(), alpha as f32)]),
            5 => Step::exchange(vec![at.made(Z), at.made(Y)]),
            6 => Step::Sum(MODEL, at.mix(at.made(Z), 0, 1.0)),
            7 => Step::Train(at.gradient(x)),
            8 => {
                let mut y = at.mix(at.made(Y), 1, 1.0);
                y.extend([(at.trained(), 1.0), (at.made(G), -1.0)]);
                Step::Sum(Y, y)
            }
            9 => Step::Keep(vec![(G, at.trained())]),
            _ => Step::End(alpha),
        }
    }

    fn names(&self) -> &'static [&'static str] {
        &["half", "tracker"]
    }
}
