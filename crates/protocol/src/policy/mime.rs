//! Mime: local steps that mimic steps of a central optimiser with momentum, whose state m the server keeps and no child
//! changes (Karimireddy et al., Mime: Mimicking Centralized Stochastic Algorithms in Federated Learning, arXiv 2008.03606,
//! algorithm 1 with SGD and momentum).
//!
//! At a child: y = y - eta ((1 - beta) g + beta m), K times from y = x. MimeLite takes its own gradient for g. Mime corrects
//! it as SVRG does: g = g_i(y; b) - g_i(x; b) + c for the same batch b, where c is the mean gradient of all. Both send y - x
//! and the gradient at x over their whole shard, g_i(x); the server then has m = (1 - beta) mean g_i(x) + beta m.
//!
//! The paper's c is that of this round's model, for which all would have to wait for each other once more in each round.
//! Here it is that of the round before.

use super::fedavg::averaging;
use super::local::{Given, Leaves, Made, Round, Steps, Vectors};
use super::synchronous::SyncOptions;
use super::{Claims, Composition, Local, LocalMethod, PolicyRow, choice};
use hcddl_domain::work::{Extra, LossTerms};
use hcddl_domain::{Choice, OptionError, Params, Row, Tables, both};
use serde::Deserialize;

pub(super) const MIME: PolicyRow = PolicyRow {
    row: Row {
        name: "mime",
        summary: "local steps with the server's momentum and drift correction (Mime)",
        example: "{name: mime, beta: 0.9, clients: null, fraction: null, backup: 0, wait_for: null, cancel: false}",
        positional: &["beta"],
        options: both::<SyncOptions, Options>,
        build: |written, tables| build(written, tables, true),
    },
    trials: &["mime", "{name: mime, beta: 0.5, clients: 2}"],
};

pub(super) const MIME_LITE: PolicyRow = PolicyRow {
    row: Row {
        name: "mime_lite",
        summary: "local steps with the server's momentum (MimeLite)",
        example: "{name: mime_lite, beta: 0.9, clients: null, fraction: null, backup: 0, wait_for: null, \
                  cancel: false}",
        positional: &["beta"],
        options: both::<SyncOptions, Options>,
        build: |written, tables| build(written, tables, false),
    },
    trials: &["mime_lite", "mime_lite(0)"],
};

#[derive(Clone, Copy, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Decay of the momentum.
    beta: f64,
}

impl Default for Options {
    fn default() -> Self {
        Self { beta: 0.9 }
    }
}

fn build(written: &Choice, _: &dyn Tables, corrects: bool) -> Result<Composition, OptionError> {
    let (sync, Options { beta }) = SyncOptions::and(written)?;
    OptionError::check((0.0..1.0).contains(&beta), "beta", beta, "0 to below 1")?;
    let averaging = averaging(sync);
    // Without momentum MimeLite makes plain steps.
    let sequential = averaging.claims.sequential && beta == 0.0 && !corrects;
    Ok(Composition {
        claims: Claims { sequential, ..averaging.claims },
        fold: choice("mean", None),
        local: Local::of(Mime { beta: beta as f32, corrects }),
        ..averaging
    })
}

#[derive(Debug)]
struct Mime {
    beta: f32,
    /// Mime, and not MimeLite.
    corrects: bool,
}

impl LocalMethod for Mime {
    /// The server keeps m and, for Mime, c.
    fn vectors(&self) -> Vectors {
        let down = 1 + usize::from(self.corrects);
        Vectors { up: 1, served: down, down, ..Vectors::default() }
    }

    fn extra(&self, epoch: u64) -> Extra {
        Extra { first: epoch, each: u64::from(self.corrects) }
    }

    /// eta ((1 - beta) g + beta m) = eta (1 - beta) (g + beta / (1 - beta) m).
    fn before(&self, given: &Given<'_>) -> Steps {
        let times = self.beta / (1.0 - self.beta);
        let mut linear: Vec<f32> = given.beside[0].iter().map(|m| times * m).collect();
        if self.corrects {
            linear.iter_mut().zip(given.beside[1]).for_each(|(term, c)| *term += c);
        }
        let anchor = self.corrects.then(|| Params::new(given.model.to_vec()));
        Steps {
            terms: Some(LossTerms { linear: Some(Params::new(linear)), anchor, ..LossTerms::default() }),
            lr_scale: Some(1.0 - self.beta),
            ..Steps::default()
        }
    }

    fn brings_momentum(&self) -> bool {
        self.beta > 0.0
    }

    fn after(&self, given: &Given<'_>, _: &Made<'_>) -> Leaves {
        Leaves { beside: vec![given.gradient.unwrap_or(&[]).to_vec()], ..Leaves::default() }
    }

    fn serve(&self, round: &Round<'_>, served: &mut [Vec<f32>], _: &mut [f32]) {
        for (m, g) in served[0].iter_mut().zip(&round.beside[0]) {
            *m = (1.0 - self.beta) * g + self.beta * *m;
        }
        if let Some(c) = served.get_mut(1) {
            c.copy_from_slice(&round.beside[0]);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::local::trial::{Child, Server};
    use super::*;

    /// Two children with the gradients 1 and 3, one step of .1, beta .5, from x = 0. Round 1: m = c = 0. MimeLite makes steps
    /// of .1 (.5) g: x = -.1. Mime has g - g + c = 0 and does not move yet. Then m = .5 x 2 = 1, c = 2. Round 2: MimeLite
    /// moves by -.1 (.5 g + .5 x 1), on average -.15; Mime by -.1 (.5 x 2 + .5 x 1) = -.15 as well, each child alike.
    #[test]
    fn two_rounds_by_hand() {
        for (corrects, models) in [(false, [-0.1, -0.25]), (true, [0.0, -0.15])] {
            let method = Mime { beta: 0.5, corrects };
            let mut children = [Child::new(&method, 1, |_| 1.0), Child::new(&method, 1, |_| 3.0)];
            let mut server = Server::new(&method, 2, 0.0);
            for model in models {
                let (x, beside) = (server.model, server.served.clone());
                let sent = children.each_mut().map(|child| child.train(x, &beside));
                server.fold(&sent);
                assert!((server.model - model).abs() < 1e-6, "{corrects}: {}", server.model);
            }
            // 1, then .5 x 2 + .5 x 1.
            assert!((server.served[0] - 1.5).abs() < 1e-6);
        }
    }
}
