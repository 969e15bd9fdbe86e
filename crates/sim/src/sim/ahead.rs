//! Looking ahead in large runs. An event reads many lines of memory, one after the other, and with a hundred thousand nodes no cache
//! holds them. The heap knows what comes next, so these are asked for while earlier events are handled: in stages, since each
//! tells where the next one lies (Chen et al., Improving hash join performance through prefetching, ICDE 2004). No result depends on it.

use super::conductor::Conductor;
use super::heap::Pending;
use crate::run::carrier::Runner;
use hcddl_core::domain::NodeId;
use hcddl_core::domain::cache::{prefetch, prefetch_behind};
use hcddl_core::net::Stage;
use hcddl_core::node::Effect;

/// Nodes of a run that is large: they take about 10 MB. In smaller ones looking ahead only costs instructions.
const LARGE: usize = 4096;
/// Events and transfers under way from which on it pays. Where a few of many nodes work at a time, it cost a tenth more.
const BUSY: usize = 256;

impl<R: Runner> Conductor<'_, R> {
    /// Whether looking ahead pays now.
    #[inline]
    pub(super) fn looks_ahead(&self) -> bool {
        self.plan.nodes.len() >= LARGE && self.heap.len() + self.network.state.flows.len() >= BUSY
    }

    /// Once for each event of the heap.
    #[inline(never)]
    pub(super) fn look_ahead(&mut self) {
        self.heap.sort_ahead();
        self.heap.ahead(10).into_iter().for_each(prefetch);
        if let Some(Some(pending)) = self.heap.ahead(7) {
            self.prefetch_tables(pending);
        }
        if let Some(Some(pending)) = self.heap.ahead(5)
            && let Some(node) = pending.to()
        {
            self.core.runner.prefetch(node);
            let own = self.core.node(node);
            prefetch(&self.plan.hosts[own.host.index()]);
            // What a job has made usually goes to the parent.
            if let (Pending::JobDone { .. }, Some(parent)) = (pending, own.parent) {
                self.prefetch_books(parent);
                self.network.expect(node, parent, Stage::Place);
            }
        }
        match self.heap.ahead(2) {
            Some(Some(Pending::Deliver { from, to, .. })) => self.core.runner.prefetch_for(*to, *from),
            Some(Some(Pending::JobDone { node, .. })) => {
                self.core
                    .node(*node)
                    .parent
                    .into_iter()
                    .for_each(|to| self.network.expect(*node, to, Stage::Value));
            }
            _ => {}
        }
    }

    /// Before a node's effects: whom it sends to was not known earlier. Many of them are usually in a row, which the processor foresees.
    pub(super) fn look_at_receivers(&self, effects: &[Effect]) {
        for effect in effects.iter().take(8) {
            if let Effect::Send { to, .. } = effect {
                self.prefetch_books(*to);
            }
        }
    }

    fn prefetch_books(&self, node: NodeId) {
        prefetch(self.core.node(node));
        self.core.account.prefetch(node);
        self.network.prefetch(node);
    }

    /// What is found by the numbers in an event.
    fn prefetch_tables(&self, pending: &Pending) {
        match pending {
            Pending::Deliver { from, message, .. } => {
                self.prefetch_books(*from);
                prefetch_behind(&message.bodies);
            }
            Pending::JobDone { key, .. } => self.jobs.prefetch(*key),
            _ => {}
        }
        let Some(node) = pending.to() else { return };
        self.prefetch_books(node);
        self.compute.prefetch(node);
        self.jobs.prefetch_of(node);
        self.core.runner.prefetch_place(node);
    }
}
