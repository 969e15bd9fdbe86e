//! In a large network no cache holds a flow from one of its events to the next, so the memory of the coming events is asked for ahead.
//! No result depends on it.

use super::Tcp;
use crate::net::Wanted;
use hcddl_domain::cache::prefetch;

/// Ports of a network that is large.
const LARGE: usize = 8192;
/// Flows under way from which on it pays.
const BUSY: usize = 256;
/// Events ahead whose flow is asked for, and whose connection and ports, which the flow names.
const FLOW: usize = 12;
const WAY: usize = 8;

impl Tcp {
    /// Takes the first event out.
    #[inline]
    pub(super) fn pop(&mut self) {
        self.events.pop();
        if self.ports.len() >= LARGE && self.flows.len() >= BUSY {
            self.look_ahead();
        }
    }

    fn look_ahead(&mut self) {
        self.events.sort_ahead();
        if let Some((.., slot)) = self.events.ahead(FLOW) {
            self.flows.prefetch(slot);
        }
        let Some((id, flow)) = self.events.ahead(WAY).and_then(|(.., slot)| self.flows.at(slot)) else {
            return;
        };
        self.connections.prefetch(flow.connection);
        self.flows.expect(*id, Wanted::Place);
        for port in flow.spec.ports.iter().chain(&flow.spec.way.back) {
            prefetch(&self.ports[port.0 as usize]);
        }
    }
}
