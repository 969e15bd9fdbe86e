//! Book-keeping of a run: bytes, staleness, where each node's time goes, energy. It watches; it decides nothing.

mod totals;

use super::joules::{Joules, Machine};
use super::ledger::Ledger;
use super::presence::Presence;
use crate::plan::{Plan, Role};
use hcddl_domain::cache::prefetch;
use hcddl_domain::{HostId, NodeId, Span, Strange, Time};
use hcddl_protocol::node::work::Trained;
use hcddl_protocol::node::{Commit, Metric};
use hcddl_protocol::policy::Why;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// So many events without a commit of the root are normal: a cluster may go on for ever while the root waits for another one that is
/// lost.
const PATIENCE: u64 = 1_000_000;

/// Running totals.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Account {
    /// Events handled.
    pub events: u64,
    /// Messages sent.
    pub messages: u64,
    /// Training jobs finished.
    pub client_fits: u64,
    /// Gradient steps finished.
    pub gradient_steps: u64,
    /// Training samples seen.
    pub samples: u64,
    /// Forward passes of single samples in training.
    pub forward_passes: u64,
    /// Commits of the root or of all peers.
    pub commits: u64,
    /// Updates sent towards servers.
    pub updates_sent: u64,
    /// Updates that went into a commit.
    pub updates_committed: u64,
    /// Updates that a policy dropped, by reason.
    pub dropped: BTreeMap<String, u64>,
    staleness: BTreeMap<u64, u64>,
    /// Bytes on links by (depth of the lower end, towards the root); peers are depth 0, and away from the root so are the servers
    /// that hold its model together.
    bytes: BTreeMap<(u16, bool), u64>,
    bytes_in: Vec<u64>,
    nodes: Vec<NodeTime>,
    /// Jobs that each node had to skip because they were not finite.
    skipped: BTreeMap<NodeId, u64>,
    /// Batches that each node has trained on.
    pub batches: Vec<u64>,
    /// Commits that an update of each node went into.
    pub parts: Vec<u64>,
    /// Events before the last commit of the root, or of a peer, and the most between two of these.
    last_commit: u64,
    longest_wait: u64,
    /// The most updates of one node in a commit of the root.
    pub most_at_once: u64,
    /// Training samples behind updates that went into a commit.
    pub samples_committed: u64,
    /// Who could be chosen, where clients hide among each other.
    pub presence: Presence,
    /// The privacy ledger of each server that adds noise.
    #[doc(hidden)]
    #[serde(default)]
    pub ledgers: BTreeMap<NodeId, Ledger>,
    /// The evaluations that each private site has answered with noise.
    #[doc(hidden)]
    #[serde(default)]
    pub evaluations: BTreeMap<NodeId, u64>,
    #[doc(hidden)]
    #[serde(default)]
    pub activity: super::activity::Activity,
    /// How often something was strange about what a node sent, by node and counter.
    strange: BTreeMap<String, u64>,
    /// Counters that nodes keep themselves, such as resends.
    pub metrics: BTreeMap<String, f64>,
    /// Hosts of several nodes, and those that heat has slowed down.
    machines: BTreeMap<HostId, Machine>,
    /// Who trains, and is no server that passes on what others did; follows from the plan, as the next one.
    #[serde(skip)]
    trains: Vec<bool>,
    #[serde(skip)]
    joules: Joules,
}

/// What summaries call the links whose lower end has this depth, towards the root or away from it; peers are depth 0 and send up.
#[must_use]
pub fn tier(depth: u16, up: bool) -> String {
    match (depth, up) {
        (0, true) => "peers".to_owned(),
        (0, false) => "between global servers".to_owned(),
        (depth, true) => format!("depth {depth} up"),
        (depth, false) => format!("depth {depth} down"),
    }
}

/// Where one node's time goes.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct NodeTime {
    since: Time,
    jobs: u32,
    sends: u32,
    /// Has been asked for something once.
    awake: bool,
    down: bool,
    compute: Span,
    send: Span,
    wait: Span,
    idle: Span,
    /// Bytes in and out, for energy.
    bytes: u64,
}

