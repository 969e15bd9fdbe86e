//! Decoupled DiLoCo: the server waits neither for who has failed nor for who is slow. It merges as soon as a quorum has
//! answered and a grace window is over, and weighs each learner by what it has done (Douillard et al., Decoupled DiLoCo for
//! Resilient Distributed Pre-training, arXiv 2604.21428).
//!
//! As it is read here: after K answers the server waits for others, `grace` times as long as those took in the last
//! round; then x moves by the outer Nesterov step on sum w_i D_i / sum w_i with w_i = n_i (n_i / K_i): samples, times
//! samples for each step (the fold `by_work`). Whoever comes later is merged into the next round: its learner has not stopped for anybody. The paper
//! merges fragments of the model in turn; here the whole model is one fragment.

use super::diloco::{Outer, inner};
use super::{
    Claims, Composition, Policy, PolicyEvent, PolicyRow, ServerView, TimerRequest, Verdict, choice,
    state_is_self,
};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, OptionError, Row, Span, Tables, Time, both};
use serde::{Deserialize, Serialize};

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "decoupled_diloco",
        summary: "DiLoCo with a quorum, a grace window and weights by work (Decoupled DiLoCo)",
        example: "{name: decoupled_diloco, quorum: 1, grace: 1.0, lr: 0.7, beta: 0.9}",
        positional: &["quorum", "grace"],
        options: both::<Outer, Options>,
        build,
    },
    trials: &[
        "{name: decoupled_diloco, quorum: 2, grace: 0.5}",
        "{name: decoupled_diloco, quorum: 1, grace: 0, lr: 1, beta: 0}",
    ],
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Minimum number of updates to aggregate (K), capped at the number of available workers.
    quorum: usize,
    /// Extra wait after the quorum is reached, as a fraction of the time that the previous quorum took.
    grace: f64,
}

impl Default for Options {
    fn default() -> Self {
        Self { quorum: 1, grace: 1.0 }
    }
}

fn build(written: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let (outer, Options { quorum, grace }) = written.two::<Outer, Options>()?;
    OptionError::check(quorum > 0, "quorum", quorum, "1 or more")?;
    OptionError::check((0.0..=100.0).contains(&grace), "grace", grace, "0 to 100 rounds")?;
    Ok(Composition {
        policy: Box::new(Quorum {
            quorum,
            grace,
            begun: Time::ZERO,
            length: Span::ZERO,
            took: None,
            waits: false,
        }),
        update: UpdateKind::Delta,
        fold: choice("by_work", None),
        optimizer: outer.choice("nesterov")?,
        local: inner(),
        rounds: true,
        claims: Claims { sequential: outer.is_plain(), gathers: true, ..Claims::default() },
    })
}

#[derive(Debug, Serialize, Deserialize)]
struct Quorum {
    quorum: usize,
    grace: f64,
    /// When the last merge was.
    begun: Time,
    /// How long it took until the quorum had answered, the last time.
    length: Span,
    /// The same of the running round, once it has.
    took: Option<Span>,
    /// The grace window is open.
    waits: bool,
}

impl Quorum {
    fn merge(&mut self, view: &ServerView<'_>) -> Verdict {
        let timer = self.waits.then_some(TimerRequest::Clear);
        self.waits = false;
        let fold = view.pending.keys().map(|id| (*id, 1.0)).collect();
        Verdict { fold, timer, ..Verdict::nothing() }
    }

    /// Merges, waits for others, or for the quorum.
    fn look(&mut self, view: &ServerView<'_>) -> Verdict {
        let busy = view.children.busy_count();
        let answers = view.pending.len();
        if answers == 0 || answers < self.quorum && busy > 0 {
            return Verdict::nothing();
        }
        let took = view.now.since(self.begun);
        self.took.get_or_insert(took);
        let window = Span((self.length.0 as f64 * self.grace) as u64);
        if busy == 0 || window == Span::ZERO && !self.waits {
            return self.merge(view);
        }
        if self.waits {
            return Verdict::nothing();
        }
        self.waits = true;
        Verdict { timer: Some(TimerRequest::After(window)), ..Verdict::nothing() }
    }
}

impl Policy for Quorum {
    super::reads_only_view!();

    fn counts(&self) -> Vec<(&'static str, usize)> {
        vec![("quorum", self.quorum)]
    }

    fn quorum(&self) -> Option<(&'static str, usize)> {
        Some(("quorum", self.quorum))
    }

    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        match event {
            PolicyEvent::Start => Verdict::nothing().reply(view.free()),
            PolicyEvent::Update(_) | PolicyEvent::Lost(_) => self.look(view),
            PolicyEvent::Timer if self.waits && !view.pending.is_empty() => {
                self.waits = false;
                self.merge(view)
            }
            PolicyEvent::Timer => Verdict::nothing(),
            PolicyEvent::Folded => {
                self.length = self.took.take().unwrap_or(self.length);
                self.begun = view.now;
                Verdict::nothing().reply(view.contributors.iter().copied())
            }
            // Its update from before is merged first.
            PolicyEvent::Joined(child) if view.pending.values().any(|u| u.from == child) => {
                Verdict::nothing()
            }
            PolicyEvent::Joined(child) => Verdict::nothing().reply([child]),
        }
    }

    state_is_self!();
}
