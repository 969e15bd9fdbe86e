//! The simulated transport, the only thing that moves a message between nodes: links and their contention. What becomes
//! of a message, and how long it is on its way beside the transfer, the chain of rules decides ([`hcddl_runtime::run::rules`]).

mod ahead;
mod cuts;

use super::behind::Queue;
use super::heap::{Heap, Pending};
use super::traces::Stopped;
use hcddl_cluster::inject::{InjectState, Injector, usual_latency};
use hcddl_cluster::net::tcp::SEGMENT_BYTES;
use hcddl_cluster::net::transfer::{rate_cap, wire_bytes};
use hcddl_cluster::net::{Arena, Fabric, FabricState, FlowId, FlowSpec, MixHasher, Ports, Way};
use hcddl_domain::{Kind, Lane, Message, NodeId, Span, Stream, Time};
use hcddl_plan::plan::{Changing, Contention, LinkPlan, NodePlan, Plan, hop, route};
use hcddl_runtime::run::rules::{Chain, ChainState, Sending, pair};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::BuildHasherDefault;

pub(crate) use cuts::Cut;

/// What the network knows while it runs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct NetworkState {
    /// From each node to its parent, and back.
    tree: Vec<[Edge; 2]>,
    /// Between nodes of which neither is the other's parent.
    edges: HashMap<u64, Edge, BuildHasherDefault<MixHasher>>,
    pub(super) flows: Arena<u64, Flow>,
    next_flow: u64,
    /// Pairs whose link is down, both directions.
    cut: BTreeSet<(NodeId, NodeId)>,
    /// Group of each node while the network is partitioned; nodes without one reach all.
    groups: BTreeMap<NodeId, u32>,
    /// Messages that wait for their link.
    held: Vec<Packet>,
    /// Transfers whose link is down, with the bytes that they still have to send.
    paused: BTreeMap<u64, (Flow, u64)>,
    /// Messages beside the fabric whose line carries nothing now.
    pub(super) stopped: Vec<Stopped>,
    /// Pieces of updates that wait until nothing else is on their way.
    pub(super) behind: BTreeMap<(NodeId, NodeId), Queue>,
    fabric: FabricState,
    /// Of the chain of rules, whose checkpoints have lain here since before it was one.
    pub injected: InjectState,
}

/// A directed pair of nodes that have talked.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Edge {
    /// Messages sent: names the draws of the next one.
    sent: u64,
    /// When the last message of each lane arrives: lanes keep their order.
    last: [Time; 2],
    /// Messages with a smaller number are not delivered any more: the connection they were sent on is gone.
    void: u64,
}

/// A message under way.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Packet {
    pub from: NodeId,
    pub to: NodeId,
    /// Which message of the sender to the receiver it is, from 0.
    pub number: u64,
    pub message: Message,
}

/// A message on the fabric.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Flow {
    pub(super) packet: Packet,
    /// From the last byte's departure to its arrival.
    pub(super) latency: Span,
    pub(super) started: Time,
    pub(super) duplicate: bool,
}

/// A message that has left its sender entirely.
pub(crate) struct Arrival {
    pub from: NodeId,
    pub to: NodeId,
    pub started: Time,
    pub at: Time,
    pub bytes: u64,
    pub label: Kind,
}

/// What became of a message that was sent.
pub(crate) enum Sent {
    /// A rule of the plan lost it.
    Lost(Box<Message>),
    /// It shares the network with others; when it arrives is not known yet.
    Flows,
    /// It arrives.
    Arrives(Arrival),
}

/// See the module.
pub(crate) struct ModelledNetwork<'a> {
    pub(super) plan: &'a Plan,
    pub(super) fabric: Box<dyn Fabric>,
    pub(super) bare: bool,
    /// The rate of each port now, in bytes per second.
    pub(super) rates: Vec<f64>,
    /// The usual latency of each link, one way.
    latencies: Vec<Span>,
    injector: Injector<'a>,
    pub state: NetworkState,
    /// If the run is traced, those of the messages under way.
    pub delays: Option<BTreeMap<(NodeId, NodeId, u64), hcddl_runtime::run::trace::Delay>>,
}

/// A route at one moment.
pub(super) struct Route<'a> {
    pub(super) path: route::Route<'a>,
    /// The most bytes per second of one transfer.
    pub(super) cap: f64,
    /// The usual latency there and back.
    latencies: [Span; 2],
}

/// Where the fabric knows no loss, Mathis' formula limits a transfer.
fn cap(plan: &Plan, link: &LinkPlan, latency: Span) -> f64 {
    match link.loss > 0.0 && !plan.network.contention.knows_loss() && link.latency.mean().is_some() {
        true => link.rate_max.min(rate_cap(latency.times(2), link.loss)),
        false => link.rate_max,
    }
}

