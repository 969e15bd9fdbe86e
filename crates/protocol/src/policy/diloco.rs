//! DiLoCo: H local steps of AdamW, whose moments stay at the child, then one step of Nesterov momentum at the server on the
//! mean change (Douillard et al., DiLoCo: Distributed Low-Communication Training of Language Models, arXiv 2311.08105,
//! algorithm 1).
//!
//! H is `training.local.steps` (the paper's is 500). Where the scenario names no `training.optimizer`, children have the
//! inner AdamW with persistent moments.

use super::fedavg::averaging;
use super::synchronous::SyncOptions;
use super::{Claims, Composition, Local, PolicyRow, choice, optimizer};
use hcddl_domain::{Choice, OptionError, Row, Tables, both};
use serde::{Deserialize, Serialize};

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "diloco",
        summary: "many local steps of AdamW, then Nesterov momentum at the server (DiLoCo)",
        example: "{name: diloco, lr: 0.7, beta: 0.9, clients: null, fraction: null, backup: 0, wait_for: null, \
                  cancel: false}",
        positional: &["lr", "beta"],
        options: both::<SyncOptions, Outer>,
        build,
    },
    trials: &["diloco", "{name: diloco, lr: 1, beta: 0}"],
};

/// The outer optimiser of the DiLoCo variants.
#[derive(Clone, Copy, Deserialize, Serialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Outer {
    /// Outer learning rate.
    pub lr: f64,
    /// Outer momentum; with 0 and the learning rate 1 this is local SGD.
    pub beta: f64,
}

impl Default for Outer {
    fn default() -> Self {
        Self { lr: 0.7, beta: 0.9 }
    }
}

impl Outer {
    /// As the choice of a server optimiser, which knows what its options may be.
    pub(super) fn choice(self, name: &str) -> Result<Choice, OptionError> {
        let mut chosen = choice(name, Some(("lr", self.lr)));
        chosen.options.insert("beta".to_owned(), self.beta.into());
        (optimizer::table().get(name)?.build)(&chosen, &())?;
        Ok(chosen)
    }

    /// Whether it does nothing but take the mean.
    pub(super) fn is_plain(self) -> bool {
        (self.lr, self.beta) == (1.0, 0.0)
    }
}

/// The inner optimiser.
pub(super) fn inner() -> Local {
    let mut adamw = choice("adamw", None);
    adamw.options.insert("persistent".to_owned(), true.into());
    Local { optimizer: Some(adamw), ..Local::default() }
}

fn build(written: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let (sync, outer): (SyncOptions, Outer) = SyncOptions::and(written)?;
    let averaging = averaging(sync);
    Ok(Composition {
        fold: choice("mean", None),
        optimizer: outer.choice("nesterov")?,
        local: inner(),
        claims: Claims { sequential: outer.is_plain(), ..averaging.claims },
        ..averaging
    })
}
