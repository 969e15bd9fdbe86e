//! DSGT, gradient tracking: y_i follows the mean gradient of all peers,
//!
//! x+ = W (x - alpha y);  y+ = W y + g(x+) - g(x);  y0 = g(x0)
//!
//! so that with a constant step peers whose data differ reach the common optimum (Pu and Nedic, Distributed stochastic
//! gradient tracking methods, arXiv 1805.11454). The mean of all y is the mean of all g, in every round.

use super::formula::{Formula, MODEL, Round, Step};
use super::rounds;
use super::{ConstantStep, PeerAlgorithm, PeerRow, PeerSetup};
use crate::node::Node;
use crate::node::peer::PeerState;
use hcddl_domain::{Choice, OptionError, Tables, options};
use std::sync::Arc;

pub(super) const ROW: PeerRow = PeerRow {
    name: "dsgt",
    summary: "gradient tracking: peers exchange models and estimates of the mean gradient",
    example: "{name: dsgt, lr: 0.1}",
    positional: &["lr"],
    options: options::<ConstantStep>,
    build,
};

#[derive(Clone, Copy)]
struct Dsgt {
    alpha: f64,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
    Ok(Arc::new(Dsgt { alpha: ConstantStep::of(choice)?.into() }))
}

impl PeerAlgorithm for Dsgt {
    fn node(&self, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node> {
        rounds::peer(Arc::new(*self), setup, state)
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

impl Formula for Dsgt {
    fn next(&self, done: u64, at: &Round<'_>) -> Step {
        let x = at.model();
        match done {
            // Before its first round: y0 = g(x0).
            0 if at.part(Y).is_none() => Step::Train(at.gradient(x)),
            1 if at.part(Y).is_none() => Step::Keep(vec![(Y, at.trained()), (G, at.trained())]),
            0 | 1 => Step::skip(),
            2 => Step::exchange(vec![x, at.made(Y)]),
            3 => Step::Sum(MODEL, [at.mix(x, 0, 1.0), at.mix(at.made(Y), 1, -self.alpha)].concat()),
            4 => Step::Train(at.gradient(x)),
            5 => {
                let mut y = at.mix(at.made(Y), 1, 1.0);
                y.extend([(at.trained(), 1.0), (at.made(G), -1.0)]);
                Step::Sum(Y, y)
            }
            6 => Step::Keep(vec![(G, at.trained())]),
            _ => Step::End(0.0),
        }
    }

    fn names(&self) -> &'static [&'static str] {
        &["model", "tracker"]
    }
}
