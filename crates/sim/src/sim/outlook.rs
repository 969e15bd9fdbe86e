//! What the nodes wait for. A time limit ends a run that has stalled as quietly as one that trains, so the two are told apart here.

use super::conductor::Conductor;
use super::heap::Pending;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{NodeId, Span, Time};
use hcddl_plan::measure::review::TIMERS_ONLY_S;
use hcddl_plan::plan::{Fault, Role};
use hcddl_protocol::node::Reason;
use hcddl_protocol::node::job::Evaluate;
use hcddl_protocol::node::server::may_continue_training;
use hcddl_runtime::run::RunError;
use hcddl_runtime::run::carrier::Runner;
use std::collections::BTreeSet;

/// A time without a commit is long if it is so many times the mean time between the commits before it.
const LONG: u64 = 10;
/// The servers, and the clients of each, that a message names.
const NAMED: usize = 4;

/// What could still bring about a commit of the root.
#[derive(PartialEq)]
enum Outlook {
    Work,
    Timers,
    Nothing,
}

impl<R: Runner> Conductor<'_, R> {
    /// Ends the run as stalled if nothing but its time limit, which is next, could still happen.
    pub(super) async fn look_before_limit(&mut self, limit: Time) -> Result<(), RunError> {
        if self.plan.behaviour().has(Legacy::StallsReachTheLimit) || self.probe.state.ended.is_some() {
            return Ok(());
        }
        let last_commit = self.probe.state.committed;
        let silence = limit.since(last_commit);
        let is_long = silence.0.saturating_mul(self.commits().max(1)) > last_commit.0.saturating_mul(LONG);
        match self.outlook(last_commit + Span(silence.0 / 2)).await? {
            Outlook::Nothing => self.finished = Some(Reason::Stalled(self.stall_with_waits(None).await?)),
            Outlook::Timers if is_long => {
                self.core.account.metrics.insert(TIMERS_ONLY_S.to_owned(), silence.seconds());
            }
            Outlook::Timers | Outlook::Work => {}
        }
        Ok(())
    }

    /// `halfway` lies between the last commit and the limit.
    async fn outlook(&mut self, halfway: Time) -> Result<Outlook, RunError> {
        let awaited = self.awaited().await?;
        let concerns = |from, to| awaited.contains(&from) || awaited.contains(&to);
        let is_coming = self.heap.iter().any(|pending| match pending {
            Pending::Fault(index) => matches!(
                self.plan.faults.events[*index as usize].fault,
                Fault::Restart(_) | Fault::Join(_) | Fault::LinkUp(..) | Fault::Heal
            ),
            Pending::Trace(index) => self.traces.brings_back(*index),
            Pending::Deliver { from, to, .. } | Pending::Behind { from, to } => concerns(*from, *to),
            Pending::Start(_)
            | Pending::Notice { .. }
            | Pending::Listen { .. }
            | Pending::Missed { .. }
            | Pending::Stop { .. } => true,
            Pending::JobDone { .. } | Pending::Timer { .. } | Pending::TimeLimit => false,
        });
        if is_coming || self.network.moving().any(|packet| concerns(packet.from, packet.to)) {
            return Ok(Outlook::Work);
        }
        let has_timer = self.timers.keys().any(|(node, token)| {
            awaited.contains(node) && (self.plan.peers.is_some() || may_continue_training(*token))
        });
        let jobs = self.jobs.iter_mut().map(|(_, job)| job);
        let jobs = jobs.filter(|job| awaited.contains(&job.node) && job.label != Evaluate::LABEL);
        Ok(match jobs.map(|job| job.started).min() {
            // A timer that hands out work again and again, of which nothing comes.
            Some(oldest) if has_timer && oldest > halfway && self.commits() > 0 => Outlook::Timers,
            Some(_) => Outlook::Work,
            None if has_timer => Outlook::Timers,
            None => Outlook::Nothing,
        })
    }

    /// The nodes whose work can reach the root. A local server whose push is unanswered is none of them, however long it trains on.
    async fn awaited(&mut self) -> Result<BTreeSet<NodeId>, RunError> {
        let mut awaited = BTreeSet::new();
        let mut unanswered: BTreeSet<NodeId> = BTreeSet::new();
        for (node, id) in self.plan.nodes.iter().zip((0..).map(NodeId)) {
            if unanswered.contains(&id) || node.parent.is_some_and(|parent| !awaited.contains(&parent)) {
                continue;
            }
            awaited.insert(id);
            let has_one_push = |child: &&NodeId| match self.plan.nodes[child.index()].role {
                Role::Server(tier) => {
                    self.plan.tiers[usize::from(tier)].uplink.is_some_and(|it| it.window == 1)
                }
                Role::Part(_) | Role::Worker | Role::Peer => false,
            };
            if node.children.iter().any(|child| has_one_push(&child))
                && let Some(server) =
                    self.core.runner.inspect(id).await?.as_ref().and_then(|state| state.server())
            {
                let busy: BTreeSet<NodeId> = server.busy_clients().collect();
                unanswered
                    .extend(node.children.iter().filter(has_one_push).filter(|child| !busy.contains(child)));
            }
        }
        Ok(awaited)
    }

    /// As [`Self::stall_message`], with what each server and its clients wait for.
    pub(super) async fn stall_with_waits(&mut self, in_vain: Option<u64>) -> Result<String, RunError> {
        let mut waits = Vec::new();
        for (node, id) in self.plan.nodes.iter().zip((0..).map(NodeId)) {
            if waits.len() == NAMED || node.children.is_empty() || self.down.contains(&id) {
                continue;
            }
            let Some(state) = self.core.runner.inspect(id).await? else { continue };
            let Some(server) = state.server() else { continue };
            let busy: Vec<NodeId> = server.busy_clients().collect();
            let is_idle = |child: &NodeId| busy.binary_search(child).is_err() && !self.down.contains(child);
            let idle: Vec<NodeId> = node.children.iter().copied().filter(is_idle).collect();
            let name = &node.name;
            let mut own = match server.waiting() {
                _ if server.waits_for_parent() => continue,
                _ if !busy.is_empty() => format!("{name} waits for an update from {}", self.names(&busy)),
                0 => format!("{name} has no update and no client at work"),
                1 => format!("{name} holds 1 update and has no client at work"),
                pending => format!("{name} holds {pending} updates and has no client at work"),
            };
            if !idle.is_empty() {
                let verb = if idle.len() == 1 { "waits" } else { "wait" };
                own += &format!(", and {} {verb} for its model", self.names(&idle));
            }
            waits.push(own);
        }
        Ok(self.stall_message(in_vain, &waits))
    }

    fn names(&self, nodes: &[NodeId]) -> String {
        let shown = nodes.iter().take(NAMED).map(|node| self.plan.nodes[node.index()].name.as_str());
        let shown = Vec::from_iter(shown).join(", ");
        if nodes.len() > NAMED { format!("{shown} and {} more", nodes.len() - NAMED) } else { shown }
    }
}