impl NodeTime {
    #[inline]
    fn settle(&mut self, now: Time) {
        let span = now.since(self.since);
        self.since = now;
        if self.down || !self.awake {
            self.idle += span;
        } else if self.jobs > 0 {
            self.compute += span;
        } else if self.sends > 0 {
            self.send += span;
        } else {
            self.wait += span;
        }
    }

    /// Whether its time goes into a job.
    #[inline]
    fn is_busy(&self) -> bool {
        self.jobs > 0 && self.awake && !self.down
    }

    /// How long jobs have run until now.
    fn computed(&self, now: Time) -> Span {
        if self.is_busy() { self.compute + now.since(self.since) } else { self.compute }
    }
}

/// The key is nearly always there, and a look-up is cheaper than an entry.
#[inline]
pub(super) fn add<K: Ord>(totals: &mut BTreeMap<K, u64>, key: K, amount: u64) {
    if let Some(total) = totals.get_mut(&key) {
        *total += amount;
    } else {
        totals.insert(key, amount);
    }
}

fn trains(plan: &Plan) -> Vec<bool> {
    plan.nodes.iter().map(|node| node.shard.is_some()).collect()
}

// The pure core carries the books for metrics; only the simulator keeps them.
// This crate is optimised for size, so what every event calls is inlined into the crates that are optimised for speed.
impl Account {
    pub fn new(plan: &Plan) -> Self {
        let nodes =
            plan.nodes.iter().map(|n| NodeTime { down: n.joins_later, ..NodeTime::default() }).collect();
        let zeros = vec![0; plan.nodes.len()];
        let joules = Joules::new(plan);
        let (bytes_in, batches) = (zeros.clone(), zeros.clone());
        let (trains, presence) = (trains(plan), Presence::new(plan));
        Self {
            nodes,
            bytes_in,
            batches,
            parts: zeros,
            trains,
            presence,
            joules,
            activity: super::activity::Activity::new(plan),
            ..Self::default()
        }
    }

    /// Opens books that were saved again: works out what was not.
    pub fn reopened(mut self, plan: &Plan) -> Self {
        self.joules = Joules::new(plan);
        self.trains = trains(plan);
        self.presence = self.presence.reopened(plan);
        self.restore_machines();
        let mut machines = self.machines.clone();
        for (i, time) in self.nodes.iter().enumerate() {
            let node = NodeId(i as u32);
            self.joules.moved(node, time.bytes);
            // A machine of several nodes is opened with the first of them.
            let machine = machines.remove(&plan.nodes[i].host);
            let (since, before) = match (self.joules.machine(node), machine) {
                (None, _) => (time.is_busy().then_some(time.since), time.compute),
                (Some(_), Some(machine)) => machine.computes(),
                (Some(_), None) => continue,
            };
            if let Some(since) = since {
                self.joules.busy(node, since, true);
            }
            self.joules.had_run(node, before);
            if let Some(machine) = machine {
                self.joules.had_spared(node, machine.spared_until(machine.sparing));
                if since.is_some() {
                    self.joules.spares(node, machine.sparing, machine.spares, true);
                }
            }
        }
        self
    }

    /// Checkpoints of format 3 have the times of nodes, but not those of hosts that several nodes share.
    fn restore_machines(&mut self) {
        if !self.machines.is_empty() {
            return;
        }
        let now = self.nodes.iter().map(|time| time.since).max().unwrap_or_default();
        for (i, time) in self.nodes.iter().enumerate() {
            if let Some(host) = self.joules.machine(NodeId(i as u32)) {
                self.machines.entry(host).or_default().include(now, time.computed(now), time.is_busy());
            }
        }
    }

    /// Whether a node is computing a job.
    #[doc(hidden)]
    #[must_use]
    pub fn is_busy(&self, node: NodeId) -> bool {
        self.nodes[node.index()].is_busy()
    }

