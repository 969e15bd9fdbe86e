//! FedDyn: each child's loss gets a linear and a quadratic term such that, where all children agree, that is the minimum of
//! the whole (Acar et al., Federated Learning Based on Dynamic Regularization, arXiv 2111.04263, algorithm 1).
//!
//! At a child: minimise L_i(w) - <l_i, w> + alpha/2 |w - x|^2 from w = x, then l_i = l_i - alpha (w - x). At the server,
//! of m children of which P took part: h = h - alpha/m sum_P (w_i - x), x = mean_P w_i - h/alpha. The server keeps
//! -h/alpha, so that its part needs no alpha.

use super::fedavg::averaging;
use super::local::{Given, Leaves, Made, Round, Steps, Vectors};
use super::synchronous::SyncOptions;
use super::{Claims, Composition, Local, LocalMethod, PolicyRow, choice};
use hcddl_domain::work::LossTerms;
use hcddl_domain::{Choice, OptionError, Params, Row, Tables, both};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "feddyn",
        summary: "FedAvg with a dynamic regulariser on each client (FedDyn)",
        example: "{name: feddyn, alpha: 0.1, clients: null, fraction: null, backup: 0, wait_for: null, \
                  cancel: false}",
        positional: &["alpha"],
        options: both::<SyncOptions, Options>,
        build,
    },
    trials: &["feddyn", "feddyn(0)", "{name: feddyn, alpha: 0.01, clients: 2}"],
};

#[derive(Clone, Copy, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Strength of the regulariser; 0 for none, which is FedAvg. Small values such as 0.01 can diverge unless clients train
    /// for many steps per round.
    alpha: f64,
}

impl Default for Options {
    fn default() -> Self {
        Self { alpha: 0.1 }
    }
}

fn build(written: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let (sync, Options { alpha }) = SyncOptions::and(written)?;
    OptionError::check(alpha >= 0.0 && alpha.is_finite(), "alpha", alpha, "0 or more")?;
    let averaging = averaging(sync);
    if alpha == 0.0 {
        return Ok(Composition { fold: choice("mean", None), ..averaging });
    }
    Ok(Composition {
        fold: choice("mean", None),
        local: Local::of(FedDyn { alpha: alpha as f32, sends_state: false }),
        claims: Claims { sequential: false, ..averaging.claims },
        ..averaging
    })
}

#[derive(Debug)]
struct FedDyn {
    alpha: f32,
    /// Whether clients also send -l_i/alpha; -h/alpha then moves by |P|/m towards their aggregate.
    sends_state: bool,
}

impl LocalMethod for FedDyn {
    /// A child keeps l_i, the server -h/alpha.
    fn vectors(&self) -> Vectors {
        Vectors { kept: 1, up: usize::from(self.sends_state), served: 1, ..Vectors::default() }
    }

    fn robust_variant(&self) -> Option<Arc<dyn LocalMethod>> {
        Some(Arc::new(Self { sends_state: true, ..*self }))
    }

    fn before(&self, given: &Given<'_>) -> Steps {
        let linear = given.kept.first().map(|l| Params::new(l.iter().map(|l| -l).collect()));
        let centre = Some(Params::new(given.model.to_vec()));
        Steps {
            terms: Some(LossTerms { linear, pull: self.alpha, centre, anchor: None }),
            ..Steps::default()
        }
    }

    fn after(&self, given: &Given<'_>, made: &Made<'_>) -> Leaves {
        let own = |i: usize| given.kept.first().map_or(0.0, |l| l[i]);
        let moved = made.end.iter().zip(given.model).map(|(w, x)| w - x);
        let new: Vec<f32> = moved.enumerate().map(|(i, moved)| own(i) - self.alpha * moved).collect();
        let sent = self.sends_state.then(|| new.iter().map(|l| -l / self.alpha).collect::<Vec<f32>>());
        Leaves { kept: vec![new], beside: sent.into_iter().collect(), ..Leaves::default() }
    }

    fn serve(&self, round: &Round<'_>, served: &mut [Vec<f32>], model: &mut [f32]) {
        let received = if self.sends_state { round.beside[0].as_slice() } else { round.aggregate };
        for ((x, h), sent) in model.iter_mut().zip(&mut served[0]).zip(received) {
            *h += round.share * if self.sends_state { sent - *h } else { *sent };
            *x += *h;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::local::trial::{Child, Server};
    use super::*;

    /// One child of two, the gradient always 1, one step of .1, alpha 1, from x = 0. Round 1: w = -.1, l = .1; the server
    /// has -h/alpha = 1/2 (-.1) = -.05 and x = -.1 - .05 = -.15. Round 2: the gradient is 1 - l = .9, so w = -.15 - .09,
    /// l = .1 + .09 = .19, -h/alpha = -.05 - .045 = -.095 and x = -.24 - .095 = -.335.
    #[test]
    fn two_rounds_by_hand() {
        let method = FedDyn { alpha: 1.0, sends_state: false };
        let mut child = Child::new(&method, 1, |_| 1.0);
        let mut server = Server::new(&method, 2, 0.0);
        for (l, x) in [(0.1, -0.15), (0.19, -0.335)] {
            let sent = child.train(server.model, &[]);
            server.fold(&[sent]);
            assert!((child.kept()[0] - l).abs() < 1e-6, "{:?}", child.kept());
            assert!((server.model - x).abs() < 1e-6, "{}", server.model);
        }
    }
}
