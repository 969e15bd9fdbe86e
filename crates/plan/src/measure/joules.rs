//! The energy of all hosts so far without a walk over them: evaluations ask for it, and a run of a hundred thousand
//! nodes would do little else.
//!
//! A host takes `idle` watts all the time, `load - idle` more while any of its nodes computes, and some joules for each
//! byte ([`hcddl_cluster::device::energy`]). So hosts of one kind can be added up: how long they have computed until `now` is
//! a sum over times that have ended, and for those that go on the number of them times `now` less the sum of their
//! beginnings. All of that is kept in whole nanoseconds, so it does not depend on the order of events and is the same after
//! a restart.

use crate::plan::Plan;
use hcddl_domain::cache::prefetch;
use hcddl_domain::{HostId, NodeId, Span, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Hosts that draw the same.
#[derive(Clone, Copy, Debug)]
struct Kind {
    idle_watts: f64,
    load_watts: f64,
    joules_per_byte: f64,
    hosts: u64,
    /// Hosts that compute now.
    busy: u64,
    /// Ends of computing less beginnings, in nanoseconds: with `busy` times now it is how long all have computed.
    ended_less_begun: i128,
    /// The same of what slow clocks spare, in millionths: what is spared now, and ends less beginnings times that.
    spares: i128,
    spared: i128,
    bytes: u64,
}

/// See the module.
#[derive(Clone, Debug, Default)]
pub(super) struct Joules {
    kinds: Vec<Kind>,
    /// The kind of each node's host, and the host itself where it has a [`Machine`].
    of_node: Vec<(u32, Option<HostId>)>,
}

/// Millionths: shares of power are whole numbers, too.
const WHOLE: f64 = 1e6;

/// What is known of a host beyond the times of a node of its own: where several share it, and where heat slows it down.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Machine {
    /// Nodes that compute now, and since when any of them has.
    busy: u32,
    since: Time,
    /// Before that.
    computed: Span,
    /// Millionths of the power above idling that it does without at its clock of now, since when, and nanoseconds times
    /// millionths before that.
    pub spares: u32,
    pub sparing: Time,
    spared: i128,
}

impl Machine {
    /// One more node computes, or one less. Returns whether the machine begins or ends to.
    pub fn change(&mut self, now: Time, busy: bool) -> bool {
        if busy {
            self.busy += 1;
            if self.busy == 1 {
                (self.since, self.sparing) = (now, now);
            }
            return self.busy == 1;
        }
        self.settle(now);
        self.busy -= 1;
        if self.busy == 0 {
            self.computed += now.since(self.since);
        }
        self.busy == 0
    }

    /// Adds a node that has computed for so long until now, as if its jobs had not overlapped with others.
    pub fn include(&mut self, now: Time, computed: Span, busy: bool) {
        self.computed = (self.computed + computed).min(now.since(Time::ZERO));
        if busy {
            self.change(now, true);
        }
    }

    /// Computes with this share of the full clock, and of the power above idling, from now on.
    pub fn set_clock(&mut self, now: Time, clock: f64) {
        self.settle(now);
        self.spares = ((1.0 - clock) * WHOLE).round() as u32;
    }

    fn settle(&mut self, now: Time) {
        self.spared = self.spared_until(now);
        self.sparing = now;
    }

    /// Nanoseconds times millionths.
    pub fn spared_until(&self, now: Time) -> i128 {
        let more = if self.busy > 0 { now.since(self.sparing).0 } else { 0 };
        self.spared + i128::from(self.spares) * i128::from(more)
    }

    /// Since when it computes, if it does, and how long it has before.
    pub fn computes(&self) -> (Option<Time>, Span) {
        ((self.busy > 0).then_some(self.since), self.computed)
    }

    /// How long it has computed, as time at full power.
    pub fn full_until(&self, now: Time) -> Span {
        let (since, before) = self.computes();
        let computed = before + since.map_or(Span::ZERO, |since| now.since(since));
        Span(computed.0.saturating_sub((self.spared_until(now) as f64 / WHOLE) as u64))
    }
}

