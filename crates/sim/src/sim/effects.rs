//! What nodes want becomes later events.

use super::conductor::Conductor;
use super::heap::Pending;
use super::jobs::{Job, Promise};
use super::long_jobs::LongWork;
use super::network::{Arrival, Sent};
use hcddl_domain::{JobId, Message, NodeId, Span, Time, Token};
use hcddl_plan::measure::outcome::{CommitRow, SpanKind, TimelineSpan};
use hcddl_protocol::node::evaluation::Notice;
use hcddl_protocol::node::job::JobSpec;
use hcddl_protocol::node::work::{Train, Work};
use hcddl_protocol::node::{Action, Commit, Reason};
use hcddl_runtime::run::RunError;
use hcddl_runtime::run::carrier::{Carrier, Core, Runner};
use std::sync::Arc;

/// Work below so many floating-point operations is done by the event loop itself when its result is due: waking
/// a thread costs more.
const SMALL_FLOPS: f64 = 250_000.0;

impl<'a, R: Runner> Carrier<'a> for Conductor<'a, R> {
    type Runner = R;
    type Error = RunError;

    fn core(&mut self) -> &mut Core<'a, R> {
        &mut self.core
    }

    fn look(&mut self, now: Time, node: NodeId, effects: &[Action]) {
        if self.is_large() {
            self.look_at_receivers(effects);
        }
        if self.observer.wants_events() {
            self.observer.actions(now, node, effects);
        }
    }

    fn note_pause(&mut self, now: Time, server: NodeId, is_paused: bool) {
        self.observer.pause(self.plan, now, server, is_paused);
    }

    fn kept_model(&self) -> Option<hcddl_domain::Params> {
        self.probe.kept_model()
    }

    fn note_evaluation(&mut self, _: Time, root: NodeId, notice: Notice) {
        self.follow_sites(root, notice);
    }

    fn start_job(&mut self, now: Time, node: NodeId, job: JobId, work: JobSpec) {
        if let Some(train) = work.training()
            && !self.probe.allows(node, train.steps, &self.core.account)
        {
            if self.probe.asks_sites {
                self.core.account.job_ended(now, node);
            }
            return self.end_training(Reason::Privacy);
        }
        if self.is_counted(node, &work) {
            return self.start_counted(node, job, work);
        }
        let (label, steps) = (work.label().into(), work.training().map_or(0, |train| train.steps));
        let took = self.compute.duration(now, node, job, &work, &mut self.rules);
        let duration = took.duration.unwrap_or_default();
        self.core.account.set_clock(now, node, took.clock);
        let key = self.jobs.next_key();
        let real = self.clock.started.is_some();
        let shared = !real && !took.recorded && self.compute.is_crowded(node);
        let memory = shared && self.compute.waits_for_memory(node, &work);
        let result = self.begin(node, work, key, real);
        self.jobs.insert(Job { node, job, started: now, duration, steps, label, result, shared, open: None });
        if shared {
            self.compute.start_shared(now, node, duration, key, memory);
        } else if !real {
            self.heap.push_after(now, duration, Pending::JobDone { node, job, key });
        }
    }

    fn cancel_job(&mut self, now: Time, node: NodeId, job: JobId, keep_partial: Option<Box<Train>>) {
        let Some(key) = self.jobs.named(node, job) else { return };
        if keep_partial.is_some() {
            self.close(key);
        }
        let Some(entry) = self.jobs.remove(key) else { return };
        if entry.shared {
            self.compute.cancel_shared(now, key);
        }
        self.core.account.job_ended(now, node);
        let Some(train) = keep_partial else {
            self.count_cancelled(&entry);
            return self.show_job(&entry);
        };
        let elapsed = now.since(entry.started);
        let (steps, duration) = match &self.gate {
            Some(gate) => (gate.end_of(node, job).map_or(0, |steps| steps.unwrap_or(train.steps)), elapsed),
            None if self.plan.nodes[node.index()].role == hcddl_plan::plan::Role::Worker => {
                hcddl_runtime::run::compute::until_next_step(train.steps, entry.duration, elapsed)
            }
            None => (
                (u128::from(train.steps) * u128::from(elapsed.0) / u128::from(entry.duration.0.max(1)))
                    as u64,
                elapsed,
            ),
        };
        if steps == 0 {
            return self.show_job(&entry);
        }
        // The same job with fewer steps has the same first steps: a job is a pure function of its description.
        let partial = Train { steps: steps.min(train.steps), ..*train };
        let key = self.jobs.next_key();
        let result = self.begin(node, Work::Train(partial).into(), key, false);
        let label = entry.label;
        let started = entry.started;
        let job_entry = Job { node, job, started, duration, steps, label, result, shared: false, open: None };
        self.jobs.insert(job_entry);
        self.core.account.job_started(now, node);
        self.heap.push(started + duration, Pending::JobDone { node, job, key });
    }

    fn send(&mut self, now: Time, from: NodeId, to: NodeId, message: Message) {
        if message.lane().is_behind() {
            // Its sender is done with it, and nobody concludes anything from its loss.
            self.core.account.departed(now, from);
            let sent = self.network.send(now, from, to, message, &mut self.rules, &mut self.heap);
            if let Sent::Arrives(arrival) = sent {
                self.show_transfer(arrival);
            }
            return;
        }
        match self.network.send(now, from, to, message, &mut self.rules, &mut self.heap) {
            Sent::Lost(message) => {
                self.core.tracer.iter().for_each(|tracer| tracer.sent("lose", now, (from, to), &message));
                self.core.account.departed(now, from);
                self.miss(from, to, &message);
                self.suspect(from, to);
            }
            Sent::Flows => {}
            Sent::Arrives(arrival) => self.show_transfer(arrival),
        }
    }

    fn set_timer(&mut self, now: Time, node: NodeId, after: Span, token: Token) {
        self.timers_set += 1;
        let set = self.timers_set;
        self.timers.insert((node, token), set);
        self.heap.push_after(now, after, Pending::Timer { node, token, set });
    }

    fn clear_timer(&mut self, node: NodeId, token: Token) {
        self.timers.remove(&(node, token));
    }

    async fn commit(&mut self, now: Time, node: NodeId, commit: Commit) -> Result<(), RunError> {
        if let Some(gate) = &mut self.gate {
            gate.commits(node, &commit);
        }
        self.core.account.activity.commit(self.plan, node, &commit);
        let top = self.core.is_top(node);
        let bytes_in = self.core.account.committed(node, &commit, top, self.plan.peers.is_none());
        if top {
            // Where several servers hold the model it is not put together for every version.
            if !commit.model.is_empty() {
                self.models.insert(node, commit.model.clone());
            }
            if self.plan.peers.is_none() {
                self.observer.wan_bytes(commit.version, &|| self.core.account.wan_bytes());
            }
            let reason = self.probe_commit(node, &commit);
            if self.plan.peers.is_some() {
                // Nobody is above them to be told.
                self.finished = reason.or(self.finished.take());
            } else if let Some(reason) = reason {
                for id in self.top_nodes() {
                    self.heap.push(now, Pending::Stop { node: id, reason: reason.clone() });
                }
            }
        }
        self.observer.commit(&CommitRow {
            node,
            version: commit.version,
            at: now,
            contributors: commit.contributors,
            bytes_in,
        });
        if self.durable.contains_key(&node) {
            let state = self.core.runner.save(node).await?;
            self.durable.insert(node, state);
        }
        Ok(())
    }

    fn finish(&mut self, _: Time, node: NodeId, reason: Reason) {
        if self.plan.peers.is_none() || reason != Reason::Rounds {
            self.finished = Some(reason);
            return;
        }
        self.finished_peers.insert(node);
        // Counted first: to walk all peers whenever one finishes takes quadratic time.
        let may_be_all = self.finished_peers.len() + self.down.len() >= self.plan.nodes.len();
        let is_over = |id| self.finished_peers.contains(&id) || self.down.contains(&id);
        if may_be_all && self.top_nodes().into_iter().all(is_over) {
            self.finished = Some(Reason::Rounds);
        }
    }
}

