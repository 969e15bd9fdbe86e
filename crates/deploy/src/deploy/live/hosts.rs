//! `hosts.json`: each host's load, log and running totals.

use super::feed::{LINE_CHARS_MAX, Usage};
use crate::deploy::controller::HostState;
use hcddl_cluster::device;
use hcddl_domain::Span;
use hcddl_domain::text::in_cell;
use hcddl_plan::plan::Plan;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

pub(super) const FILE: &str = "hosts.json";
const SAMPLES_MAX: usize = 128;
const LOG_LINES_MAX: usize = 200;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Host {
    pub name: String,
    pub nodes: Vec<usize>,
    problem: Option<String>,
    restarts: u64,
    cpu_percent: Option<f64>,
    memory_bytes: Option<u64>,
    temperature_c: Option<f64>,
    samples: Vec<Sample>,
    pub log: VecDeque<LogLine>,
    /// Stored, so that the next command that follows the run continues them.
    counters: BTreeMap<String, NodeCounters>,
    sensor_j: Counter,
}

/// Seconds, CPU percent, memory bytes and degrees Celsius.
type Sample = (f64, Option<f64>, Option<u64>, Option<f64>);

#[derive(Serialize, Deserialize)]
pub(super) struct LogLine {
    source: String,
    text: String,
}

#[derive(Default, Serialize, Deserialize)]
struct NodeCounters {
    client_fits: Counter,
    sent: Counter,
    received: Counter,
    compute_s: Counter,
}

/// Adds up a figure that falls back when its process restarts.
#[derive(Default, Serialize, Deserialize)]
struct Counter {
    total: f64,
    last: f64,
}

impl Counter {
    fn observe(&mut self, value: f64) {
        let value = value.clamp(0.0, u64::MAX as f64);
        self.total += (value - self.last).max(0.0);
        self.last = value;
    }
}

impl Host {
    pub fn log_line(&mut self, source: String, text: &str) {
        if self.log.len() >= LOG_LINES_MAX {
            self.log.pop_front();
        }
        self.log.push_back(LogLine { source, text: in_cell(text, LINE_CHARS_MAX) });
    }

    pub fn load(&mut self, time_s: f64, [cpu, memory, temperature, joules]: [Option<f64>; 4]) {
        (self.cpu_percent, self.memory_bytes, self.temperature_c) =
            (cpu, memory.map(|bytes| bytes as u64), temperature);
        joules.into_iter().for_each(|joules| self.sensor_j.observe(joules));
        if self.samples.len() >= SAMPLES_MAX {
            self.samples.dedup_by_key(|sample| (sample.0 / time_s * (SAMPLES_MAX / 2) as f64) as u64);
        }
        self.samples.push((time_s, cpu, self.memory_bytes, temperature));
    }

    pub fn usage(&mut self, node: String, usage: Usage) {
        let counters = self.counters.entry(node).or_default();
        counters.client_fits.observe(usage.client_fits as f64);
        counters.compute_s.observe(usage.compute_s);
    }

    pub fn update(&mut self, state: &HostState) {
        self.problem = state.problem.as_ref().map(|problem| in_cell(problem, LINE_CHARS_MAX));
        let mut restarts = 0;
        for node in state.status.iter().flat_map(|status| &status.nodes) {
            let Some(progress) = &node.progress else { continue };
            restarts += u64::from(progress.life.max(node.starts.saturating_sub(1)));
            let counters = self.counters.entry(node.name.clone()).or_default();
            counters.sent.observe(progress.bytes_sent as f64);
            counters.received.observe(progress.bytes_received as f64);
        }
        self.restarts = self.restarts.max(restarts);
    }

    fn sum(&self, counter: fn(&NodeCounters) -> &Counter) -> f64 {
        self.counters.values().map(|node| counter(node).total).sum()
    }

    pub fn client_fits(&self) -> f64 {
        self.sum(|node| &node.client_fits)
    }

    pub fn bytes_sent(&self) -> f64 {
        self.sum(|node| &node.sent)
    }

    /// The sensor's figure, or else an estimate from the scenario's device, as in the final results.
    pub fn joules(&self, plan: &Plan, time_s: f64) -> f64 {
        let devices = self.nodes.iter().map(|node| &plan.hosts[plan.nodes[*node].host.index()].device);
        let strongest = devices.max_by(|a, b| a.load_watts.total_cmp(&b.load_watts));
        let Some(device) = strongest.filter(|_| self.sensor_j.total == 0.0) else {
            return self.sensor_j.total;
        };
        let [busy, total] = [self.sum(|node| &node.compute_s).min(time_s), time_s]
            .map(|s| Span::from_seconds(s.clamp(0.0, 1e9)));
        let uses_network = self.nodes.len() < plan.nodes.len();
        let bytes = if uses_network { self.bytes_sent() + self.sum(|node| &node.received) } else { 0.0 };
        device::energy(
            device.idle_watts,
            device.load_watts,
            busy,
            total,
            bytes as u64,
            device.joules_per_byte,
        )
        .0
    }
}
