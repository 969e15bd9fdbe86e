//! Agnostic federated learning: the model for whatever mixture of the clients is worst for it (Mohri, Sivek, Suresh: Agnostic Federated
//! Learning, arXiv 1902.00146, the algorithm STOCHASTIC-AFL; here with local steps).
//!
//! x = x + sum l_k D_k, then l = P(l + gamma F(x)), where F_k is the loss of client k and P the nearest point whose parts are 0 or more and
//! add up to 1. Of a round in which only some take part their shares are made to add up to 1.

use super::fedavg::averaging;
use super::synchronous::{Sync, SyncOptions};
use super::{Claims, Composition, Policy, PolicyEvent, PolicyRow, ServerView, Verdict, choice, chooses_as};
use hcddl_domain::{Choice, NodeId, OptionError, Row, Tables, UpdateId, both};
use serde::Deserialize;
use std::collections::BTreeMap;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "afl",
        summary: "FedAvg that optimises for the worst-case mixture of clients (agnostic federated learning)",
        example: "{name: afl, rate: 0.1, clients: null, fraction: null, backup: 0, wait_for: null, \
                  cancel: false, timeout: null}",
        positional: &["rate"],
        options: both::<SyncOptions, Options>,
        build,
    },
    trials: &["afl", "{name: afl, rate: 1, clients: 2}"],
};

#[derive(Clone, Copy, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Learning rate of the client weights (gamma); 0 keeps them equal.
    rate: f64,
}

impl Default for Options {
    fn default() -> Self {
        Self { rate: 0.1 }
    }
}

fn build(written: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let (sync, Options { rate }) = SyncOptions::and(written)?;
    OptionError::check(rate >= 0.0 && rate.is_finite(), "rate", rate, "0 or more")?;
    let policy = Agnostic { sync: Sync::new(sync.clone()), rate, shares: BTreeMap::new() };
    let averaging = averaging(sync);
    Ok(Composition {
        policy: Box::new(policy),
        fold: choice("mean", None),
        claims: Claims { weighs: true, own_fold: true, ..averaging.claims },
        ..averaging
    })
}

struct Agnostic {
    sync: Sync,
    rate: f64,
    /// l, of all children that were there at a commit.
    shares: BTreeMap<NodeId, f64>,
}

impl Agnostic {
    /// Gives the updates of a commit the shares of their senders, which then follow their losses.
    fn weigh(&mut self, verdict: &mut Verdict, view: &ServerView<'_>) {
        let usual = 1.0 / view.children.count().max(1) as f64;
        for (child, _) in view.children.iter() {
            self.shares.entry(*child).or_insert(usual);
        }
        let from = |update: &UpdateId| view.pending[update].from;
        // A sum in the order of arrival would let timing decide how the weights are rounded.
        let mut senders = Vec::from_iter(verdict.fold.iter().map(|(update, _)| from(update)));
        senders.sort_unstable();
        let total: f64 = senders.iter().map(|sender| self.shares[sender]).sum();
        let count = verdict.fold.len() as f64;
        for (update, weight) in &mut verdict.fold {
            // Relative to the mean, which the fold then takes.
            *weight *= if total > 0.0 { (count * self.shares[&from(update)] / total) as f32 } else { 1.0 };
        }
        for (update, _) in &verdict.fold {
            let loss = f64::from(view.pending[update].loss);
            *self.shares.get_mut(&from(update)).expect("every child has one") +=
                if loss.is_finite() { self.rate * loss } else { 0.0 };
        }
        project(&mut self.shares);
    }
}

/// The nearest point of the simplex (Duchi et al., ICML 2008): what is left above a common level.
fn project(shares: &mut BTreeMap<NodeId, f64>) {
    let mut sorted: Vec<f64> = shares.values().copied().collect();
    sorted.sort_by(|a, b| b.total_cmp(a));
    let (mut sum, mut level) = (0.0, 0.0);
    for (i, share) in sorted.into_iter().enumerate() {
        sum += share;
        let next = (sum - 1.0) / (i + 1) as f64;
        if share > next {
            level = next;
        }
    }
    shares.values_mut().for_each(|share| *share = (*share - level).max(0.0));
}

impl Policy for Agnostic {
    super::reads_only_view!();

    fn weight_formula(&self) -> String {
        "K * lambda_i / sum(lambda), with the mixture weights lambda".to_owned()
    }

    chooses_as!(sync);

    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        let mut verdict = self.sync.on(event, view);
        if !verdict.fold.is_empty() {
            self.weigh(&mut verdict, view);
        }
        verdict
    }

    fn save(&self) -> String {
        serde_json::to_string(&(&self.shares, self.sync.save())).expect("a policy's state is plain data")
    }

    fn load(&mut self, state: &str) -> Result<(), serde_json::Error> {
        let (shares, sync): (BTreeMap<NodeId, f64>, String) = serde_json::from_str(state)?;
        self.shares = shares;
        self.sync.load(&sync)
    }

    fn recall(&mut self, state: &str) -> Result<(), serde_json::Error> {
        let (shares, sync): (BTreeMap<NodeId, f64>, String) = serde_json::from_str(state)?;
        self.shares = shares;
        self.sync.recall(&sync)
    }

    fn uses_losses(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// (.5, .5) + .2 (1, 3) = (.7, 1.1) lies .4 above the simplex in each part; (.2, 1.6) has a part that would be below 0.
    #[test]
    fn the_nearest_shares() {
        for (shares, expected) in
            [([0.7, 1.1], [0.3, 0.7]), ([0.2, 1.6], [0.0, 1.0]), ([0.25, 0.75], [0.25, 0.75])]
        {
            let mut found: BTreeMap<NodeId, f64> = (0..).map(NodeId).zip(shares).collect();
            project(&mut found);
            let close = found.values().zip(expected).all(|(a, b)| (a - b).abs() < 1e-12);
            assert!(close, "{found:?}, expected {expected:?}");
        }
    }
}