    /// Asks for the memory of a node's books.
    #[inline]
    pub fn prefetch(&self, node: NodeId) {
        prefetch(&self.nodes[node.index()]);
        prefetch(&self.bytes_in[node.index()]);
        prefetch(&self.batches[node.index()]);
        prefetch(&self.parts[node.index()]);
        self.activity.clients.get(node.index()).into_iter().for_each(prefetch);
        self.joules.prefetch(node);
    }

    /// Changes where a node's time goes from now on.
    fn change(&mut self, now: Time, node: NodeId, change: impl FnOnce(&mut NodeTime)) {
        let time = &mut self.nodes[node.index()];
        time.settle(now);
        let before = time.is_busy();
        change(time);
        let after = time.is_busy();
        if before == after {
            return;
        }
        let Some(host) = self.joules.machine(node) else {
            return self.joules.busy(node, now, after);
        };
        let machine = self.machines.entry(host).or_default();
        if machine.change(now, after) {
            self.joules.busy(node, now, after);
            self.joules.spares(node, now, machine.spares, after);
        }
    }

    /// The host of a node that has a job has this share of the full clock from now on, and of the power above idling.
    pub fn set_clock(&mut self, now: Time, node: NodeId, clock: f64) {
        let Some(host) = self.joules.machine(node) else { return };
        let machine = self.machines.entry(host).or_default();
        self.joules.spares(node, now, machine.spares, false);
        machine.set_clock(now, clock);
        self.joules.spares(node, now, machine.spares, true);
    }

    /// Events since the last commit of the root, if they are so many that nothing will come of more.
    #[must_use]
    #[inline]
    pub fn in_vain(&self) -> Option<u64> {
        let waited = self.events - self.last_commit;
        self.are_too_many(waited).then_some(waited)
    }

    /// Whether so many events should have brought the run on.
    #[must_use]
    #[inline]
    pub fn are_too_many(&self, events: u64) -> bool {
        let usual = self.longest_wait.max(self.nodes.len() as u64);
        events > PATIENCE.max(usual.saturating_mul(1000))
    }

    /// Something changes from outside: what was in vain before need not be now.
    pub fn wait_anew(&mut self) {
        self.last_commit = self.events;
    }

    #[inline]
    pub fn job_started(&mut self, now: Time, node: NodeId) {
        self.change(now, node, |time| {
            time.awake = true;
            time.jobs += 1;
        });
    }

    #[inline]
    pub fn job_ended(&mut self, now: Time, node: NodeId) {
        self.change(now, node, |time| time.jobs = time.jobs.saturating_sub(1));
    }

    /// A message is on its way.
    #[inline]
    pub fn sent(&mut self, plan: &Plan, now: Time, from: NodeId, to: NodeId, bytes: u64) {
        self.messages += 1;
        let (a, b) = (&plan.nodes[from.index()], &plan.nodes[to.index()]);
        let link = if a.role == Role::Peer { (0, true) } else { (a.depth.max(b.depth), a.depth > b.depth) };
        add(&mut self.bytes, link, bytes);
        self.bytes_in[to.index()] += bytes;
        self.carried(plan, now, from, to, bytes);
    }

    /// The time and the energy of a message, also of one that belongs to the transport and is not counted.
    #[doc(hidden)]
    #[inline]
    pub fn carried(&mut self, plan: &Plan, now: Time, from: NodeId, to: NodeId, bytes: u64) {
        let (a, b) = (&plan.nodes[from.index()], &plan.nodes[to.index()]);
        let sender = &mut self.nodes[from.index()];
        sender.settle(now);
        sender.awake = true;
        sender.sends += 1;
        // What stays on a machine does not cross its card.
        if a.host != b.host {
            sender.bytes += bytes;
            self.nodes[to.index()].bytes += bytes;
            self.joules.moved(from, bytes);
            self.joules.moved(to, bytes);
        }
    }