impl Joules {
    /// Before the first event.
    pub fn new(plan: &Plan) -> Self {
        let mut nodes_of = vec![0u32; plan.hosts.len()];
        plan.nodes.iter().for_each(|node| nodes_of[node.host.index()] += 1);
        let mut kinds: Vec<Kind> = Vec::new();
        let mut known: BTreeMap<[u64; 3], u32> = BTreeMap::new();
        let mut kind_of = |host: &crate::plan::HostPlan| {
            let device = &host.device;
            let [idle_watts, load_watts, joules_per_byte] =
                [device.idle_watts, device.load_watts, device.joules_per_byte];
            let key = [idle_watts, load_watts, joules_per_byte].map(f64::to_bits);
            let kind = *known.entry(key).or_insert(kinds.len() as u32);
            if kind as usize == kinds.len() {
                let (hosts, busy, ended_less_begun, spares, spared, bytes) = (0, 0, 0, 0, 0, 0);
                kinds.push(Kind {
                    idle_watts,
                    load_watts,
                    joules_per_byte,
                    hosts,
                    busy,
                    ended_less_begun,
                    spares,
                    spared,
                    bytes,
                });
            }
            kinds[kind as usize].hosts += 1;
            kind
        };
        let kind_of: Vec<u32> = plan.hosts.iter().map(&mut kind_of).collect();
        let of_node = plan.nodes.iter().map(|node| {
            let host = node.host;
            let is_machine = nodes_of[host.index()] > 1 || plan.hosts[host.index()].device.thermal.is_some();
            (kind_of[host.index()], is_machine.then_some(host))
        });
        Self { of_node: of_node.collect(), kinds }
    }

    /// The host of a node where it has a [`Machine`].
    pub fn machine(&self, node: NodeId) -> Option<HostId> {
        self.of_node.get(node.index())?.1
    }

    /// Asks for the memory that is read of a node.
    #[inline]
    pub fn prefetch(&self, node: NodeId) {
        self.of_node.get(node.index()).into_iter().for_each(prefetch);
    }

    fn kind(&mut self, node: NodeId) -> Option<&mut Kind> {
        let (kind, _) = self.of_node.get(node.index())?;
        self.kinds.get_mut(*kind as usize)
    }

    /// A node's host computes from now on, or does so no more.
    pub fn busy(&mut self, node: NodeId, now: Time, busy: bool) {
        let Some(kind) = self.kind(node) else { return };
        if busy {
            kind.busy += 1;
            kind.ended_less_begun -= i128::from(now.0);
        } else {
            kind.busy -= 1;
            kind.ended_less_begun += i128::from(now.0);
        }
    }

    /// A node's host had computed for so long when its books were opened again.
    pub fn had_run(&mut self, node: NodeId, span: Span) {
        if let Some(kind) = self.kind(node) {
            kind.ended_less_begun += i128::from(span.0);
        }
    }

    /// A node's host computes from now on with so much less power, or does so no more.
    pub fn spares(&mut self, node: NodeId, now: Time, millionths: u32, begins: bool) {
        let Some(kind) = self.kind(node) else { return };
        let (millionths, now) = (i128::from(millionths), i128::from(now.0));
        let sign = if begins { 1 } else { -1 };
        kind.spares += sign * millionths;
        kind.spared -= sign * millionths * now;
    }

    /// A node's host had spared so much when its books were opened again.
    pub fn had_spared(&mut self, node: NodeId, spared: i128) {
        if let Some(kind) = self.kind(node) {
            kind.spared += spared;
        }
    }

    /// A node has sent or received.
    pub fn moved(&mut self, node: NodeId, bytes: u64) {
        if let Some(kind) = self.kind(node) {
            kind.bytes += bytes;
        }
    }

    /// Joules of all hosts.
    pub fn of_all(&self, now: Time) -> f64 {
        let total = now.since(Time::ZERO).seconds();
        let of = |kind: &Kind| {
            let run = kind.ended_less_begun + i128::from(kind.busy) * i128::from(now.0);
            let spared = kind.spared + kind.spares * i128::from(now.0);
            let seconds = (run as f64 - spared as f64 / WHOLE) / 1e9;
            kind.idle_watts * total * kind.hosts as f64
                + (kind.load_watts - kind.idle_watts) * seconds
                + kind.joules_per_byte * kind.bytes as f64
        };
        self.kinds.iter().map(of).sum()
    }
}
