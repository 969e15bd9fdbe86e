//! How a deployed run ends: the root tells its children, they tell theirs; peers tell each other who has finished.
//! These notices pass by the nodes, which know nothing of them.

use super::stage::Stage;
use super::world::World;
use crate::deploy::trace::Row;
use crate::transport::links::Input;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{NodeId, Span, Time};
use hcddl_protocol::node::end;
use hcddl_protocol::node::evaluation::ENABLE;
use hcddl_protocol::node::{Event, Reason};
use hcddl_runtime::record::order::What;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// What processes tell each other beside the nodes' messages.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Notice {
    /// The run is over: from a parent.
    Over(Reason),
    /// I know that it is over, and so do those below me.
    Understood,
    /// Peers that have finished or are lost.
    Finished(BTreeSet<NodeId>),
    /// A node cannot go on, which ends the run: to the parent.
    Failed(String),
    /// A node has no privacy left for another job, which ends the run: to the parent.
    Spent,
    /// To be sent back at once: what the sender's clock showed.
    Ping(Time),
    /// A `Ping` that comes back: what its sender's clock showed, and what that of the node that sends it back.
    Pong {
        /// As in the `Ping`.
        sent: Time,
        /// Here.
        here: Time,
        /// Which life of this node reads that clock.
        life: u32,
    },
    /// Peers that a finished one has lost.
    Lost(BTreeSet<NodeId>),
    /// This local server, or one below it, has lost all its clients: to the parent, again and again.
    Deserted,
}

impl Notice {
    pub fn encode(&self) -> Vec<u8> {
        hcddl_files::bytes::to_bytes(self).expect("plain data")
    }

    /// `None` if the bytes mean nothing.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        hcddl_files::bytes::from_bytes(bytes, bytes.len() as u64).ok()
    }
}

/// How a run is over for a node.
#[derive(Clone, Debug)]
pub struct End {
    pub reason: Reason,
    /// Whether this node did its part: also when others failed.
    pub is_good: bool,
}

impl End {
    /// The node itself says so.
    pub fn of(reason: Reason) -> Self {
        let is_good = reason.problem().is_none();
        Self { reason, is_good }
    }
}

/// Who still has to understand that the run is over.
#[derive(Debug)]
pub struct Farewell {
    waiting: BTreeSet<NodeId>,
    notice: Vec<u8>,
    /// When it is said again, and when nobody is waited for any more.
    again: Time,
    deadline: Time,
}

impl Farewell {
    /// When something is to be done next.
    pub fn next(&self) -> Time {
        self.again.min(self.deadline)
    }
}

/// How long a node waits at the end for those below it; one that is lost now may just be starting again.
const FAREWELL: Span = Span::from_millis(5000);
/// Between two notices that the run is over, or that a node has finished or cannot go on.
pub(super) const AGAIN: Span = Span::from_millis(500);

