//! The one path of every event: the server asks its policy, validates the decision, and obeys it.

use super::Server;
use crate::node::kinds::{CANCEL, COLLECT, GO_ON, SEND};
use crate::node::{Action, Actions, Cx, End, Warning, uplink};
use crate::policy::algorithm::{Decision, Event, Values, encode};
use crate::policy::{InvalidDecision, Order, Verdict};
use hcddl_domain::{Head, Message, NodeId, Task};
use std::collections::BTreeSet;

/// Few decisions have more than an aggregation, replies and a timer, and to walk an empty tree is not free.
#[inline]
fn has_requests(Decision { verdict, extra, collect, push }: &Decision) -> bool {
    !(verdict.cancel.is_empty()
        && verdict.orders.is_empty()
        && extra.is_empty()
        && collect.is_empty()
        && push.is_none())
}

impl Server {
    #[inline]
    pub(super) fn tell(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        let decision = self.ask(cx, event, out);
        self.obey(cx, decision, out);
    }

    /// Returns a decision that can be obeyed.
    #[inline]
    pub(super) fn ask(&mut self, cx: &Cx, event: Event, out: &mut Actions) -> Decision {
        let mut decision = match self.config.names.clone() {
            Some(names) => self.decide_traced(cx, event, &names),
            None => self.decide(cx, event),
        };
        self.validate(&mut decision, out);
        decision
    }

    #[inline]
    pub(super) fn decide(&mut self, cx: &Cx, event: Event) -> Decision {
        self.policy.decide(event, &self.algorithm.context(&self.state.view(cx)))
    }

    /// A decision that cannot be obeyed ends the run, and becomes an empty one.
    #[inline]
    pub(super) fn validate(&mut self, decision: &mut Decision, out: &mut Actions) {
        let mut problems = Vec::new();
        self.check_verdict(&decision.verdict, &mut problems);
        if has_requests(decision) {
            self.check_requests(decision, &mut problems);
        }
        if !problems.is_empty() {
            self.report(problems, decision, out);
        }
    }

    #[cold]
    fn report(&mut self, problems: Vec<InvalidDecision>, decision: &mut Decision, out: &mut Actions) {
        for problem in problems {
            if !problem.is_tolerated() {
                self.policy.note_refusal(&problem);
                *decision = Decision::default();
                return self
                    .finish(End::failed(format!("the policy gave an invalid verdict: {problem}")), out);
            }
            let kind = std::mem::discriminant(&problem);
            if !self.tolerated.contains(&kind) {
                self.tolerated.push(kind);
                out.push(Action::Warn(Warning::Tolerated(problem)));
            }
        }
    }

    #[inline]
    fn check_verdict(&self, verdict: &Verdict, problems: &mut Vec<InvalidDecision>) {
        let Verdict { fold, dropped, replies, cancel, .. } = verdict;
        let named = || fold.iter().map(|(id, _)| *id).chain(dropped.iter().map(|(id, _)| *id));
        if let Some(id) = named().find(|id| !self.state.pending.contains_key(id)) {
            problems.push(InvalidDecision::NotPending(id));
        }
        if fold.len() + dropped.len() > 1 && !named().is_sorted_by(|a, b| a < b) {
            let mut seen = BTreeSet::new();
            problems.extend(named().find(|id| !seen.insert(*id)).map(InvalidDecision::NamedTwice));
        }
        if let Some(&(id, weight)) = fold.iter().find(|(_, weight)| !weight.is_finite()) {
            problems.push(InvalidDecision::Weight(id, weight));
        }
        for child in replies.keys() {
            match self.state.children.get(child) {
                None => problems.push(InvalidDecision::UnknownClient(*child)),
                Some(known) if known.busy && !cancel.contains(child) => {
                    problems.push(InvalidDecision::Busy(*child))
                }
                Some(_) => {}
            }
        }
    }

