//! Local SGD: every child makes H steps of its own, then all take the mean of their parameters (Stich, Local SGD Converges
//! Fast and Communicates Little, arXiv 1805.09767). Post-local SGD makes one step a round until t', and H from then on (Lin
//! et al., Don't Use Large Mini-Batches, Use Local SGD, arXiv 1808.07217).

use super::fedavg::averaging;
use super::synchronous::{Sync, SyncOptions};
use super::{
    Claims, Composition, Policy, PolicyEvent, PolicyRow, ServerView, Verdict, choice, chooses_as,
    state_is_that_of,
};
use hcddl_domain::{OptionError, Row, options};
use serde::Deserialize;

pub(super) const LOCAL_SGD: PolicyRow = PolicyRow {
    row: Row {
        name: "local_sgd",
        summary: "averages the models after every H local steps (local SGD)",
        example: "{name: local_sgd, steps: 8}",
        positional: &["steps"],
        options: options::<Local>,
        build: |written, _| {
            let Local { steps } = written.options()?;
            build(0, steps)
        },
    },
    trials: &["local_sgd(4)", "local_sgd(1)"],
};

pub(super) const POST_LOCAL: PolicyRow = PolicyRow {
    row: Row {
        name: "post_local",
        summary: "one step per round at first, then local SGD (post-local SGD)",
        example: "{name: post_local, until: 100, steps: 8}",
        positional: &["until", "steps"],
        options: options::<PostLocal>,
        build: |written, _| {
            let PostLocal { until, steps } = written.options()?;
            build(until, steps)
        },
    },
    trials: &["{name: post_local, until: 5, steps: 4}", "post_local(1000000)"],
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Local {
    /// Local steps per round (H).
    steps: u64,
}

impl Default for Local {
    fn default() -> Self {
        Self { steps: 8 }
    }
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct PostLocal {
    /// Number of initial single-step rounds (t').
    until: u64,
    /// Local steps per round after the initial phase (H).
    steps: u64,
}

impl Default for PostLocal {
    fn default() -> Self {
        Self { until: 100, steps: 8 }
    }
}

fn build(until: u64, steps: u64) -> Result<Composition, OptionError> {
    OptionError::check(steps > 0, "steps", steps, "1 or more")?;
    let sync = SyncOptions::default();
    Ok(Composition {
        // Plain SGD, as long as a round is one step.
        claims: Claims { sequential: steps == 1 || until >= FOR_EVER, ..sync.claims() },
        policy: Box::new(Counted { sync: Sync::new(sync.clone()), until, steps }),
        fold: choice("mean", None),
        ..averaging(sync)
    })
}

/// Rounds that no run reaches.
const FOR_EVER: u64 = 1_000_000;

/// Rounds in which the server says how many steps its children make.
struct Counted {
    sync: Sync,
    until: u64,
    steps: u64,
}

impl Policy for Counted {
    super::reads_only_view!();

    chooses_as!(sync);

    fn steps(&self) -> Option<u64> {
        Some(self.steps)
    }

    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        let mut verdict = self.sync.on(event, view);
        let steps = if view.commits < self.until { 1 } else { self.steps };
        verdict.replies.values_mut().for_each(|assignment| assignment.steps = steps);
        verdict
    }

    state_is_that_of!(sync);
}
