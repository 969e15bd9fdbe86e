//! The `tracing` events of messages, jobs and commits. Every carrier emits the same ones.

use hcddl_domain::{JobId, Message, NodeId, Span, Time};
use hcddl_plan::plan::Plan;
use hcddl_protocol::node::job::Evaluate;
use hcddl_protocol::node::trace::{is_on, short};
use hcddl_protocol::node::work::Outcome;
use hcddl_protocol::node::{Action, Commit, Event};
use hcddl_protocol::node_event;
use std::collections::BTreeMap;

/// What a carrier knows about a message's way.
#[derive(Clone, Copy, Debug)]
pub struct Delay {
    /// When it was sent or, in a deployment, when it came in. Hosts share no clock, so the real link is not in its delay.
    pub since: Time,
    /// The modelled latency and the transfer at full bandwidth.
    pub link: Option<Span>,
    /// Nanoseconds, which are negative where an injection shortens the latency.
    pub injection: i64,
}

pub struct Tracer<'a> {
    plan: &'a Plan,
    jobs: BTreeMap<(NodeId, JobId), (Time, &'static str)>,
    /// Of the message that the carrier hands over next.
    pub delay: Option<Delay>,
}

impl<'a> Tracer<'a> {
    /// `None` if nobody listens.
    #[must_use]
    pub fn new(plan: &'a Plan) -> Option<Box<Self>> {
        is_on().then(|| Box::new(Self { plan, jobs: BTreeMap::new(), delay: None }))
    }

    fn name(&self, node: NodeId) -> &'a str {
        &self.plan.nodes[node.index()].name
    }

    /// `action` is `send` or `lose`.
    #[cold]
    pub fn sent(&self, action: &str, now: Time, (from, to): (NodeId, NodeId), message: &Message) {
        self.message(action, (now, from), (from, to), message, None);
    }

    fn message(
        &self,
        action: &str,
        (now, node): (Time, NodeId),
        (from, to): (NodeId, NodeId),
        message: &Message,
        delay: Option<Delay>,
    ) {
        let seconds = |nanos: Option<i64>| nanos.map(|nanos| nanos as f64 / 1e9);
        let total = delay.map(|delay| now.since(delay.since).0 as i64);
        let rest = total.zip(delay).map(|(total, delay)| (total - delay.injection).max(0));
        let link = delay.and_then(|delay| Some((delay.link?.0.min(i64::MAX as u64) as i64).min(rest?)));
        node_event!("hcddl::message", DEBUG, self.name(node), now,
            from = %self.name(from),
            to = %self.name(to),
            kind = %message.kind.name(),
            version = message.head.version.0,
            bytes = message.bytes(),
            delay_s = seconds(total),
            link_s = seconds(link),
            queue_s = seconds(rest.map(|rest| rest - link.unwrap_or(0))),
            injection_s = seconds(delay.map(|delay| delay.injection)),
            "{action}"
        );
    }

    #[cold]
    pub fn event(&mut self, now: Time, node: NodeId, event: &Event) {
        let (what, other) = match event {
            Event::Received { from, message } => {
                let delay = self.delay.take();
                return self.message("receive", (now, node), (*from, node), message, delay);
            }
            Event::Done { job, outcome } => {
                let (start, kind) = self.jobs.remove(&(node, *job)).unzip();
                let steps = if let Outcome::Trained(trained) = outcome { Some(trained.steps) } else { None };
                return node_event!(
                    "hcddl::job",
                    DEBUG,
                    self.name(node),
                    now,
                    kind = kind.map(display),
                    start_s = start.map(Time::seconds),
                    steps,
                    "end"
                );
            }
            Event::Start => ("start", None),
            Event::Timer(_) => ("timer", None),
            Event::Up(other) => ("up", Some(other)),
            Event::Down(other) => ("down", Some(other)),
            Event::Reconnected(other) => ("reconnected", Some(other)),
            Event::Stop(_) => ("stop", None),
        };
        node_event!(
            "hcddl::node",
            DEBUG,
            self.name(node),
            now,
            other = other.map(|other| display(self.name(*other))),
            "{what}"
        );
    }

    fn begin(&mut self, now: Time, node: NodeId, job: JobId, kind: &'static str) {
        self.jobs.insert((node, job), (now, kind));
        node_event!("hcddl::job", DEBUG, self.name(node), now, kind = %kind, "begin");
    }

    /// Also for a job that a crash has ended.
    pub fn cancel(&mut self, now: Time, node: NodeId, job: JobId) {
        let (start, kind) = self.jobs.remove(&(node, job)).unzip();
        node_event!(
            "hcddl::job",
            DEBUG,
            self.name(node),
            now,
            kind = kind.map(display),
            start_s = start.map(Time::seconds),
            "cancel"
        );
    }

    /// Messages are traced where they are counted.
    #[cold]
    pub fn actions(&mut self, now: Time, node: NodeId, effects: &[Action]) {
        for effect in effects {
            match effect {
                Action::Run { job, work } => self.begin(now, node, *job, work.label()),
                Action::Evaluate { job, .. } => self.begin(now, node, *job, Evaluate::LABEL),
                Action::Cancel { job, keep_partial: None } => self.cancel(now, node, *job),
                Action::Commit(commit) => self.commit(now, node, commit),
                _ => {}
            }
        }
    }

    fn commit(&self, now: Time, node: NodeId, commit: &Commit) {
        let parts = || commit.contributors.iter();
        node_event!("hcddl::commit", INFO, self.name(node), now,
            version = commit.version.0,
            contributors = %serde_json::Value::from_iter(parts().map(|part| self.name(part.node))),
            staleness = %serde_json::Value::from_iter(parts().map(|part| commit.staleness(part))),
            weights = %serde_json::Value::from_iter(parts().map(|part| short(part.weight))),
            "commit"
        );
    }
}
