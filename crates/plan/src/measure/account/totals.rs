//! What the books add up to.

use super::{Account, NodeTime, tier};
use crate::measure::outcome::{Staleness, TimeSplit};
use crate::measure::snapshot::Activity;
use crate::plan::{HostPlan, Plan, Role};
use hcddl_domain::{NodeId, Span, Time};
use std::collections::BTreeMap;

impl Account {
    /// The letter of each node's present activity.
    #[doc(hidden)]
    pub fn activities(&self) -> String {
        let letter = |time: &NodeTime| match time {
            NodeTime { down: true, .. } => Activity::Lost,
            NodeTime { awake: false, .. } => Activity::Idle,
            NodeTime { jobs: 1.., .. } => Activity::Computing,
            NodeTime { sends: 1.., .. } => Activity::Sending,
            _ => Activity::Waiting,
        } as u8;
        String::from_utf8(self.nodes.iter().map(letter).collect()).expect("ASCII letters")
    }

    /// Distribution of the staleness of the updates in the root's commits.
    pub fn staleness(&self) -> Staleness {
        Staleness::of(&self.staleness)
    }

    /// Bytes towards the root, away from it, and by tier.
    pub fn bytes(&self) -> (u64, u64, BTreeMap<String, u64>) {
        let is_up = |(depth, up): &(u16, bool)| *up || *depth == 0;
        let sum = |up: bool| self.bytes.iter().filter(|(k, _)| is_up(k) == up).map(|(_, b)| b).sum();
        let tiers = self.bytes.iter().map(|((depth, up), bytes)| (tier(*depth, *up), *bytes));
        (sum(true), sum(false), tiers.collect())
    }

    /// Bytes sent so far, all of them.
    pub fn bytes_sent(&self) -> u64 {
        self.bytes.values().sum()
    }

    /// Those of them that were sent to or from the root.
    #[doc(hidden)]
    pub fn wan_bytes(&self) -> u64 {
        self.bytes.iter().filter(|((depth, _), _)| *depth == 1).map(|(_, bytes)| bytes).sum()
    }

    /// Mean shares of time by kind of node.
    pub fn time_split(&mut self, plan: &Plan, now: Time) -> BTreeMap<String, TimeSplit> {
        let mut sums: BTreeMap<String, ([u128; 4], u64)> = BTreeMap::new();
        for (node, time) in plan.nodes.iter().zip(&mut self.nodes) {
            time.settle(now);
            let kind = match (node.role, node.parent) {
                (Role::Server(_), None) | (Role::Part(_), _) => "global server",
                (Role::Server(_), Some(_)) => "local server",
                (Role::Worker, _) => "worker",
                (Role::Peer, _) => "peer",
            };
            let entry = sums.entry(kind.to_owned()).or_default();
            for (sum, span) in entry.0.iter_mut().zip([time.compute, time.send, time.wait, time.idle]) {
                *sum += u128::from(span.0);
            }
            entry.1 += 1;
        }
        let share = |part: u128, whole: u128| if whole == 0 { 0.0 } else { part as f64 / whole as f64 };
        sums.into_iter()
            .map(|(kind, ([compute, send, wait, idle], nodes))| {
                let whole = compute + send + wait + idle;
                let split = TimeSplit {
                    nodes,
                    compute: share(compute, whole),
                    send: share(send, whole),
                    wait: share(wait, whole),
                    idle: share(idle, whole),
                };
                (kind, split)
            })
            .collect()
    }

    /// Share of their time in which nodes that train have computed.
    pub fn utilisation(&self, plan: &Plan, now: Time) -> f64 {
        let training = plan.nodes.iter().zip(&self.nodes).filter(|(node, _)| node.shard.is_some());
        let (sum, count) = training
            .fold((0.0, 0u64), |(sum, count), (_, time)| (sum + time.computed(now).seconds(), count + 1));
        let whole = now.seconds() * count as f64;
        if whole > 0.0 { sum / whole } else { 0.0 }
    }

    /// How long jobs of a node have run.
    pub fn computed(&mut self, node: NodeId, now: Time) -> Span {
        let time = &mut self.nodes[node.index()];
        time.settle(now);
        time.compute
    }

    /// Joules in all, above idle, and by host.
    pub fn energy(&self, plan: &Plan, now: Time) -> (f64, f64, BTreeMap<String, f64>) {
        let (mut marginal, mut by_host) = (0.0, BTreeMap::new());
        self.each_host(plan, now, |host, (joules, above_idle)| {
            marginal += above_idle;
            if plan.hosts.len() <= 1000 {
                by_host.insert(host.name.clone(), joules);
            }
        });
        (self.joules(now), marginal, by_host)
    }

    /// Joules of all hosts so far, idle included.
    pub fn joules(&self, now: Time) -> f64 {
        self.joules.of_all(now)
    }

    /// Tells of each host its joules, in all and above idle.
    fn each_host(&self, plan: &Plan, now: Time, mut tell: impl FnMut(&HostPlan, (f64, f64))) {
        let total = now.since(Time::ZERO);
        let mut used = vec![(Span::ZERO, 0u64); plan.hosts.len()];
        for (i, (node, time)) in plan.nodes.iter().zip(&self.nodes).enumerate() {
            let host = &mut used[node.host.index()];
            host.1 += time.bytes;
            if self.joules.machine(NodeId(i as u32)).is_none() {
                host.0 = time.computed(now);
            }
        }
        for (host, machine) in &self.machines {
            used[host.index()].0 = machine.full_until(now);
        }
        for (host, (busy, bytes)) in plan.hosts.iter().zip(used) {
            let device = &host.device;
            let (idle, load, per_byte) = (device.idle_watts, device.load_watts, device.joules_per_byte);
            tell(host, hcddl_cluster::device::energy(idle, load, busy, total, bytes, per_byte));
        }
    }
}

impl Staleness {
    /// From the number of updates with each staleness.
    pub(crate) fn of(counts: &BTreeMap<u64, u64>) -> Self {
        let total: u64 = counts.values().sum();
        if total == 0 {
            return Staleness::default();
        }
        let quantile = |q: f64| {
            let rank = (q * total as f64).ceil().max(1.0) as u64;
            let mut seen = 0;
            for (staleness, count) in counts {
                seen += count;
                if seen >= rank {
                    return *staleness;
                }
            }
            0
        };
        let sum: u128 = counts.iter().map(|(s, n)| u128::from(*s) * u128::from(*n)).sum();
        Staleness {
            mean: sum as f64 / total as f64,
            p50: quantile(0.5),
            p90: quantile(0.9),
            p99: quantile(0.99),
            max: counts.keys().next_back().copied().unwrap_or(0),
        }
    }
}
