//! What a server knows of its children. A policy is asked once for each update, so a walk over all children in its answer makes a run
//! quadratic: what policies ask of all of them is kept up to date here.

use hcddl_domain::{ByNode, Era, NodeId, Progress, Version};
use serde::{Deserialize, Serialize};
use smallvec::{SmallVec, smallvec};
use std::ops::Deref;

/// Updates that one message of a child may say to have finished, so that no sum overflows.
const CLOCKS_MAX: u64 = 1 << 40;

/// What a server knows of a child.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Child {
    /// Reachable.
    pub alive: bool,
    /// Has been given a model and has not answered yet.
    pub busy: bool,
    /// Updates it has finished, as it says itself (the clock of SSP; a local server's is the minimum below it). Who joins
    /// begins with the slowest, and counts on over its restarts.
    pub clock: u64,
    /// What it said last of that, and in which era; nothing yet to a server that was started again.
    pub said: Option<(Era, u64)>,
    /// Version of the model it was given last.
    pub holds: Version,
    /// The era between the two: models go out with this number and updates come back with it.
    pub era: Era,
}

impl Child {
    /// Takes note of how many updates it says that it has finished. A child that was started again counts from 0.
    ///
    /// In the era that it says itself: what was on its way when the child was lost is of the life before.
    pub fn count(&mut self, progress: Progress) {
        let Progress { clock: finished, era } = progress;
        let new = match self.said {
            None => 1,
            Some((_, last)) if finished >= last => finished - last,
            Some((before, _)) if before != era => finished,
            Some(_) => return,
        };
        self.clock = self.clock.saturating_add(new.min(CLOCKS_MAX));
        self.said = Some((era, finished));
    }
}

/// Children that are counted together: the nth of a million is found in some thousand steps.
const BLOCK: usize = if cfg!(test) { 4 } else { 256 };

/// Children that are alive, and those of them without work.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Counts {
    living: u32,
    free: u32,
}

impl Counts {
    #[inline]
    fn of(child: &Child) -> Self {
        Self { living: child.alive.into(), free: (child.alive && !child.busy).into() }
    }

    fn replace(&mut self, before: Self, after: Self) {
        self.living = self.living + after.living - before.living;
        self.free = self.free + after.free - before.free;
    }
}

/// Every child of a server, ascending; read as a [`ByNode`].
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "ByNode<Child>", into = "ByNode<Child>")]
pub struct Children {
    all: ByNode<Child>,
    counts: Counts,
    blocks: SmallVec<[Counts; 2]>,
    /// The least clock of the living, and how many of them have it.
    slowest: Option<(u64, u32)>,
}

impl Children {
    /// See [`ByNode::prefetch`].
    pub(crate) fn prefetch(&self, place: usize) {
        self.all.prefetch(place);
    }

    /// How many are alive.
    #[must_use]
    pub fn living_count(&self) -> usize {
        self.counts.living as usize
    }

    /// How many are alive and have no work.
    #[must_use]
    pub fn free_count(&self) -> usize {
        self.counts.free as usize
    }

    /// How many are alive and at work.
    #[must_use]
    pub fn busy_count(&self) -> usize {
        self.living_count() - self.free_count()
    }

    /// Those that are alive and at work, ascending.
    pub fn busy(&self) -> impl Iterator<Item = NodeId> {
        let blocks = self.blocks.iter().zip(self.all.as_slice().chunks(BLOCK));
        blocks.flat_map(|(counts, block)| {
            let busy = block.iter().filter(|(_, child)| child.alive && child.busy);
            busy.take((counts.living - counts.free) as usize).map(|(id, _)| *id)
        })
    }

    /// The nth of those that are alive, from 0.
    #[must_use]
    pub fn nth_living(&self, n: usize) -> Option<NodeId> {
        self.nth(n, |counts| counts.living as usize)
    }

    /// The nth of those that are alive and have no work, from 0.
    #[must_use]
    pub fn nth_free(&self, n: usize) -> Option<NodeId> {
        self.nth(n, |counts| counts.free as usize)
    }

    fn nth(&self, mut n: usize, count: impl Fn(Counts) -> usize) -> Option<NodeId> {
        let all = self.all.as_slice();
        if count(self.counts) == all.len() {
            return all.get(n).map(|(id, _)| *id);
        }
        for (counts, block) in self.blocks.iter().zip(all.chunks(BLOCK)) {
            if n < count(*counts) {
                let mut counted = block.iter().filter(|(_, child)| count(Counts::of(child)) > 0);
                let behind = count(*counts) - 1 - n;
                return if n <= behind { counted.nth(n) } else { counted.nth_back(behind) }
                    .map(|(id, _)| *id);
            }
            n -= count(*counts);
        }
        None
    }

