//! A job whose update never comes. The policy hears that its client is lost and is back at once, so that it needs no further event.

use super::Server;
use crate::node::{Action, Actions, Cx, Metric};
use crate::policy::PolicyEvent;
use hcddl_domain::{Era, NodeId, Version};

/// The metric that a server records for each such job.
pub const FAILED_JOBS: &str = "failed_jobs";

impl Server {
    pub(super) fn job_failed(&mut self, cx: &Cx, child: NodeId, job: (Era, Version), out: &mut Actions) {
        let known = &self.state.children[&child];
        // The policy no longer waits for a job that was cancelled or replaced.
        if !known.busy || (known.era, known.holds) != job {
            return;
        }
        out.push(Action::Record(Metric { name: FAILED_JOBS.into(), value: 1.0 }));
        self.state.children.change(child, |known| (known.alive, known.busy) = (false, false));
        if let Some(Some(grant)) = self.state.grants.get_mut(&child) {
            // It may have missed a fragment, so its next model is a whole one.
            (grant.offered, grant.sent) = (false, None);
        }
        if let Some(attendance) = &mut self.state.attendance {
            attendance.has_failures = true;
        }
        self.policy.note_failed_job(child);
        let decision = self.ask(cx, PolicyEvent::Lost(child).into(), out);
        let ends_round = !decision.verdict.fold.is_empty();
        self.obey(cx, decision, out);
        if ends_round {
            self.state.returning = Some(child);
        } else {
            self.readmit(child);
            self.tell(cx, PolicyEvent::Joined(child).into(), out);
        }
    }

    /// Tells the policy of a commit.
    ///
    /// A client whose failure has ended the round is there when the next one begins. Otherwise the slowest client would miss two
    /// rounds for each failure, and the others one.
    pub(super) fn tell_commit(&mut self, cx: &Cx, out: &mut Actions) {
        let returning = self.state.returning.take();
        if let Some(child) = returning {
            self.readmit(child);
        }
        let mut decision = self.ask(cx, PolicyEvent::Folded.into(), out);
        let Some(child) = returning else { return self.obey(cx, decision, out) };
        if !decision.verdict.fold.is_empty() {
            // No event may come during that aggregation.
            if !decision.verdict.replies.contains_key(&child) {
                self.state.children.change(child, |known| known.alive = false);
                self.state.returning = returning;
            }
            return self.obey(cx, decision, out);
        }
        // Its job waits until the policy has heard of its return, because a client that joins has no work.
        let assignment = decision.verdict.replies.get(&child).copied();
        let values = decision.extra.remove(&child);
        decision.verdict.replies =
            decision.verdict.replies.into_iter().filter(|(other, _)| *other != child).collect();
        self.obey(cx, decision, out);
        let mut decision = self.ask(cx, PolicyEvent::Joined(child).into(), out);
        if let Some(assignment) = assignment {
            decision.verdict.replies.insert(child, assignment);
            if let Some(values) = values {
                decision.extra.entry(child).or_insert(values);
            }
        }
        self.obey(cx, decision, out);
    }

    /// A client is there again, and its clock begins with that of the slowest.
    pub(super) fn readmit(&mut self, child: NodeId) {
        let least = self.state.children.slowest_clock();
        self.state.children.change(child, |known| {
            (known.alive, known.busy) = (true, false);
            known.clock = known.clock.max(least);
        });
    }
}
