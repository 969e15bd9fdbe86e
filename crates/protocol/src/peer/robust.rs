//! Peers among which some lie: x_i+ = A(x_i, x_j of all neighbours) - eta g_i(x_i), where A is a fold that withstands liars.
//!
//! With the trimmed mean, the median or Krum it is BRIDGE (Fang, Yang, Bajwa: BRIDGE: Byzantine-resilient Decentralized Gradient
//! Descent, arXiv 1908.08098). With updates that are shortened it is the mixing of ClippedGossip, with equal weights (He, Karimireddy,
//! Jaggi: Byzantine-Robust Decentralized Learning via ClippedGossip, arXiv 2202.01545).
//!
//! A neighbour is judged by how its model differs from this peer's own, whose difference is 0. The mixing weights of the graph have no
//! part in it.

use super::formula::{Formula, MODEL, Round, Step};
use super::{PeerAlgorithm, PeerRow, PeerSetup, StepSize, Training, rounds};
use crate::node::Node;
use crate::node::peer::PeerState;
use crate::policy::fold::FoldRule;
use hcddl_domain::work::{Train, UpdateKind};
use hcddl_domain::{Choice, NodeId, OptionError, Pick, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: PeerRow = PeerRow {
    name: "robust",
    summary: "each peer combines its neighbours' models with a Byzantine-robust aggregator (BRIDGE, ClippedGossip)",
    example: "{name: robust, fold: median, lr: 0.1}",
    positional: &["fold", "lr"],
    options: options::<Options>,
    build,
};

#[derive(Clone, Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// A stateless aggregator for the models: a choice (`hcddl list aggregators`). `{name: dp_fedavg, clip: 1,
    /// noise_multiplier: 0}` clips differences to norm 1. Default: trimmed_mean.
    fold: Option<Pick<dyn FoldRule>>,
    /// Learning rate. Default: 0.1, unless `training` sets an optimizer, schedule or proximal term, which then determine the
    /// step.
    lr: Option<f32>,
    /// Factor mu of a decaying step size: eta becomes eta (1 - mu eta) before each round.
    decay: f64,
}

#[derive(Clone)]
struct Robust {
    fold: Arc<dyn FoldRule>,
    steps: StepSize,
    is_fixed: bool,
}

fn build(choice: &Choice, tables: &dyn Tables) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
    let Options { fold, lr, decay } = choice.options()?;
    let fold = fold.unwrap_or_else(|| Pick::text("trimmed_mean"));
    let fold = fold.build(tables).map_err(|error| error.below("fold"))?;
    let allowed = "median, trimmed_mean, krum, geometric_median, bulyan, mean, ..";
    let without_memory = fold.slots() == 0 && !fold.needs_snapshots() && !fold.knows_children();
    OptionError::check(without_memory, "fold", fold.name(), allowed)?;
    let is_fixed = lr.is_some() || decay != 0.0;
    Ok(Arc::new(Robust { fold, steps: StepSize::new(lr.unwrap_or(0.1), decay)?, is_fixed }))
}

impl PeerAlgorithm for Robust {
    fn mixes(&self) -> bool {
        false
    }

    fn node(&self, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node> {
        rounds::peer(Arc::new(self.clone()), setup, state)
    }

    fn training(&self) -> Training {
        if self.is_fixed { Training::Gradients } else { Training::Either }
    }

    fn check(&self, neighbours: &[Vec<NodeId>]) -> Result<(), String> {
        let (least, fewest) = (self.fold.least(), neighbours.iter().map(Vec::len).min().unwrap_or(0));
        if fewest + 1 >= least {
            return Ok(());
        }
        Err(format!(
            "`{}` needs {least} models, and a peer with {fewest} neighbours has {}: use a graph with more \
             links, or tolerate fewer Byzantine peers",
            self.fold.name(),
            fewest + 1
        ))
    }

    /// Who stands apart is left out, honest or not.
    fn averages(&self) -> bool {
        false
    }
}

impl Formula for Robust {
    fn next(&self, done: u64, at: &Round<'_>) -> Step {
        let x = at.model();
        match done {
            0 => {
                let train = match at.setup.local_steps {
                    true => Train { output: UpdateKind::Delta, ..at.steps(None) },
                    false => at.gradient(x.clone()),
                };
                Step::Exchange { tensors: vec![x], number: 0.0, train: Some(train) }
            }
            1 => Step::Fold(Arc::clone(&self.fold), at.heard().map(|heard| heard.tensor(0)).collect()),
            2 => {
                let factor = if at.setup.local_steps { 1.0 } else { -self.steps.at(at) as f32 };
                Step::Sum(MODEL, vec![(x, 1.0), (at.trained(), factor)])
            }
            _ => Step::End(self.steps.at(at)),
        }
    }
}
