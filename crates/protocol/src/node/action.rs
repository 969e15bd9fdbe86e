//! What a node asks its carrier to do. New facts become variants here; `released` converts to the closed [`super::Effect`].

use super::evaluation::Notice;
use super::job::Evaluate;
use super::{Commit, End, Metric, Train, Work};
use crate::policy::{InvalidDecision, Why};
use hcddl_domain::{JobId, Message, NodeId, Span, Strange, Token};

/// The variants that [`super::Effect`] also has are documented there.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    Run {
        job: JobId,
        work: Work,
    },
    /// Starts a site's evaluation.
    Evaluate {
        job: JobId,
        request: Evaluate,
    },
    Cancel {
        job: JobId,
        keep_partial: Option<Box<Train>>,
    },
    Send {
        to: NodeId,
        message: Message,
    },
    SetTimer {
        after: Span,
        token: Token,
    },
    ClearTimer(Token),
    Commit(Commit),
    Dropped {
        from: NodeId,
        why: Why,
    },
    Noticed {
        from: NodeId,
        what: Strange,
    },
    Record(Metric),
    /// The root says how the evaluations at its sites go.
    Notify(Notice),
    Pause(Pause),
    /// The run goes on, but its user should know.
    Warn(Warning),
    Finish(End),
}

/// As the end of a sentence about a server's policy.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum Warning {
    #[error("gave an invalid verdict: {0}")]
    Tolerated(InvalidDecision),
    #[error("starts afresh, because it cannot read its stored state: {0}")]
    StateLost(String),
}

/// A server waits for more workers.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Pause {
    Begins,
    Ends { seconds: f64 },
}

impl Pause {
    pub(super) const COUNT: &str = "pauses";
    pub(super) const SECONDS: &str = "paused_s";

    /// What it adds to the run's counters.
    #[must_use]
    pub fn metric(self) -> Metric {
        match self {
            Self::Begins => Metric { name: Self::COUNT.into(), value: 1.0 },
            Self::Ends { seconds } => Metric { name: Self::SECONDS.into(), value: seconds },
        }
    }
}

/// The actions of one event, in order.
#[derive(Debug, Default)]
pub struct Actions(pub Vec<Action>);

impl Actions {
    pub fn push(&mut self, action: Action) {
        self.0.push(action);
    }

    pub fn send(&mut self, to: NodeId, message: Message) {
        self.0.push(Action::Send { to, message });
    }

    pub fn run(&mut self, job: JobId, work: Work) {
        self.0.push(Action::Run { job, work });
    }
}
