//! A pretrained model's job can take an hour. The conductor shows its steps while it waits, and Ctrl-C ends it within one.
//! A checkpoint then holds the job's description instead of its result, and a resumed run computes it again.
//! The training jobs of the user's own code end in the same way.

use super::conductor::Conductor;
use super::counted::Open;
use super::heap::Pending;
use super::jobs::Promise;
use hcddl_domain::{NodeId, Params, Version};
use hcddl_protocol::node::evaluation::Evaluate;
use hcddl_protocol::node::job::JobSpec;
use hcddl_protocol::node::work::{Outcome, Train, Work};
use hcddl_runtime::run::carrier::Runner;
use hcddl_runtime::run::execute::Tools;
use hcddl_runtime::run::pool::{Handle, Pool};
use hcddl_runtime::run::steps::{Steps, describe};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const SHOW_EVERY: Duration = Duration::from_millis(200);

#[derive(Clone, Serialize, Deserialize)]
pub(super) enum LongWork {
    Train(Box<Train>),
    Evaluate(Version, Option<Params>),
    Baseline(Version, Option<Params>),
}

impl LongWork {
    pub fn of(work: &JobSpec) -> Option<Self> {
        match work {
            JobSpec::Work(Work::Train(job)) => Some(Self::Train(Box::new(job.clone()))),
            JobSpec::Work(_) => None,
            JobSpec::Evaluate(job) if job.is_baseline => Some(Self::Baseline(job.version, job.model.clone())),
            JobSpec::Evaluate(job) => Some(Self::Evaluate(job.version, job.model.clone())),
        }
    }

    fn to_work(&self) -> JobSpec {
        match self.clone() {
            Self::Train(job) => Work::Train(*job).into(),
            Self::Evaluate(version, model) => {
                JobSpec::Evaluate(Evaluate { version, is_baseline: model.is_none(), model })
            }
            Self::Baseline(version, model) => {
                JobSpec::Evaluate(Evaluate { version, is_baseline: true, model })
            }
        }
    }
}

pub(super) struct LongJob {
    pub work: LongWork,
    node: NodeId,
    steps: Arc<Steps>,
    /// It gives no outcome if it was interrupted, and is gone once that is known.
    handle: Option<Handle<Option<Outcome>>>,
}

impl LongJob {
    /// The outcome, if it is there.
    pub fn finished(&mut self, pool: &mut Pool) -> Option<Outcome> {
        pool.wait(self.handle.take_if(|handle| handle.is_done())?)
    }

    /// The outcome, unless the run is interrupted first.
    pub fn wait(&mut self, pool: &mut Pool) -> Option<Outcome> {
        pool.wait(self.handle.take()?)
    }

    /// The outcome, even if the run is interrupted.
    pub fn complete(self, pool: &mut Pool, tools: &Tools) -> Outcome {
        self.handle
            .and_then(|handle| pool.wait(handle))
            .unwrap_or_else(|| tools.execute(self.node, self.work.to_work()))
    }
}

impl<R: Runner> Conductor<'_, R> {
    pub(super) fn begin_long(&mut self, node: NodeId, work: LongWork, open: Option<Open>) -> Promise {
        self.begin_until(node, work, open, Arc::clone(&self.interrupt))
    }

    fn begin_until(
        &mut self,
        node: NodeId,
        work: LongWork,
        open: Option<Open>,
        interrupt: Arc<AtomicBool>,
    ) -> Promise {
        let (mut tools, job) = (Tools::clone(&self.core.tools), work.to_work());
        tools.evaluator.abandon = Some(Arc::clone(&interrupt));
        let steps = Arc::new(Steps::of(&job));
        let counted = Arc::clone(&steps);
        let handle = self.pool.start(move || {
            let go_on = || !interrupt.load(Ordering::Relaxed);
            let execute = || {
                let code = tools.learner.capabilities().user_code;
                code.inspect(|code| code.abandon_on(Some(Arc::clone(&interrupt))));
                let outcome = tools.execute_while(node, job, &|| {
                    counted.begin_one();
                    go_on()
                });
                code.inspect(|code| code.abandon_on(None));
                outcome
            };
            let outcome = go_on().then(|| match &open {
                Some(open) => open.count(&tools, execute),
                None => execute(),
            });
            counted.end();
            outcome.filter(|_| go_on())
        });
        Promise::Long(Box::new(LongJob { work, node, steps, handle: Some(handle) }))
    }

    /// Waits for a job. Returns false if it was abandoned.
    pub(super) fn settle(&mut self, key: u64) -> bool {
        if !self.jobs.get(key).is_some_and(|job| matches!(job.result, Promise::Long(_))) {
            return true;
        }
        self.since_look += super::conductor::REAL_JOB;
        let settled = self.blocked_by(|Self { jobs, pool, .. }| {
            let result = &mut jobs.get_mut(key)?.result;
            if let Promise::Long(job) = result {
                *result = Promise::Ready(job.wait(pool)?);
            }
            Some(())
        });
        settled.is_some()
    }

    /// Begins an abandoned job again, because the current event cannot end without it.
    pub(super) fn repeat(&mut self, key: u64) -> Option<()> {
        let entry = self.jobs.get_mut(key)?;
        let Promise::Long(job) = &entry.result else { return None };
        let open = entry.open.as_deref().map(Open::anew);
        entry.open = open.clone().map(Box::new);
        let (node, work) = (job.node, job.work.clone());
        let result = self.begin_until(node, work, open, Arc::default());
        self.jobs.get_mut(key).map(|entry| entry.result = result)
    }

    /// Waits a moment if the next event ends a long job. Returns whether that event can happen.
    pub(super) fn is_first_event_ready(&mut self) -> bool {
        let Some(&Pending::JobDone { key, .. }) = self.heap.first() else { return true };
        if !self.has_long_jobs {
            return self.settle(key);
        }
        let Some(Promise::Long(job)) = self.jobs.get(key).map(|job| &job.result) else { return true };
        let is_done = job.handle.as_ref().is_none_or(|handle| handle.is_done_within(SHOW_EVERY));
        if !is_done {
            let nodes = &self.plan.nodes;
            let running = self.jobs.iter_mut().filter_map(|(_, job)| match &job.result {
                Promise::Long(long) => Some((nodes[job.node.index()].name.as_str(), long.steps.current()?)),
                _ => None,
            });
            let text = describe(running);
            self.observer.working(if text.is_empty() { "evaluating" } else { &text });
        }
        is_done && !self.interrupt.load(Ordering::Relaxed)
    }
}
