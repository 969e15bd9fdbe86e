//! Carrying out what the node wants.

use super::ending::End;
use super::stage::Stage;
use super::world::{Asked, World};
use crate::transport::links::Stamp;
use hcddl_domain::{JobId, Message, NodeId, Span, Time, Token, digest};
use hcddl_protocol::node::evaluation::Notice;
use hcddl_protocol::node::job::JobSpec;
use hcddl_protocol::node::work::Train;
use hcddl_protocol::node::{Commit, Metric, Reason};
use hcddl_runtime::record::order::{Entry, What};
use hcddl_runtime::run::carrier::{Carrier, Core, Runner};
use std::io;

impl<'a, W: World> Carrier<'a> for Stage<'a, W> {
    type Runner = W::Runner;
    type Error = anyhow::Error;

    fn core(&mut self) -> &mut Core<'a, W::Runner> {
        &mut self.core
    }

    fn note_pause(&mut self, _: Time, server: NodeId, is_paused: bool) {
        let cause = is_paused.then(|| self.plan.pause_cause(server));
        match &cause {
            Some(cause) => tracing::warn!("paused: {cause}"),
            None => tracing::warn!("the pause is over"),
        }
        if !matches!(self.books.progress.reason, Some(Reason::Failed(_))) {
            self.books.progress.reason = cause.map(Reason::Stalled);
        }
    }

    fn kept_model(&self) -> Option<hcddl_domain::Params> {
        self.books.probe.kept_model()
    }

    fn note_evaluation(&mut self, now: Time, _: NodeId, notice: Notice) {
        if self.books.follow_sites(now, notice, &self.core.account) {
            self.end_training(Reason::Target);
        }
    }

    fn start_job(&mut self, now: Time, node: NodeId, job: JobId, work: JobSpec) {
        if work.training().is_some_and(|train| !self.books.allows(train.steps, &self.core.account)) {
            return self.spent();
        }
        let is_full = |error: &anyhow::Error| {
            error.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::StorageFull)
        };
        match super::privacy::record(&self.place, &self.core, &work) {
            Ok(true) => {}
            Ok(false) => return self.spent(),
            Err(error) if is_full(&error) => return self.unrecorded = Some(error),
            Err(error) => return self.fail(format!("{error:#}")),
        }
        let modelled = match &mut self.pace {
            Some(pace) => {
                pace.duration(now, node, job, &work, &mut self.rules).duration.map(|took| now + took)
            }
            None => None,
        };
        let not_before = modelled.unwrap_or(Time::ZERO);
        let (key, stop) = self.jobs.begin((node, job), &work, now, not_before);
        self.world.compute(&self.core.tools, Asked { node, job, key, work }, stop);
    }

    fn cancel_job(&mut self, now: Time, node: NodeId, job: JobId, keep_partial: Option<Box<Train>>) {
        let is_worker = self.plan.nodes[node.index()].role == hcddl_plan::plan::Role::Worker;
        if let Some((train, running)) =
            keep_partial.clone().filter(|_| is_worker).zip(self.jobs.named(node, job))
        {
            let (started, end) = (running.started, running.not_before);
            if end > now {
                // Its result is held back, so the real job is ahead of the modelled one.
                let (steps, duration) = hcddl_runtime::run::compute::until_next_step(
                    train.steps,
                    end.since(started),
                    now.since(started),
                );
                self.jobs.cancel(node, job, false);
                return self.repeat_shorter(job, *train, steps, (started, started + duration));
            }
            running.collected = Some(train);
        }
        if self.jobs.cancel(node, job, keep_partial.is_some()) {
            if keep_partial.is_none() {
                self.core.account.activity.cancel(node, 0, 0.0);
            }
            self.core.account.job_ended(now, node);
        }
    }

    fn send(&mut self, now: Time, from: NodeId, to: NodeId, message: Message) {
        if let Err(error) = self.limits.check(&message) {
            // The neighbour would break the connection, and the message would be sent again for ever.
            let (kind, from, to) = (message.kind.name(), self.name(from), self.name(to));
            return self.fail(format!("{from} cannot send `{kind}` to {to}: its {error}"));
        }
        // When the last byte has left is not known here.
        self.core.account.departed(now, from);
        let ordinal = self.ordinals.entry(to).or_insert(0);
        let stamp = Stamp { life: self.place.life, ordinal: *ordinal };
        *ordinal += 1;
        if !self.excluded.contains(&to) {
            self.books.sent(now, to, stamp.ordinal, &message);
            self.world.send(to, stamp, message);
        }
    }

    fn set_timer(&mut self, now: Time, _: NodeId, after: Span, token: Token) {
        self.timers.set(now + after, token);
    }

    fn clear_timer(&mut self, _: NodeId, token: Token) {
        self.timers.clear(token);
    }

    async fn commit(&mut self, now: Time, _: NodeId, commit: Commit) -> anyhow::Result<()> {
        let digest = commit.model.values().map_or_else(|| digest::of_values(&[]), digest::of_values);
        self.world.log(&Entry { now, what: What::Commit { version: commit.version, digest } })?;
        let top = self.is_top();
        self.books.commit(now, &commit, top, &mut self.core.account);
        if self.books.probe.state.reached.is_some() {
            self.end_training(Reason::Target);
        }
        let every = self.settings.checkpoint_every;
        if self.plan.keeps_checkpoints(self.me)
            && every > 0
            && (commit.version.0.is_multiple_of(every) || self.is_checkpoint_overdue(now))
            && self.is_checkpoint_due(now)
        {
            let began = self.now();
            self.checkpoint(now).await?;
            // Only copying the state holds the node up. Another thread writes it.
            let value = self.now().since(began).seconds();
            self.core.account.counted(Metric { name: "checkpoint_pause_s".into(), value });
        }
        Ok(())
    }

    fn finish(&mut self, _: Time, node: NodeId, reason: Reason) {
        if let Some(why) = reason.problem() {
            self.fail(why.to_owned());
        } else if self.plan.peers.is_none() {
            self.over = Some(End::of(reason));
        } else {
            // The others may still need this one.
            self.peers_finished([node].into());
        }
    }
}

