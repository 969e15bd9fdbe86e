//! Shows the simulation to an observer: by the wall clock for a live view, and by virtual time for playback.

use super::conductor::Conductor;
use hcddl_domain::Time;
use hcddl_plan::measure::snapshot::{NextFrame, Snapshot};
use hcddl_plan::plan::Fault;
use hcddl_runtime::record::live::INTERVAL;
use hcddl_runtime::run::carrier::Runner;
use std::time::{Duration, Instant};

/// When the observer is next shown something.
pub(super) struct Schedule {
    pub next_frame: NextFrame,
    shown: Instant,
    /// The longest recent wait for a computation.
    longest_wait: Duration,
}

impl Schedule {
    pub fn new() -> Self {
        // The first job may be a long one.
        Self { next_frame: NextFrame::default(), shown: Instant::now(), longest_wait: INTERVAL }
    }
}

impl<R: Runner> Conductor<'_, R> {
    pub(super) fn show_snapshot(&mut self) {
        if self.observer.wants_snapshots() {
            // With one thread, an evaluation is computed only when it is waited for.
            let wait = self.pool.threads() == 1 && self.clock.started.is_none() && !self.has_long_jobs;
            self.probe.collect(&mut self.pool, self.observer, wait);
            let (plan, now, commits) = (self.plan, self.now, self.commits());
            self.observer.snapshot(&Snapshot { plan, account: &self.core.account, now, commits });
        }
        self.schedule.shown = Instant::now();
    }

    pub(super) fn show_snapshot_if_due(&mut self) {
        if self.schedule.shown.elapsed() >= INTERVAL {
            self.show_snapshot();
        }
    }

    /// Runs `work`. Nothing can be shown meanwhile, so a snapshot that is likely to fall due is taken first.
    pub(super) fn blocked_by<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        let mut started = Instant::now();
        if started - self.schedule.shown + self.schedule.longest_wait >= INTERVAL {
            self.show_snapshot();
            started = self.schedule.shown;
        }
        let result = work(self);
        self.schedule.longest_wait = started.elapsed().max(self.schedule.longest_wait * 3 / 4);
        result
    }

    /// Shows the state that holds from now to `until`.
    #[cold]
    pub(super) fn show_frame(&mut self, until: Time) {
        let snapshot =
            Snapshot { plan: self.plan, account: &self.core.account, now: self.now, commits: self.commits() };
        self.schedule.next_frame = self.observer.frame(&snapshot, until);
    }

    pub(super) fn show_fault(&mut self, fault: &Fault) {
        self.observer.fault(self.plan, self.now, fault);
        self.schedule.next_frame.time = self.now;
    }
}
