//! Which processes are restarted, how soon and how often. Supervisors apply this to nodes, controllers to supervisors.

use super::{AgentStatus, Ended, NodeStatus};
use hcddl_domain::{Span, Time};
use hcddl_protocol::node::end::End;

const DELAY_FIRST: Span = Span::from_millis(250);
const DELAY_MAX: Span = Span::from_millis(30_000);
/// A process that has worked for this long is not in a crash loop.
const STABLE: Span = Span::from_millis(20_000);

/// Exponential back-off with a limit on consecutive restarts.
#[derive(Clone, Debug)]
pub struct Backoff {
    limit: u32,
    failures: u32,
    restarted_at: Time,
}

impl Backoff {
    /// Allows `limit` restarts in a row.
    pub fn new(limit: u32) -> Self {
        Self { limit, failures: 0, restarted_at: Time::ZERO }
    }

    /// Counts a failure. Returns the delay before the restart, or `None` at the limit.
    pub fn fail(&mut self, now: Time, has_progressed: bool) -> Option<Span> {
        if has_progressed && now >= self.restarted_at + STABLE {
            self.reset();
        }
        if self.failures >= self.limit {
            return None;
        }
        let delay = DELAY_FIRST.times(1 << self.failures.min(10)).min(DELAY_MAX);
        self.failures += 1;
        self.restarted_at = now + delay;
        Some(delay)
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.limit > 0
    }

    pub(super) fn reset(&mut self) {
        self.failures = 0;
    }
}

/// How a node's process ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// It finished, or reported an error that a restart would repeat.
    Final,
    /// A signal or a panic.
    Crashed,
    /// Its disk is full, which may pass by itself.
    DiskFull,
    /// It or its server was asked to end before the run was over, as at a shutdown.
    Interrupted,
}

impl Exit {
    pub(super) fn of(node: &NodeStatus) -> Self {
        match (node.ended.as_deref().unwrap_or_default(), reason(node)) {
            ("code 0", Some(End::Interrupted | End::ResultsUnwritten { .. })) => Self::Interrupted,
            ("code 0" | "code 1" | "code 2", _) => Self::Final,
            (how, _) if how.ends_with(super::FULL) => Self::DiskFull,
            (how, _) if how.starts_with("signal") || how.starts_with("code") => Self::Crashed,
            _ => Self::Final,
        }
    }
}

fn reason(node: &NodeStatus) -> Option<End> {
    node.progress.as_ref()?.reason.as_ref().map(End::from)
}

/// Whether a supervisor has ended only because its controller or its nodes' server was away for too long.
pub fn has_timed_out(status: &AgentStatus) -> bool {
    let is_orphan = |node| matches!(reason(node), Some(End::ParentLost { .. }));
    match status.ended {
        Some(Ended::LeaseExpired) => true,
        Some(Ended::Finished) => status.nodes.iter().any(is_orphan),
        Some(Ended::Stopped) | None => false,
    }
}
