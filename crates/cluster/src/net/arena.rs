//! Values by key, side by side in one vector. With a hundred thousand flows at a time every level of a tree is a line that no cache
//! holds, and a hash table of large values is half empty and scatters those that are used together. Here the table holds only
//! slots, those of keys in a row side by side; the slot that was freed last is filled next, and whoever keeps a slot needs no table.

use hcddl_domain::cache::prefetch;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::ops::{Index, IndexMut};

/// Where a value lies in an [`Arena`], until it is removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Slot(u32);

/// Which memory of a look-up is asked for ahead: what tells where a value lies has to be there before the value can be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wanted {
    /// First.
    Place,
    /// Some events later.
    Value,
}

/// The end of a chain.
const END: u32 = u32::MAX;

/// A map whose values keep their [`Slot`], also when it is saved and loaded. Keys are serial numbers, or pairs of these in the two halves
/// of a word.
#[derive(Clone, Debug)]
pub struct Arena<K, V> {
    entries: Vec<Option<(K, V)>>,
    free: Vec<Slot>,
    /// The first slot of each bucket's chain; a power of two of them, at least twice as many as entries.
    heads: Vec<u32>,
    /// For each slot the next one of its chain.
    links: Vec<u32>,
}

impl<K, V> Default for Arena<K, V> {
    fn default() -> Self {
        Self { entries: Vec::new(), free: Vec::new(), heads: vec![END], links: Vec::new() }
    }
}

// Whatever the order within chains.
impl<K: PartialEq, V: PartialEq> PartialEq for Arena<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.entries == other.entries && self.free == other.free
    }
}

impl<K: Copy + Ord + Into<u64>, V> Arena<K, V> {
    /// An empty one that need not move while it grows to so many values. What a large vector leaves behind when it does stays resident.
    #[must_use]
    pub fn with_capacity(values: usize) -> Self {
        let (free, links) = (Vec::with_capacity(values), Vec::with_capacity(values));
        let mut heads = Vec::with_capacity((2 * values).next_power_of_two());
        heads.push(END);
        Self { entries: Vec::with_capacity(values), free, heads, links }
    }

    /// How many values there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.len() - self.free.len()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The larger half counts on from where the smaller one is scattered to: a server's children, in either direction, are in a row.
    fn bucket(&self, key: K) -> usize {
        let (high, low) = ((key.into() >> 32) as u32, key.into() as u32);
        let start = 2 * u64::from(high.min(low)) + u64::from(high > low);
        // The golden ratio (Knuth, The art of computer programming, volume 3, section 6.4).
        let start = (start.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as u32;
        start.wrapping_add(high.max(low)) as usize & (self.heads.len() - 1)
    }

    /// Puts a slot in front of the chain of its key.
    fn link(&mut self, key: K, slot: u32) {
        let bucket = self.bucket(key);
        self.links[slot as usize] = std::mem::replace(&mut self.heads[bucket], slot);
    }

    /// Makes the table anew, for the entries that there are.
    fn relink(&mut self) {
        self.heads.clear();
        self.heads.resize((2 * self.entries.len()).next_power_of_two(), END);
        self.links.resize(self.entries.len(), END);
        for slot in 0..self.entries.len() {
            if let Some((key, _)) = self.entries[slot] {
                self.link(key, slot as u32);
            }
        }
    }

    /// The slots of a chain from this one on.
    fn chain(&self, first: u32) -> impl Iterator<Item = Slot> {
        let some = |slot| (slot != END).then_some(Slot(slot));
        std::iter::successors(some(first), move |slot| some(self.links[slot.0 as usize]))
    }

    /// Adds a value.
    ///
    /// # Panics
    /// If the key has one already.
    pub fn insert(&mut self, key: K, value: V) -> Slot {
        assert!(self.slot(&key).is_none(), "a key is in use already");
        let slot = self.free.pop().unwrap_or_else(|| {
            self.entries.push(None);
            self.links.push(END);
            if self.heads.len() < 2 * self.entries.len() {
                self.relink();
            }
            Slot(self.entries.len() as u32 - 1)
        });
        self.link(key, slot.0);
        // Writing only: the old entry is `None`, and to look at it would wait for memory.
        std::mem::forget(self.entries[slot.0 as usize].replace((key, value)));
        // Values come in bursts, and the slots that were freed before one lie anywhere.
        self.free.last().into_iter().for_each(|next| self.prefetch(*next));
        slot
    }

    /// Takes the value of a key out.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        let (bucket, slot) = (self.bucket(*key), self.slot(key)?);
        let before = self.chain(self.heads[bucket]).take_while(|other| *other != slot).last();
        let after = self.links[slot.0 as usize];
        match before {
            Some(before) => self.links[before.0 as usize] = after,
            None => self.heads[bucket] = after,
        }
        self.free.push(slot);
        self.entries[slot.0 as usize].take().map(|(_, value)| value)
    }

