//! A server's part in an evaluation: it passes requests down and results up, and answers for sites that are lost.

use super::message::RequestId;
use hcddl_domain::{Message, NodeId, Span, Time};
use hcddl_plan::measure::evaluation::{SiteReport, SiteReports, clients};
use hcddl_plan::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

/// How long a lost child is waited for, since it may only be restarting.
const GRACE: Span = Span::from_millis(5_000);

struct Open {
    request: Message,
    deadline: Time,
    waiting: BTreeSet<NodeId>,
    /// Only the root collects them.
    reports: SiteReports,
}

#[derive(Default)]
pub(super) struct Relay {
    parent: Option<NodeId>,
    /// The child that leads to each site below this server.
    routes: BTreeMap<NodeId, NodeId>,
    lost_since: BTreeMap<NodeId, Time>,
    open: BTreeMap<RequestId, Open>,
    pub outbox: Vec<(NodeId, Message)>,
    /// Requests of the root that wait for no site any more.
    pub finished: Vec<(RequestId, SiteReports)>,
}

impl Relay {
    pub fn new(plan: &Plan, me: NodeId) -> Self {
        let parent = |node: &NodeId| plan.nodes[node.index()].parent;
        let route = |site| {
            Some((site, std::iter::successors(Some(site), parent).find(|node| parent(node) == Some(me))?))
        };
        Self { parent: parent(&me), routes: clients(plan).filter_map(route).collect(), ..Self::default() }
    }

    pub fn is_idle(&self) -> bool {
        self.open.is_empty()
    }

    /// A repeated request starts over: the results that were passed up may have been lost.
    pub fn ask(&mut self, request: Message, deadline: Time) {
        let children: BTreeSet<NodeId> = self.routes.values().copied().collect();
        self.outbox.extend(children.into_iter().map(|child| (child, request.clone())));
        let waiting = self.routes.keys().copied().collect();
        self.open.insert(
            RequestId::of(&request),
            Open { request, deadline, waiting, reports: SiteReports::new() },
        );
    }

    /// A child can answer only for the sites below it, and only once.
    pub fn answered(&mut self, from: NodeId, id: RequestId, site: NodeId, report: Option<SiteReport>) {
        let Some(open) = self.open.get_mut(&id) else { return };
        if self.routes.get(&site) != Some(&from) || !open.waiting.remove(&site) {
            return;
        }
        match self.parent {
            Some(parent) => self.outbox.push((parent, id.result(site, report.as_ref()))),
            None => open.reports.extend(report.map(|report| (site, report))),
        }
        if open.waiting.is_empty() {
            let done = self.open.remove(&id).filter(|_| self.parent.is_none());
            self.finished.extend(done.map(|open| (id, open.reports)));
        }
    }

    pub fn lost(&mut self, child: NodeId, now: Time) {
        self.lost_since.entry(child).or_insert(now);
    }

    /// Repeats the requests that a broken connection may have swallowed.
    pub fn reconnected(&mut self, child: NodeId) {
        self.lost_since.remove(&child);
        let owed =
            self.open.values().filter(|open| open.waiting.iter().any(|site| self.routes[site] == child));
        self.outbox.extend(owed.map(|open| (child, open.request.clone())));
    }

    /// Stops waiting for sites that are lost or too late.
    pub fn expire(&mut self, now: Time) {
        let is_gone = |site: &NodeId| {
            self.lost_since.get(&self.routes[site]).is_some_and(|since| now >= *since + GRACE)
        };
        let mut expired = Vec::new();
        for (id, open) in &self.open {
            let sites = open.waiting.iter().filter(|site| now >= open.deadline || is_gone(site));
            expired.extend(sites.map(|site| (*id, *site)));
        }
        for (id, site) in expired {
            self.answered(self.routes[&site], id, site, None);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_domain::Version;

    const ID: RequestId = RequestId { incarnation: 1, version: Version(3), is_baseline: false };
    const DEADLINE: Time = Time(60_000_000_000);

    /// A root that has asked site 3 through child 1, and site 4 through child 2. Site 3 has answered.
    fn root() -> Relay {
        let mut relay =
            Relay { routes: [(NodeId(3), NodeId(1)), (NodeId(4), NodeId(2))].into(), ..Relay::default() };
        relay.ask(ID.request(None), DEADLINE);
        relay.outbox.clear();
        relay.answered(NodeId(1), ID, NodeId(3), Some(SiteReport::default()));
        relay
    }

    #[test]
    fn foreign_and_stale_answers_are_ignored_until_the_deadline() {
        let mut relay = root();
        relay.answered(NodeId(1), ID, NodeId(4), Some(SiteReport::default()));
        relay.answered(NodeId(2), RequestId { incarnation: 0, ..ID }, NodeId(4), Some(SiteReport::default()));
        assert!(relay.finished.is_empty());
        relay.expire(DEADLINE);
        assert!(relay.finished[0].1.keys().eq(&[NodeId(3)]));
    }

    #[test]
    fn a_child_that_returns_is_asked_for_what_it_owes() {
        let mut relay = root();
        relay.lost(NodeId(2), Time::ZERO);
        relay.expire(Time(1));
        relay.reconnected(NodeId(1));
        relay.reconnected(NodeId(2));
        relay.expire(Time::ZERO + GRACE);
        assert!(!relay.is_idle());
        assert_eq!(relay.outbox, [(NodeId(2), ID.request(None))]);
    }
}
