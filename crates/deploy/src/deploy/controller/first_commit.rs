//! Decides whether a new run can make its first commit. A slow first round is fine as long as a worker is connected.

use super::HostState;
use crate::deploy::agent::NodeStatus;
use crate::deploy::deployment::socket;
use crate::deploy::{Deployment, NodeProgress, NodeState};
use hcddl_domain::text::in_line;
use hcddl_plan::plan::{Plan, Role};
use std::collections::{BTreeMap, BTreeSet};

/// The nodes of a run at one moment.
pub struct Snapshot<'a> {
    plan: &'a Plan,
    nodes: Vec<Option<&'a NodeStatus>>,
}

impl<'a> Snapshot<'a> {
    pub fn new(plan: &'a Plan, hosts: &'a [HostState]) -> Self {
        let reported = hosts.iter().filter_map(|host| host.status.as_ref()).flat_map(|status| &status.nodes);
        let by_name: BTreeMap<&str, &NodeStatus> = reported.map(|node| (node.name.as_str(), node)).collect();
        Self { plan, nodes: plan.nodes.iter().map(|node| by_name.get(node.name.as_str()).copied()).collect() }
    }

    /// Whether the root or a peer has committed, or has ended by its own decision.
    pub fn is_decided(&self) -> bool {
        self.tops().any(|node| {
            self.progress(node).is_some_and(|progress| {
                progress.commits > 0 || matches!(progress.state, NodeState::Finished | NodeState::Failed)
            })
        })
    }

    /// Whether the root or a peer has failed before its first commit.
    pub fn has_failed(&self) -> bool {
        self.tops()
            .filter_map(|node| self.progress(node))
            .any(|top| top.commits == 0 && top.state == NodeState::Failed)
    }

    /// Whether connections lead from the root to a worker, or from one peer to another.
    pub fn can_commit(&self) -> bool {
        let mut pending: Vec<usize> = self.tops().collect();
        let mut seen: BTreeSet<usize> = pending.iter().copied().collect();
        while let Some(from) = pending.pop() {
            for to in self.adjacent(from).filter(|to| self.hears(from, *to) && self.hears(*to, from)) {
                if matches!(self.plan.nodes[to].role, Role::Worker | Role::Peer) {
                    return true;
                }
                pending.extend(seen.insert(to).then_some(to));
            }
        }
        self.nodes.len() == 1
    }

    /// What keeps a node from taking part, if anything does.
    pub fn obstacle(&self, node: usize, deployment: &Deployment) -> Option<String> {
        let Some(status) = self.nodes[node] else { return Some("was not started".to_owned()) };
        if let Some(ended) = &status.ended {
            return Some(format!("has ended ({})", in_line(ended)));
        }
        if self.progress(node).is_some_and(|progress| progress.state == NodeState::Failed) {
            return Some("has failed".to_owned());
        }
        if self.progress(node).is_none_or(|progress| progress.state == NodeState::Starting) {
            return Some("is still loading its data and model".to_owned());
        }
        let missing =
            self.adjacent(node).find(|to| *to < node && !(self.hears(node, *to) && self.hears(*to, node)))?;
        let to = &deployment.nodes[missing];
        Some(format!(
            "has no connection to `{}` on `{}` ({})",
            to.name,
            to.host,
            socket(&to.address, to.port)
        ))
    }

    fn tops(&self) -> std::ops::Range<usize> {
        0..if self.plan.peers.is_some() { self.nodes.len() } else { 1 }
    }

    fn adjacent(&self, node: usize) -> impl Iterator<Item = usize> {
        let node = &self.plan.nodes[node];
        let neighbours = node.neighbours.iter().map(|neighbour| &neighbour.node);
        node.parent.iter().chain(&node.children).chain(neighbours).map(|other| other.index())
    }

    fn progress(&self, node: usize) -> Option<&NodeProgress> {
        self.nodes[node]?.progress.as_ref()
    }

    /// A node that has never had a connection has sent nothing.
    fn hears(&self, node: usize, other: usize) -> bool {
        let name = self.plan.nodes[other].name.as_str();
        self.nodes[node].is_some_and(|status| status.pid.is_some())
            && self.progress(node).is_some_and(|progress| {
                progress.bytes_sent > 0 && !progress.lost.iter().any(|lost| lost == name)
            })
    }
}
