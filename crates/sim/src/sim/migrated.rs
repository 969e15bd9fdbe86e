//! Resuming from checkpoint format 3. All training state is migrated with the file; this rebuilds the parts of
//! the simulator that format 3 modelled differently.

use super::conductor::Conductor;
use super::heap::Pending;
use super::network::NetworkState;
use hcddl_domain::NodeId;
use hcddl_runtime::run::carrier::Runner;
use std::collections::BTreeSet;

impl<R: Runner> Conductor<'_, R> {
    pub(super) fn finish_migration(&mut self, network: NetworkState) {
        let transfers = network.flows.values().count();
        self.network.adopt(self.now, network);
        self.schedule_shared_jobs();
        let links = self.failing_links();
        for (a, b) in &links {
            self.reset_link(*a, *b);
        }
        tracing::warn!(
            "migrated a checkpoint of format 3 with all its training state (transfers in flight restarted: {transfers}, \
             failing links reset: {}); virtual times, and the weights of an asynchronous run, can differ from \
             those of an uninterrupted run",
            links.len()
        );
    }

    /// Jobs that shared the cores of a host end when they would have ended alone.
    fn schedule_shared_jobs(&mut self) {
        for (key, job) in self.jobs.iter_mut() {
            if std::mem::take(&mut job.shared) {
                let end = self.now.max(job.started + job.duration);
                self.heap.push(end, Pending::JobDone { node: job.node, job: job.job, key });
            }
        }
    }

    /// Links that are down, or whose failure or recovery one end has not noticed yet.
    fn failing_links(&self) -> BTreeSet<(NodeId, NodeId)> {
        let unnoticed = self.heap.iter().filter_map(|pending| match pending {
            Pending::Notice { to, about, .. } => Some((*to, *about)),
            _ => None,
        });
        let nodes = (0..self.plan.nodes.len() as u32).map(NodeId);
        let all = nodes.flat_map(|a| self.acquaintances(a).into_iter().map(move |b| (a, b)));
        let down = all.filter(|(a, b)| !self.are_linked(*a, *b));
        down.chain(unnoticed).map(|(a, b)| (a.min(b), a.max(b))).collect()
    }

    /// In format 3 the two ends could disagree about a failure. Both see one now, and reconnect when they can.
    fn reset_link(&mut self, a: NodeId, b: NodeId) {
        let lives = &self.lives;
        self.bonds.pair(a, b, |node| lives.get(&node).copied().unwrap_or(0)).apart = true;
        for (to, about) in [(a, b), (b, a)] {
            self.heap.push(self.now, Pending::Notice { to, about, up: false, turn: 0 });
        }
        // Addressed to the later node, so that it follows both failures even without a detection delay.
        let reconnect = Pending::Notice { to: b, about: a, up: true, turn: 0 };
        self.heap.push(self.now + self.plan.faults.detection, reconnect);
    }
}
