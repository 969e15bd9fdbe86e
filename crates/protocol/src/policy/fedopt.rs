//! FedOpt: FedAvg whose server takes the mean change D for a gradient and applies it with an optimiser (Reddi et al.,
//! Adaptive Federated Optimization, arXiv 2003.00295, algorithm 2): m = b1 m + (1 - b1) D, then v = v + D^2 (FedAdagrad),
//! v - (1 - b2) D^2 sign(v - D^2) (FedYogi) or b2 v + (1 - b2) D^2 (FedAdam), and x = x + eta m / (sqrt v + tau).
//!
//! b1 .9, b2 .99 and tau 1e-3 are the paper's; eta it tunes for each task. FedAvgM is heavy-ball momentum of .9 on D, with
//! eta 1 (Hsu et al., Measuring the Effects of Non-Identical Data Distribution, arXiv 1909.06335).

use super::fedavg::averaging;
use super::synchronous::SyncOptions;
use super::{Composition, PolicyRow, optimizer};
use hcddl_domain::{Choice, OptionError, Options, Row, Tables, both};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub(super) const FEDADAM: PolicyRow = PolicyRow {
    row: Row {
        summary: "FedAvg with Adam at the server (FedAdam)",
        example: "{name: fedadam, lr: 0.03, beta1: 0.9, beta2: 0.99, eps: 0.001, clients: null, fraction: null, \
                  backup: 0, wait_for: null, cancel: false}",
        ..row("fedadam", both::<SyncOptions, TwoMoments>, |written, _| build::<TwoMoments>(written, "adam"))
    },
    trials: &["fedadam"],
};

pub(super) const FEDYOGI: PolicyRow = PolicyRow {
    row: Row {
        summary: "FedAvg with Yogi at the server (FedYogi)",
        example: "{name: fedyogi, lr: 0.03, beta1: 0.9, beta2: 0.99, eps: 0.001, clients: null, fraction: null, \
                  backup: 0, wait_for: null, cancel: false}",
        ..row("fedyogi", both::<SyncOptions, TwoMoments>, |written, _| build::<TwoMoments>(written, "yogi"))
    },
    trials: &["fedyogi"],
};

pub(super) const FEDADAGRAD: PolicyRow = PolicyRow {
    row: Row {
        summary: "FedAvg with Adagrad at the server (FedAdagrad)",
        example: "{name: fedadagrad, lr: 0.1, beta1: 0.9, eps: 0.001, clients: null, fraction: null, backup: 0, \
                  wait_for: null, cancel: false}",
        ..row("fedadagrad", both::<SyncOptions, Adagrad>, |written, _| build::<Adagrad>(written, "adagrad"))
    },
    trials: &["fedadagrad"],
};

pub(super) const FEDAVGM: PolicyRow = PolicyRow {
    row: Row {
        summary: "FedAvg with momentum at the server (FedAvgM)",
        example: "{name: fedavgm, lr: 1.0, beta: 0.9, clients: null, fraction: null, backup: 0, wait_for: null, \
                  cancel: false}",
        ..row("fedavgm", both::<SyncOptions, Momentum>, |written, _| build::<Momentum>(written, "momentum"))
    },
    trials: &["fedavgm", "{name: fedavgm, beta: 0}"],
};

type Build = fn(&Choice, &dyn Tables) -> Result<Composition, OptionError>;

const fn row(name: &'static str, options: Options, build: Build) -> Row<Build> {
    Row { name, summary: "", example: "", positional: &["lr"], options, build }
}

#[derive(Deserialize, Serialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct TwoMoments {
    /// The server's learning rate eta.
    lr: f64,
    /// Decay of the first moment of the model deltas.
    beta1: f64,
    /// Decay of the second moment of the model deltas.
    beta2: f64,
    /// Added to the denominator (tau). Larger values make the step less adaptive.
    eps: f64,
}

impl Default for TwoMoments {
    fn default() -> Self {
        Self { lr: 0.03, beta1: 0.9, beta2: 0.99, eps: 1e-3 }
    }
}

#[derive(Deserialize, Serialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Adagrad {
    /// The server's learning rate eta.
    lr: f64,
    /// Decay of the first moment of the model deltas.
    beta1: f64,
    /// Added to the denominator (tau). Larger values make the step less adaptive.
    eps: f64,
}

impl Default for Adagrad {
    fn default() -> Self {
        Self { lr: 0.1, beta1: 0.9, eps: 1e-3 }
    }
}

#[derive(Deserialize, Serialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Momentum {
    /// The server's learning rate eta.
    lr: f64,
    /// Server momentum; 0 is FedAvg.
    beta: f64,
}

impl Default for Momentum {
    fn default() -> Self {
        Self { lr: 1.0, beta: 0.9 }
    }
}

fn build<T: DeserializeOwned + Serialize>(written: &Choice, name: &str) -> Result<Composition, OptionError> {
    let (sync, own): (SyncOptions, T) = SyncOptions::and(written)?;
    let mut chosen = Choice::named(name);
    if let Ok(serde_json::Value::Object(options)) = serde_json::to_value(own) {
        chosen.options = options;
    }
    if name == "adam" {
        // The paper's does not correct the means for their start at 0.
        chosen.options.insert("bias_correction".to_owned(), false.into());
    }
    // The optimiser knows what its options may be.
    (optimizer::table().get(name)?.build)(&chosen, &())?;
    let averaging = averaging(sync);
    let plain = chosen.options.get("beta").is_some_and(|beta| beta.as_f64() == Some(0.0));
    let claims = super::Claims { sequential: averaging.claims.sequential && plain, ..averaging.claims };
    Ok(Composition { optimizer: chosen, claims, ..averaging })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two rounds whose mean changes are 1 and 2, from x = 0, with eta .1.
    ///
    /// FedAdam: m .1, .29; v .01, .0499. FedYogi: v .01, .01 + .01 x 4 = .05. FedAdagrad: v 1, 5. FedAvgM: velocity 1, 2.9.
    #[test]
    fn two_rounds_by_hand() {
        let first = |root: f64| 0.1 * 0.1 / (root + 1e-3);
        let second = |square: f64| 0.1 * 0.29 / (square.sqrt() + 1e-3);
        for (row, expected) in [
            (FEDADAM, first(0.1) + second(0.0499)),
            (FEDYOGI, first(0.1) + second(0.05)),
            (FEDADAGRAD, first(1.0) + second(5.0)),
            (FEDAVGM, 0.1 + 0.29),
        ] {
            let mut written = Choice::named(row.row.name);
            written.options.insert("lr".to_owned(), 0.1.into());
            let chosen = (row.row.build)(&written, &()).unwrap().optimizer;
            let optimizer = (optimizer::table().get(&chosen.name).unwrap().build)(&chosen, &()).unwrap();
            let (mut x, mut slots) = ([0.0], vec![vec![0.0]; optimizer.slots()]);
            for (step, change) in [(1, 1.0), (2, 2.0)] {
                optimizer.step(&mut x, &[-change], &mut slots, step);
            }
            assert!((f64::from(x[0]) - expected).abs() < 1e-6, "{}: {x:?}, {expected}", row.row.name);
        }
    }
}
