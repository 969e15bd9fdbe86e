//! q-FedAvg: FedAvg for which a client counts more the worse the model is for it, so that it serves all about as well (Li, Sanjabi,
//! Beirami, Smith: Fair Resource Allocation in Federated Learning, arXiv 1905.10497, algorithm 2).
//!
//! The arithmetic is the fold's (`q_fair`). The loss of a client is the mean over its steps, not a pass of its own over its samples.

use super::fedavg::averaging;
use super::synchronous::{Sync, SyncOptions};
use super::{
    Claims, Composition, Policy, PolicyEvent, PolicyRow, ServerView, Verdict, choice, chooses_as,
    state_is_that_of,
};
use hcddl_domain::{Choice, OptionError, Row, Tables, both};
use serde::Deserialize;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "q_fedavg",
        summary: "fair FedAvg: gives more weight to clients with a higher loss (q-FedAvg)",
        example: "{name: q_fedavg, q: 1.0, lr: 0.1, clients: null, fraction: null, backup: 0, wait_for: null, \
                  cancel: false, timeout: null}",
        positional: &["q"],
        options: both::<SyncOptions, Options>,
        build,
    },
    trials: &["q_fedavg", "q_fedavg(0)", "{name: q_fedavg, q: 0.1, clients: 2}"],
};

#[derive(Clone, Copy, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Fairness exponent. 0 gives the mean; larger values even out performance across clients.
    q: f64,
    /// The clients' learning rate. It should match `training.optimizer`.
    lr: f64,
}

impl Default for Options {
    fn default() -> Self {
        Self { q: 1.0, lr: 0.1 }
    }
}

fn build(written: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let (sync, Options { q, lr }) = SyncOptions::and(written)?;
    let mut fold = choice("q_fair", Some(("q", q)));
    fold.options.insert("lr".to_owned(), lr.into());
    let averaging = averaging(sync.clone());
    Ok(Composition {
        policy: Box::new(ByLoss { rounds: Sync::new(sync) }),
        fold,
        // With q = 0 it is the mean.
        claims: Claims { sequential: q == 0.0, weighs: true, own_fold: true, ..averaging.claims },
        ..averaging
    })
}

/// Rounds in which an update's weight is its loss.
struct ByLoss {
    rounds: Sync,
}

impl Policy for ByLoss {
    super::reads_only_view!();

    chooses_as!(rounds);

    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        let mut verdict = self.rounds.on(event, view);
        for (update, weight) in &mut verdict.fold {
            // A timing-only run knows none.
            let loss = view.pending[update].loss;
            *weight *= if loss.is_finite() { loss.max(f32::MIN_POSITIVE) } else { 1.0 };
        }
        verdict
    }

    state_is_that_of!(rounds);

    fn weight_formula(&self) -> String {
        "loss_i".to_owned()
    }

    fn uses_losses(&self) -> bool {
        true
    }
}