impl<R: Runner> Conductor<'_, R> {
    /// Enters the steps that a job had finished when it was cancelled or lost.
    pub(super) fn count_cancelled(&mut self, job: &Job) {
        let share = u128::from(self.now.since(job.started).0.min(job.duration.0));
        // The duration of an open job is at most that of its first step.
        let steps = if job.open.is_some() {
            0
        } else {
            u128::from(job.steps) * share / u128::from(job.duration.0.max(1))
        };
        let learner = &self.core.tools.learner;
        let (samples, batch) = (learner.shard_len(job.node), learner.batch_of(job.node));
        // The last batch of an epoch may be smaller.
        let batch = (samples as f64 / learner.batches_per_epoch(job.node).max(1) as f64).min(batch as f64);
        self.core.account.activity.cancel(job.node, steps as u64, batch);
    }

    /// Starts the real computation behind a job.
    fn begin(&mut self, node: NodeId, work: JobSpec, key: u64, real: bool) -> Promise {
        if real {
            let (tools, sender) = (self.core.tools.clone(), self.clock.sender.clone());
            return Promise::Running(self.pool.start(move || {
                let outcome = tools.execute(node, work);
                // The receiver is gone when the run is over.
                let _ = sender.send(key);
                outcome
            }));
        }
        if self.core.tools.timing_only {
            return Promise::Ready(self.core.tools.execute(node, work));
        }
        if self.has_long_jobs
            && let Some(long) = LongWork::of(&work)
        {
            return self.begin_long(node, long, None);
        }
        let tools = Arc::clone(&self.core.tools);
        let is_small = self.compute.flops(node, &work) < SMALL_FLOPS
            && !(work.training().is_some() && tools.learner.capabilities().has_slow_jobs);
        if self.abandons_jobs
            && !is_small
            && let Some(long @ LongWork::Train(_)) = LongWork::of(&work)
        {
            return self.begin_long(node, long, None);
        }
        let member = tools.join(&mut self.groups, node, &work);
        let execute = move || tools.execute_in(member.as_ref(), node, work);
        Promise::Running(if is_small { self.pool.later(execute) } else { self.pool.start(execute) })
    }

    /// Shows on the timeline what a node has computed until now.
    pub(super) fn show_job(&mut self, job: &Job) {
        if self.observer.wants_spans() && self.now > job.started {
            self.observer.span(&TimelineSpan {
                node: job.node,
                kind: SpanKind::Compute,
                start: job.started,
                end: self.now,
                label: job.label.to_string(),
                other: None,
                bytes: 0,
            });
        }
    }

    /// Shows a transfer on the timeline.
    pub(super) fn show_transfer(&mut self, arrival: Arrival) {
        if !self.observer.wants_spans() {
            return;
        }
        self.observer.span(&TimelineSpan {
            node: arrival.from,
            kind: SpanKind::Send,
            start: arrival.started,
            end: arrival.at,
            label: arrival.label.name().to_owned(),
            other: Some(arrival.to),
            bytes: arrival.bytes,
        });
    }

    fn top_nodes(&self) -> Vec<NodeId> {
        (0..self.plan.nodes.len() as u32).map(NodeId).filter(|id| self.core.is_top(*id)).collect()
    }
}
