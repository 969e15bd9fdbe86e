//! What happens to flows from outside: they start, are asked for, are cancelled, and their lines change.

use super::flow::{Flow, State};
use super::loss::Losses;
use super::{Connection, Tcp, Window};
use crate::net::{Fabric, FabricState, FlowId, FlowSpec, PortId, PortLoads, Wanted};
use hcddl_domain::cache::prefetch;
use hcddl_domain::{Span, Time};
use smallvec::SmallVec;

impl Fabric for Tcp {
    fn start(&mut self, now: Time, id: FlowId, spec: FlowSpec) {
        self.start_with_loads(now, id, spec, PortLoads::default());
    }

    fn start_with_loads(&mut self, now: Time, id: FlowId, spec: FlowSpec, loads: PortLoads) {
        let (seed, congestion, key) = (self.seed, self.settings.congestion, spec.way.connection);
        let connection = self.connections.slot(&key).unwrap_or_else(|| {
            let window = Window::new(congestion, now, spec.way.round_trip, seed, key);
            self.connections.insert(key, Connection { window, messages: SmallVec::new() })
        });
        let losses = Losses::new(self.seed, id, spec.way.loss);
        let slot = self.flows.insert(id, Flow::new(now, spec, loads, connection, losses));
        let messages = &mut self.connections[connection].messages;
        messages.push(slot);
        if messages.len() == 1 {
            self.begin(now, slot);
        }
    }

    fn next(&mut self) -> Option<(Time, FlowId)> {
        self.next_before(Time(u64::MAX))
    }

    fn next_before(&mut self, horizon: Time) -> Option<(Time, FlowId)> {
        loop {
            let (at, id, slot) = self.first(horizon)?;
            if self.flows[slot].missing == 0 {
                return Some((at, id));
            }
            self.pop();
            self.advance(at, slot);
        }
    }

    fn likely_end(&self, before: usize) -> Option<(FlowId, u64)> {
        let (id, flow) = self.flows.at(self.events.ahead(before)?.2)?;
        (flow.missing == 0).then_some((*id, flow.spec.way.connection))
    }

    fn expect_connection(&self, connection: u64, wanted: Wanted) {
        self.connections.expect(connection, wanted);
    }

    fn expect_ports(&self, ports: &[PortId]) {
        ports.iter().for_each(|port| prefetch(&self.ports[port.0 as usize]));
    }

    fn complete(&mut self, now: Time, id: FlowId) {
        let slot = self.flows.slot(&id).expect("only a running flow completes");
        let (flow, mut around) = self.around(now, slot);
        debug_assert_eq!(flow.missing, 0, "{id:?} is not done");
        while !flow.trains.is_empty() {
            flow.acknowledge(&mut around);
        }
        self.remove(now, id);
    }

    fn cancel(&mut self, now: Time, id: FlowId) -> Option<u64> {
        let flow = self.remove(now, id)?;
        let in_trains = flow.trains.iter().map(|train| train.bytes).sum::<u64>();
        let takes = flow.end.max(now).since(now).seconds();
        let queued = in_trains.min((takes * flow.narrowest(&self.ports)) as u64);
        for port in &flow.spec.ports {
            let last = flow.trains.last().map_or(0, |train| train.bytes);
            self.ports[port.0 as usize].take_back(now, flow.end, flow.loads.bytes(*port, last));
        }
        Some(flow.missing.max(flow.left + queued))
    }

    fn set_capacity(&mut self, now: Time, port: PortId, bytes_per_second: f64) {
        let stretch = self.ports[port.0 as usize].set_capacity(now, bytes_per_second);
        let is_concerned = |flow: &Flow| flow.spec.ports.contains(&port) && !flow.has_ended(now);
        for id in self.flows.keys_where(is_concerned) {
            let slot = self.flows.slot(&id).expect("just found");
            let flow = &mut self.flows[slot];
            if flow.state != State::Waits {
                flow.number = 0;
                flow.stretch(now, port, stretch, &self.ports);
                if flow.state == State::Runs {
                    self.advance(now, slot);
                }
            } else if self.connections[flow.connection].messages[0] == slot {
                self.begin(now, slot);
            }
        }
    }

    fn wait(&self, now: Time, port: PortId) -> Span {
        self.ports[port.0 as usize].short_wait(now)
    }

    fn save(&self) -> FabricState {
        FabricState::Tcp(Box::new(self.clone()))
    }

    fn load(&mut self, state: FabricState) {
        let FabricState::Tcp(saved) = state else {
            panic!("the saved state is of another kind of contention")
        };
        *self = *saved;
    }
}
