//! Prox-PDA: the proximal primal-dual algorithm over the edges of the graph, A the incidence matrix and B = |A|,
//!
//! x+ = argmin f(x) + <mu, A x> + beta/2 |A x|^2 + beta/2 |x - x_k|^2_B'B;  mu+ = mu + beta A x+
//!
//! (Hong, Hajinezhad and Zhao, Prox-PDA, ICML 2017). A'A + B'B is twice the degrees, so each peer solves alone, with
//! p = A' mu of its own edges: f_i(x) + <x, p_i> + beta sum_j |x - (x_i + x_j)/2|^2. `steps` does so by the local
//! optimiser, which is DiNNO with a constant rho; by default f is linearised (the paper's Prox-GPDA), and the minimum is
//!
//! x_i+ = (x_i + mean_j x_j)/2 - (g_i(x_i) + p_i)/(2 beta d_i)

use super::dinno::{Dinno, duals};
use super::formula::{Formula, MODEL, Round, Step};
use super::rounds;
use super::{PeerAlgorithm, PeerRow, PeerSetup, Training};
use crate::node::Node;
use crate::node::peer::PeerState;
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: PeerRow = PeerRow {
    name: "prox_pda",
    summary: "proximal primal-dual algorithm over the edges; one gradient a round, or steps of the local optimiser",
    example: "{name: prox_pda, beta: 5, primal: gradient}",
    positional: &["beta"],
    options: options::<Options>,
    build,
};

#[derive(Clone, Copy, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Penalty beta: a gradient moves a peer of d neighbours by 1/(2 beta d).
    beta: f64,
    /// How each peer solves its primal problem.
    primal: Primal,
}

impl Default for Options {
    fn default() -> Self {
        Self { beta: 5.0, primal: Primal::Gradient }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Primal {
    /// Exactly, for the loss linearised with one gradient.
    Gradient,
    /// Approximately, with steps of the local optimiser.
    Steps,
}

#[derive(Clone, Copy)]
struct ProxPda {
    beta: f32,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
    let Options { beta, primal } = choice.options()?;
    OptionError::check(beta > 0.0 && beta.is_finite(), "beta", beta, "above 0")?;
    Ok(match primal {
        Primal::Gradient => Arc::new(ProxPda { beta: beta as f32 }),
        Primal::Steps => Arc::new(Dinno { rho: beta, scaling: 1.0 }),
    })
}

impl PeerAlgorithm for ProxPda {
    fn mixes(&self) -> bool {
        false
    }

    fn node(&self, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node> {
        rounds::peer(Arc::new(*self), setup, state)
    }

    fn training(&self) -> Training {
        Training::Gradients
    }

    fn codes(&self) -> bool {
        true
    }

    /// By duals, which lead to the same place.
    fn averages(&self) -> bool {
        false
    }
}

/// The duals of its edges.
const P: usize = 0;

impl Formula for ProxPda {
    fn next(&self, done: u64, at: &Round<'_>) -> Step {
        let (x, degree) = (at.model(), at.degree());
        match done {
            0 => Step::Exchange { tensors: vec![x.clone()], number: 0.0, train: Some(at.gradient(x)) },
            1 => Step::Sum(P, duals(at, self.beta)),
            2 => {
                let step = -0.5 / (self.beta * degree.max(1.0));
                let own = if degree == 0.0 { 1.0 } else { 0.5 };
                let mut terms = vec![(x, own), (at.trained(), step), (at.made(P), step)];
                terms.extend(at.each(0, 0.5 / degree.max(1.0)));
                Step::Sum(MODEL, terms)
            }
            _ => Step::End(0.0),
        }
    }
}
