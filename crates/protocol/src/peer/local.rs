//! No exchange: each peer trains alone with its local optimiser. What a node reaches by itself is what decentralised
//! algorithms are compared with.

use super::formula::{Formula, Links, Lot, MODEL, Round, Step};
use super::rounds;
use super::{PeerAlgorithm, PeerRow, PeerSetup, Training};
use crate::node::Node;
use crate::node::peer::PeerState;
use hcddl_domain::{Choice, NoOptions, OptionError, Tables, options};
use std::sync::Arc;

pub(super) const ROW: PeerRow = PeerRow {
    name: "local",
    summary: "no exchange: each peer trains alone, the baseline",
    example: "{name: local}",
    positional: &[],
    options: options::<NoOptions>,
    build,
};

#[derive(Clone, Copy)]
struct Local;

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
    choice.options::<NoOptions>()?;
    Ok(Arc::new(Local))
}

impl PeerAlgorithm for Local {
    fn mixes(&self) -> bool {
        false
    }

    fn node(&self, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node> {
        // With nobody to take a model from it starts anew.
        rounds::peer(Arc::new(*self), PeerSetup { restarted: false, ..setup }, state)
    }

    fn training(&self) -> Training {
        Training::Steps
    }
}

impl Formula for Local {
    fn next(&self, done: u64, at: &Round<'_>) -> Step {
        match done {
            0 => Step::Train(at.steps(None)),
            1 => Step::Keep(vec![(MODEL, at.trained())]),
            _ => Step::End(0.0),
        }
    }

    fn links(&self, _: &PeerSetup, _: Lot, _: u64) -> Links {
        Links::default()
    }
}
