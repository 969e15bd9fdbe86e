//! SCAFFOLD: every step is corrected by the difference between where all children and where this one would go, so that
//! children with unlike data do not drift apart (Karimireddy et al., SCAFFOLD: Stochastic Controlled Averaging for
//! Federated Learning, arXiv 1910.06378, algorithm 1).
//!
//! At a child: y = y - eta_l (g_i(y) - c_i + c), K times from y = x; then c_i+ = g_i(x) (option I, which costs an epoch
//! more) or c_i+ = c_i - c + (x - y) / (K eta_l) (option II). It sends y - x and c_i+ - c_i, and gets x and c: 2d both
//! ways. At the server: x = x + eta_g mean(y - x), c = c + |S|/N mean(c_i+ - c_i).

use super::fedavg::averaging;
use super::local::{Given, Leaves, Made, Round, Steps, Vectors};
use super::synchronous::SyncOptions;
use super::{Composition, Local, LocalMethod, PolicyRow, choice};
use hcddl_domain::work::{Extra, LossTerms};
use hcddl_domain::{Choice, OptionError, Params, Row, Tables, both};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "scaffold",
        summary: "FedAvg that corrects client drift with control variates (SCAFFOLD)",
        example: "{name: scaffold, option: 2, clients: null, fraction: null, backup: 0, wait_for: null, \
                  cancel: false, timeout: null}",
        positional: &["option"],
        options: both::<SyncOptions, Options>,
        build,
    },
    trials: &["scaffold", "{name: scaffold, option: 1, clients: 2}"],
};

#[derive(Clone, Copy, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// How a client updates its control variate: 1 uses the full local gradient at the server's model, 2 the average of its
    /// local steps.
    option: u8,
}

impl Default for Options {
    fn default() -> Self {
        Self { option: 2 }
    }
}

fn build(written: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let (sync, Options { option }) = SyncOptions::and(written)?;
    OptionError::check((1..=2).contains(&option), "option", option, "1 or 2")?;
    Ok(Composition {
        fold: choice("mean", None),
        local: Local::of(Scaffold { measures: option == 1, sends_state: false }),
        ..averaging(sync)
    })
}

#[derive(Debug)]
struct Scaffold {
    /// Option I.
    measures: bool,
    /// Whether clients send c_i+ instead of its change; c then moves by |S|/N towards their aggregate.
    sends_state: bool,
}

impl LocalMethod for Scaffold {
    fn vectors(&self) -> Vectors {
        Vectors { kept: 1, up: 1, served: 1, down: 1 }
    }

    fn robust_variant(&self) -> Option<Arc<dyn LocalMethod>> {
        Some(Arc::new(Self { sends_state: true, ..*self }))
    }

    fn measures_steps(&self) -> bool {
        !self.measures
    }

    fn extra(&self, epoch: u64) -> Extra {
        Extra { first: if self.measures { epoch } else { 0 }, each: 0 }
    }

    fn before(&self, given: &Given<'_>) -> Steps {
        let c = given.beside[0];
        let linear = match given.kept.first() {
            Some(own) => c.iter().zip(*own).map(|(c, own)| c - own).collect(),
            None => c.to_vec(),
        };
        let linear = Some(Params::new(linear));
        Steps { terms: Some(LossTerms { linear, ..LossTerms::default() }), ..Steps::default() }
    }

    fn after(&self, given: &Given<'_>, made: &Made<'_>) -> Leaves {
        let own = |i: usize| given.kept.first().map_or(0.0, |own| own[i]);
        let new: Vec<f32> = match given.gradient {
            Some(gradient) => gradient.to_vec(),
            // A schedule has come to 0: the steps say nothing.
            None if made.rates == 0.0 => {
                given.kept.first().map_or_else(|| vec![0.0; made.end.len()], |own| own.to_vec())
            }
            None => (0..made.end.len())
                .map(|i| own(i) - given.beside[0][i] + (given.model[i] - made.end[i]) / made.rates)
                .collect(),
        };
        let sent = match self.sends_state {
            true => new.clone(),
            false => new.iter().enumerate().map(|(i, new)| new - own(i)).collect(),
        };
        Leaves { kept: vec![new], beside: vec![sent], ..Leaves::default() }
    }

    fn serve(&self, round: &Round<'_>, served: &mut [Vec<f32>], _: &mut [f32]) {
        for (c, sent) in served[0].iter_mut().zip(&round.beside[0]) {
            *c += round.share * if self.sends_state { sent - *c } else { *sent };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::local::trial::{Child, Server};
    use super::*;

    /// Two children whose gradients are always 1 and 3, two steps of .1, from x = 0. First round: c = c_i = 0, so they go
    /// to -.2 and -.6, and c_i becomes what their steps were, 1 and 3; x = -.4, c = 2. Second round: the corrected
    /// gradients are 1 - 1 + 2 and 3 - 3 + 2: both go the way of the whole, to -.8, and no control variate changes.
    #[test]
    fn two_rounds_by_hand() {
        for measures in [false, true] {
            let method = Scaffold { measures, sends_state: false };
            let mut children = [Child::new(&method, 2, |_| 1.0), Child::new(&method, 2, |_| 3.0)];
            let mut server = Server::new(&method, 2, 0.0);
            let close = |a: f32, b: f32| assert!((a - b).abs() < 1e-5, "{a}, expected {b}");
            for (model, c) in [(-0.4, 2.0), (-0.8, 2.0)] {
                let (x, beside) = (server.model, server.served.clone());
                let sent: Vec<_> = children.iter_mut().map(|child| child.train(x, &beside)).collect();
                server.fold(&sent);
                close(server.model, model);
                close(server.served[0], c);
                close(children[0].kept()[0], 1.0);
                close(children[1].kept()[0], 3.0);
            }
        }
    }

    /// One of two children takes part: the control variate of the server moves by its share of all.
    #[test]
    fn who_is_away_keeps_its_part() {
        let method = Scaffold { measures: false, sends_state: false };
        let mut child = Child::new(&method, 2, |_| 1.0);
        let mut server = Server::new(&method, 2, 0.0);
        server.fold(&[child.train(0.0, &[0.0])]);
        assert!((server.served[0] - 0.5).abs() < 1e-6);
    }
}