impl<'a> ModelledNetwork<'a> {
    pub fn new(plan: &'a Plan) -> Self {
        let capacities: Vec<f64> = plan.network.ports.iter().map(|p| p.bytes_per_second).collect();
        // Where rates change, the fabric follows them during a transfer.
        let constant = !plan.traces.iter().any(|trace| matches!(trace.what, Changing::Rate(..)));
        let (tree, flows) =
            (vec![Default::default(); plan.nodes.len()], Arena::with_capacity(plan.nodes.len()));
        Self {
            plan,
            fabric: hcddl_cluster::net::build(&plan.network.contention, &capacities, plan.seeds.interleaving),
            bare: plan.network.contention == Contention::None && constant,
            rates: capacities,
            delays: hcddl_protocol::node::trace::is_on().then(BTreeMap::new),
            injector: Injector::new(plan.round_trip_injections(), plan.seeds.interleaving),
            latencies: plan.network.links.iter().map(|link| usual_latency(link.latency.as_ref())).collect(),
            state: NetworkState { tree, flows, ..Default::default() },
        }
    }

    /// Its state, with what the chain of rules knows of links.
    pub fn save(&self, chain: &ChainState) -> NetworkState {
        let injected = chain.injected.clone();
        NetworkState { fabric: self.fabric.save(), injected, ..self.state.clone() }
    }

    pub fn load(&mut self, mut state: NetworkState) {
        if state.fabric != FabricState::Empty {
            self.fabric.load(std::mem::take(&mut state.fabric));
        }
        self.state = state;
    }

