//! FedProx: each child makes steps on F_i(w) + mu/2 |w - w^t|^2, as many as it can, and the server averages what comes
//! back, partial work included (Li et al., Federated Optimization in Heterogeneous Networks, arXiv 1812.06127,
//! algorithm 2).
//!
//! The paper's experiments make a share of the selected children stragglers, each of which finishes a random number of
//! the E local epochs, from 1 to E: `stragglers` and `parts` (E). FedAvg drops such children.

use super::fedavg::averaging;
use super::local::{Given, Steps};
use super::synchronous::{Sync, SyncOptions};
use super::{
    Assignment, Composition, Local, LocalMethod, Policy, PolicyEvent, PolicyRow, ServerView, Verdict,
    chooses_as,
};
use hcddl_domain::work::LossTerms;
use hcddl_domain::{Choice, OptionError, Params, Row, Tables, both};
use serde::Deserialize;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "fedprox",
        summary: "FedAvg with a proximal term and partial work from stragglers (FedProx)",
        example: "{name: fedprox, mu: 0.01, stragglers: 0.0, parts: 20, clients: null, fraction: null, \
                  backup: 0, wait_for: null, cancel: false, timeout: null}",
        positional: &["mu"],
        options: both::<SyncOptions, Options>,
        build,
    },
    trials: &["fedprox(0.1)", "{name: fedprox, stragglers: 0.9, parts: 4}"],
};

#[derive(Clone, Copy, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Factor mu of the proximal term; 0 is FedAvg.
    mu: f64,
    /// Fraction of the clients, redrawn each round, that complete only part of their work.
    stragglers: f64,
    /// Number of equal parts in a job. A straggler completes a random number of them, at least one.
    parts: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self { mu: 0.01, stragglers: 0.0, parts: 20 }
    }
}

fn build(written: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let (sync, options): (SyncOptions, Options) = SyncOptions::and(written)?;
    let Options { mu, stragglers, parts } = options;
    OptionError::check(mu >= 0.0 && mu.is_finite(), "mu", mu, "0 or more")?;
    OptionError::check((0.0..=1.0).contains(&stragglers), "stragglers", stragglers, "a fraction, 0 to 1")?;
    OptionError::check((1..=1_000_000).contains(&parts), "parts", parts, "1 to 1000000")?;
    Ok(Composition {
        policy: Box::new(Partly { sync: Sync::new(sync.clone()), stragglers, parts, draws: 0 }),
        // Without the term children make plain steps, to the bit.
        local: if mu > 0.0 { Local::of(Proximal(mu as f32)) } else { Local::default() },
        ..averaging(sync)
    })
}

/// mu/2 |w - w^t|^2 in the loss of every batch.
#[derive(Debug)]
pub(super) struct Proximal(pub f32);

impl LocalMethod for Proximal {
    fn before(&self, given: &Given<'_>) -> Steps {
        let centre = Some(Params::new(given.model.to_vec()));
        Steps { terms: Some(LossTerms { pull: self.0, centre, ..LossTerms::default() }), ..Steps::default() }
    }
}

/// Rounds in which stragglers are asked for a part of their work.
struct Partly {
    sync: Sync,
    stragglers: f64,
    parts: u64,
    /// Draws so far; names the stream.
    draws: u64,
}

impl Partly {
    fn unused_parts(&self) -> Vec<(&'static str, &'static str)> {
        Vec::from_iter((self.stragglers == 0.0).then_some(("parts", "`stragglers` is 0")))
    }
}

impl Policy for Partly {
    super::reads_only_view!();

    chooses_as!(sync, unused_parts);

    fn assigns(&self) -> bool {
        self.stragglers > 0.0
    }

    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        let mut verdict = self.sync.on(event, view);
        if self.stragglers > 0.0 && !verdict.replies.is_empty() {
            let mut stream = view.stream("partial work", self.draws);
            self.draws += 1;
            for assignment in verdict.replies.values_mut() {
                if stream.uniform() < self.stragglers {
                    let done = 1 + stream.below(self.parts);
                    // All parts are all of it.
                    let part = if done == self.parts { 0 } else { done * MILLION / self.parts };
                    *assignment = Assignment { part, ..Assignment::default() };
                }
            }
        }
        verdict
    }

    fn save(&self) -> String {
        serde_json::to_string(&(self.draws, self.sync.save())).expect("a policy's state is plain data")
    }

    fn load(&mut self, state: &str) -> Result<(), serde_json::Error> {
        let (draws, sync): (u64, String) = serde_json::from_str(state)?;
        self.draws = draws;
        self.sync.load(&sync)
    }

    fn recall(&mut self, state: &str) -> Result<(), serde_json::Error> {
        let (draws, sync): (u64, String) = serde_json::from_str(state)?;
        self.draws = draws;
        self.sync.recall(&sync)
    }
}

const MILLION: u64 = 1_000_000;

#[cfg(test)]
mod tests {
    use super::super::local::trial::Child;
    use super::*;

    /// One child, the loss w^2/2, the learning rate .1, mu 1, from w^t = 1: the gradients are w + (w - 1), so
    /// w = 1 - .1 = .9, then .9 - .1 (.9 - .1) = .82.
    #[test]
    fn two_steps_by_hand() {
        let mut child = Child::new(&Proximal(1.0), 2, |w| w);
        assert!((child.train(1.0, &[]).change - (0.82 - 1.0)).abs() < 1e-6);
    }
}
