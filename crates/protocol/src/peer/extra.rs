//! EXTRA: x(k+1) = W x(k) - alpha g(x(k)) plus the sum of all earlier corrections,
//!
//! x1 = W x0 - alpha g(x0);  x(k+2) = (I + W) x(k+1) - (I + W)/2 x(k) - alpha (g(x(k+1)) - g(x(k)))
//!
//! which reaches the exact optimum with a constant step (Shi, Ling, Wu and Yin, EXTRA, arXiv 1404.6264).

use super::formula::{Formula, MODEL, Round, Step};
use super::rounds;
use super::{ConstantStep, PeerAlgorithm, PeerRow, PeerSetup};
use crate::node::Node;
use crate::node::peer::PeerState;
use hcddl_domain::{Choice, OptionError, Tables, options};
use std::sync::Arc;

pub(super) const ROW: PeerRow = PeerRow {
    name: "extra",
    summary: "decentralised gradient descent with a correction that makes a constant step exact",
    example: "{name: extra, lr: 0.1}",
    positional: &["lr"],
    options: options::<ConstantStep>,
    build,
};

#[derive(Clone, Copy)]
struct Extra {
    alpha: f32,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
    Ok(Arc::new(Extra { alpha: ConstantStep::of(choice)? }))
}

impl PeerAlgorithm for Extra {
    fn node(&self, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node> {
        rounds::peer(Arc::new(*self), setup, state)
    }

    fn codes(&self) -> bool {
        true
    }
}

/// W x of this round.
const MIXED: usize = 0;
/// (I + W)/2 x of the last round.
const LAST: usize = 1;
/// The last gradient.
const G: usize = 2;
/// (I + W)/2 x of this round.
const NOW: usize = 3;

impl Formula for Extra {
    fn next(&self, done: u64, at: &Round<'_>) -> Step {
        let x = at.model();
        match done {
            0 => Step::Exchange { tensors: vec![x.clone()], number: 0.0, train: Some(at.gradient(x)) },
            1 => Step::Sum(MIXED, at.mix(x, 0, 1.0)),
            2 => Step::Sum(NOW, vec![(x, 0.5), (at.made(MIXED), 0.5)]),
            3 => {
                let mut terms = vec![(at.made(MIXED), 1.0), (at.trained(), -self.alpha)];
                if let (Some(last), Some(g)) = (at.part(LAST), at.part(G)) {
                    terms.extend([(x, 1.0), (last, -1.0), (g, self.alpha)]);
                }
                Step::Sum(MODEL, terms)
            }
            4 => Step::Keep(vec![(LAST, at.made(NOW)), (G, at.trained())]),
            _ => Step::End(0.0),
        }
    }
}
