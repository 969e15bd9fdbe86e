//! Combines the hosts' reports into the files of a `live` folder.

use super::curves::Curves;
use super::feed::{Item, SUPERVISOR};
use super::hosts::{self, Host};
use super::nodes::{Evidence, Node};
use crate::deploy::agent::NodeStatus;
use crate::deploy::controller::{HostRecord, HostState, Record};
use crate::deploy::node::evaluates;
use crate::deploy::{NodeProgress, NodeState};
use hcddl_domain::{NodeId, Span, Time};
use hcddl_plan::measure::snapshot::Activity;
use hcddl_plan::plan::Plan;
use hcddl_runtime::record::live::{Frame, INTERVAL, Incident, Live, State, evaluations, unix_s};
use std::collections::BTreeMap;
use std::time::Instant;

pub(super) struct Writer {
    live: Live,
    indices: BTreeMap<String, usize>,
    nodes: Vec<Node>,
    hosts: Vec<Host>,
    curves: Curves,
    /// The root or the peers, each with its incarnation and how far that one's clock lags behind the run's.
    evaluators: BTreeMap<usize, (u32, Span)>,
    /// A reading of the run's clock, which starts with the root.
    clock: Option<(Instant, f64)>,
    written: Option<Instant>,
    /// Of each node's long job.
    pub steps: BTreeMap<String, Option<(u64, u64)>>,
}

/// What the supervisors say, by node.
type Statuses<'a> = [Option<&'a NodeStatus>];

fn progress<'a>(statuses: &Statuses<'a>, node: usize) -> Option<&'a NodeProgress> {
    statuses[node]?.progress.as_ref().filter(|progress| progress.state != NodeState::Starting)
}

impl Writer {
    pub fn new(mut live: Live, plan: &Plan, record: &Record) -> Self {
        live.final_state = State::Detached;
        let curves = Curves::open(&mut live, plan);
        live.describe(plan);
        let mut hosts: Vec<Host> = live.read(hosts::FILE).unwrap_or_default();
        hosts.resize_with(record.hosts.len(), Host::default);
        let last_s = live.history.last().map_or(0.0, |frame| frame.time_s).max(live.status.time_s);
        live.status.time_s = last_s;
        let evaluators = (0..plan.nodes.len()).filter(|node| evaluates(plan, NodeId(*node as u32)));
        Self {
            indices: plan.nodes.iter().map(|node| node.name.to_string()).zip(0..).collect(),
            nodes: vec![Node::default(); plan.nodes.len()],
            evaluators: evaluators.map(|node| (node, (0, Span::ZERO))).collect(),
            clock: (last_s > 0.0)
                .then(|| (Instant::now(), last_s.max(unix_s() - live.status.started_unix_s))),
            written: None,
            steps: BTreeMap::new(),
            live,
            hosts,
            curves,
        }
    }

    pub fn into_live(mut self) -> Live {
        self.live.write(hosts::FILE, &self.hosts);
        self.live
    }

    pub fn receive(&mut self, index: usize, record: &HostRecord, item: Item) {
        let Some(host) = self.hosts.get_mut(index) else { return };
        let own = |node: &String| self.indices.get(node).copied().filter(|_| record.nodes.contains(node));
        match item {
            Item::Start => host.log.clear(),
            Item::Load(figures) => host.load(self.live.status.time_s, figures),
            Item::Log { source, text } if source == SUPERVISOR || own(&source).is_some() => {
                host.log_line(source, &text)
            }
            Item::Log { .. } => {}
            Item::Usage { node, usage } => {
                let Some(index) = own(&node) else { return };
                self.nodes[index].reported = usage.activity;
                self.steps.insert(node.clone(), usage.step);
                host.usage(node, usage);
            }
            Item::Evaluations { node, incarnation, csv } => {
                let Some((node, (current, lag))) =
                    own(&node).and_then(|node| self.evaluators.get_key_value(&node))
                else {
                    return;
                };
                for mut row in evaluations(&csv) {
                    if incarnation == *current {
                        row.at = Time(row.at.0.saturating_add(lag.0));
                    }
                    self.curves.receive(*node, row);
                }
            }
        }
    }

