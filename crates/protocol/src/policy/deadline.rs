//! Rounds that end at a deadline: whoever has answered by then is folded (Nishio and Yonetani, Client Selection
//! for Federated Learning with Heterogeneous Resources in Mobile Edge, arXiv 1804.08333; Bonawitz et al.,
//! arXiv 1902.01046, report goals and time-outs). A late update is dropped, or kept for the next round.

use super::{
    Claims, Composition, Local, Policy, PolicyEvent, PolicyRow, ServerView, TimerRequest, Verdict, Why,
    choice, state_is_self,
};
use hcddl_domain::units::Duration;
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, NodeId, OptionError, Row, Span, Tables, Version, options};
use serde::{Deserialize, Serialize};

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "deadline",
        summary: "rounds that end at a deadline; late updates are dropped or kept for the next round",
        example: "{name: deadline, after: 1s, minimum: 1, late: drop}",
        positional: &["after"],
        options: options::<Options>,
        build,
    },
    trials: &["deadline(100ms)", "{name: deadline, after: 100ms, late: keep, minimum: 2}"],
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// The longest that a round waits for its clients.
    after: Duration,
    /// Minimum number of updates needed to close a round.
    minimum: usize,
    /// What happens to an update of an older round.
    late: Late,
}

impl Default for Options {
    fn default() -> Self {
        Self { after: Duration(Span::from_millis(1000)), minimum: 1, late: Late::Drop }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Late {
    Drop,
    Keep,
}

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let Options { after, minimum, late } = options.options()?;
    if after.0 == Span::ZERO {
        return Err(OptionError::new(
            "after",
            "no update can arrive in a round of length 0",
            "more than 0, as in `1s`",
        ));
    }
    if minimum == 0 {
        return Err(OptionError::new("minimum", "a commit of 0 updates changes nothing", "1 or more"));
    }
    Ok(Composition {
        policy: Box::new(Deadline {
            after: after.0,
            minimum,
            late,
            overdue: false,
            begun: Version(0),
            failed: None,
        }),
        update: UpdateKind::Gradient,
        fold: choice("weighted", None),
        optimizer: choice("sgd", Some(("lr", 0.1))),
        local: Local::default(),
        rounds: true,
        claims: Claims { sequential: minimum <= 1, ..Claims::default() },
    })
}

#[derive(Debug, Serialize, Deserialize)]
struct Deadline {
    after: Span,
    minimum: usize,
    late: Late,
    /// The deadline has passed with too few answers.
    overdue: bool,
    /// Version of the running round.
    begun: Version,
    /// The client whose job has just failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    failed: Option<NodeId>,
}

impl Deadline {
    fn begin(&mut self, view: &ServerView<'_>) -> Verdict {
        (self.overdue, self.failed) = (false, None);
        self.begun = view.version;
        let free: Vec<NodeId> = view.free().collect();
        Verdict { timer: Some(TimerRequest::After(self.after)), ..Verdict::nothing() }.reply(free)
    }

    /// Folds at the deadline, and before it when nobody is left to wait for.
    fn maybe_fold(&self, view: &ServerView<'_>) -> Verdict {
        let busy = view.children.busy_count() > 0;
        if view.pending.is_empty() || (busy && (!self.overdue || view.pending.len() < self.minimum)) {
            return Verdict::nothing();
        }
        Verdict {
            fold: view.pending.keys().map(|id| (*id, 1.0)).collect(),
            timer: Some(TimerRequest::Clear),
            ..Verdict::nothing()
        }
    }
}

impl Policy for Deadline {
    super::reads_only_view!();

    fn counts(&self) -> Vec<(&'static str, usize)> {
        vec![("minimum", self.minimum)]
    }

    fn follows_local_training(&self) -> bool {
        true
    }

    fn require_updates(&mut self, least: usize) {
        self.minimum = self.minimum.max(least);
    }

    fn quorum(&self) -> Option<(&'static str, usize)> {
        Some(("minimum", self.minimum))
    }

    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        match event {
            PolicyEvent::Start | PolicyEvent::Folded => self.begin(view),
            PolicyEvent::Update(id) => {
                let update = &view.pending[&id];
                // What it answers, not what is in it: a local server's push may hold older updates.
                let answers = view.children.get(&update.from).map_or(update.base, |child| child.holds);
                if self.late == Late::Drop && answers < self.begun {
                    let late = Verdict { dropped: vec![(id, Why::Late)], ..Verdict::nothing() };
                    return late.reply([update.from]);
                }
                self.maybe_fold(view)
            }
            PolicyEvent::Timer => {
                self.overdue = true;
                self.maybe_fold(view)
            }
            PolicyEvent::Lost(_) => self.maybe_fold(view),
            // A client has one job in a round, or fast ones would make up for their dropout. If all have failed, it begins anew.
            PolicyEvent::Joined(child)
                if self.failed.take() == Some(child) && view.children[&child].holds >= self.begun =>
            {
                if view.children.busy_count() == 0 { self.begin(view) } else { Verdict::nothing() }
            }
            PolicyEvent::Joined(child) => Verdict::nothing().reply([child]),
        }
    }

    fn note_failed_job(&mut self, child: NodeId) {
        self.failed = Some(child);
    }

    state_is_self!();
}
