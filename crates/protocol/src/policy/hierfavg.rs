//! HierFAVG: each client makes kappa_1 local steps, its edge averages, and after kappa_2 such rounds the cloud averages the
//! edges; clients count by their samples at both levels, x = sum_i n_i x_i / n (Liu et al., Client-Edge-Cloud Hierarchical
//! Federated Learning, arXiv 1905.06641). This is the policy of edges and cloud alike: `tiers: {local: hierfavg(60, 2),
//! global: hierfavg}`.

use super::select::Selector;
use super::synchronous::{Sync, SyncOptions};
use super::{
    Assignment, Claims, Composition, Local, Policy, PolicyEvent, PolicyRow, ServerView, Verdict, choice,
    state_is_that_of,
};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, OptionError, Row, Tables, options};
use serde::Deserialize;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "hierfavg",
        summary: "client-edge-cloud FedAvg: kappa1 local steps per edge round, kappa2 edge rounds per cloud round (HierFAVG)",
        example: "{name: hierfavg, kappa1: null, kappa2: 1}",
        positional: &["kappa1", "kappa2"],
        options: options::<Options>,
        build,
    },
    trials: &["hierfavg", "hierfavg(2)"],
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Local steps per edge round. Default: `training.local`.
    kappa1: Option<u64>,
    /// Edge rounds per cloud round. It has no effect on the cloud server.
    kappa2: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self { kappa1: None, kappa2: 1 }
    }
}

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let Options { kappa1, kappa2 } = options.options()?;
    if kappa1 == Some(0) {
        return Err(OptionError::new("kappa1", "clients that make 0 steps learn nothing", "1 or more"));
    }
    if kappa2 == 0 {
        return Err(OptionError::new(
            "kappa2",
            "an edge server needs at least one round before it can push",
            "1 or more",
        ));
    }
    Ok(compose(Edge::new(kappa1, kappa2), "weighted"))
}

/// Rounds of such servers, whose updates are combined by this fold.
pub(super) fn compose(edge: Edge, fold: &str) -> Composition {
    Composition {
        claims: Claims { sequential: edge.steps.is_none_or(|steps| steps == 1), ..edge.claims() },
        policy: Box::new(edge),
        update: UpdateKind::Delta,
        fold: choice(fold, None),
        optimizer: choice("sgd", Some(("lr", 1.0))),
        local: Local::default(),
        rounds: true,
    }
}

/// Rounds of everybody, with a number of local steps and of rounds until the next push.
pub(super) struct Edge {
    steps: Option<u64>,
    every: u64,
    rounds: Sync,
}

impl Edge {
    pub(super) fn new(steps: Option<u64>, every: u64) -> Self {
        let rounds = Sync::new(SyncOptions::default());
        Self { steps, every, rounds }
    }

    fn claims(&self) -> Claims {
        SyncOptions::default().claims()
    }
}

impl Policy for Edge {
    super::reads_only_view!();

    fn choose_by(&mut self, selector: Box<dyn Selector>) -> bool {
        self.rounds.choose_by(selector)
    }

    fn steps(&self) -> Option<u64> {
        self.steps
    }

    fn pushes_every(&self) -> Option<u64> {
        Some(self.every)
    }

    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        let mut verdict = self.rounds.on(event, view);
        if let Some(steps) = self.steps {
            verdict.replies.values_mut().for_each(|reply| *reply = Assignment { steps, ..*reply });
        }
        verdict
    }

    state_is_that_of!(rounds);
}
