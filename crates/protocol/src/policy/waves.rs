//! Asynchronous in waves, as the older HCDDL's global server was: each update is applied as it arrives, but nobody gets a
//! new model before everybody of the wave has answered. At most `concurrency` children work at the same time; who had to
//! wait for its turn gets the newest model.

use super::{
    Claims, Composition, Local, Policy, PolicyEvent, PolicyRow, ServerView, Verdict, choice, state_is_self,
};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, NodeId, OptionError, Row, Tables, options};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "waves",
        summary: "applies each update on arrival, but starts the next wave only when all workers have replied (the older HCDDL)",
        example: "{name: waves, concurrency: null}",
        positional: &["concurrency"],
        options: options::<Options>,
        build,
    },
    trials: &["waves", "waves(1)", "waves(2)"],
};

#[derive(Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of workers that train concurrently; the older HCDDL used 2. Default: all.
    concurrency: Option<usize>,
}

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let Options { concurrency } = options.options()?;
    if concurrency == Some(0) {
        return Err(OptionError::new("concurrency", "no client would train", "1 or more"));
    }
    Ok(Composition {
        policy: Box::new(Waves { concurrency, waiting: BTreeSet::new() }),
        update: UpdateKind::Gradient,
        fold: choice("sum", None),
        optimizer: choice("sgd", Some(("lr", 0.1))),
        local: Local::default(),
        rounds: true,
        claims: Claims { sequential: true, ..Claims::default() },
    })
}

#[derive(Debug, Serialize, Deserialize)]
struct Waves {
    concurrency: Option<usize>,
    /// Children of this wave whose turn has not come.
    waiting: BTreeSet<NodeId>,
}

impl Waves {
    /// Lets the next ones of the wave begin, or the next wave when this one is over.
    fn go_on(&mut self, view: &ServerView<'_>) -> Verdict {
        let busy = view.children.busy_count();
        if busy == 0 && self.waiting.is_empty() {
            self.waiting = view.free().collect();
        }
        let room = self.concurrency.unwrap_or(usize::MAX).saturating_sub(busy);
        let next: Vec<NodeId> = self.waiting.iter().copied().take(room).collect();
        next.iter().for_each(|child| {
            self.waiting.remove(child);
        });
        Verdict::nothing().reply(next)
    }
}

impl Policy for Waves {
    super::reads_only_view!();

    fn counts(&self) -> Vec<(&'static str, usize)> {
        self.concurrency.map(|cap| ("concurrency", cap)).into_iter().collect()
    }

    fn commits_within_rounds(&self) -> bool {
        true
    }

    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        match event {
            PolicyEvent::Update(id) => Verdict { fold: vec![(id, 1.0)], ..Verdict::nothing() },
            PolicyEvent::Lost(child) => {
                self.waiting.remove(&child);
                self.go_on(view)
            }
            // Who comes takes part from the next wave on.
            PolicyEvent::Start | PolicyEvent::Folded | PolicyEvent::Joined(_) => self.go_on(view),
            PolicyEvent::Timer => Verdict::nothing(),
        }
    }

    state_is_self!();
}