    pub fn update(&mut self, plan: &Plan, record: &Record, states: &[HostState]) {
        // Hosts report once per interval, with jitter: waiting for a whole one would skip every second report.
        let is_early = self.written.is_some_and(|written| written.elapsed() < INTERVAL * 3 / 4);
        if is_early && !states.iter().all(|state| state.over) {
            return;
        }
        self.written = Some(Instant::now());
        let mut statuses = vec![None; self.nodes.len()];
        for ((host, record), state) in self.hosts.iter_mut().zip(&record.hosts).zip(states) {
            host.name.clone_from(&record.host.name);
            host.nodes = record.nodes.iter().filter_map(|name| self.indices.get(name).copied()).collect();
            host.update(state);
            for node in state.status.iter().flat_map(|status| &status.nodes) {
                self.indices.get(&node.name).into_iter().for_each(|index| statuses[*index] = Some(node));
            }
        }
        self.advance_clock(&statuses);
        let has_incident = self.update_nodes(plan, states, &statuses);
        if has_incident || self.live.is_due(hosts::FILE) {
            self.live.write(hosts::FILE, &self.hosts);
        }
        self.publish(plan, &statuses);
    }

    fn advance_clock(&mut self, statuses: &Statuses<'_>) {
        let status = &mut self.live.status;
        let own_s = |node: &usize| Some(Time(progress(statuses, *node)?.now).seconds());
        let latest_s = self.evaluators.keys().filter_map(own_s).reduce(f64::max);
        if let (None, Some(latest_s)) = (self.clock, latest_s) {
            self.clock = Some((Instant::now(), latest_s));
            status.started_unix_s = unix_s() - latest_s;
        }
        // A watcher may come long after the end.
        let is_running = statuses.iter().flatten().any(|node| node.pid.is_some());
        let ticking =
            self.clock.filter(|_| is_running).map(|(read, time_s)| time_s + read.elapsed().as_secs_f64());
        status.time_s = ticking.into_iter().chain(latest_s).fold(status.time_s, f64::max);
        for (node, known) in &mut self.evaluators {
            if let Some(progress) = progress(statuses, *node).filter(|progress| progress.life != known.0) {
                let lag_s = status.time_s - Time(progress.now).seconds();
                *known = (progress.life, Span::from_seconds(lag_s.clamp(0.0, 1e9)));
            }
        }
    }

    /// Returns whether any node is newly lost or back.
    fn update_nodes(&mut self, plan: &Plan, states: &[HostState], statuses: &Statuses<'_>) -> bool {
        let (time_s, mut has_incident) = (self.live.status.time_s, false);
        for (host, state) in self.hosts.iter().zip(states) {
            for &index in &host.nodes {
                let name = plan.nodes[index].name.as_str();
                let parent = plan.nodes[index].parent.and_then(|parent| progress(statuses, parent.index()));
                let evidence = Evidence {
                    status: statuses[index],
                    host_problem: state.problem.as_deref(),
                    is_missed_by_parent: parent
                        .is_some_and(|parent| parent.lost.iter().any(|lost| lost == name)),
                };
                if let Some((kind, what)) = self.nodes[index].update(time_s, &evidence) {
                    let (kind, node, text) = (kind.to_owned(), Some(index as u32), format!("{name} {what}"));
                    self.live.history.note(Incident { time_s, kind, node, text });
                    has_incident = true;
                }
            }
        }
        has_incident
    }

    fn publish(&mut self, plan: &Plan, statuses: &Statuses<'_>) {
        let (time_s, status) = (self.live.status.time_s, &mut self.live.status);
        status.updates = self.hosts.iter().map(Host::client_fits).sum::<f64>() as u64;
        status.bytes = self.hosts.iter().map(Host::bytes_sent).sum::<f64>() as u64;
        status.energy_j = Some(self.hosts.iter().map(|host| host.joules(plan, time_s)).sum());
        let present: Vec<usize> = self
            .evaluators
            .keys()
            .copied()
            .filter(|node| self.nodes[*node].activity != Activity::Lost)
            .collect();
        let commits = present.iter().filter_map(|node| Some(progress(statuses, *node)?.commits)).min();
        let states = self.nodes.iter().map(|node| char::from(node.activity as u8)).collect();
        let frame = Frame { time_s, commits: commits.unwrap_or(status.commits), states };
        self.curves.write(&mut self.live, plan, &present);
        self.live.history.push(frame.clone());
        self.live.publish(&frame);
    }
}
