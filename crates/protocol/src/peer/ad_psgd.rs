//! AD-PSGD: whenever a peer has a gradient it takes the mean with one neighbour, drawn by lot, and steps from there,
//!
//! x_i, x_j <- (x_i + x_j)/2 at once;  x_i <- x_i - eta g, with g taken at the model of before the mean
//!
//! (Lian et al., Asynchronous Decentralized Parallel Stochastic Gradient Descent, arXiv 1710.06952). The paper needs a
//! bipartite graph against deadlocks; here who is asked says no when it waits itself, so that any graph will do.

use super::gossip::{Gossip, Way};
use super::{PeerAlgorithm, PeerRow, StepSize};
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: PeerRow = PeerRow {
    name: "ad_psgd",
    summary: "asynchronous: after each gradient, a peer averages with one neighbour and then takes its step (AD-PSGD)",
    example: "{name: ad_psgd, lr: 0.1}",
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
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
    let Options { lr } = choice.options()?;
    StepSize::new(lr.unwrap_or(0.1), 0.0)?;
    Ok(Arc::new(Gossip { lr, way: Way::PushPull, every: None }))
}