    /// A message has come from a process that keeps books of its own.
    pub fn came(&mut self, to: NodeId, bytes: u64) {
        self.bytes_in[to.index()] += bytes;
    }

    /// A message has left its sender.
    #[inline]
    pub fn departed(&mut self, now: Time, from: NodeId) {
        let time = &mut self.nodes[from.index()];
        time.settle(now);
        time.sends = time.sends.saturating_sub(1);
    }

    #[inline]
    pub fn arrived(&mut self, now: Time, to: NodeId) {
        let time = &mut self.nodes[to.index()];
        if !time.awake {
            time.settle(now);
            time.awake = true;
        }
    }

    pub fn set_down(&mut self, now: Time, node: NodeId, down: bool) {
        self.presence.set_away(node, down);
        self.change(now, node, |time| {
            time.down = down;
            time.jobs = 0;
        });
    }

    /// Takes note of a training job's end.
    #[inline]
    pub fn trained(&mut self, node: NodeId, trained: &Trained) {
        self.client_fits += 1;
        self.gradient_steps += trained.steps;
        self.samples += trained.samples;
        self.forward_passes += trained.forward_passes;
        self.batches[node.index()] += trained.steps;
    }

    /// Takes note of a job that was skipped; returns how many of this node were by now.
    pub fn skipped(&mut self, node: NodeId) -> u64 {
        *self.metrics.entry("skipped_jobs".to_owned()).or_insert(0.0) += 1.0;
        let count = self.skipped.entry(node).or_insert(0);
        *count += 1;
        *count
    }

    /// Takes note of an update that a policy dropped.
    pub fn dropped(&mut self, why: Why) {
        *self.dropped.entry(why.name().to_owned()).or_insert(0) += 1;
    }

    /// Adds to a counter that nodes keep themselves.
    pub fn counted(&mut self, metric: Metric) {
        *self.metrics.entry(metric.name.into_owned()).or_insert(0.0) += metric.value;
    }

    /// Takes note of something strange about what `from` sent to `to`; what is to be said the first time, the tenth, ...
    pub fn noticed(&mut self, from: &str, to: &str, what: Strange) -> Option<String> {
        *self.metrics.entry(what.counter().to_owned()).or_insert(0.0) += 1.0;
        let times = self.strange.entry(format!("{from} {}", what.counter())).or_insert(0);
        *times += 1;
        let times = *times;
        let more = if times > 1 { format!(" ({times} so far)") } else { String::new() };
        let whom = if from == to { String::new() } else { format!(" for {to}") };
        (10u64.pow(times.ilog10()) == times).then(|| format!("an update of {from}{whom} {what}{more}"))
    }

    /// Takes note of a commit; returns the bytes that came in since the last one.
    #[inline]
    pub fn committed(&mut self, node: NodeId, commit: &Commit, is_root: bool, counts_updates: bool) -> u64 {
        if counts_updates {
            self.updates_committed += commit.contributors.len() as u64;
        }
        for contribution in &commit.contributors {
            let from = contribution.node;
            // Servers push what their children made, which has been counted; of a peer's neighbours too.
            if self.trains.get(from.index()) == Some(&true) && (counts_updates || from == node) {
                self.parts[from.index()] += 1;
                self.samples_committed += contribution.samples;
            }
        }
        if is_root {
            self.presence.committed(commit.contributors.iter().map(|part| part.node));
            self.commits += 1;
            self.longest_wait = self.longest_wait.max(self.events - self.last_commit);
            self.last_commit = self.events;
            // They are in order of their senders.
            let of_one = commit.contributors.chunk_by(|a, b| a.node == b.node).map(<[_]>::len).max();
            self.most_at_once = self.most_at_once.max(of_one.unwrap_or(0) as u64);
            for contribution in &commit.contributors {
                *self.staleness.entry(commit.staleness(contribution)).or_insert(0) += 1;
            }
        }
        std::mem::take(&mut self.bytes_in[node.index()])
    }
}
