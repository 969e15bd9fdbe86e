//! Runs that would never end: nothing happens any more, or nothing comes of what happens.

use super::conductor::Conductor;
use super::order_gate::OrderGate;
use hcddl_domain::NodeId;
use hcddl_plan::plan::Plan;
use hcddl_protocol::node::Reason;
use hcddl_runtime::run::RunError;
use hcddl_runtime::run::carrier::Runner;

pub(super) enum Endless {
    TimeIsStuck(String),
    /// For so many events.
    WithoutCommit(u64),
}

impl<R: Runner> Conductor<'_, R> {
    /// Why nothing happens any more. An order that was kept to its end ends as the run did that it is from.
    pub(super) async fn nothing_more(&mut self) -> Result<Reason, RunError> {
        Ok(match (self.gate.as_ref().is_some_and(OrderGate::is_over), self.plan.stop.time) {
            (true, Some(_)) => Reason::TimeLimit,
            (true, None) => Reason::Interrupted,
            (false, _) => Reason::Stalled(self.stall_with_waits(None).await?),
        })
    }

    /// Why the run will never end, if events go on and nothing comes of them.
    pub(super) fn endless(&self) -> Option<Endless> {
        let account = &self.core.account;
        let in_vain = account.in_vain();
        let still = account.events - self.moved;
        let only_time_ends = self.plan.stop.rounds.is_none() && self.plan.stop.time.is_some();
        if (in_vain.is_some() || only_time_ends) && account.are_too_many(still) {
            let or = if only_time_ends { ", or end the run by `training.rounds`" } else { "" };
            return Some(Endless::TimeIsStuck(format!(
                "virtual time is stuck at {}: {still} events took no time; set a nonzero compute time in `devices` or latency in `network`{or}",
                self.now
            )));
        }
        in_vain.filter(|_| self.is_left_alone()).map(Endless::WithoutCommit)
    }

    /// Whether nothing will change from outside any more, nor end the run.
    fn is_left_alone(&self) -> bool {
        let Plan { faults, traces, stop, .. } = self.plan;
        stop.time.is_none() && traces.is_empty() && faults.events.last().is_none_or(|last| last.at < self.now)
    }

    /// Why nothing comes of it any more: nothing happens, or so many events without a commit.
    pub(super) fn stall_message(&self, in_vain: Option<u64>, waits: &[String]) -> String {
        let name = |id: &NodeId| self.plan.nodes[id.index()].name.as_str();
        let mut down: Vec<&str> = self.down.iter().take(5).map(name).collect();
        if self.down.len() > 5 {
            down.push("and others");
        }
        let cause = match self.bonds.silent() {
            Some((a, b)) => Some(format!("the messages between {} and {} get lost", name(&a), name(&b))),
            None if !down.is_empty() => Some(format!("{} down and will not come back", down.join(", "))),
            None => waits.is_empty().then(|| "every node waits for another one".to_owned()),
        };
        let why = [cause.as_slice(), waits].concat().join("; ");
        let what = match in_vain {
            None => format!("nothing more can happen at {} after {} commits", self.now, self.commits()),
            Some(events) => format!(
                "the root makes no progress at {} after {} commits: {events} events since the last one",
                self.now,
                self.commits()
            ),
        };
        let has_faults = !(self.plan.faults.events.is_empty()
            && self.plan.faults.rules.is_empty()
            && self.plan.traces.is_empty()
            && self.plan.extension().dropout.is_empty());
        let next_step = match has_faults {
            true => {
                "use a policy that tolerates missing clients (async, deadline, wait_for), or add `restart` events; \
                 a policy of your own must reply and set its timer again after a fault"
            }
            false => "no client is missing, so check that the policy aggregates and replies",
        };
        format!("{what}: {why}; {next_step}")
    }
}
