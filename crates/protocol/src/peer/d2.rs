//! D2: the variance between the peers' data falls out of the error of D-PSGD,
//!
//! x1 = W (x0 - alpha g(x0));  x(k+1) = W (2 x(k) - x(k-1) - alpha (g(x(k)) - g(x(k-1))))
//!
//! (Tang et al., D2: Decentralized Training over Decentralized Data, arXiv 1803.07068). It needs a W whose eigenvalues lie
//! above -1/3; peers mix with (I + W)/2, whose are not negative.

use super::formula::{Formula, MODEL, Round, Step};
use super::rounds;
use super::{ConstantStep, PeerAlgorithm, PeerRow, PeerSetup};
use crate::node::Node;
use crate::node::peer::PeerState;
use hcddl_domain::{Choice, OptionError, Tables, options};
use std::sync::Arc;

pub(super) const ROW: PeerRow = PeerRow {
    name: "d2",
    summary: "D-PSGD that uses the previous model and gradient to correct for non-IID data (D2)",
    example: "{name: d2, lr: 0.1}",
    positional: &["lr"],
    options: options::<ConstantStep>,
    build,
};

#[derive(Clone, Copy)]
struct D2 {
    alpha: f32,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
    Ok(Arc::new(D2 { alpha: ConstantStep::of(choice)? }))
}

impl PeerAlgorithm for D2 {
    fn node(&self, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node> {
        rounds::peer(Arc::new(*self), setup, state)
    }

    fn codes(&self) -> bool {
        true
    }
}

/// What is mixed.
const HALF: usize = 0;
/// The last model.
const LAST: usize = 1;
/// The last gradient.
const G: usize = 2;

impl Formula for D2 {
    fn next(&self, done: u64, at: &Round<'_>) -> Step {
        let x = at.model();
        match done {
            0 => Step::Train(at.gradient(x)),
            1 => {
                let mut terms = vec![(x, 1.0), (at.trained(), -self.alpha)];
                if let (Some(last), Some(g)) = (at.part(LAST), at.part(G)) {
                    terms[0].1 = 2.0;
                    terms.extend([(last, -1.0), (g, self.alpha)]);
                }
                Step::Sum(HALF, terms)
            }
            2 => Step::Keep(vec![(LAST, x), (G, at.trained())]),
            3 => Step::exchange(vec![at.made(HALF)]),
            4 => {
                let mut terms = at.mix(at.made(HALF), 0, 0.5);
                terms.push((at.made(HALF), 0.5));
                Step::Sum(MODEL, terms)
            }
            _ => Step::End(0.0),
        }
    }

    fn names(&self) -> &'static [&'static str] {
        &["half"]
    }
}
