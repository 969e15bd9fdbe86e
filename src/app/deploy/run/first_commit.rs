//! Ends a new run that cannot make its first commit.

use super::Run;
use crate::app::{Context, Event};
use hcddl_deploy::deploy::controller::first_commit::Snapshot;
use hcddl_deploy::deploy::controller::{HostState, Record};
use hcddl_deploy::deploy::{Deployment, node_file};
use hcddl_domain::text::in_cell;
use hcddl_plan::plan::Plan;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// A node's state takes this long to arrive here, including the time that it waits for its neighbours at the start.
const REPORTING_LAG: Duration = Duration::from_secs(4);

struct Watch<'a> {
    cx: &'a Context<'a>,
    plan: &'a Plan,
    is_done: &'a AtomicBool,
    can_commit: &'a AtomicBool,
}

impl Watch<'_> {
    fn changed(&self, record: &Record, hosts: &[HostState]) {
        let snapshot = Snapshot::new(self.plan, hosts);
        let (can_commit, is_detached) = (snapshot.can_commit(), record.detached);
        self.can_commit.store(can_commit, Ordering::SeqCst);
        // `--detach` does not wait for a round, which may take hours.
        if snapshot.is_decided() || is_detached && can_commit {
            self.is_done.store(true, Ordering::SeqCst);
        }
        if !is_detached {
            self.cx.emit(Event::Hosts(record, hosts));
        }
    }
}

impl Run<'_> {
    /// Follows the run until it is under way. Returns the hosts' states if `deploy.start_timeout` passes without a connected worker.
    pub(super) async fn stall_at_start(&mut self) -> anyhow::Result<Option<Vec<HostState>>> {
        let (plan, interrupt) = (self.plan, self.cx.interrupt());
        let (is_done, can_commit) = (&AtomicBool::new(false), &AtomicBool::new(false));
        let patience = Duration::from_nanos(plan.deploy.settings.start_timeout.0) + REPORTING_LAG;
        let following = async {
            let watch = Watch { cx: self.cx, plan, is_done, can_commit };
            let followed = self.control(is_done, &|record, hosts| watch.changed(record, hosts)).await;
            is_done.store(true, Ordering::SeqCst);
            followed
        };
        let timing = async {
            let mut last_hope = Instant::now();
            while !is_done.load(Ordering::SeqCst)
                && !interrupt.load(Ordering::SeqCst)
                && last_hope.elapsed() < patience
            {
                tokio::time::sleep(Duration::from_millis(20)).await;
                if can_commit.load(Ordering::SeqCst) {
                    last_hope = Instant::now();
                }
            }
            !is_done.swap(true, Ordering::SeqCst) && last_hope.elapsed() >= patience
        };
        let (followed, is_late) = tokio::join!(following, timing);
        let (_, states) = followed?;
        let has_failed_unseen = self.record.detached && Snapshot::new(plan, &states).has_failed();
        Ok((is_late || has_failed_unseen).then_some(states))
    }

    /// Ends the run, and names host and cause for each node that could not take part.
    pub(super) async fn abandon(
        self,
        plan: &Plan,
        deployment: &Deployment,
        states: &[HostState],
    ) -> anyhow::Error {
        self.cx.emit(Event::ProgressEnded);
        self.end().await;
        self.mirror.finish(None);
        let snapshot = Snapshot::new(plan, states);
        for (host, state) in self.record.hosts.iter().zip(states) {
            state
                .problem
                .iter()
                .for_each(|problem| self.cx.problem(&format!("`{}`: {problem}", host.host.name)));
        }
        for (index, node) in deployment.nodes.iter().enumerate() {
            let Some(obstacle) = snapshot.obstacle(index, deployment) else { continue };
            let log = std::fs::read_to_string(self.dir.join("nodes").join(&node.name).join(node_file::LOG))
                .unwrap_or_default();
            let cause = log
                .lines()
                .rev()
                .find_map(|line| line.strip_prefix("error: ").or(line.split(" yet: ").nth(1)));
            let cause = cause.map_or_else(String::new, |cause| format!(": {}", in_cell(cause, 400)));
            self.cx.problem(&format!("`{}` on `{}` {obstacle}{cause}", node.name, node.host));
        }
        self.fleet.close().await;
        anyhow::anyhow!(
            "the run cannot make its first commit, and was ended; `hcddl deploy check` tests the hosts, and \
             `deploy.start_timeout` gives slow ones more time"
        )
    }
}
