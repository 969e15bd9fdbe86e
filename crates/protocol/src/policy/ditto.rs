//! Ditto: FedAvg, and beside it each child has a model of its own, which may go as far from the common one as its data are worth
//! (Li, Hu, Beirami, Smith: Ditto: Fair and Robust Federated Learning Through Personalization, arXiv 2012.04221, algorithm 1).
//!
//! After its steps for the server a child makes as many for itself: v_i = v_i - eta (g_i(v_i) + lambda (v_i - x)). With lambda 0
//! it learns alone, with a large one v_i = x. Nothing of v_i is sent.

use super::fedavg::averaging;
use super::local::{Given, Leaves, Made, Steps, Vectors};
use super::synchronous::SyncOptions;
use super::{Composition, Local, LocalMethod, PolicyRow};
use hcddl_domain::work::{Extra, LossTerms};
use hcddl_domain::{Choice, OptionError, Params, Row, Tables, both};
use serde::Deserialize;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "ditto",
        summary: "personalisation: FedAvg in which each client also trains a personal model close to the global one (Ditto)",
        example: "{name: ditto, lambda: 0.1, clients: null, fraction: null, backup: 0, wait_for: null, \
                  cancel: false, timeout: null}",
        positional: &["lambda"],
        options: both::<SyncOptions, Options>,
        build,
    },
    trials: &["ditto", "{name: ditto, lambda: 1, clients: 2}"],
};

#[derive(Clone, Copy, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Strength of the regulariser that pulls a personal model towards the global model; 0 disables it.
    lambda: f64,
}

impl Default for Options {
    fn default() -> Self {
        Self { lambda: 0.1 }
    }
}

fn build(written: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let (sync, Options { lambda }) = SyncOptions::and(written)?;
    OptionError::check(lambda >= 0.0 && lambda.is_finite(), "lambda", lambda, "0 or more")?;
    Ok(Composition { local: Local::of(Ditto { lambda: lambda as f32 }), ..averaging(sync) })
}

#[derive(Debug)]
struct Ditto {
    lambda: f32,
}

impl LocalMethod for Ditto {
    /// A child keeps v_i; nothing more than in FedAvg travels.
    fn vectors(&self) -> Vectors {
        Vectors { kept: 1, ..Vectors::default() }
    }

    /// As many steps again.
    fn extra(&self, _: u64) -> Extra {
        Extra { first: 0, each: 1 }
    }

    fn aside(&self, given: &Given<'_>) -> Option<Steps> {
        let centre = Some(Params::new(given.model.to_vec()));
        let terms = LossTerms { pull: self.lambda, centre, ..LossTerms::default() };
        Some(Steps { start: given.kept.first().map(|own| own.to_vec()), terms: Some(terms), lr_scale: None })
    }

    fn after(&self, given: &Given<'_>, made: &Made<'_>) -> Leaves {
        let own = made.aside.or(given.kept.first().copied()).unwrap_or(given.model);
        Leaves { kept: vec![own.to_vec()], ..Leaves::default() }
    }

    fn personal(&self) -> bool {
        true
    }

    fn own(&self, _: &[f32], kept: &[&[f32]]) -> Option<Vec<f32>> {
        kept.first().map(|own| own.to_vec())
    }
}

#[cfg(test)]
mod tests {
    use super::super::local::trial::Child;
    use super::*;

    /// The gradient is always 1, one step of .1, lambda 1. From x = 0: what is sent goes to -.1, and so does v. From x = -1:
    /// -.1 is sent, and v = -.1 - .1 (1 + (-.1 + 1)) = -.29.
    #[test]
    fn two_rounds_by_hand() {
        let method = Ditto { lambda: 1.0 };
        let mut child = Child::new(&method, 1, |_| 1.0);
        for (model, own) in [(0.0, -0.1), (-1.0, -0.29)] {
            let sent = child.train(model, &[]);
            assert!((sent.change + 0.1).abs() < 1e-6, "{sent:?}");
            assert!((child.kept()[0] - own).abs() < 1e-6, "{:?}, expected {own}", child.kept());
        }
    }
}