    /// The clock of the slowest child that is there, or of the fastest if nobody is: it never goes back.
    #[must_use]
    pub fn slowest_clock(&self) -> u64 {
        let fastest = || self.values().map(|child| child.clock).max().unwrap_or(0);
        self.slowest.map_or_else(fastest, |(clock, _)| clock)
    }

    /// Changes what is known of a child.
    ///
    /// # Panics
    /// If the node is not a child.
    pub(crate) fn change<T>(&mut self, id: NodeId, change: impl FnOnce(&mut Child) -> T) -> T {
        let place = self.all.place(id).expect("a policy names children only");
        let child = self.all.get_mut(&id).expect("just found");
        let seen = |child: &Child| (Counts::of(child), child.alive.then_some(child.clock));
        let (before, left) = seen(child);
        let result = change(child);
        let (after, reached) = seen(child);
        self.counts.replace(before, after);
        self.blocks[place / BLOCK].replace(before, after);
        self.slowest = reached.into_iter().fold(self.slowest, slower);
        match &mut self.slowest {
            Some((clock, 1)) if left == Some(*clock) => self.slowest = slowest(&self.all),
            Some((clock, many)) if left == Some(*clock) => *many -= 1,
            _ => {}
        }
        result
    }
}

/// The least clock and how many have it, with one more child.
fn slower(so_far: Option<(u64, u32)>, clock: u64) -> Option<(u64, u32)> {
    match so_far {
        Some((least, many)) if least <= clock => Some((least, many + u32::from(least == clock))),
        _ => Some((clock, 1)),
    }
}

fn slowest(all: &ByNode<Child>) -> Option<(u64, u32)> {
    all.values().filter(|child| child.alive).map(|child| child.clock).fold(None, slower)
}

impl Deref for Children {
    type Target = ByNode<Child>;
    fn deref(&self) -> &ByNode<Child> {
        &self.all
    }
}

impl From<ByNode<Child>> for Children {
    fn from(all: ByNode<Child>) -> Self {
        let none = Counts::default();
        let blocks = smallvec![none; all.count().div_ceil(BLOCK)];
        let mut children = Self { slowest: slowest(&all), all, counts: none, blocks };
        for (place, child) in children.all.values().enumerate() {
            children.counts.replace(none, Counts::of(child));
            children.blocks[place / BLOCK].replace(none, Counts::of(child));
        }
        children
    }
}

impl From<Children> for ByNode<Child> {
    fn from(children: Children) -> Self {
        children.all
    }
}

impl FromIterator<(NodeId, Child)> for Children {
    fn from_iter<I: IntoIterator<Item = (NodeId, Child)>>(children: I) -> Self {
        ByNode::from_iter(children).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_domain::Stream;

    #[test]
    fn every_answer_is_that_of_a_walk_over_all() {
        for count in [1, 3, 14] {
            let child =
                Child { alive: true, busy: false, clock: 0, said: None, holds: Version(0), era: Era(0) };
            let mut children: Children = (0..count).map(|i| (NodeId(3 * i), child.clone())).collect();
            let mut stream = Stream::new(1, "children", 0, 0);
            for step in 0..2000 {
                children.change(NodeId(3 * stream.below(count.into()) as u32), |child| {
                    (child.alive, child.busy) = (stream.below(4) > 0, stream.below(2) > 0);
                    child.clock += stream.below(2);
                });
                let living = || children.iter().filter(|(_, child)| child.alive).map(|(id, _)| *id);
                let free = || living().filter(|id| !children[id].busy);
                let at = format!("{count} children, step {step}");
                assert_eq!(children.busy_count(), living().count() - free().count(), "{at}");
                assert!(children.busy().eq(living().filter(|id| children[id].busy)), "{at}");
                for n in 0..=count as usize {
                    assert_eq!(
                        (children.nth_living(n), children.nth_free(n)),
                        (living().nth(n), free().nth(n)),
                        "{at}"
                    );
                }
                let fastest = children.values().map(|child| child.clock).max();
                let slowest = living().map(|id| children[&id].clock).min();
                assert_eq!(Some(children.slowest_clock()), slowest.or(fastest), "{at}");
            }
        }
    }
}
