//! The time that a policy sees, and its timer. It is the run's time. Only under `Legacy::AdoptionsAreVersions` does it stand still
//! while the children wait for the parent's model.

use super::POLICY_TIMER;
use crate::node::{Action, Actions};
use crate::policy::TimerRequest;
use hcddl_domain::{Span, Time};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct PolicyTime {
    /// For how long it has stood still before.
    stood: Span,
    /// Since when it stands still now.
    since: Option<Time>,
    /// When the policy's timer is due, in its time.
    due: Option<Time>,
}

impl PolicyTime {
    /// What the policy's clock shows.
    pub fn at(&self, now: Time) -> Time {
        Time(self.since.unwrap_or(now).0.saturating_sub(self.stood.0))
    }

    /// Does what the policy wants of its timer.
    pub fn request(&mut self, now: Time, request: TimerRequest, out: &mut Actions) {
        match request {
            TimerRequest::After(after) => {
                self.due = Some(self.at(now) + after);
                out.push(Action::SetTimer { after, token: POLICY_TIMER });
            }
            TimerRequest::Clear => {
                self.due = None;
                out.push(Action::ClearTimer(POLICY_TIMER));
            }
        }
    }

    /// The timer has run down: whether it is due. While the children wait it is not: it runs on when they have their models.
    pub fn is_due(&mut self) -> bool {
        let is_due = self.since.is_none();
        self.due.take_if(|_| is_due);
        is_due
    }

    /// Stands still while children wait.
    pub fn follow(&mut self, now: Time, children_wait: bool, out: &mut Actions) {
        match self.since {
            None if children_wait => self.since = Some(now),
            Some(since) if !children_wait => {
                self.stood += now.since(since);
                self.since = None;
                if let Some(due) = self.due {
                    let after = due.since(self.at(now));
                    out.push(Action::SetTimer { after, token: POLICY_TIMER });
                }
            }
            _ => {}
        }
    }
}
