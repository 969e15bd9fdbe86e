//! Traces each call of a server's policy.

use super::Server;
use crate::node::Cx;
use crate::policy::algorithm::{Decision, Event};
use crate::policy::{PolicyEvent, TimerRequest};
use hcddl_domain::NodeId;
use serde_json::Value;
use tracing::field::{DisplayValue, display};

/// A field that is left out if it is empty.
fn list<T: Into<Value>>(items: impl IntoIterator<Item = T>) -> Option<DisplayValue<Value>> {
    let items = Vec::from_iter(items);
    (!items.is_empty()).then(|| display(items.into()))
}

impl Server {
    /// What the policy logs itself is in the node's span too.
    #[cold]
    pub(super) fn decide_traced(&mut self, cx: &Cx, event: Event, names: &[String]) -> Decision {
        // A faulty policy may name any client or update.
        let name = |node: &NodeId| names.get(node.index()).map_or("unknown", String::as_str);
        let _span = tracing::error_span!(target: "hcddl::policy", "node", name = %name(&cx.me)).entered();
        let decision = self.decide(cx, event);
        let view = self.state.view(cx);
        let sender = |id| view.pending.get(id).map_or("unknown", |update| name(&update.from));
        let (kind, child, staleness) = match &event {
            Event::Parent => ("parent", None, None),
            Event::Server(PolicyEvent::Start) => ("start", None, None),
            Event::Server(PolicyEvent::Folded) => ("folded", None, None),
            Event::Server(PolicyEvent::Timer) => ("timer", None, None),
            Event::Server(PolicyEvent::Joined(child)) => ("joined", Some(name(child)), None),
            Event::Server(PolicyEvent::Lost(child)) => ("lost", Some(name(child)), None),
            Event::Server(PolicyEvent::Update(id)) => {
                ("update", Some(sender(id)), view.pending.get(id).map(|own| view.staleness(own)))
            }
        };
        let verdict = &decision.verdict;
        let steps = || verdict.replies.values().map(|job| job.steps);
        tracing::debug!(
            target: "hcddl::policy",
            time_s = cx.now.seconds(),
            event = %kind,
            child = child.map(display),
            staleness,
            version = view.version.0,
            pending = view.pending.len(),
            fold = list(verdict.fold.iter().map(|(id, _)| sender(id))),
            weights = list(verdict.fold.iter().map(|(_, weight)| crate::node::trace::short(*weight))),
            drop = list(verdict.dropped.iter().map(|(id, _)| sender(id))),
            reply = list(verdict.replies.keys().map(name)),
            steps = list(steps()).filter(|_| steps().any(|steps| steps > 0)),
            cancel = list(verdict.cancel.iter().map(name)),
            collect = list(decision.collect.iter().map(name)),
            push = decision.push.as_ref().map(|_| true),
            timer_s = if let Some(TimerRequest::After(span)) = verdict.timer { Some(span.seconds()) } else { None },
            timer_cleared = (verdict.timer == Some(TimerRequest::Clear)).then_some(true),
            "verdict"
        );
        decision
    }
}
