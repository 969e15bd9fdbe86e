//! Jobs of a simulation: modelled durations, and results that come from the pool.

use hcddl_domain::{JobId, NodeId, Span, Time};
use hcddl_protocol::node::work::Outcome;
use hcddl_runtime::run::jobs::Begun;
use hcddl_runtime::run::pool::Handle;
use std::borrow::Cow;

/// A job that has begun and whose end its node has not seen.
pub(super) struct Job {
    pub node: NodeId,
    pub job: JobId,
    pub started: Time,
    pub duration: Span,
    /// Of a training job; 0 of any other.
    pub steps: u64,
    pub label: Cow<'static, str>,
    pub result: Promise,
    pub shared: bool,
    /// Set while `duration` is only a lower bound.
    pub open: Option<Box<super::counted::Open>>,
}

/// Where a job's result comes from.
pub(super) enum Promise {
    Running(Handle<Outcome>),
    Ready(Outcome),
    Long(Box<super::long_jobs::LongJob>),
}

impl Begun for Job {
    fn name(&self) -> (NodeId, JobId) {
        (self.node, self.job)
    }
}
