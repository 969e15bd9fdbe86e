//! A map by update in one vector. A server numbers its updates in a row, so a look-up is usually one comparison, and the
//! next round uses the same memory again; a tree would allocate and rebalance for every few updates.

use super::UpdateId;
use super::cache::{prefetch, prefetch_with_next};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::ops::Index;

/// A map from updates, oldest first. Its memory is bounded by the most entries that it had at once.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ByUpdate<T> {
    /// Ascending. What is removed leaves a gap, so that nothing has to move.
    places: VecDeque<(UpdateId, Option<T>)>,
    len: usize,
}

impl<T> Default for ByUpdate<T> {
    fn default() -> Self {
        Self { places: VecDeque::new(), len: 0 }
    }
}

impl<T> ByUpdate<T> {
    #[inline]
    fn find(&self, id: UpdateId) -> Option<usize> {
        let guess = id.0.wrapping_sub(self.places.front()?.0.0) as usize;
        match self.places.get(guess) {
            Some(place) if place.0 == id => Some(guess),
            _ => self.places.binary_search_by_key(&id, |place| place.0).ok(),
        }
    }

    /// How many updates are in it.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The value of an update.
    #[must_use]
    pub fn get(&self, id: &UpdateId) -> Option<&T> {
        self.places[self.find(*id)?].1.as_ref()
    }

    /// Whether an update is there.
    #[must_use]
    pub fn contains_key(&self, id: &UpdateId) -> bool {
        self.get(id).is_some()
    }

    /// All updates and their values, oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&UpdateId, &T)> {
        self.places.iter().filter_map(|(id, value)| Some((id, value.as_ref()?)))
    }

    /// All updates, oldest first.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &UpdateId> {
        self.iter().map(|(id, _)| id)
    }

    /// All values, oldest first.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &T> {
        self.iter().map(|(_, value)| value)
    }

    /// Asks for the memory that is read to add an update and to find it.
    pub fn prefetch(&self) {
        self.places.front().into_iter().for_each(|front| prefetch(&front.0));
        self.places.back().into_iter().for_each(prefetch_with_next);
    }

    /// Adds the newest update.
    ///
    /// # Panics
    /// If it is older than the one added last.
    pub fn push(&mut self, id: UpdateId, value: T) {
        assert!(self.places.back().is_none_or(|last| last.0 < id), "updates are numbered as they arrive");
        // An update that waits for long would keep all gaps behind it.
        if self.places.len() > 2 * self.len {
            self.places.retain(|(_, value)| value.is_some());
        }
        self.places.push_back((id, Some(value)));
        self.len += 1;
    }

    /// Takes an update out.
    pub fn remove(&mut self, id: &UpdateId) -> Option<T> {
        let at = self.find(*id)?;
        let value = self.places[at].1.take()?;
        self.len -= 1;
        while self.places.front().is_some_and(|(_, value)| value.is_none()) {
            self.places.pop_front();
        }
        Some(value)
    }
}

impl<T> Index<&UpdateId> for ByUpdate<T> {
    type Output = T;
    fn index(&self, id: &UpdateId) -> &T {
        self.get(id).expect("the update is in the map")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Stream;
    use std::collections::BTreeMap;

    #[test]
    fn agrees_with_a_tree_and_keeps_few_gaps() {
        for seed in 0..8 {
            let mut stream = Stream::new(seed, "by update", 0, 0);
            let (mut map, mut tree) = (ByUpdate::default(), BTreeMap::new());
            for newest in 0..500 {
                map.push(UpdateId(newest), newest);
                tree.insert(UpdateId(newest), newest);
                assert!(map.places.len() <= 2 * tree.len(), "seed {seed}");
                // Some stay for ever; some are asked for twice, or before they came.
                for _ in 0..seed {
                    let id = UpdateId((newest + 1).saturating_sub(stream.below(12)));
                    assert_eq!(map.get(&id), tree.get(&id), "seed {seed}");
                    assert_eq!(map.remove(&id), tree.remove(&id), "seed {seed}");
                }
                assert!(map.len() == tree.len() && map.iter().eq(&tree), "seed {seed}");
            }
        }
    }
}
