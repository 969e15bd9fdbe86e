//! How far a job has come, for whoever shows it on another thread.

use hcddl_protocol::node::job::JobSpec;
use std::sync::atomic::{AtomicU64, Ordering};

#[derive(Debug, Default)]
pub struct Steps {
    begun: AtomicU64,
    /// 0 unless the job trains.
    all: u64,
}

impl Steps {
    pub fn of(work: &JobSpec) -> Self {
        Self { all: work.training().map_or(0, |job| job.steps), ..Self::default() }
    }

    pub fn begin_one(&self) {
        self.begun.fetch_add(1, Ordering::Relaxed);
    }

    pub fn end(&self) {
        self.begun.store(0, Ordering::Relaxed);
    }

    /// The current step and the number of all, while the job runs. Some methods go through their steps twice.
    pub fn current(&self) -> Option<(u64, u64)> {
        Some((self.begun.load(Ordering::Relaxed).checked_sub(1)?.checked_rem(self.all)? + 1, self.all))
    }
}

/// `worker1 step 3/20, worker2 step 1/20`, for the first few.
pub fn describe<'a>(jobs: impl Iterator<Item = (&'a str, (u64, u64))>) -> String {
    jobs.take(3).map(|(node, (step, all))| format!("{node} step {step}/{all}")).collect::<Vec<_>>().join(", ")
}
