//! CHOCO-SGD: peers exchange coded differences to public copies of their models, which everybody keeps alike, so that any
//! codec leads to consensus,
//!
//! x'_i = x_i - eta g_i(x_i);  q_i = Q(x'_i - c_i);  c_j += q_j everywhere;  x_i+ = x'_i + gamma sum_j W_ij (c_j - c_i)
//!
//! (Koloskova, Stich and Jaggi, Decentralized Stochastic Optimization and Gossip Algorithms with Compressed Communication,
//! arXiv 1902.00340). `peers.compression` is Q. The mean of all models moves by the mean gradient, whatever Q leaves out.

use super::formula::{Formula, MODEL, Round, Step, Terms};
use super::rounds;
use super::{PeerAlgorithm, PeerRow, PeerSetup, StepSize};
use crate::node::Node;
use crate::node::peer::PeerState;
use hcddl_domain::{Choice, OptionError, Params, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: PeerRow = PeerRow {
    name: "choco",
    summary: "peers exchange compressed differences to public copies of their models, with any codec",
    example: "{name: choco, lr: 0.1, gamma: 0.5}",
    positional: &["lr", "gamma"],
    options: options::<Options>,
    build,
};

#[derive(Clone, Copy, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Learning rate (eta).
    lr: f32,
    /// Consensus step size, up to 1. Stronger compression needs a smaller value.
    gamma: f64,
}

impl Default for Options {
    fn default() -> Self {
        Self { lr: 0.1, gamma: 0.5 }
    }
}

#[derive(Clone, Copy)]
struct Choco {
    eta: f32,
    gamma: f64,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
    let Options { lr, gamma } = choice.options()?;
    StepSize::new(lr, 0.0)?;
    OptionError::check(gamma > 0.0 && gamma <= 1.0, "gamma", gamma, "above 0, at most 1")?;
    Ok(Arc::new(Choco { eta: lr, gamma }))
}

impl PeerAlgorithm for Choco {
    fn node(&self, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node> {
        rounds::peer(Arc::new(*self), setup, state)
    }

    fn codes(&self) -> bool {
        true
    }

    fn codes_differences(&self) -> bool {
        true
    }
}

/// The model after its step: x'.
const STEPPED: usize = 0;
/// What is coded.
const DIFFERENCE: usize = 1;
/// The public copy of this peer's model; those of its neighbours follow, in their order.
const COPY: usize = 2;

impl Formula for Choco {
    fn next(&self, done: u64, at: &Round<'_>) -> Step {
        let neighbours = &at.setup.neighbours;
        let (own, copies) = (at.part(COPY), neighbours.len() as u64);
        match done {
            0 => Step::Train(at.gradient(at.model())),
            1 => Step::Sum(STEPPED, vec![(at.model(), 1.0), (at.trained(), -self.eta)]),
            2 => {
                let mut terms = vec![(at.made(STEPPED), 1.0)];
                terms.extend(own.map(|own| (own, -1.0)));
                Step::Sum(DIFFERENCE, terms)
            }
            // The number says whether it is the difference to nothing, with which a copy begins.
            3 => {
                let number = f64::from(u8::from(own.is_none()));
                Step::Exchange { tensors: vec![at.made(DIFFERENCE)], number, train: None }
            }
            4 => {
                let mut terms: Terms = own.map(|own| (own, 1.0)).into_iter().collect();
                terms.push((at.coded(0).unwrap_or_else(|| at.made(DIFFERENCE)), 1.0));
                Step::Sum(COPY, terms)
            }
            // One after the other the copies of the neighbours.
            _ if done < 5 + copies => {
                let k = (done - 5) as usize;
                let copy = COPY + 1 + k;
                let said: Vec<_> = at.heard().filter(|heard| heard.node == neighbours[k].0).collect();
                let first = said.iter().rposition(|heard| heard.number > 0.0);
                let mut terms: Terms = match (first, at.part(copy)) {
                    (None, Some(copy)) => vec![(copy, 1.0)],
                    // Of one whose copy began without this peer nothing is known until it begins anew.
                    (None, None) => return Step::skip(),
                    _ => Vec::new(),
                };
                terms.extend(said[first.unwrap_or(0)..].iter().map(|heard| (heard.tensor(0), 1.0)));
                if said.is_empty() { Step::skip() } else { Step::Sum(copy, terms) }
            }
            _ if done == 5 + copies => {
                let mut terms = vec![(at.made(STEPPED), 1.0)];
                let mut all = 0.0;
                for (neighbour, weight) in at.setup.neighbours_at(at.index()) {
                    let k = neighbours.iter().position(|(id, _)| id == neighbour);
                    let copy = k.and_then(|k| at.part(COPY + 1 + k)).filter(|_| !at.is_lost(*neighbour));
                    if let Some(copy) = copy {
                        terms.push((copy, (self.gamma * weight) as f32));
                        all += self.gamma * weight;
                    }
                }
                terms.push((at.made(COPY), -all as f32));
                Step::Sum(MODEL, terms)
            }
            _ => Step::End(0.0),
        }
    }

    fn names(&self) -> &'static [&'static str] {
        &["difference"]
    }

    fn counts_late(&self) -> bool {
        true
    }

    /// A neighbour that was met knows no copy of this peer: it begins anew for everybody.
    fn met(&self, parts: &mut Vec<Params>) {
        if let Some(own) = parts.get_mut(COPY) {
            *own = Params::absent(0);
        }
    }
}
