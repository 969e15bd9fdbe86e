//! Values by key, side by side in one vector. With a hundred thousand flows at a time every level of a tree is a line that no cache
//! holds, and a hash table of large values is half empty and scatters those that are used together. Here the table holds only
//! slots, the slot that was freed last is filled next, and whoever keeps a slot needs no table.

use super::MixHasher;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hash};
use std::ops::{Index, IndexMut};

/// Where a value lies in an [`Arena`], until it is removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Slot(u32);

/// A map whose values keep their [`Slot`], also when it is saved and loaded.
#[derive(Clone, Debug, PartialEq)]
pub struct Arena<K: Eq + Hash, V> {
    entries: Vec<Option<(K, V)>>,
    free: Vec<Slot>,
    slots: HashMap<K, Slot, BuildHasherDefault<MixHasher>>,
}

impl<K: Eq + Hash, V> Default for Arena<K, V> {
    fn default() -> Self {
        Self { entries: Vec::new(), free: Vec::new(), slots: HashMap::default() }
    }
}

impl<K: Copy + Ord + Hash, V> Arena<K, V> {
    /// How many values there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.slots.len()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// Adds a value.
    ///
    /// # Panics
    /// If the key has one already.
    pub fn insert(&mut self, key: K, value: V) -> Slot {
        let slot = self.free.pop().unwrap_or_else(|| {
            self.entries.push(None);
            Slot(self.entries.len() as u32 - 1)
        });
        assert!(self.slots.insert(key, slot).is_none(), "a key is in use already");
        self.entries[slot.0 as usize] = Some((key, value));
        slot
    }

    /// Takes the value of a key out.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        let slot = self.slots.remove(key)?;
        self.free.push(slot);
        self.entries[slot.0 as usize].take().map(|(_, value)| value)
    }

    /// Where the value of a key lies.
    pub fn slot(&self, key: &K) -> Option<Slot> {
        self.slots.get(key).copied()
    }

    /// What lies in a slot now.
    #[must_use]
    pub fn at(&self, slot: Slot) -> Option<&(K, V)> {
        self.entries[slot.0 as usize].as_ref()
    }

    /// The value of a key.
    pub fn get(&self, key: &K) -> Option<&V> {
        self.slot(key).map(|slot| &self[slot])
    }

    /// The value of a key, to be changed.
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.slot(key).map(|slot| &mut self[slot])
    }

    /// All values, in no particular order.
    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.entries.iter().flatten().map(|(_, value)| value)
    }

    /// The keys of the values that are meant, ascending.
    pub fn keys_where(&self, is_meant: impl Fn(&V) -> bool) -> Vec<K> {
        // By the table: after a burst most slots may be empty.
        let mut keys = Vec::new();
        for (key, slot) in &self.slots {
            keys.extend(is_meant(&self[*slot]).then_some(*key));
        }
        keys.sort_unstable();
        keys
    }
}

impl<K: Eq + Hash, V> Index<Slot> for Arena<K, V> {
    type Output = V;
    fn index(&self, slot: Slot) -> &V {
        &self.entries[slot.0 as usize].as_ref().expect("the slot is in use").1
    }
}

impl<K: Eq + Hash, V> IndexMut<Slot> for Arena<K, V> {
    fn index_mut(&mut self, slot: Slot) -> &mut V {
        &mut self.entries[slot.0 as usize].as_mut().expect("the slot is in use").1
    }
}

impl<K: Eq + Hash, V> Index<&K> for Arena<K, V> {
    type Output = V;
    fn index(&self, key: &K) -> &V {
        &self[self.slots[key]]
    }
}

// Without the table, whose order would make different files of equal states.
impl<K: Eq + Hash + Serialize, V: Serialize> Serialize for Arena<K, V> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        (&self.entries, &self.free).serialize(to)
    }
}

impl<'de, K: Copy + Eq + Hash + Deserialize<'de>, V: Deserialize<'de>> Deserialize<'de> for Arena<K, V> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let (entries, free): (Vec<Option<(K, V)>>, _) = Deserialize::deserialize(from)?;
        let slots = entries.iter().zip(0..).filter_map(|(entry, at)| Some((entry.as_ref()?.0, Slot(at))));
        Ok(Self { slots: slots.collect(), entries, free })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_are_used_again_and_survive_saving() {
        let mut arena = Arena::default();
        let [seven, eight, nine] = [7u64, 8, 9].map(|key| arena.insert(key, key * 10));
        assert_eq!((arena.remove(&7), arena.remove(&7), arena.at(seven)), (Some(70), None, None));
        let mut arena: Arena<u64, u64> = serde_json::from_value(serde_json::json!(arena)).unwrap();
        assert_eq!((arena[eight], arena.slot(&9), arena.len()), (80, Some(nine), 2));
        assert_eq!(arena.insert(12, 120), seven);
        assert_eq!(arena.keys_where(|value| *value > 80), [9, 12]);
    }
}
