//! Looking ahead in large runs. An event reads many lines of memory, one after the other, and with a hundred thousand nodes no cache
//! holds them. The heap knows what comes next, so these are asked for while earlier events are handled: in stages, since each
//! tells where the next one lies (Chen et al., Improving hash join performance through prefetching, ICDE 2004). No result depends on it.

use super::conductor::Conductor;
use super::heap::Pending;
use hcddl_cluster::net::Wanted;
use hcddl_domain::NodeId;
use hcddl_domain::cache::{prefetch, prefetch_behind};
use hcddl_protocol::node::{Action, Work};
use hcddl_runtime::run::carrier::Runner;

/// Nodes of a run that is large: they take about 10 MB. In smaller ones looking ahead only costs instructions.
const LARGE: usize = 4096;
/// Events and transfers under way from which on it pays. Where a few of many nodes work at a time, it cost a tenth more.
const BUSY: usize = 256;
/// Actions of an event whose receivers are looked at.
const RECEIVERS: usize = 16;

impl<R: Runner> Conductor<'_, R> {
    #[inline]
    pub(super) fn is_large(&self) -> bool {
        self.plan.nodes.len() >= LARGE
    }

    /// Whether looking ahead in the heap pays now.
    #[inline]
    pub(super) fn looks_ahead(&self) -> bool {
        self.is_large() && self.heap.len() + self.network.state.flows.len() >= BUSY
    }

    /// Once for each event of the heap.
    #[inline(never)]
    pub(super) fn look_ahead(&mut self) {
        self.heap.sort_ahead();
        self.heap.ahead(10).into_iter().for_each(prefetch);
        if let Some(Some(pending)) = self.heap.ahead(7) {
            self.prefetch_event(pending);
        }
        if let Some(Some(pending)) = self.heap.ahead(5)
            && let Some(node) = pending.to()
        {
            self.prefetch_node(node);
            // What a job has made usually goes to the parent.
            if let (Pending::JobDone { .. }, Some(parent)) = (pending, self.core.node(node).parent) {
                self.prefetch_books(parent);
                self.network.expect(node, parent, Wanted::Place);
            }
        }
        match self.heap.ahead(2) {
            Some(Some(Pending::Deliver { from, to, .. })) => self.core.runner.prefetch_for(*to, *from),
            Some(Some(Pending::JobDone { node, .. })) => {
                if let Some(parent) = self.core.node(*node).parent {
                    self.network.expect(*node, parent, Wanted::Value);
                }
            }
            _ => {}
        }
    }

    /// Before a node's effects: whom it sends to was not known earlier. Many of them are usually in a row, which the processor foresees.
    #[inline(never)]
    pub(super) fn look_at_receivers(&self, effects: &[Action]) {
        let receivers = effects.iter().take(RECEIVERS).filter_map(|effect| match effect {
            Action::Send { to, .. } => Some(*to),
            _ => None,
        });
        if self.looks_ahead() {
            return receivers.for_each(|to| self.prefetch_books(to));
        }
        // With so little under way the messages arrive while a cache still holds what is asked for now.
        receivers.clone().for_each(|to| self.prefetch_tables(to));
        receivers.for_each(|to| self.prefetch_node(to));
        // Whose update is folded alone usually gets the next model.
        if let [.., Action::Run { work: Work::Fold(fold), .. }] = effects
            && let [sender] = &fold.senders[..]
        {
            self.prefetch_tables(sender.node);
        }
    }

    fn prefetch_books(&self, node: NodeId) {
        // The small fields lie together; names and lists are rarely read.
        let own = self.core.node(node);
        prefetch(&own.slowdown);
        prefetch(&own.access);
        prefetch(&own.parent);
        prefetch(&own.depth);
        self.core.account.prefetch(node);
        self.network.prefetch(node);
    }

    /// What is found by the number of a node.
    fn prefetch_tables(&self, node: NodeId) {
        self.prefetch_books(node);
        self.compute.prefetch(node);
        self.core.tools.prefetch(node);
        self.jobs.prefetch_of(node);
        self.core.runner.prefetch_place(node);
    }

    /// What is found by these.
    fn prefetch_node(&self, node: NodeId) {
        self.core.runner.prefetch(node);
        prefetch(&self.plan.hosts[self.core.node(node).host.index()]);
    }

    /// What is found by the numbers in an event.
    fn prefetch_event(&self, pending: &Pending) {
        match pending {
            Pending::Deliver { from, message, .. } => {
                self.prefetch_books(*from);
                prefetch_behind(&message.bodies);
            }
            Pending::JobDone { key, .. } => self.jobs.prefetch(*key),
            _ => {}
        }
        pending.to().into_iter().for_each(|node| self.prefetch_tables(node));
    }
}
