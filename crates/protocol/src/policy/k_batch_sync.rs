//! K-batch-sync SGD: K batches of the same version make the next one, whoever computes them: a worker that is done gets
//! the same model again. The rest is told to stop (Dutta et al., Slow and Stale Gradients Can Win the Race,
//! arXiv 1803.01113). Without stopping anybody it is Rennala SGD, in `rennala.rs`.

use super::{
    Claims, Composition, Local, Policy, PolicyEvent, PolicyRow, ServerView, Verdict, Why, choice,
    state_is_self,
};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, OptionError, Row, Tables, UpdateId, options};
use serde::{Deserialize, Serialize};

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "k_batch_sync",
        summary: "commits the first K batches computed on the latest model and cancels the rest (K-batch-sync)",
        example: "{name: k_batch_sync, k: 4}",
        positional: &["k"],
        options: options::<Options>,
        build,
    },
    trials: &["k_batch_sync", "k_batch_sync(1)", "k_batch_sync(7)"],
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Options {
    /// Number of updates per commit. One worker may contribute several.
    pub k: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self { k: 4 }
    }
}

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    compose(options, true)
}

/// K-batch-sync, or Rennala where nobody is told to stop.
pub(super) fn compose(options: &Choice, cancel: bool) -> Result<Composition, OptionError> {
    let Options { k } = options.options()?;
    if k == 0 {
        return Err(OptionError::new("k", "a commit of 0 updates changes nothing", "1 or more"));
    }
    Ok(Composition {
        policy: Box::new(Fresh { k, cancel }),
        update: UpdateKind::Gradient,
        fold: choice("weighted", None),
        optimizer: choice("sgd", Some(("lr", 0.1))),
        local: Local::default(),
        rounds: true,
        claims: Claims { sequential: k == 1, repeats: true, impatient: true, ..Claims::default() },
    })
}

/// Folds K updates of the newest version and no others.
#[derive(Debug, Serialize, Deserialize)]
struct Fresh {
    k: usize,
    cancel: bool,
}

impl Policy for Fresh {
    super::reads_only_view!();

    fn quorum(&self) -> Option<(&'static str, usize)> {
        Some(("k", self.k))
    }

    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        match event {
            PolicyEvent::Start | PolicyEvent::Folded => Verdict::nothing().reply(view.free()),
            PolicyEvent::Update(id) => {
                let from = view.pending[&id].from;
                let (fresh, stale): (Vec<UpdateId>, Vec<UpdateId>) =
                    view.pending.keys().partition(|id| view.pending[id].base == view.version);
                let dropped = stale.into_iter().map(|id| (id, Why::Stale)).collect();
                if fresh.len() < self.k {
                    // The model of this version: what it is based on when it is new, else what comes after it. One that
                    // was told to stop when this was on its way has that already.
                    let asks = (!view.children[&from].busy).then_some(from);
                    return Verdict { dropped, ..Verdict::nothing() }.reply(asks);
                }
                let cancel = if self.cancel { view.children.busy().collect() } else { Default::default() };
                let fold = fresh.into_iter().map(|id| (id, 1.0)).collect();
                Verdict { fold, dropped, cancel, ..Verdict::nothing() }
            }
            PolicyEvent::Joined(child) => Verdict::nothing().reply([child]),
            PolicyEvent::Lost(_) | PolicyEvent::Timer => Verdict::nothing(),
        }
    }

    state_is_self!();
}
