//! Elastic averaging SGD: every child keeps parameters of its own, which a spring pulls towards a centre, and the centre
//! towards them (Zhang, Choromanska, LeCun: Deep Learning with Elastic Averaging SGD, arXiv 1412.6651).
//!
//! After H local steps: x_i = x_i - a (x_i - c) and c = c + a sum_i (x_i - c), where both take x_i and c as they were.
//! Synchronously, all children and the centre move at once (equations 5 and 6). Asynchronously (algorithm 1) one child does:
//! it sends x_i, gets the moved centre c' = c + a (x_i - c) back, and finds a (x_i - c) = a / (1 - a) (x_i - c') itself.

use super::asynchronous::{Async, Weighting};
use super::local::{Given, Leaves, Made, Steps, Vectors};
use super::synchronous::{Sync, SyncOptions};
use super::{
    Claims, Composition, Local, LocalMethod, Policy, PolicyEvent, PolicyRow, ServerView, Verdict, choice,
    chooses_as, state_is_that_of,
};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, OptionError, Row, Tables, options};
use serde::Deserialize;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "easgd",
        summary: "elastic averaging: workers keep their own models, which are pulled towards the server's (EASGD)",
        example: "{name: easgd, alpha: 0.1, asynchronous: false}",
        positional: &["alpha"],
        options: options::<Options>,
        build,
    },
    trials: &[
        "easgd(0.2)",
        "{name: easgd, alpha: 0.2, asynchronous: true}",
        "{name: easgd, alpha: 1, asynchronous: true}",
    ],
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Moving rate: the fraction of their distance by which the worker and server models approach each other. With n
    /// synchronous workers, values above 1/n overshoot. The paper uses 0.9/n.
    alpha: f64,
    /// Whether each worker synchronises with the server independently.
    asynchronous: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self { alpha: 0.1, asynchronous: false }
    }
}

fn build(written: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let Options { alpha, asynchronous } = written.options()?;
    OptionError::check(alpha > 0.0 && alpha <= 1.0, "alpha", alpha, "above 0 and at most 1")?;
    let policy: Box<dyn Policy> = match asynchronous {
        true => Box::new(Async::new(Weighting::Constant { alpha }, None)),
        false => Box::new(Together { sync: Sync::new(SyncOptions::default()), alpha }),
    };
    Ok(Composition {
        policy,
        update: UpdateKind::Model,
        fold: choice("sum", None),
        optimizer: choice("sgd", Some(("lr", 1.0))),
        local: Local::of(Elastic { alpha: alpha as f32, asynchronous }),
        rounds: !asynchronous,
        // Together, child and centre only change places.
        claims: Claims {
            sequential: asynchronous && alpha >= 1.0,
            everybody: !asynchronous,
            ..Claims::default()
        },
    })
}

/// Rounds whose updates have the weight alpha.
struct Together {
    sync: Sync,
    alpha: f64,
}

impl Policy for Together {
    super::reads_only_view!();

    fn weight_formula(&self) -> String {
        self.alpha.to_string()
    }

    chooses_as!(sync);

    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        let mut verdict = self.sync.on(event, view);
        verdict.fold.iter_mut().for_each(|(_, weight)| *weight = self.alpha as f32);
        verdict
    }

    state_is_that_of!(sync);
}

#[derive(Debug)]
struct Elastic {
    alpha: f32,
    asynchronous: bool,
}

impl LocalMethod for Elastic {
    /// A child keeps x_i.
    fn vectors(&self) -> Vectors {
        Vectors { kept: 1, ..Vectors::default() }
    }

    fn before(&self, given: &Given<'_>) -> Steps {
        let start = given.kept.first().map(|own| match self.asynchronous {
            false => own.to_vec(),
            // The centre has moved all the way.
            true if self.alpha >= 1.0 => given.model.to_vec(),
            true => pulled(own, given.model, self.alpha / (1.0 - self.alpha)),
        });
        Steps { start, ..Steps::default() }
    }

    fn after(&self, given: &Given<'_>, made: &Made<'_>) -> Leaves {
        let own = match self.asynchronous {
            true => made.end.to_vec(),
            false => pulled(made.end, given.model, self.alpha),
        };
        Leaves { kept: vec![own], ..Leaves::default() }
    }
}

fn pulled(own: &[f32], centre: &[f32], share: f32) -> Vec<f32> {
    own.iter().zip(centre).map(|(x, c)| x - share * (x - c)).collect()
}

#[cfg(test)]
mod tests {
    use super::super::local::trial::Child;
    use super::*;

    /// The gradient is 1, one step of .1, a = .25, and the centre's own moves are worked out beside.
    #[test]
    fn two_rounds_by_hand() {
        let close = |a: f32, b: f32| assert!((a - b).abs() < 1e-6, "{a}, expected {b}");
        // Together, with one child: x = -.1, then -.1 + .25 x .1 = -.075; c = .25 x -.1 = -.025. Next x = -.175, then
        // -.175 + .25 x .15 = -.1375.
        let elastic = Elastic { alpha: 0.25, asynchronous: false };
        let mut child = Child::new(&elastic, 1, |_| 1.0);
        close(child.train(0.0, &[]).change, -0.1);
        close(child.kept()[0], -0.075);
        close(child.train(-0.025, &[]).change, -0.15);
        close(child.kept()[0], -0.1375);
        // Alone: the same exchange, which the child makes when it has the centre's answer, c = -.025: x = -.075, and one
        // step on -.175.
        let elastic = Elastic { alpha: 0.25, asynchronous: true };
        let mut child = Child::new(&elastic, 1, |_| 1.0);
        close(child.train(0.0, &[]).change, -0.1);
        child.train(-0.025, &[]);
        close(child.kept()[0], -0.175);
    }
}
