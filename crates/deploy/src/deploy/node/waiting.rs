//! Applies `deploy.max_pause` to the waits of a root or a peer that no server's quorum covers.

use super::ending::End;
use super::stage::Stage;
use super::world::World;
use hcddl_domain::{NodeId, Time};
use hcddl_protocol::node::split::Split;
use hcddl_protocol::node::{Reason, end};

#[derive(Default)]
pub(super) struct Waiting {
    /// When the wait began, and the commits then.
    since: Option<(Time, u64)>,
    is_shown: bool,
    /// The last local server that has reported a cluster without clients, and when.
    pub deserted: Option<(NodeId, Time)>,
}

impl<W: World> Stage<'_, W> {
    fn deserted_child(&self) -> Option<NodeId> {
        let (child, at) = self.waiting.deserted?;
        (self.now().since(at) <= self.settings.detection.max(super::ending::AGAIN.times(4))).then_some(child)
    }

    pub(super) fn is_deserted(&self) -> bool {
        let below = self.below();
        !below.is_empty() && below.is_subset(&self.lost) || self.deserted_child().is_some()
    }

    /// Who may be keeping this node from its next commit.
    fn awaited(&self) -> Option<String> {
        let is_lost = |node: NodeId| self.lost.contains(&node);
        let is_stuck = match self.plan.learning.split {
            Some(Split::Columns) => !self.lost.is_empty(),
            Some(_) => self.is_deserted(),
            // A peer that has restarted needs a neighbour's model. Any other trains on alone.
            None if self.plan.peers.is_some() => {
                !self.core.account.is_busy(self.me) && self.above().into_iter().all(is_lost)
            }
            None => self.plan.holders().any(is_lost),
        };
        let cluster = || Some(format!("the workers below {}", self.name(self.deserted_child()?)));
        is_stuck.then(|| self.books.progress.lost.join(", ")).or_else(cluster)
    }

    pub(super) fn limit_waiting(&mut self) {
        let Some(limit) = self.plan.extension().max_pause.filter(|_| self.is_top()) else { return };
        let now = self.now();
        let commits = self.books.progress.commits;
        let before = self.waiting.since.take().filter(|(_, then)| *then == commits);
        if std::mem::take(&mut self.waiting.is_shown) {
            self.books.progress.reason = None;
        }
        let Some(awaited) = self.awaited() else { return };
        let waited = now.since(self.waiting.since.insert(before.unwrap_or((now, commits))).0);
        let cause = format!("{} waits for {awaited}", self.name(self.me));
        if waited > limit {
            self.over = Some(End::of(end::End::PauseExpired { cause, is_relayed: false }.into()));
        } else if waited > self.settings.detection && self.books.progress.reason.is_none() {
            self.books.progress.reason = Some(Reason::Stalled(cause));
            self.waiting.is_shown = true;
        }
    }
}
