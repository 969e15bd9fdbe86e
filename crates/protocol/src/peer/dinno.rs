//! DiNNO: each peer minimises its own loss, tied to its neighbours by duals p and a penalty rho,
//!
//! p_i <- p_i + rho sum_j (x_i - x_j)
//! x_i <- about argmin f_i(x) + <x, p_i> + rho sum_j |x - (x_i + x_j)/2|^2,  by steps of the local optimiser
//!
//! where rho grows by `scaling` before each round (Yu, Vincent and Schwager, arXiv 2109.08665). The sum of all duals is 0.

use super::formula::{Formula, MODEL, Round, Step, Terms};
use super::rounds;
use super::{PeerAlgorithm, PeerRow, PeerSetup, Training};
use crate::node::Node;
use crate::node::peer::PeerState;
use hcddl_domain::work::LossTerms;
use hcddl_domain::{Choice, OptionError, Tables, math, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: PeerRow = PeerRow {
    name: "dinno",
    summary: "consensus ADMM: each peer optimises its loss plus dual and penalty terms (DiNNO)",
    example: "{name: dinno, rho: 0.5, scaling: 1}",
    positional: &["rho", "scaling"],
    options: options::<Options>,
    build,
};

#[derive(Clone, Copy, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Penalty rho.
    rho: f64,
    /// Factor on rho before each round, the first one included.
    scaling: f64,
}

impl Default for Options {
    fn default() -> Self {
        Self { rho: 0.5, scaling: 1.0 }
    }
}

#[derive(Clone, Copy)]
pub(super) struct Dinno {
    pub rho: f64,
    pub scaling: f64,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
    let Options { rho, scaling } = choice.options()?;
    for (key, value) in [("rho", rho), ("scaling", scaling)] {
        OptionError::check(value > 0.0 && value.is_finite(), key, value, "above 0")?;
    }
    Ok(Arc::new(Dinno { rho, scaling }))
}

impl PeerAlgorithm for Dinno {
    fn changes_steps(&self) -> bool {
        true
    }

    fn mixes(&self) -> bool {
        false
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

    /// By duals, which lead to the same place.
    fn averages(&self) -> bool {
        false
    }
}

/// The duals.
const P: usize = 0;
/// The mean of all (x_i + x_j)/2.
const CENTRE: usize = 1;

impl Formula for Dinno {
    fn next(&self, done: u64, at: &Round<'_>) -> Step {
        let (x, degree) = (at.model(), at.degree());
        let rho = (self.rho * math::pow(self.scaling, at.index() as f64 + 1.0)) as f32;
        match done {
            0 => Step::exchange(vec![x]),
            // Alone it has nobody to agree with.
            1 | 2 if degree == 0.0 => Step::skip(),
            1 => Step::Sum(P, duals(at, rho)),
            2 => {
                let mut centre = vec![(x, 0.5)];
                centre.extend(at.each(0, 0.5 / degree));
                Step::Sum(CENTRE, centre)
            }
            // The gradient of the penalties is 2 rho d (x - centre).
            3 => {
                let centre = if degree == 0.0 { None } else { at.part(CENTRE) };
                Step::Train(at.steps(Some(LossTerms {
                    linear: at.part(P),
                    pull: 2.0 * rho * degree,
                    centre,
                    anchor: None,
                })))
            }
            4 => Step::Keep(vec![(MODEL, at.trained())]),
            _ => Step::End(0.0),
        }
    }
}

/// p + rho sum_j (x - x_j).
pub(super) fn duals(at: &Round<'_>, rho: f32) -> Terms {
    let mut terms: Terms = at.part(P).map(|p| (p, 1.0)).into_iter().collect();
    terms.push((at.coded(0).unwrap_or_else(|| at.model()), rho * at.degree()));
    terms.extend(at.each(0, -rho));
    terms
}
