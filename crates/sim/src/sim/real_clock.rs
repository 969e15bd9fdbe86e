//! Runs in real time: latencies are slept, and jobs end when they do.

use super::conductor::Conductor;
use super::heap::Pending;
use hcddl_domain::Time;
use hcddl_plan::measure::outcome::Clock;
use hcddl_protocol::node::Reason;
use hcddl_runtime::record::live::INTERVAL;
use hcddl_runtime::run::carrier::Runner;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender};
use std::time::{Duration, Instant};

/// Real time, when the run asked for it.
pub(super) struct RealClock {
    pub started: Option<Instant>,
    pub sender: Sender<u64>,
    pub finished_jobs: Receiver<u64>,
}

impl RealClock {
    pub fn new(clock: Clock) -> Self {
        let (sender, finished_jobs) = std::sync::mpsc::channel();
        Self { started: (clock == Clock::Real).then(Instant::now), sender, finished_jobs }
    }

    fn now(started: Instant) -> Time {
        Time(started.elapsed().as_nanos() as u64)
    }
}

impl<R: Runner> Conductor<'_, R> {
    /// In real time: waits until `until` for a job that really ends before; true if one did.
    pub(super) fn wait_for_real_job(&mut self, until: Option<Time>) -> bool {
        let Some(started) = self.clock.started else { return false };
        loop {
            self.show_snapshot_if_due();
            let left = match until {
                Some(until) => Duration::from_nanos(until.since(RealClock::now(started)).0),
                None if self.jobs.is_empty() => return false,
                None => Duration::from_millis(50),
            };
            match self.clock.finished_jobs.recv_timeout(left.min(INTERVAL)) {
                Ok(key) => {
                    if let Some(job) = self.jobs.get(key) {
                        let now = RealClock::now(started).max(self.now);
                        self.heap.push(now, Pending::JobDone { node: job.node, job: job.job, key });
                        return true;
                    }
                }
                Err(RecvTimeoutError::Timeout) if until.is_some() && left <= INTERVAL => return false,
                Err(RecvTimeoutError::Timeout) => {
                    if self.interrupt.load(Ordering::Relaxed) {
                        self.finished = Some(Reason::Interrupted);
                        return true;
                    }
                }
                Err(RecvTimeoutError::Disconnected) => return false,
            }
        }
    }
}
