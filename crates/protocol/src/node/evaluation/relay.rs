//! Passes requests down and results up, and answers for sites that are lost.

use super::OWN;
use super::message::{Request, RequestId};
use super::server::Routes;
use crate::node::kinds::{ASSIGN, READY};
use crate::node::{Action, Actions};
use hcddl_domain::{Coded, NodeId, Span, Time, Token};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

pub(super) const TICK: Token = Token(OWN);
const TICK_EVERY: Span = Span::from_millis(1_000);
/// How long a lost child is waited for, since it may only be restarting.
const GRACE: Span = Span::from_millis(5_000);
/// How long a connected site may take, on top of the run's time so far.
const TIMEOUT: Span = Span::from_millis(600_000);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Open {
    pub request: Request,
    deadline: Time,
    pub waiting: BTreeSet<NodeId>,
    /// Only the root collects them.
    pub reports: BTreeMap<NodeId, Coded>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct RelayState {
    /// Oldest first.
    pub open: VecDeque<Open>,
    /// Until when each lost child is waited for.
    pub lost: BTreeMap<NodeId, Time>,
    /// Children that are about to pull a model, and get the newest request with it.
    pulling: BTreeSet<NodeId>,
    is_ticking: bool,
}

pub(super) struct Relay {
    pub routes: Routes,
    pub state: RelayState,
}

impl Relay {
    /// Asks all sites. `out` holds what the wrapped node sends in this event.
    pub fn ask(&mut self, now: Time, request: Request, out: &mut Actions) {
        self.ask_the_rest(now, request, BTreeMap::new(), out);
    }

    pub fn ask_the_rest(
        &mut self,
        now: Time,
        request: Request,
        reports: BTreeMap<NodeId, Coded>,
        out: &mut Actions,
    ) {
        self.flush(out);
        let waiting: BTreeSet<NodeId> =
            self.routes.sites.keys().copied().filter(|site| !reports.contains_key(site)).collect();
        let children = waiting.iter().map(|site| self.routes.sites[site]);
        let mut unasked: BTreeSet<NodeId> =
            children.filter(|child| !self.state.lost.contains_key(child)).collect();
        for effect in &mut out.0 {
            let Action::Send { to, message } = effect else { continue };
            if message.kind == READY && unasked.remove(to) {
                self.state.pulling.insert(*to);
            } else if message.kind == ASSIGN && unasked.contains(to) && request.attach(message) {
                unasked.remove(to);
            }
        }
        unasked.into_iter().for_each(|child| out.send(child, request.message()));
        // Alone, a site may have to do the jobs that all sites shared during the run.
        let runs = if request.id.is_baseline { self.routes.all_sites } else { 1 };
        let deadline = now + TIMEOUT + now.since(Time::ZERO).times(runs);
        // A repeated request starts over: the results that were passed up may have been lost.
        self.state.open.retain(|open| open.request.id != request.id);
        self.state.open.push_back(Open { request, deadline, waiting, reports });
        self.expire(now, out);
    }

    /// Sends the newest request along with the models that children have pulled.
    pub fn serve_pulls(&mut self, out: &mut Actions) {
        let Some(open) = self.state.open.back() else { return };
        let mut others = Vec::new();
        for effect in &mut out.0 {
            if let Action::Send { to, message } = effect
                && message.kind == ASSIGN
                && self.state.pulling.remove(to)
                && !open.request.attach(message)
            {
                others.push(*to);
            }
        }
        others.into_iter().for_each(|child| out.send(child, open.request.message()));
    }

    /// Stops waiting for pulls.
    pub fn flush(&mut self, out: &mut Actions) {
        for child in std::mem::take(&mut self.state.pulling) {
            self.state.open.back().into_iter().for_each(|open| out.send(child, open.request.message()));
        }
    }

    /// A child can answer only for the sites below it, and only once.
    pub fn answered(
        &mut self,
        from: NodeId,
        (id, site, report): (RequestId, NodeId, Option<Coded>),
        out: &mut Actions,
    ) {
        let Some(open) = self.state.open.iter_mut().find(|open| open.request.id == id) else { return };
        if self.routes.sites.get(&site) != Some(&from) || !open.waiting.remove(&site) {
            return;
        }
        if let Some(parent) = self.routes.parent {
            out.send(parent, id.result(site, report));
            self.state.open.retain(|open| !open.waiting.is_empty());
        } else {
            open.reports.extend(report.map(|report| (site, report)));
        }
    }

    pub fn lost(&mut self, child: NodeId, now: Time) {
        self.state.pulling.remove(&child);
        self.state.lost.entry(child).or_insert(now + GRACE);
    }

    /// Repeats the requests that a failure has voided.
    pub fn returned(&mut self, child: NodeId, out: &mut Actions) {
        self.state.lost.remove(&child);
        let is_owed =
            |open: &&Open| open.waiting.iter().any(|site| self.routes.sites.get(site) == Some(&child));
        self.state.open.iter().filter(is_owed).for_each(|open| out.send(child, open.request.message()));
    }

    pub fn tick(&mut self, now: Time, out: &mut Actions) {
        self.state.is_ticking = false;
        self.expire(now, out);
    }

    /// Stops waiting for sites that are lost or too late.
    fn expire(&mut self, now: Time, out: &mut Actions) {
        let mut expired = Vec::new();
        for open in self.state.open.iter().filter(|open| now >= open.deadline || !self.state.lost.is_empty())
        {
            for (site, child) in open.waiting.iter().filter_map(|site| self.routes.sites.get_key_value(site))
            {
                if now >= open.deadline || self.state.lost.get(child).is_some_and(|until| now >= *until) {
                    expired.push((*child, (open.request.id, *site, None)));
                }
            }
        }
        expired.into_iter().for_each(|(child, answer)| self.answered(child, answer, out));
        if !self.state.open.is_empty() && !std::mem::replace(&mut self.state.is_ticking, true) {
            out.push(Action::SetTimer { after: TICK_EVERY, token: TICK });
        }
    }
}
