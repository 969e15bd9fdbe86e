//! Faults: nodes that crash, return, leave, join or slow down; links that fail. Others learn of them after the
//! detection delay, through the same events as in a deployment (`bonds`).

use super::conductor::Conductor;
use super::heap::Pending;
use super::network::Cut;
use hcddl_domain::{NodeId, Time};
use hcddl_plan::factory::Begin;
use hcddl_plan::measure::outcome::{SpanKind, TimelineSpan};
use hcddl_plan::plan::{Fault, Traffic};
use hcddl_protocol::node::Reason;
use hcddl_runtime::run::RunError;
use hcddl_runtime::run::carrier::Runner;
use std::collections::BTreeSet;

impl<R: Runner> Conductor<'_, R> {
    /// A fault of the plan happens.
    pub(super) async fn fault(&mut self, index: u32) -> Result<(), RunError> {
        self.core.account.wait_anew();
        let plan = self.plan;
        let event = &plan.faults.events[index as usize];
        self.trace.push(&[self.now.0, u64::from(index) | (7 << 32), 0, 0]);
        tracing::info!(target: "hcddl::node", time_s = self.now.seconds(), key = %format!("faults.events.{index}"), "fault");
        self.show_fault(&event.fault);
        match &event.fault {
            Fault::Crash(node) => {
                self.give_up(*node, None);
                self.lose(*node, plan.faults.detection).await?;
                self.end_without_root(*node, index);
            }
            Fault::Leave(node) => {
                self.lose(*node, hcddl_domain::Span::ZERO).await?;
                self.end_without_root(*node, index);
            }
            Fault::Restart(node) => {
                let durable = self.durable.get(node).cloned().flatten();
                self.bring(*node, Begin::Restart(durable)).await?;
            }
            Fault::Join(node) => self.bring(*node, Begin::New).await?,
            Fault::SlowDown(node, factor) => self.rules.faults.slow_down(*node, *factor),
            Fault::LinkDown(a, b) => self.cut(Cut::Down(*a, *b)),
            Fault::LinkUp(a, b) => self.cut(Cut::Up(*a, *b)),
            Fault::Partition(groups) => self.cut(Cut::Partition(groups)),
            Fault::Heal => self.cut(Cut::Heal),
        }
        if !matches!(event.fault, Fault::Partition(_)) || self.is_partitioned() {
            self.core.account.activity.faults.insert(index, self.now);
        }
        Ok(())
    }

    /// An overlay may use a link between any two clients.
    fn is_partitioned(&self) -> bool {
        self.plan.tiers.iter().any(|tier| tier.traffic == Traffic::Overlay)
            || self.pairs().into_iter().any(|(a, b)| self.network.is_cut(a, b))
    }

    /// The clients whose link to their server is down.
    pub(super) fn cut_off(&self) -> BTreeSet<NodeId> {
        let nodes = self.plan.nodes.iter().zip((0..).map(NodeId));
        nodes.filter_map(|(node, id)| self.network.is_cut(node.parent?, id).then_some(id)).collect()
    }

    /// A node stops; its memory, jobs and timers are gone.
    pub(super) async fn lose(&mut self, node: NodeId, detection: hcddl_domain::Span) -> Result<(), RunError> {
        if !self.down.insert(node) {
            return Ok(());
        }
        self.gone.insert(node, self.now);
        if let Some((_, reason)) = self.probe.state.ended.as_ref().filter(|_| self.core.is_top(node)) {
            // Restarted from its last commit, it would train beyond the end.
            self.finished = Some(reason.clone());
        }
        if self.finished_peers.contains(&node) {
            // It has a model that others may need, and nothing more to do when it comes back.
            let state = self.core.runner.save(node).await?;
            self.durable.insert(node, state);
        }
        self.core.runner.remove(node).await;
        self.core.account.set_down(self.now, node, true);
        for key in self.jobs.of(node) {
            let Some(job) = self.jobs.remove(key) else { continue };
            if job.steps > 0 {
                self.count_cancelled(&job);
            }
            if let Some(tracer) = &mut self.core.tracer {
                tracer.cancel(self.now, node, job.job);
            }
            self.show_job(&job);
            if job.shared {
                self.compute.cancel_shared(self.now, key);
            }
        }
        self.timers.retain(|(owner, _), _| *owner != node);
        for other in self.acquaintances(node) {
            self.changed(node, other, detection);
        }
        Ok(())
    }

    /// Without its root a run goes nowhere, though workers of asynchronous local servers would train for ever.
    fn end_without_root(&mut self, node: NodeId, index: u32) {
        let returns = |fault: &Fault| matches!(fault, Fault::Restart(n) | Fault::Join(n) if *n == node);
        let later = &self.plan.faults.events[index as usize + 1..];
        if self.finished.is_none()
            && self.plan.peers.is_none()
            && self.core.is_top(node)
            && !later.iter().any(|e| returns(&e.fault))
        {
            self.finished = Some(Reason::Stalled(self.stall_message(None, &[])));
        }
    }

    /// A node starts (again).
    pub(super) async fn bring(&mut self, node: NodeId, how: Begin) -> Result<(), RunError> {
        if !self.down.remove(&node) {
            return Ok(());
        }
        *self.lives.entry(node).or_insert(0) += 1;
        self.core.account.set_down(self.now, node, false);
        let how = match how {
            Begin::New if self.finished_peers.contains(&node) => {
                Begin::Restart(self.durable.get(&node).cloned().flatten())
            }
            how => how,
        };
        self.place(node, how).await?;
        self.heap.push(self.now, Pending::Start(node));
        self.reborn(node);
        if let Some(since) = self.gone.remove(&node) {
            self.show_absence(node, since);
        }
        Ok(())
    }

    /// Shows on the timeline that a node was not there until now.
    pub(super) fn show_absence(&mut self, node: NodeId, since: Time) {
        if self.observer.wants_spans() {
            self.observer.span(&TimelineSpan {
                node,
                kind: SpanKind::Down,
                start: since,
                end: self.now,
                label: "down".to_owned(),
                other: None,
                bytes: 0,
            });
        }
    }

    /// The nodes that a node talks to, ascending.
    pub(super) fn acquaintances(&self, node: NodeId) -> Vec<NodeId> {
        let plan = &self.plan.nodes[node.index()];
        let mut all: Vec<NodeId> = plan.parent.into_iter().chain(plan.children.iter().copied()).collect();
        all.extend(plan.neighbours.iter().map(|n| n.node));
        all.sort_unstable();
        all.dedup();
        all
    }

    fn pairs(&self) -> Vec<(NodeId, NodeId)> {
        let mut pairs = Vec::new();
        for id in (0..self.plan.nodes.len() as u32).map(NodeId) {
            pairs.extend(
                self.acquaintances(id).into_iter().filter(|other| *other > id).map(|other| (id, other)),
            );
        }
        pairs
    }

    fn cut(&mut self, change: Cut<'_>) {
        let pairs = self.pairs();
        for (a, b) in self.network.change(self.now, change, &pairs) {
            self.changed(a, b, self.plan.faults.detection);
        }
    }
}