    /// Where the value of a key lies.
    #[inline]
    pub fn slot(&self, key: &K) -> Option<Slot> {
        let mut slot = self.heads[self.bucket(*key)];
        while slot != END && self.at(Slot(slot)).is_none_or(|(own, _)| own != key) {
            slot = self.links[slot as usize];
        }
        (slot != END).then_some(Slot(slot))
    }

    /// Asks for the memory of a slot.
    pub fn prefetch(&self, slot: Slot) {
        prefetch(&self.entries[slot.0 as usize]);
        prefetch(&self.links[slot.0 as usize]);
    }

    /// Asks for the memory that a look at a key will most likely read.
    #[inline]
    pub fn expect(&self, key: K, wanted: Wanted) {
        let first = &self.heads[self.bucket(key)];
        match wanted {
            Wanted::Place => prefetch(first),
            Wanted::Value if *first != END => self.prefetch(Slot(*first)),
            Wanted::Value => {}
        }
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
        // By the table, a line of the cache at a time, until all were seen: after a burst most slots and buckets may be empty.
        let used =
            self.heads.chunks(16).filter(|heads| heads.iter().fold(END, |all, head| all & head) != END);
        let slots = used.flatten().flat_map(|first| self.chain(*first)).take(self.len());
        let entries = slots.filter_map(|slot| self.at(slot));
        let mut keys: Vec<K> = entries.filter(|(_, value)| is_meant(value)).map(|(key, _)| *key).collect();
        keys.sort_unstable();
        keys
    }
}

impl<K, V> Index<Slot> for Arena<K, V> {
    type Output = V;
    fn index(&self, slot: Slot) -> &V {
        &self.entries[slot.0 as usize].as_ref().expect("the slot is in use").1
    }
}

impl<K, V> IndexMut<Slot> for Arena<K, V> {
    fn index_mut(&mut self, slot: Slot) -> &mut V {
        &mut self.entries[slot.0 as usize].as_mut().expect("the slot is in use").1
    }
}

impl<K: Copy + Ord + Into<u64>, V> Index<&K> for Arena<K, V> {
    type Output = V;
    fn index(&self, key: &K) -> &V {
        self.get(key).expect("the key has a value")
    }
}

// Without the table, whose order would make different files of equal states.
impl<K: Serialize, V: Serialize> Serialize for Arena<K, V> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        (&self.entries, &self.free).serialize(to)
    }
}

impl<'de, K: Copy + Ord + Into<u64> + Deserialize<'de>, V: Deserialize<'de>> Deserialize<'de>
    for Arena<K, V>
{
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let (entries, free): (Vec<Option<(K, V)>>, _) = Deserialize::deserialize(from)?;
        let mut arena = Self { entries, free, ..Self::default() };
        arena.relink();
        Ok(arena)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_holds_what_a_sorted_map_holds_also_where_keys_share_buckets() {
        for seed in 0..6 {
            let mut stream = hcddl_domain::Stream::new(seed, "arena", 0, 0);
            let (mut arena, mut map) = (Arena::default(), std::collections::BTreeMap::new());
            for step in 0..4000 {
                let (a, b) = (stream.below(20), stream.below(20));
                let key = [20 * a + b, a << 32 | b, (a << 16) + b % 2][seed as usize % 3];
                match map.remove(&key) {
                    None => drop((arena.insert(key, step), map.insert(key, step))),
                    value => assert_eq!(arena.remove(&key), value, "seed {seed}, step {step}"),
                }
                assert_eq!(arena.get(&key), map.get(&key), "seed {seed}, step {step}");
            }
            assert!(
                arena.keys_where(|_| true).iter().eq(map.keys()) && arena.len() == map.len(),
                "seed {seed}"
            );
        }
    }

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