impl<W: World> Stage<'_, W> {
    /// Runs a collected job again with fewer steps, as a replay will.
    pub(super) fn repeat_shorter(
        &mut self,
        job: JobId,
        train: Train,
        steps: u64,
        (started, end): (Time, Time),
    ) {
        let (node, work) =
            (self.me, hcddl_protocol::node::work::Work::Train(Train { steps, ..train }).into());
        let (key, stop) = self.jobs.begin((node, job), &work, started, end);
        if let Some(running) = self.jobs.named(node, job) {
            running.is_shortened = true;
        }
        self.world.compute(&self.core.tools, Asked { node, job, key, work }, stop);
    }

    /// Ten commits may take ten hours, which a power cut must not cost.
    fn is_checkpoint_overdue(&self, now: Time) -> bool {
        self.settings.checkpoint_interval.is_none()
            && now.since(self.checkpointed_at.unwrap_or(self.began())) >= Span::from_millis(600_000)
    }

    /// Limits checkpoints by time, since frequent ones wear out flash storage.
    fn is_checkpoint_due(&self, now: Time) -> bool {
        let interval = self.settings.checkpoint_interval.unwrap_or_else(|| {
            let last = self.place.own.join(crate::deploy::node_file::CHECKPOINT).metadata();
            let nodes = (0..self.plan.nodes.len() as u32).map(NodeId);
            let writers = nodes.filter(|node| self.plan.keeps_checkpoints(*node)).count();
            super::checkpoint::default_interval(last.map_or(0, |file| file.len()), writers)
        });
        self.checkpointed_at.is_none_or(|last| now.since(last) >= interval)
    }

    /// Saves the node's state, unless the last one is still being written.
    pub(super) async fn checkpoint(&mut self, now: Time) -> anyhow::Result<()> {
        if self.world.is_saving() {
            return Ok(());
        }
        let Some(state) = self.core.runner.save(self.me).await? else { return Ok(()) };
        self.checkpoints += 1;
        self.checkpointed_at = Some(now);
        let number = self.checkpoints;
        self.world.log(&Entry { now, what: What::Checkpoint { number } })?;
        let saved = self.books.saved(number, now, state, &self.core.account);
        self.world.save(saved);
        Ok(())
    }
}
