//! A priority queue that sorts only what comes next (G. Navarro, R. Paredes: On sorting, heaps, and minimum spanning trees,
//! Algorithmica 57, 2010: the quickheap). A binary heap of a million keys misses the cache on most levels of every `pop`;
//! here a key is appended to one of a few vectors, and these are split in passes that read memory in order.

use serde::{Deserialize, Serialize};

/// Keys that are sorted at a time: inserting among so many moves a few lines of the cache.
const SORTED: usize = 32;
/// See [`Queue::sort_ahead`].
const AHEAD: usize = 12;

/// Distinct keys, the least first. `push` and `pop` take O(log n) on average.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Queue<K> {
    /// The least keys, descending; empty only if there are none at all.
    next: Vec<K>,
    /// The others, by descending bound: those from a bound up to the one before it, in no order.
    later: Vec<(K, Vec<K>)>,
    len: usize,
}

impl<K> Default for Queue<K> {
    fn default() -> Self {
        Self { next: Vec::new(), later: Vec::new(), len: 0 }
    }
}

impl<K: Copy + Ord> Queue<K> {
    /// How many keys there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The least key.
    #[must_use]
    pub fn peek(&self) -> Option<K> {
        self.next.last().copied()
    }

    /// Sorts enough keys for [`Queue::ahead`] to see more than twelve, or all.
    #[inline]
    pub fn sort_ahead(&mut self) {
        while self.next.len() <= AHEAD && !self.later.is_empty() {
            self.sort_next();
        }
    }

    /// The key that has so many before it, if it is sorted.
    #[inline]
    #[must_use]
    pub fn ahead(&self, before: usize) -> Option<K> {
        self.next.iter().nth_back(before).copied()
    }

    /// Adds a key.
    pub fn push(&mut self, key: K) {
        self.len += 1;
        if self.later.last().is_some_and(|(bound, _)| *bound <= key) {
            let part = self.later.partition_point(|(bound, _)| *bound > key);
            return self.later[part].1.push(key);
        }
        let behind = self.next.iter().rposition(|other| *other > key).map_or(0, |at| at + 1);
        self.next.insert(behind, key);
        if self.next.len() > 2 * SORTED {
            let bound = self.next[SORTED - 1];
            self.later.push((bound, self.next.drain(..SORTED).collect()));
        }
    }

    /// Takes the least key out.
    pub fn pop(&mut self) -> Option<K> {
        let least = self.next.pop()?;
        self.len -= 1;
        if self.next.is_empty() {
            self.sort_next();
        }
        Some(least)
    }

    /// Drops the keys that are not wanted.
    pub fn retain(&mut self, mut is_wanted: impl FnMut(&K) -> bool) {
        let Self { next, later, .. } = std::mem::take(self);
        let all = next.into_iter().chain(later.into_iter().flat_map(|(_, keys)| keys));
        all.filter(|key| is_wanted(key)).for_each(|key| self.push(key));
    }

    fn sort_next(&mut self) {
        let Some((_, mut keys)) = self.later.pop() else { return };
        while keys.len() > SORTED {
            let (bound, upper) = partition(&mut keys);
            let lower = keys.split_off(upper);
            self.later.push((bound, std::mem::replace(&mut keys, lower)));
        }
        keys.sort_unstable_by(|a, b| b.cmp(a));
        let sorted = self.next.len();
        self.next.append(&mut keys);
        self.next.rotate_left(sorted);
    }
}

/// Moves the keys from a bound on to the front; returns it and how many they are: about half, never none or all.
fn partition<K: Copy + Ord>(keys: &mut [K]) -> (K, usize) {
    let len = keys.len();
    let mut three = [keys[len / 4], keys[len / 2], keys[len / 4 * 3]];
    three.sort_unstable();
    let mut upper = 0;
    for i in 0..len {
        // No branch: half of them would be predicted wrongly.
        let is_upper = keys[i] >= three[1];
        keys.swap(upper, i);
        upper += usize::from(is_upper);
    }
    if (len / 16..len - len / 16).contains(&upper) {
        return (three[1], upper);
    }
    // The true median costs more, and keeps an unlucky order from taking quadratic time.
    (*keys.select_nth_unstable_by(len / 2, |a, b| b.cmp(a)).1, len / 2 + 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Stream;
    use std::collections::BTreeSet;

    #[test]
    fn keys_come_in_the_order_of_a_sorted_set() {
        for seed in 0..12 {
            let mut stream = Stream::new(seed, "queue", 0, 0);
            let (mut queue, mut set) = (Queue::default(), BTreeSet::new());
            for i in 0..12_000u64 {
                // Rising, falling, few moments, any; the queue grows at first and runs empty later.
                let time = [i, u64::MAX - i, stream.below(3), stream.below(1 << 40)][seed as usize % 4];
                if stream.below(10) < if i < 5000 { 8 } else { 2 } {
                    queue.push((time, i));
                    set.insert((time, i));
                } else {
                    assert_eq!(queue.pop(), set.pop_first(), "seed {seed}, step {i}");
                }
                if seed >= 8 {
                    queue.sort_ahead();
                    assert_eq!(queue.ahead(AHEAD), set.iter().nth(AHEAD).copied(), "seed {seed}, step {i}");
                }
                if i == 4000 {
                    queue.retain(|key| key.1 % 3 > 0);
                    set.retain(|key| key.1 % 3 > 0);
                }
                assert_eq!((queue.peek(), queue.len()), (set.first().copied(), set.len()), "seed {seed}");
            }
        }
    }
}
