//! The event heap: the one place where the order of events is decided.

use hcddl_domain::cache::prefetch;
use hcddl_domain::{Head, JobId, Message, NodeId, Queue, Span, Time, Token};
use hcddl_protocol::node::Reason;
use serde::{Deserialize, Serialize};

/// Something that will happen at a known moment.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Pending {
    /// A fault of the plan.
    Fault(u32),
    /// A node starts.
    Start(NodeId),
    /// A node loses another one, or the two meet, unless something has changed since this turn (see `bonds`).
    Notice { to: NodeId, about: NodeId, up: bool, turn: u32 },
    /// A message arrives: the `number`th from the one to the other, from 0.
    Deliver { from: NodeId, to: NodeId, number: u64, message: Message },
    /// A job ends.
    JobDone { node: NodeId, job: JobId, key: u64 },
    /// A timer runs down, unless it was set again since.
    Timer { node: NodeId, token: Token, set: u64 },
    /// A node is told to stop.
    Stop { node: NodeId, reason: Reason },
    /// The virtual time limit.
    TimeLimit,
    /// Whether two nodes hear of each other is looked at (see `silence`).
    Listen { a: NodeId, b: NodeId },
    /// A trace of the plan changes something.
    Trace(u32),
    /// The next piece may go that travels behind everything else.
    Behind { from: NodeId, to: NodeId },
    /// A server notices that the job with this head has come to nothing, because one of its messages was lost.
    Missed { server: NodeId, child: NodeId, head: Head },
}

impl Pending {
    /// Which comes first at the same moment: faults, notices, arrivals, results, timers.
    fn class(&self) -> u8 {
        match self {
            Pending::Fault(_) | Pending::Trace(_) | Pending::Behind { .. } => 0,
            Pending::Start(_) => 1,
            Pending::Notice { .. } | Pending::Listen { .. } | Pending::Missed { .. } => 2,
            Pending::Deliver { .. } => 3,
            Pending::JobDone { .. } => 4,
            Pending::Timer { .. } => 5,
            Pending::Stop { .. } => 6,
            Pending::TimeLimit => 7,
        }
    }

    /// Whom it happens to, if that is one node.
    pub fn to(&self) -> Option<NodeId> {
        match self {
            Pending::Start(node)
            | Pending::Notice { to: node, .. }
            | Pending::Deliver { to: node, .. }
            | Pending::Missed { server: node, .. }
            | Pending::JobDone { node, .. }
            | Pending::Timer { node, .. }
            | Pending::Stop { node, .. } => Some(*node),
            Pending::Fault(_)
            | Pending::Trace(_)
            | Pending::TimeLimit
            | Pending::Listen { .. }
            | Pending::Behind { .. } => None,
        }
    }
}

/// The order: time, class, node, sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Key {
    time: Time,
    /// Class above, node below.
    rank: u64,
    sequence: u64,
    slot: u32,
}

/// Pending events by (time, class, node, sequence).
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Heap {
    keys: Queue<Key>,
    slots: Vec<Option<Pending>>,
    free: Vec<u32>,
    sequence: u64,
}

impl Heap {
    /// An empty one with room for so many events.
    pub fn with_capacity(events: usize) -> Self {
        Self { slots: Vec::with_capacity(events), free: Vec::with_capacity(events), ..Self::default() }
    }

    /// Adds an event.
    pub fn push(&mut self, time: Time, pending: Pending) {
        let node = pending.to().map_or(0, |node| node.0);
        self.add(time, node, pending);
    }

    /// Adds what a node itself will bring about. If that takes no time it goes behind all of its class at this moment: else the first node,
    /// which can bring about the next one at once, would go on for ever, and no other node would have its turn.
    pub fn push_after(&mut self, now: Time, after: Span, pending: Pending) {
        if after == Span::ZERO { self.add(now, u32::MAX, pending) } else { self.push(now + after, pending) }
    }

