//! What happens to flows from outside: they start, are asked for, are cancelled, and their lines change.

use super::{Connection, Flow, Losses, NextEvent, Tcp, Window};
use crate::domain::{Span, Stream, Time};
use crate::net::{Fabric, FabricState, FlowId, FlowSpec, PortId};
use smallvec::SmallVec;

impl Fabric for Tcp {
    fn start(&mut self, now: Time, id: FlowId, spec: FlowSpec) {
        let (seed, congestion, key) = (self.seed, self.settings.congestion, spec.way.connection);
        let connection = self.connections.slot(&key).unwrap_or_else(|| {
            let window = Window::new(congestion, &mut Stream::new(seed, "tcp", key, 0));
            self.connections.insert(key, Connection { window, messages: SmallVec::new() })
        });
        let losses = Losses::new(self.seed, id, spec.way.loss);
        let flow = Flow {
            left: spec.bytes,
            spec,
            connection,
            next: NextEvent::Waits,
            at: Time::ZERO,
            number: 0,
            held_by: None,
            train: 0,
            before: 0,
            lost: 0,
            told: true,
            losses,
            limited: false,
            in_card: 0,
            launched: now,
            waited: Span::ZERO,
            own: Span::ZERO,
            end: now,
            end_before: now,
        };
        let slot = self.flows.insert(id, flow);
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
            let next = self.flows[slot].next;
            if next == NextEvent::Ends {
                return Some((at, id));
            }
            self.pop();
            match next {
                NextEvent::Arrives(hop) => self.arrive(at, slot, hop),
                _ => self.launch(at, slot),
            }
        }
    }

    fn likely_next(&self) -> Option<(FlowId, u64)> {
        self.ends_soon()
    }

    fn complete(&mut self, now: Time, id: FlowId) {
        self.account(now, self.flows.slot(&id).expect("only a running flow completes"));
        let flow = self.remove(now, id).expect("only a running flow completes");
        debug_assert_eq!(flow.left, 0, "{id:?} is not done");
    }

    fn cancel(&mut self, now: Time, id: FlowId) -> Option<u64> {
        let flow = self.remove(now, id)?;
        let under_way =
            flow.train.min((flow.end.max(now).since(now).seconds() * self.narrowest(&flow.spec)) as u64);
        for port in &flow.spec.ports {
            self.ports[port.0 as usize].take_back(now, flow.end, flow.train);
        }
        Some(flow.left + under_way)
    }

    fn set_capacity(&mut self, now: Time, port: PortId, bytes_per_second: f64) {
        let was_stopped = self.ports[port.0 as usize].is_stopped();
        let stretch = self.ports[port.0 as usize].set_capacity(now, bytes_per_second);
        let stops = self.ports[port.0 as usize].is_stopped();
        let concerned = |flow: &Flow| match flow.held_by {
            Some(holder) => holder == port,
            None => {
                !was_stopped
                    && flow.next != NextEvent::Waits
                    && flow.at > now
                    && flow.spec.ports.contains(&port)
            }
        };
        for id in self.flows.keys_where(concerned) {
            let slot = self.flows.slot(&id).expect("just found");
            let flow = &mut self.flows[slot];
            flow.number = 0;
            flow.held_by = stops.then_some(port);
            if stops {
                continue;
            }
            // What came while nothing moved has nothing in the queue yet.
            let is_new = flow.at == Time::ZERO && flow.before == 0;
            let (was, mut at, mut end) = (flow.at, stretch.moved(flow.at), stretch.moved(flow.end));
            if is_new {
                end = now;
            }
            let others = || flow.spec.ports.iter().filter(|other| **other != port);
            if let Some(since) = others().find_map(|other| self.ports[other.0 as usize].stopped_since()) {
                // Another line on its way stands still: what is left waits for that one, as if it had stopped it first.
                let holder = others().find(|other| self.ports[other.0 as usize].is_stopped());
                flow.held_by = holder.copied();
                flow.at = if was == Time::ZERO { Time::ZERO } else { since + at.since(now) };
                flow.end = since + end.since(now);
                continue;
            }
            if flow.next == NextEvent::Ends && at < was {
                // A line that speeds up does not speed up the others.
                let least = others().map(|other| now + self.ports[other.0 as usize].wait(now)).max();
                at = at.max(least.unwrap_or(now).min(was));
                end = end.max(at);
            }
            flow.end = end;
            let next = flow.next;
            self.schedule(at, slot, next);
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
