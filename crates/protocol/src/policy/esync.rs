//! ESync: nobody waits for the slowest. All begin on the same model; a child that has made a step asks whether to make
//! another one or to send what it has, and is told to send when another step would keep the slowest waiting (Li et al.,
//! ESync: Accelerating Intra-domain Federated Learning in Heterogeneous Data Centers, IEEE TSC 2020). Then
//! x+ = x + eta mean(x_i - x).
//!
//! The state server of ESync is part of the server. It keeps for each child how long its last step took, from when it was
//! told to make it to when it asked (c), and since when it makes the running one (t). With s the slowest, the one with
//! the largest c, child r is told to send if r = s, if s has sent, or if c_r + eps > c_s - (now - t_s).

use super::ranking::Ranking;
use super::{
    Claims, Composition, Local, Order, Policy, PolicyEvent, PolicyRow, ServerView, Verdict, choice,
    state_is_self,
};
use hcddl_domain::units::Duration;
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, NodeId, OptionError, Row, Span, Tables, Time, options};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "esync",
        summary: "synchronous rounds in which fast workers take extra steps until the slowest finishes (ESync)",
        example: "{name: esync, eps: 500ms}",
        positional: &["eps"],
        options: options::<Options>,
        build,
    },
    trials: &["esync(0ms)", "esync", "esync(5ms)"],
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Safety margin: a worker takes another step only if it can finish this long before the slowest worker.
    eps: Duration,
}

impl Default for Options {
    fn default() -> Self {
        Self { eps: Duration(Span::from_millis(500)) }
    }
}

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let Options { eps } = options.options()?;
    Ok(Composition {
        policy: Box::new(ESync { eps: eps.0, ..ESync::default() }),
        update: UpdateKind::Model,
        fold: choice("mean", None),
        optimizer: choice("sgd", Some(("lr", 1.0))),
        local: Local { asks: true, ..Local::default() },
        rounds: true,
        claims: Claims { sequential: true, everybody: true, ..Claims::default() },
    })
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct ESync {
    eps: Span,
    /// Of each child that is there.
    steps: BTreeMap<NodeId, Step>,
    /// c: the nanoseconds that the last step of each took; 0 before its first.
    took: Ranking,
    /// A fold is on its way.
    folding: bool,
}

/// What the state server knows of a child.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Step {
    /// t: since when it makes the running one.
    since: Time,
    /// It was told to send, or has sent.
    ready: bool,
}

impl ESync {
    fn begin(&mut self, view: &ServerView<'_>) -> Verdict {
        self.folding = false;
        for child in view.free() {
            self.took.insert(child, self.took.get(child).unwrap_or(0));
            self.steps.insert(child, Step { since: view.now, ready: false });
        }
        Verdict::nothing().reply(view.free())
    }

    /// Folds when nobody is at work any more.
    fn maybe_fold(&mut self, view: &ServerView<'_>) -> Verdict {
        if self.folding || view.children.busy_count() > 0 {
            return Verdict::nothing();
        }
        if view.pending.is_empty() {
            return self.begin(view);
        }
        self.folding = true;
        Verdict { fold: view.pending.keys().map(|id| (*id, 1.0)).collect(), ..Verdict::nothing() }
    }

    /// Whether another step of this child would keep the slowest waiting.
    fn is_ready(&self, child: NodeId, now: Time) -> bool {
        let Some((longest, slowest)) = self.took.greatest() else { return true };
        let (last, own) = (&self.steps[&slowest], self.took.get(child).unwrap_or(0));
        let rest = longest.saturating_sub(now.since(last.since).0);
        child == slowest || last.ready || own.saturating_add(self.eps.0) > rest
    }
}

impl Policy for ESync {
    super::reads_only_view!();

    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        match event {
            PolicyEvent::Start | PolicyEvent::Folded => self.begin(view),
            PolicyEvent::Update(id) => {
                if let Some(step) = self.steps.get_mut(&view.pending[&id].from) {
                    step.ready = true;
                }
                self.maybe_fold(view)
            }
            PolicyEvent::Lost(child) => {
                self.steps.remove(&child);
                self.took.remove(child);
                self.maybe_fold(view)
            }
            // Who comes takes part from the next round on; if nobody is left in this one, that is now.
            PolicyEvent::Joined(_) => self.maybe_fold(view),
            PolicyEvent::Timer => Verdict::nothing(),
        }
    }

    fn asked(&mut self, child: NodeId, view: &ServerView<'_>) -> Verdict {
        let Some(step) = self.steps.get_mut(&child) else { return Verdict::nothing() };
        self.took.insert(child, view.now.since(step.since).0);
        step.since = view.now;
        let ready = self.is_ready(child, view.now);
        if let Some(step) = self.steps.get_mut(&child) {
            step.ready = ready;
        }
        let order = if ready { Order::Send } else { Order::GoOn };
        Verdict { orders: BTreeMap::from([(child, order)]), ..Verdict::nothing() }
    }

    state_is_self!();
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::{Child, Children};
    use hcddl_domain::{Era, Seeds, Version};

    /// Child 1 needs 1 s for a step and child 2 needs 4 s. In the first round nobody knows that, and both make one. In the
    /// second child 1 asks when 3 and 2 s are left, in which another second and eps fit, and when 1 s is left, in which they
    /// do not.
    #[test]
    fn as_many_steps_as_fit_in() {
        let mut policy = ESync { eps: Span::from_millis(500), ..ESync::default() };
        let child =
            |busy| Child { alive: true, busy, clock: 0, said: None, holds: Version(0), era: Era::new(0, 0) };
        let children = |busy| [(NodeId(1), child(busy)), (NodeId(2), child(busy))].into_iter().collect();
        let at = |seconds: u64, busy: bool, question: &mut dyn FnMut(&ServerView<'_>) -> Verdict| {
            let children: Children = children(busy);
            question(&ServerView {
                now: Time(1_000_000_000 * seconds),
                version: Version(0),
                commits: 0,
                children: &children,
                pending: &Default::default(),
                contributors: &[],
                seeds: Seeds::all(1),
                me: NodeId(0),
            })
        };
        let mut told = Vec::new();
        for (begun, asks) in [(0, &[(1, 1), (2, 4)][..]), (4, &[(1, 5), (1, 6), (1, 7), (2, 8)])] {
            let replies = at(begun, false, &mut |view| policy.on(PolicyEvent::Folded, view)).replies;
            assert_eq!(replies.count(), 2);
            for (child, now) in asks {
                let orders = at(*now, true, &mut |view| policy.asked(NodeId(*child), view)).orders;
                told.push(orders[&NodeId(*child)]);
            }
        }
        use Order::{GoOn, Send};
        assert_eq!(told, [Send, Send, GoOn, GoOn, Send, Send]);
    }
}
