//! Handing out models: at once or when the parent has answered, pushed or pulled, plain or coded.

use super::state::Grant;
use super::{Server, Traffic};
use crate::domain::{Data, Era, Head, Message, NodeId, Task, Version};
use crate::node::Effects;
use crate::node::kinds::{ASSIGN, READY};
use crate::node::uplink::Uplink;
use crate::node::work::Work;
use crate::policy::Assignment;
use std::ops::Range;

impl Server {
    /// Gives a child the current model, now or as soon as the parent has answered.
    pub(super) fn reply(&mut self, child: NodeId, assignment: Assignment, out: &mut Effects) {
        if !self.state.children[&child].alive {
            return;
        }
        self.state.children.change(child, |known| (known.busy, known.holds) = (true, self.state.version));
        if !self.uplink.as_mut().is_some_and(|uplink| uplink.holds_back(child, assignment)) {
            self.grant(child, assignment, out);
        }
    }

    pub(super) fn grant(&mut self, child: NodeId, assignment: Assignment, out: &mut Effects) {
        match self.config.traffic {
            Traffic::Pull => {
                let sent = self.state.grants[&child].as_ref().and_then(|grant| grant.sent);
                let grant = self.new_grant(assignment, sent, true);
                self.state.grants.insert(child, Some(grant));
                out.send(child, Message::control(READY, self.head(child, assignment)));
            }
            Traffic::Broadcast | Traffic::Relay | Traffic::Overlay => self.deliver(child, assignment, out),
        }
    }

    fn new_grant(&self, assignment: Assignment, sent: Option<(Era, Version)>, offered: bool) -> Grant {
        let state = &self.state;
        Grant {
            origin: self.uplink.as_ref().map_or(state.version, Uplink::parent_version),
            snapshot: self.config.rule.needs_snapshots().then(|| state.model.clone()),
            assignment,
            sent,
            offered,
        }
    }

    fn head(&self, child: NodeId, assignment: Assignment) -> Head {
        let version = self.state.version;
        let root = self.uplink.as_ref().map_or(version, Uplink::root_version);
        let detail = Task { part: assignment.part, era: self.state.children[&child].era }.into();
        Head { version, root, steps: assignment.steps, loss: f32::NAN, detail, ..Head::default() }
    }

    /// Sends the model, encoded once for each version if there is a codec.
    pub(super) fn deliver(&mut self, child: NodeId, assignment: Assignment, out: &mut Effects) {
        let data = match (&self.state.encoded, self.config.codec_down) {
            (_, None) => Data::Dense(self.state.model.part(&self.news(child))),
            (Some((version, data)), Some(_)) if *version == self.state.version => data.clone(),
            (_, Some(codec)) => {
                self.state.asked.insert(child, assignment);
                if self.state.encoding.is_none() {
                    let job = self.state.jobs.fresh();
                    self.state.encoding = Some((job, self.state.version));
                    let tensor = self.state.model.clone();
                    let counter = self.state.version.0;
                    out.run(job, Work::Encode { tensor, residual: None, codec, counter });
                }
                return;
            }
        };
        // The model may be newer than when the policy answered: the child was slow to pull it, or it had to be
        // encoded first. What it holds, and the snapshot of its gradient, are what really leaves.
        let sent = Some((self.state.children[&child].era, self.state.version));
        let grant = self.new_grant(assignment, sent, false);
        self.state.grants.insert(child, Some(grant));
        self.state.children.change(child, |known| known.holds = self.state.version);
        let down = self.config.method.as_ref().map_or(0, |method| method.vectors().down);
        let beside = self.state.beside.iter().take(down).cloned();
        out.send(child, Message::with(ASSIGN, self.head(child, assignment), "model", data).and(beside));
    }

    /// The part of the model that a child does not have: what the last round has changed, if it got all before that.
    fn news(&self, child: NodeId) -> Range<usize> {
        let (version, era) = (self.state.version, self.state.children[&child].era);
        // A local server also changes its whole model when it adopts its parent's.
        let sent = self.state.grants[&child].as_ref().and_then(|grant| grant.sent);
        match sent.filter(|_| self.uplink.is_none()) {
            Some((met, before)) if met == era && before.next() == version => self.fragment(before),
            _ => 0..self.state.model.len(),
        }
    }

    pub(super) fn encoded(&mut self, data: Data, version: Version, out: &mut Effects) {
        self.state.encoded = Some((version, data));
        for (child, assignment) in std::mem::take(&mut self.state.asked) {
            self.deliver(child, assignment, out);
        }
    }
}