    fn node(&self, id: NodeId) -> &'a NodePlan {
        &self.plan.nodes[id.index()]
    }

    /// What is known of a directed pair.
    fn edge(&mut self, from: NodeId, to: NodeId) -> &mut Edge {
        if self.node(from).parent == Some(to) {
            &mut self.state.tree[from.index()][0]
        } else if self.node(to).parent == Some(from) {
            &mut self.state.tree[to.index()][1]
        } else {
            self.state.edges.entry(pair(from, to)).or_default()
        }
    }

    /// The way from one node to another; `None` between nodes of one host.
    pub(super) fn route(&mut self, now: Time, from: NodeId, to: NodeId) -> Option<Route<'a>> {
        let path = self.plan.route(from, to)?;
        let mut there = self.latencies[usize::from(path.index)];
        let mut back = self.latencies[usize::from(path.index_back)];
        if !self.injector.is_empty() {
            there = self.injector.usual(now, hop(self.plan, from, to), there);
            back = self.injector.usual(now, hop(self.plan, to, from), back);
        }
        Some(Route { cap: cap(self.plan, path.link, there), latencies: [there, back], path })
    }

    /// Sends a message; returns when it arrives if that is known already.
    pub fn send(
        &mut self,
        now: Time,
        from: NodeId,
        to: NodeId,
        message: Message,
        chain: &mut Chain<'_>,
        heap: &mut Heap,
    ) -> Sent {
        let edge = self.edge(from, to);
        edge.sent += 1;
        let number = edge.sent;
        // Draws are named by numbers from 1, messages by numbers from 0.
        let packet = |message| Packet { from, to, number: number - 1, message };
        let Some(route) = self.route(now, from, to) else {
            let at = now + chain.within(from, to, number, &message);
            return Sent::Arrives(self.arrive(at, packet(message), now, false, heap));
        };
        let link = route.path.index;
        let fate =
            chain.message(&Sending { now, from, to, number, message: &message, link, chances: (0.0, 0.0) });
        if fate.lost {
            return Sent::Lost(Box::new(message));
        }
        if let Some(delays) = &mut self.delays {
            let rates = route.path.way().map(|port| self.rates[port.0 as usize] / route.path.airtime);
            let rate = rates.filter(|rate| *rate > 0.0).fold(route.cap, f64::min);
            let transfer =
                Span::from_seconds(wire_bytes(message.bytes(), route.path.link.efficiency) as f64 / rate);
            delays.insert((from, to, number - 1), chain.last_delay(now, transfer));
        }
        let latency = fate.latency.unwrap_or_default();
        if message.lane().is_behind() && !fate.carried {
            self.send_behind(now, packet(message), latency, heap);
            return Sent::Flows;
        }
        if fate.carried {
            return Sent::Arrives(self.arrive(now + latency, packet(message), now, fate.duplicate, heap));
        }
        let bytes = wire_bytes(message.bytes(), route.path.link.efficiency);
        if self.bare || message.lane() == Lane::Control {
            let (packet, duplicate) = (packet(message), fate.duplicate);
            let alone = Stopped { packet, latency, duplicate, started: now };
            return self.leave_alone(now, &route, alone, heap).map_or(Sent::Flows, Sent::Arrives);
        }
        let spec = self.spec(&route, bytes, pair(from, to), number);
        let id = self.next_flow();
        let flow = Flow { packet: packet(message), latency, started: now, duplicate: fate.duplicate };
        if self.is_cut(from, to) {
            self.state.paused.insert(id, (flow, spec.bytes));
        } else {
            self.fabric.start_with_loads(now, FlowId(id), spec, route.path.loads());
            self.state.flows.insert(id, flow);
        }
        Sent::Flows
    }

    pub(super) fn next_flow(&mut self) -> u64 {
        self.state.next_flow += 1;
        self.state.next_flow
    }

    /// What a transfer asks of the fabric.
    pub(super) fn spec(&self, route: &Route<'_>, bytes: u64, edge_key: u64, number: u64) -> FlowSpec {
        let mut ports = Ports::new();
        // From station to station of a cell both ends are one medium.
        route.path.way().for_each(|port| {
            if !ports.contains(port) {
                ports.push(*port)
            }
        });
        let way = match self.plan.network.contention {
            Contention::Tcp(tcp) => self.connection(route, edge_key, tcp.host_delay),
            _ => {
                ports.sort_unstable();
                Way::default()
            }
        };
        let weight = match self.plan.network.contention {
            Contention::FairShare { unfairness } if unfairness > 0.0 => {
                let mut stream = Stream::new(self.plan.seeds.interleaving, "share", edge_key, number);
                hcddl_domain::math::exp(unfairness * stream.normal())
            }
            _ => 1.0,
        };
        let bytes =
            if route.path.airtime == 1.0 { bytes } else { (bytes as f64 * route.path.airtime).ceil() as u64 };
        FlowSpec { bytes, ports, weight, rate_max: route.cap * route.path.airtime, way }
    }

    /// The connection of a directed pair.
    fn connection(&self, route: &Route<'_>, edge_key: u64, host_delay: Span) -> Way {
        let segment = (SEGMENT_BYTES as f64 * route.path.airtime).ceil() as u64;
        let round_trip =
            route.latencies.iter().map(|latency| Span(latency.0.saturating_sub(host_delay.0))).sum();
        let back = route.path.back.into_iter().flatten().collect();
        Way { connection: edge_key, round_trip, back, segment, loss: route.path.link.loss }
    }

    /// Continues from the state of another network between the same hosts: transfers under way begin anew.
    pub fn adopt(&mut self, now: Time, mut state: NetworkState) {
        state.fabric = FabricState::Empty;
        let mut flows = std::mem::take(&mut state.flows);
        self.state = state;
        for id in flows.keys_where(|_| true) {
            let flow = flows.remove(&id).expect("just found");
            let Packet { from, to, number, message } = &flow.packet;
            if let Some(route) = self.route(now, *from, *to) {
                let bytes = wire_bytes(message.bytes(), route.path.link.efficiency);
                let spec = self.spec(&route, bytes, pair(*from, *to), number + 1);
                self.fabric.start_with_loads(now, FlowId(id), spec, route.path.loads());
                self.state.flows.insert(id, flow);
            }
        }
    }

    /// When the last message of one node to another arrived, or will.
    pub fn heard(&mut self, from: NodeId, to: NodeId) -> Time {
        let [control, model] = self.edge(from, to).last;
        control.max(model)
    }

    /// Puts the arrival on the heap, after everything that was sent before in the same lane.
    pub(super) fn arrive(
        &mut self,
        at: Time,
        packet: Packet,
        started: Time,
        duplicate: bool,
        heap: &mut Heap,
    ) -> Arrival {
        let Packet { from, to, number, message } = packet;
        let lane = message.lane();
        let last = &mut self.edge(from, to).last[usize::from(lane != Lane::Control)];
        let at = if lane.is_behind() { at } else { at.max(*last) };
        *last = at.max(*last);
        let (bytes, label) = (message.bytes(), message.kind.clone());
        if duplicate {
            heap.push(at, Pending::Deliver { from, to, number, message: message.clone() });
        }
        heap.push(at, Pending::Deliver { from, to, number, message });
        Arrival { from, to, started, at, bytes, label }
    }

    /// The moment of the next completed transfer before `horizon`, the next moment at which others may happen.
    pub fn next(&mut self, horizon: Option<Time>) -> Option<(Time, FlowId)> {
        if self.state.flows.is_empty() {
            return None;
        }
        match horizon {
            Some(horizon) => self.fabric.next_before(horizon),
            None => self.fabric.next(),
        }
    }

    /// Handles the completion that [`ModelledNetwork::next`] announced.
    pub fn complete(&mut self, now: Time, id: FlowId, heap: &mut Heap) -> Arrival {
        self.fabric.complete(now, id);
        let flow = self.state.flows.remove(&id.0).expect("only running flows complete");
        if flow.packet.message.lane().is_behind() {
            heap.push(now, Pending::Behind { from: flow.packet.from, to: flow.packet.to });
        }
        self.arrive(now + flow.latency, flow.packet, flow.started, flow.duplicate, heap)
    }

    /// Updates that are on the fabric or held back.
    pub fn updates_in_transit(&self) -> u64 {
        let update = |m: &Message| u64::from(m.kind == hcddl_protocol::node::kinds::UPDATE);
        let paused = self.state.paused.values().map(|(flow, _)| flow);
        self.state.flows.values().chain(paused).map(|f| update(&f.packet.message)).sum::<u64>()
            + self.state.held.iter().map(|packet| update(&packet.message)).sum::<u64>()
            + self.state.stopped.iter().map(|stopped| update(&stopped.packet.message)).sum::<u64>()
    }
}
