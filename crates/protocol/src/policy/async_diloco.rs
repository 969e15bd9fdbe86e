//! Asynchronous DiLoCo: every change is applied on arrival, with momentum that moves only after every N of them (delayed
//! Nesterov), and slow children make fewer steps so that all come back about as often (dynamic local updates, DyLU: child i
//! of speed v_i makes v_i / max v of the H steps) (Liu et al., Asynchronous Local-SGD Training for Language Modeling, arXiv
//! 2401.09135).

use super::asynchronous::{Async, Weighting};
use super::diloco::{Outer, inner};
use super::ranking::Ranking;
use super::{
    Assignment, Claims, Composition, Policy, PolicyEvent, PolicyRow, ServerView, Verdict, choice,
    state_is_self,
};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, NodeId, OptionError, Row, Tables, Time, both};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "async_diloco",
        summary: "asynchronous DiLoCo with delayed Nesterov momentum and fewer steps for slow workers",
        example: "{name: async_diloco, every: 8, dylu: true, lr: 0.7, beta: 0.9}",
        positional: &["every"],
        options: both::<Outer, Options>,
        build,
    },
    trials: &["async_diloco(2)", "{name: async_diloco, every: 1, dylu: false, lr: 1, beta: 0}"],
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of updates between momentum steps (N). The paper uses the number of workers.
    every: u64,
    /// Whether slow workers take fewer steps (dynamic local updates).
    dylu: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self { every: 8, dylu: true }
    }
}

fn build(written: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let (outer, Options { every, dylu }) = written.two::<Outer, Options>()?;
    OptionError::check(every > 0, "every", every, "1 or more")?;
    let mut optimizer = outer.choice("delayed_nesterov")?;
    optimizer.options.insert("every".to_owned(), every.into());
    let updates = Async::new(Weighting::One, None);
    Ok(Composition {
        policy: Box::new(Dynamic { updates, dylu, given: BTreeMap::new(), pace: Ranking::default() }),
        update: UpdateKind::Delta,
        fold: choice("sum", None),
        optimizer,
        local: inner(),
        rounds: false,
        claims: Claims { sequential: outer.is_plain() && every == 1, ..Claims::default() },
    })
}

/// Asynchronous updates of children that are given work by their speed.
#[derive(Debug, Serialize, Deserialize)]
struct Dynamic {
    updates: Async,
    dylu: bool,
    /// When each child got the model that it works on.
    given: BTreeMap<NodeId, Time>,
    /// Nanoseconds that a step took each child the last time, its messages included.
    pace: Ranking,
}

impl Dynamic {
    fn assignment(&self, child: NodeId) -> Assignment {
        let fastest = self.pace.least().map_or(0, |(pace, _)| pace);
        let part = match self.pace.get(child) {
            Some(own) if own > fastest => (fastest * MILLION / own).max(1),
            _ => 0,
        };
        Assignment { part, ..Assignment::default() }
    }
}

const MILLION: u64 = 1_000_000;

impl Policy for Dynamic {
    super::reads_only_view!();

    fn assigns(&self) -> bool {
        self.dylu
    }

    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        match event {
            PolicyEvent::Update(id) => {
                let update = &view.pending[&id];
                if let (Some(given), false) = (self.given.get(&update.from), update.steps == 0) {
                    let took = update.arrived.since(*given).0 / update.steps;
                    self.pace.insert(update.from, took.clamp(1, u64::MAX / MILLION));
                }
            }
            PolicyEvent::Lost(child) => {
                self.pace.remove(child);
            }
            _ => {}
        }
        let mut verdict = self.updates.on(event, view);
        for (child, assignment) in verdict.replies.iter_mut() {
            self.given.insert(*child, view.now);
            if self.dylu {
                *assignment = self.assignment(*child);
            }
        }
        verdict
    }

    state_is_self!();
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Steps of 10, 20 and 40 ms: all, half and a quarter of the work.
    #[test]
    fn work_goes_by_speed() {
        let mut pace = Ranking::default();
        for (child, took) in [(3, 1), (1, 10_000_000), (2, 20_000_000), (3, 40_000_000)] {
            pace.insert(NodeId(child), took);
        }
        let updates = Async::new(Weighting::One, None);
        let policy = Dynamic { updates, dylu: true, given: BTreeMap::new(), pace };
        let parts = [1, 2, 3, 4].map(|child| policy.assignment(NodeId(child)).part);
        assert_eq!(parts, [0, 500_000, 250_000, 0]);
    }
}