    fn check_requests(&self, decision: &Decision, problems: &mut Vec<InvalidDecision>) {
        let (Decision { verdict, extra, collect, push }, config) = (decision, &self.algorithm.config);
        let is_unknown = |child: &NodeId| !self.state.children.contains_key(child);
        let is_unread =
            |node: &NodeId, values: &Values| !values.is_empty() && !config.partners.contains(node);
        let mut commanded = verdict.cancel.iter().chain(verdict.orders.keys()).copied();
        problems.extend(commanded.find(is_unknown).map(InvalidDecision::UnknownClient));
        problems.extend(collect.iter().copied().find(is_unknown).map(InvalidDecision::UnknownCollected));
        for (child, values) in extra {
            if is_unread(child, values) {
                problems.push(InvalidDecision::UnreadValues);
            } else if !values.is_empty() && !verdict.replies.contains_key(child) {
                problems.push(InvalidDecision::ValuesWithoutReply(*child));
            }
        }
        if !collect.is_empty() && !config.abilities.collects {
            problems.push(InvalidDecision::UnpreparedCollection);
        }
        problems.extend(push.as_ref().and_then(|values| match config.parent {
            None => Some(InvalidDecision::PushAtRoot),
            Some(_) if !config.abilities.decides_pushes => Some(InvalidDecision::UnpreparedPush),
            Some(parent) => is_unread(&parent, values).then_some(InvalidDecision::UnreadPush),
        }));
    }

    #[inline]
    pub(super) fn obey(&mut self, cx: &Cx, decision: Decision, out: &mut Actions) {
        for &(id, why) in &decision.verdict.dropped {
            self.drop_update(id, why, out);
        }
        // Before the replies, so that a client's new job is not cancelled, and waits for the answer to a push.
        if has_requests(&decision) {
            self.command(&decision, out);
            if let Some(values) = &decision.push {
                let after_commit = !decision.verdict.fold.is_empty();
                self.tell_uplink(cx, uplink::Input::Push { beside: encode(values), after_commit }, out);
            }
        }
        if let Some(request) = decision.verdict.timer {
            self.state.time.request(cx.now, request, out);
        }
        for (&child, &assignment) in decision.verdict.replies.iter() {
            if let Some(algorithm) = self.algorithm.reporting() {
                algorithm
                    .state
                    .outgoing
                    .insert(child, decision.extra.get(&child).map(encode).unwrap_or_default());
            }
            self.reply(child, assignment, out);
        }
        if !decision.verdict.fold.is_empty() {
            self.aggregate(decision.verdict.fold, out);
        }
    }

    /// Tells children to stop, to go on, or to send.
    fn command(&mut self, decision: &Decision, out: &mut Actions) {
        for &child in &decision.verdict.cancel {
            self.state.children.change(child, |known| known.busy = false);
            let known = &self.state.children[&child];
            if let Some(Some(grant)) = self.state.grants.get_mut(&child) {
                grant.offered = false;
            }
            if let Some(uplink) =
                self.uplink.as_mut().filter(|_| self.algorithm.config.abilities.decides_pushes)
            {
                uplink.forget(child);
            }
            // Control messages may overtake models and be overtaken: say which work is meant.
            let head = Head { version: known.holds, ..Head::default() };
            out.send(child, Message::control(CANCEL, head));
        }
        for (&child, &order) in &decision.verdict.orders {
            let known = &self.state.children[&child];
            let head = Head {
                version: known.holds,
                detail: Task { part: 0, era: known.era }.into(),
                ..Head::default()
            };
            let kind = if order == Order::GoOn { GO_ON } else { SEND };
            out.send(child, Message::control(kind, head));
        }
        for &child in &decision.collect {
            if let Some(known) = self.state.children.get(&child).filter(|known| known.busy) {
                out.send(child, Message::control(COLLECT, Head { version: known.holds, ..Head::default() }));
            }
        }
    }
}
