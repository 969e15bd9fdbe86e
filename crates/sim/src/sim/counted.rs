//! Training jobs whose work the user's code decides. Such a job is scheduled for a lower bound of its duration. When that
//! has passed, the simulation waits for its result and schedules the rest.

use super::conductor::Conductor;
use super::heap::Pending;
use super::jobs::{Job, Promise};
use super::long_jobs::LongWork;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{JobId, NodeId, Span};
use hcddl_learn::capability::Counted;
use hcddl_protocol::node::job::JobSpec;
use hcddl_protocol::node::work::Outcome;
use hcddl_runtime::run::carrier::Runner;
use hcddl_runtime::run::execute::Tools;
use std::sync::{Arc, OnceLock};

/// Where a job leaves its count.
#[derive(Clone)]
pub(super) struct Open {
    count: Arc<OnceLock<Counted>>,
    assigned: Option<(u64, Span)>,
}

impl Open {
    pub fn of(work: Counted) -> Self {
        Self { assigned: work.assigned, count: Arc::new(work.into()) }
    }

    /// For the same job, when it begins again.
    pub fn anew(&self) -> Self {
        Self { count: Arc::default(), assigned: self.assigned }
    }

    pub fn count(&self, tools: &Tools, execute: impl FnOnce() -> Outcome) -> Outcome {
        let take = || tools.learner.capabilities().counted_work.map(|work| work.take()).unwrap_or_default();
        // This thread may have trained for an evaluation.
        take();
        let outcome = execute();
        self.count.get_or_init(take);
        outcome
    }

    /// Call it once the job's result is there.
    pub fn work(&self) -> Counted {
        Counted { assigned: self.assigned, ..self.count.get().cloned().unwrap_or_default() }
    }
}

impl<R: Runner> Conductor<'_, R> {
    pub(super) fn is_counted(&self, node: NodeId, work: &JobSpec) -> bool {
        !self.plan.timing_only
            && work.training().is_some()
            && (self.core.tools.learner.capabilities().counted_work.is_some()
                || self.core.tools.has_client(node))
            && !self.plan.behaviour().has(Legacy::DeclaredCosts)
            && self.clock.started.is_none()
            && self.gate.is_none()
    }

    fn has_known_steps(&self, node: NodeId) -> bool {
        self.compute.has_step_time(node) || self.core.tools.learner.capabilities().counted_work.is_none()
    }

    pub(super) fn start_counted(&mut self, node: NodeId, job: JobId, work: JobSpec) {
        let mut duration = if self.has_known_steps(node) {
            let took = self.compute.duration(self.now, node, job, &work, &mut self.rules);
            self.core.account.set_clock(self.now, node, took.clock);
            took.duration.unwrap_or_default()
        } else {
            self.compute.least_duration(node)
        };
        let may_be_shorter = self.has_known_steps(node) && self.core.tools.has_client(node);
        let assigned = work.training().filter(|_| may_be_shorter).map(|train| (train.steps, duration));
        duration.0 /= assigned.map_or(1, |(steps, _)| steps.max(1));
        // What the user's code caches in its first call must not depend on which thread is faster.
        let is_first = self.jobs.serial() == 0;
        if is_first {
            self.probe.collect(&mut self.pool, self.observer, true);
        }
        let (tools, label) = (Arc::clone(&self.core.tools), work.label().into());
        let steps = work.training().map_or(0, |train| train.steps);
        let counter = Open { count: Arc::default(), assigned };
        let open = Some(Box::new(counter.clone()));
        let result = match self.abandons_jobs.then(|| LongWork::of(&work)).flatten() {
            Some(long) => self.begin_long(node, long, Some(counter)),
            None => {
                Promise::Running(self.pool.start(move || counter.count(&tools, || tools.execute(node, work))))
            }
        };
        let key = self.jobs.insert(Job {
            node,
            job,
            started: self.now,
            duration,
            steps,
            label,
            result,
            shared: false,
            open,
        });
        self.must_restart |= is_first && !self.settle(key);
        let rest = (is_first && !self.must_restart).then(|| self.close(key)).flatten().unwrap_or_default();
        self.schedule_end(key, duration + rest);
    }

    /// Gives an open job its real duration, and returns by how much that has grown.
    pub(super) fn close(&mut self, key: u64) -> Option<Span> {
        if self.jobs.get(key)?.open.is_some() && !self.settle(key) {
            self.repeat(key);
        }
        let entry = self.jobs.get_mut(key)?;
        let open = entry.open.take()?;
        let result = std::mem::replace(&mut entry.result, Promise::Ready(Outcome::Failed(String::new())));
        let (node, job, started, bound) = (entry.node, entry.job, entry.started, entry.duration);
        let (outcome, work, mut computing) = (self.outcome_of(result), open.work(), bound);
        if let Some((steps, duration)) = work.assigned {
            computing = bound.max(duration.scale(self.core.tools.work_share(node, &outcome, steps as f64)));
        } else if !self.has_known_steps(node) {
            let took = self.compute.counted_duration(started, node, job, &work, &mut self.rules);
            self.core.account.set_clock(self.now, node, took.clock);
            // Its losses are not among the counted steps.
            let share = self.core.tools.work_share(node, &outcome, work.steps).max(1.0);
            computing = bound.max(took.duration.unwrap_or_default().scale(share));
        }
        let entry = self.jobs.get_mut(key)?;
        (entry.result, entry.duration) = (Promise::Ready(outcome), computing + work.sleep);
        Some(Span(entry.duration.0 - bound.0))
    }

    pub(super) fn schedule_end(&mut self, key: u64, after: Span) {
        let Some(entry) = self.jobs.get_mut(key) else { return };
        entry.shared = after > Span::ZERO && self.compute.is_crowded(entry.node);
        if entry.shared {
            self.compute.start_shared(self.now, entry.node, after, key, false);
        } else {
            self.heap.push_after(self.now, after, Pending::JobDone { node: entry.node, job: entry.job, key });
        }
    }
}
