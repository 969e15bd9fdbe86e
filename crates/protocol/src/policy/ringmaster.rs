//! Ringmaster ASGD: x+ = x - eta g_i(x_{t - tau}) if tau < R, else the gradient is ignored; its worker goes on with the
//! newest model either way (Maranjyan, Tyurin and Richtarik, Ringmaster ASGD: The First Asynchronous SGD with Optimal
//! Time Complexity, arXiv 2501.16168, algorithm 4). With `cancel` a worker is told to begin anew as soon as its delay
//! reaches R (algorithm 5).

use super::asynchronous::{Async, Weighting};
use super::{
    Claims, Composition, Local, Policy, PolicyEvent, PolicyRow, ServerView, Verdict, choice, state_is_self,
};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, NodeId, OptionError, Row, Tables, options};
use serde::{Deserialize, Serialize};

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "ringmaster",
        summary: "asynchronous; gradients with a delay of `threshold` or more are ignored (Ringmaster ASGD)",
        example: "{name: ringmaster, threshold: 10, cancel: false}",
        positional: &["threshold"],
        options: options::<Options>,
        build,
    },
    trials: &["ringmaster", "ringmaster(1)", "{name: ringmaster, threshold: 3, cancel: true}"],
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Gradients with at least this staleness are ignored (R). The theoretical optimum is ceil(sigma^2 / eps) for gradient
    /// variance sigma^2 and target eps = |grad f|^2. With 1, only the first gradient on each model is used.
    threshold: u64,
    /// Whether a worker restarts from the latest model as soon as its job becomes too stale.
    cancel: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self { threshold: 10, cancel: false }
    }
}

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let Options { threshold, cancel } = options.options()?;
    if threshold == 0 {
        return Err(OptionError::new("threshold", "every gradient would be ignored", "1 or more"));
    }
    let apply = Async::new(Weighting::One, Some(threshold - 1));
    Ok(Composition {
        policy: Box::new(Ringmaster { threshold, cancel, apply }),
        update: UpdateKind::Gradient,
        fold: choice("sum", None),
        optimizer: choice("sgd", Some(("lr", 0.1))),
        local: Local::default(),
        rounds: false,
        claims: Claims { sequential: true, impatient: true, ..Claims::default() },
    })
}

#[derive(Debug, Serialize, Deserialize)]
struct Ringmaster {
    threshold: u64,
    cancel: bool,
    apply: Async,
}

impl Policy for Ringmaster {
    super::reads_only_view!();

    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        let mut verdict = self.apply.on(event, view);
        if self.cancel && event == PolicyEvent::Folded {
            let is_late = |child: &NodeId| {
                let child = &view.children[child];
                child.busy && view.version.0 - child.holds.0 >= self.threshold
            };
            verdict.cancel = view.living().filter(is_late).collect();
            let anew: Vec<NodeId> = verdict.cancel.iter().copied().collect();
            return verdict.reply(anew);
        }
        verdict
    }

    state_is_self!();
}
