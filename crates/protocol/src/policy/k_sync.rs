//! K-sync SGD: every worker computes on the same version; the first K gradients make the next one, and the others are
//! told to stop (Dutta et al., Slow and Stale Gradients Can Win the Race, arXiv 1803.01113).
//!
//! A synchronous round that waits for K answers: nothing is stale, and nobody waits for the slowest.

use super::synchronous::{Sync, SyncOptions};
use super::{Claims, Composition, Local, PolicyRow, choice};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, OptionError, Row, Tables, options};
use serde::Deserialize;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "k_sync",
        summary: "commits the first K gradients of each round and cancels the other workers' jobs (K-sync)",
        example: "{name: k_sync, k: 2}",
        positional: &["k"],
        options: options::<Options>,
        build,
    },
    trials: &["k_sync", "k_sync(1)", "k_sync(3)"],
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of updates per commit, each from a different worker.
    k: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self { k: 2 }
    }
}

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let Options { k } = options.options()?;
    if k == 0 {
        return Err(OptionError::new("k", "a commit of 0 updates changes nothing", "1 or more"));
    }
    let rounds = SyncOptions { wait_for: Some(k), cancel: true, ..SyncOptions::default() };
    Ok(Composition {
        policy: Box::new(Sync::new(rounds)),
        update: UpdateKind::Gradient,
        fold: choice("weighted", None),
        optimizer: choice("sgd", Some(("lr", 0.1))),
        local: Local::default(),
        rounds: true,
        claims: Claims { sequential: true, ..Claims::default() },
    })
}