    #[inline]
    fn add(&mut self, time: Time, node: u32, pending: Pending) {
        self.sequence += 1;
        let rank = (u64::from(pending.class()) << 32) | u64::from(node);
        let slot = match self.free.pop() {
            Some(slot) => {
                // Writing only: the old value is `None`, and to look at it would wait for memory.
                std::mem::forget(self.slots[slot as usize].replace(pending));
                // Events come in bursts, and the slots that were freed before one lie anywhere.
                self.free.last().into_iter().for_each(|next| prefetch(&self.slots[*next as usize]));
                slot
            }
            None => {
                self.slots.push(Some(pending));
                (self.slots.len() - 1) as u32
            }
        };
        self.keys.push(Key { time, rank, sequence: self.sequence, slot });
    }

    /// How many events there are.
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    /// The moment of the first event.
    pub fn peek(&self) -> Option<Time> {
        self.keys.peek().map(|key| key.time)
    }

    /// The first event.
    pub(super) fn first(&self) -> Option<&Pending> {
        self.slots[self.keys.peek()?.slot as usize].as_ref()
    }

    /// Takes the first event.
    #[inline]
    pub fn pop(&mut self) -> Option<Pending> {
        let key = self.keys.pop()?;
        self.free.push(key.slot);
        self.slots[key.slot as usize].take()
    }

    /// See [`Queue::sort_ahead`].
    pub fn sort_ahead(&mut self) {
        self.keys.sort_ahead();
    }

    /// The place of the event that has so many before it; it is not read.
    pub fn ahead(&self, before: usize) -> Option<&Option<Pending>> {
        self.keys.ahead(before).map(|key| &self.slots[key.slot as usize])
    }

    /// Every pending event, in no particular order.
    pub fn iter(&self) -> impl Iterator<Item = &Pending> {
        self.slots.iter().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn orders_by_time_class_node_and_sequence() {
        let mut heap = Heap::default();
        let timer = |node: u32, set| Pending::Timer { node: NodeId(node), token: Token(0), set };
        heap.push(Time(5), timer(1, 1));
        heap.push(Time(5), timer(1, 2));
        heap.push(Time(5), timer(0, 3));
        heap.push(Time(5), Pending::Start(NodeId(9)));
        heap.push(Time(4), Pending::TimeLimit);
        let order: Vec<Pending> = std::iter::from_fn(|| heap.pop()).collect();
        assert_eq!(
            order,
            [Pending::TimeLimit, Pending::Start(NodeId(9)), timer(0, 3), timer(1, 1), timer(1, 2)]
        );
    }

    #[test]
    fn what_takes_no_time_comes_in_turn() {
        let mut heap = Heap::default();
        let done = |node: u32, key| Pending::JobDone { node: NodeId(node), job: JobId(key), key };
        (1..3).for_each(|node| heap.push_after(Time(5), Span::ZERO, done(node, 0)));
        let mut order = Vec::new();
        for key in 1..5 {
            let Some(Pending::JobDone { node, .. }) = heap.pop() else { panic!("four jobs") };
            heap.push_after(Time(5), Span::ZERO, done(node.0, key));
            order.push(node.0);
        }
        assert_eq!(order, [1, 2, 1, 2]);
    }

    /// Places in memory are used again in another order than events are pushed: they must decide nothing.
    #[test]
    fn ties_are_broken_by_the_order_of_pushing_whatever_the_slots() {
        let mut heap = Heap::default();
        let timer = |set| Pending::Timer { node: NodeId(0), token: Token(0), set };
        (0..4).for_each(|set| heap.push(Time(1), timer(set)));
        (0..4).for_each(|_| drop(heap.pop()));
        (4..8).for_each(|set| heap.push(Time(2), timer(set)));
        let order: Vec<Pending> = std::iter::from_fn(|| heap.pop()).collect();
        assert_eq!(order, (4..8).map(timer).collect::<Vec<_>>());
    }
}
