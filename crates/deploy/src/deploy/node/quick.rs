//! Which jobs are over before another thread would have woken up for them.

use crate::deploy::trace::size_of;
use hcddl_learn::Learner;
use hcddl_protocol::node::Work;
use hcddl_protocol::node::job::JobSpec;
use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

const QUICK: Duration = Duration::from_micros(300);

/// A job's label and size.
type Kind = (&'static str, (u64, u64));

/// The kinds whose latest job was quick.
#[derive(Default)]
pub(super) struct QuickJobs(Mutex<BTreeSet<Kind>>);

/// `None` where one job says nothing of the next, as with a user's training code or cached features.
pub(super) fn kind(work: &JobSpec, learner: &dyn Learner) -> Option<Kind> {
    let has = learner.capabilities();
    let is_steady = has.description.is_some() && has.counted_work.is_none() && !has.has_slow_jobs;
    (matches!(work, JobSpec::Work(Work::Fold(_))) || is_steady && work.training().is_some())
        .then(|| (work.label(), size_of(&work.encoded())))
}

impl QuickJobs {
    pub fn contains(&self, kind: Kind) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).contains(&kind)
    }

    pub fn note(&self, kind: Kind, took: Duration) {
        let mut kinds = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        _ = if took < QUICK { kinds.insert(kind) } else { kinds.remove(&kind) };
    }
}
