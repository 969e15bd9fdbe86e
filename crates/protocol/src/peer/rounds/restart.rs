//! How a peer that was started again comes by a model, and how its neighbours help it.

use super::{GIVEN, NEVER, PATIENCE_TIMER, Peer};
use crate::node::peer::Memory;
use crate::node::{Action, Actions, End};
use crate::peer::{PATIENCE, RECOLLECTION};
use hcddl_domain::{Data, Head, Message, NodeId, Params, Version};

impl Peer {
    pub(super) fn is_blank(&self) -> bool {
        self.setup.restarted && self.state.idle && self.state.round == 0
    }

    /// Whether no neighbour has a model to give: some say so, the others are lost.
    fn is_hopeless(&self) -> bool {
        let blank = |n: &NodeId| self.state.since.get(n) == Some(&NEVER);
        let ids = || self.setup.neighbours.iter().map(|(neighbour, _)| neighbour);
        self.is_blank() && ids().any(blank) && ids().all(|n| blank(n) || self.state.lost.contains(n))
    }

    /// If all peers were started again their models are gone, and everybody would wait for everybody else.
    /// A timer that runs goes on: neighbours that come and go would keep it from ever running down.
    pub(super) fn despair(&mut self, out: &mut Actions) {
        if self.is_hopeless() && !std::mem::replace(&mut self.state.despairs, true) {
            let after = if self.state.memory.is_some() { RECOLLECTION } else { PATIENCE };
            out.push(Action::SetTimer { after, token: PATIENCE_TIMER });
        }
    }

    /// No neighbour has had a model for long.
    pub(super) fn give_up(&mut self, out: &mut Actions) {
        self.state.despairs = false;
        if !self.is_hopeless() {
            return;
        }
        match self.state.memory.take() {
            Some(memory) => self.remember(*memory, 0, out),
            None => {
                let why = "all remaining peers have restarted and none has a model; start the run again";
                out.push(Action::Finish(End::failed(why.to_owned())));
            }
        }
    }

    /// Goes on from its own model, in the round of the others if that is later.
    pub(super) fn remember(&mut self, memory: Memory, round: u64, out: &mut Actions) {
        (self.state.opt, self.state.cursor) = (memory.opt, memory.cursor);
        self.adopt(memory.model, memory.round.max(round), out);
    }

    /// Whether what it exchanges is enough to go on from.
    pub(super) fn says_models(&self) -> bool {
        self.formula.names().first() == Some(&"model") && self.setup.codec.is_none()
    }

    /// Tells somebody who is there (again) where this peer is, and what it has said in this round.
    pub(super) fn greet(&mut self, to: NodeId, out: &mut Actions) {
        self.state.has_met = true;
        if !self.says_models() || !self.state.has_said {
            let head = Head { version: Version(self.state.round), loss: f32::NAN, ..Head::default() };
            out.send(to, Message::with(GIVEN, head, "model", Data::Dense(self.state.model.clone())));
        }
        if self.state.has_said {
            out.send(to, self.word());
        }
    }

    /// A peer that was started again goes on from a neighbour's model.
    pub(super) fn adopt(&mut self, model: Params, round: u64, out: &mut Actions) {
        self.state.idle = false;
        self.state.memory = None;
        self.state.model = model;
        self.state.round = round;
        if !self.says_models() {
            // They have asked while there was nothing to give, and what is exchanged from here on is none.
            let blank = self.state.since.iter().filter(|(_, since)| **since == NEVER).map(|(id, _)| *id);
            blank.collect::<Vec<_>>().into_iter().for_each(|neighbour| self.greet(neighbour, out));
        }
        match self.setup.rounds.filter(|rounds| round >= *rounds) {
            // The others are ready, and say nothing more.
            Some(rounds) => {
                self.state.round = rounds.saturating_sub(1);
                self.state.commit(self.lot.me, &[], self.setup.rounds, out);
            }
            None => self.advance(out),
        }
    }

    pub(super) fn asked(&mut self, from: NodeId, out: &mut Actions) {
        let was_unmet = self.state.lost.remove(&from);
        if self.is_blank() {
            self.state.since.insert(from, NEVER);
            self.despair(out);
            return;
        }
        // Answered once: a model for each such word would be much for little.
        let was_waited_for = self.state.since.remove(&from).is_some();
        if was_unmet || was_waited_for {
            self.greet(from, out);
        }
        self.advance(out);
    }
}