impl<W: World> Stage<'_, W> {
    /// A root that was stopped after its last checkpoint resumes with all its commits. It must evaluate, not train on.
    pub(super) fn queue_first_events(&mut self) {
        let (is_root, probe) = (self.plan.peers.is_none() && self.is_top(), &self.books.probe);
        if is_root && probe.asks_sites && self.plan.behaviour().has(Legacy::FreeSiteEvaluation) {
            self.next.push_back((What::Timer(ENABLE), Event::Timer(ENABLE)));
        }
        if probe.state.reached.is_some() {
            self.end_training(Reason::Target);
        } else if is_root && self.plan.stop.rounds.is_some_and(|rounds| self.books.progress.commits >= rounds)
        {
            self.end_training(Reason::Rounds);
        } else {
            self.next.push_back((What::Start, Event::Start));
        }
    }

    /// Ends the run at a peer or at the root, which first asks its sites for their last evaluation.
    pub(super) fn end_training(&mut self, reason: Reason) {
        let is_target = reason == Reason::Target;
        if is_target && self.plan.peers.is_some() {
            self.end_all(reason);
        } else if !is_target && !self.books.probe.asks_sites {
            self.over.get_or_insert(End::of(reason));
        } else if self.stopping.replace(reason.clone()).as_ref() != Some(&reason) {
            self.next.push_back((What::Stop(reason.clone()), Event::Stop(reason)));
        }
    }

    /// Waits for this process's evaluations, since one of them may have reached the target before the run ended otherwise.
    pub(super) fn settle_evaluations(&mut self) {
        let (now, is_top) = (self.now(), self.is_top());
        let Some(over) = self.over.as_mut().filter(|_| is_top) else { return };
        self.books.await_evaluations(over);
        if over.reason.is_complete() {
            let state = &mut self.books.probe.state;
            state.ended.get_or_insert((now, over.reason.clone()));
            if state.reached.is_some() {
                over.reason = Reason::Target;
            }
        }
    }

    /// What another process says beside the nodes.
    pub(super) fn noticed(&mut self, from: NodeId, notice: Notice) {
        match notice {
            Notice::Over(_) if self.plan.nodes[from.index()].parent == Some(self.place.me) => {
                tracing::warn!(
                    "{} announced the end of the run, which a client is not allowed to do",
                    self.name(from)
                );
            }
            Notice::Over(reason) if self.plan.peers.is_some() => self.end_all(reason),
            Notice::Over(reason) => {
                self.over.get_or_insert(End { reason, is_good: true });
            }
            Notice::Spent => self.spent(),
            Notice::Deserted => self.waiting.deserted = Some((from, self.now())),
            Notice::Understood => _ = self.understood.insert(from),
            Notice::Ping(sent) => {
                let (here, life) = (self.now(), self.place.life);
                self.world.notice(from, Notice::Pong { sent, here, life }.encode());
            }
            Notice::Pong { sent, here: theirs, life } => {
                let back = self.now();
                self.books.ping(&Row::Ping { sent, back, node: from, life, theirs });
                self.books.round_trip(self.name(from), back.since(sent));
            }
            Notice::Finished(peers) => self.peers_finished(peers),
            Notice::Lost(peers) => {
                self.lost_peers.extend(peers);
                self.peers_finished(BTreeSet::new());
            }
            Notice::Failed(why) if self.plan.peers.is_none() => self.fail(why),
            Notice::Failed(why) if self.over.is_none() => {
                tracing::error!("{} says: {why}", self.name(from));
                self.fail(why);
            }
            Notice::Failed(_) => {}
        }
    }

    /// Says again, to a neighbour whose connection is there again, and to all now and then, what they may not have heard: a
    /// notice is not kept for one that is away, or not there yet.
    pub(super) fn say_again(&mut self, neighbour: NodeId) {
        if !self.finished_peers.is_empty() {
            self.world.notice(neighbour, Notice::Finished(self.finished_peers.clone()).encode());
        }
        if !self.lost_peers.is_empty() {
            self.world.notice(neighbour, Notice::Lost(self.lost_peers.clone()).encode());
        }
        if self.parent() == Some(neighbour) && self.is_deserted() {
            self.world.notice(neighbour, Notice::Deserted.encode());
        }
        if self.is_spent && self.parent() == Some(neighbour) {
            self.world.notice(neighbour, Notice::Spent.encode());
        }
        if let Some(Reason::Failed(why)) = &self.books.progress.reason
            && self.above().contains(&neighbour)
        {
            self.world.notice(neighbour, Notice::Failed(why.clone()).encode());
        }
    }

    /// Peers of which this one now knows that they have finished; when all have, the run is over.
    pub(super) fn peers_finished(&mut self, peers: BTreeSet<NodeId>) {
        if self.plan.peers.is_none() {
            return;
        }
        let before = self.finished_peers.len();
        self.finished_peers.extend(peers);
        if self.finished_peers.contains(&self.me) {
            // Whoever is lost now will not finish.
            self.finished_peers.extend(&self.lost);
            self.lost_peers.extend(&self.lost);
        }
        if self.finished_peers.len() > before {
            let notice = Notice::Finished(self.finished_peers.clone()).encode();
            self.above().into_iter().for_each(|peer| self.world.notice(peer, notice.clone()));
        }
        if self.finished_peers.len() == self.plan.nodes.len()
            || self.finished_peers.is_superset(&self.reachable_peers())
        {
            self.above().into_iter().for_each(|peer| self.say_again(peer));
            self.over.get_or_insert(End::of(Reason::Rounds));
        }
    }

    /// Losses may have split the graph, and no word comes from its other parts.
    fn reachable_peers(&self) -> BTreeSet<NodeId> {
        let mut reached = BTreeSet::from([self.me]);
        let mut pending = vec![self.me];
        while let Some(peer) = pending.pop() {
            let neighbours = self.plan.nodes[peer.index()].neighbours.iter().map(|other| other.node);
            pending.extend(
                neighbours.filter(|other| !self.lost_peers.contains(other) && reached.insert(*other)),
            );
        }
        reached
    }

    /// A peer knows why the run is over for all: its neighbours hear it, and tell theirs.
    pub(super) fn end_all(&mut self, reason: Reason) {
        if self.over.is_none() {
            let notice = Notice::Over(reason.clone()).encode();
            self.above().into_iter().for_each(|peer| self.world.notice(peer, notice.clone()));
            self.over = Some(End::of(reason));
        }
    }

    /// Another job, here or below, would cost more privacy than is left: the root ends the run.
    pub(super) fn spent(&mut self) {
        self.is_spent = true;
        if self.plan.peers.is_some() {
            self.end_all(Reason::Privacy);
        } else if let Some(parent) = self.parent() {
            self.world.notice(parent, Notice::Spent.encode());
        } else {
            self.end_training(Reason::Privacy);
        }
    }

    /// Writes what only the end knows, and tells those below that the run is over: in this order, since who has been told needs no
    /// node any more, and this one may still be killed and started again.
    pub(super) fn say_farewell(
        &mut self,
        further_models: &[(String, hcddl_domain::Params)],
    ) -> anyhow::Result<()> {
        let over = self.over.clone().expect("only when the run is over");
        let saved = self.world.saved(true);
        self.rules.note_applied(&mut self.core.account.activity);
        let clients = self.plan.nodes[self.me.index()].children.iter().copied();
        self.core.account.activity.cut_off = clients
            .filter(|client| {
                self.lost.contains(client)
                    && (self.excluded.contains(client) || !self.understood.contains(client))
            })
            .collect();
        self.books.evaluate_last(&over, &mut self.core.account);
        let (now, traffic) = (self.now(), self.world.traffic());
        let ended = self.books.finish(now, &over, &traffic, &mut self.core.account, further_models);
        // Asked to end all at once, some below have said their last word already.
        let waiting: BTreeSet<NodeId> = &self.below() - &self.understood;
        // Without its results the run is not over: resumed, it goes on, and needs everybody.
        let reason = match saved.as_ref().err().or(ended.as_ref().err()) {
            Some(error) => end::End::ResultsUnwritten {
                node: self.name(self.me).to_owned(),
                cause: format!("{error:#}"),
            }
            .into(),
            None => over.reason.clone(),
        };
        let notice = Notice::Over(reason).encode();
        waiting.iter().for_each(|child| self.world.notice(*child, notice.clone()));
        let now = self.now();
        self.farewell = Some(Farewell { waiting, notice, again: now + AGAIN, deadline: now + FAREWELL });
        saved?;
        ended
    }

    /// What the links bring when the node itself is told nothing any more.
    pub(super) fn heard_at_the_end(&mut self, input: Input) {
        let Some(farewell) = &mut self.farewell else { return };
        match input {
            Input::Notice { from, bytes } if Notice::decode(&bytes) == Some(Notice::Understood) => {
                farewell.waiting.remove(&from);
            }
            Input::Up(child) | Input::Reconnected(child) => self.world.notice(child, farewell.notice.clone()),
            _ => {}
        }
    }

    /// Says again that it is over, however much the others talk: one that comes back now has not heard it.
    pub(super) fn say_it_again(&mut self) {
        let now = self.now();
        let Some(farewell) = &mut self.farewell else { return };
        if now >= farewell.again {
            farewell.again = now + AGAIN;
            farewell.waiting.iter().for_each(|child| self.world.notice(*child, farewell.notice.clone()));
        }
    }

    /// Whether everybody below knows, or was waited for long enough: nothing is left to do but to tell the parent
    /// ([`Stage::leave`]).
    pub fn is_done(&self) -> bool {
        let now = self.now();
        self.farewell.as_ref().is_some_and(|farewell| farewell.waiting.is_empty() || now >= farewell.deadline)
    }

    /// The last word, to the parent; returns whether the node did its part.
    pub fn leave(&mut self) -> bool {
        if let Some(parent) = self.plan.nodes[self.me.index()].parent {
            self.world.notice(parent, Notice::Understood.encode());
        }
        self.over.as_ref().is_some_and(|over| over.is_good)
    }
}
