//! Units: samples that belong together, because they come from one record of a file or from one group of records.
//!
//! A unit has a key that follows from its own content, and the key alone decides where the unit goes. Adding or removing one
//! unit therefore moves no other, which differential privacy depends on.

use crate::dataset::{Features, Labels, Samples};
use hcddl_domain::Stream;
use hcddl_domain::digest::of_bytes;
use hcddl_domain::rng::derived;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The unit of each sample of a set.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Units {
    pub keys: Vec<u64>,
    /// Whether DP-SGD counts, samples and clips whole units.
    pub are_private: bool,
    /// Whether no privacy depends on them, so that a split may look at all keys.
    #[serde(skip)]
    pub are_public: bool,
    /// The site of each sample in a validation set that joins several sites; otherwise empty.
    pub sites: Vec<u32>,
}

impl Units {
    pub fn select(&self, indexes: &[u32]) -> Self {
        Self {
            keys: indexes.iter().map(|index| self.keys[*index as usize]).collect(),
            are_private: self.are_private,
            are_public: self.are_public,
            sites: indexes.iter().filter_map(|index| self.sites.get(*index as usize)).copied().collect(),
        }
    }
}

/// The key of a group, from its name.
pub fn group_key(name: &str) -> u64 {
    of_bytes(name.as_bytes()).0 as u64
}

/// Gives records their keys.
#[derive(Debug, Default)]
pub struct RecordKeys(BTreeMap<u64, u64>);

impl RecordKeys {
    /// Equal records are numbered. Removing any of them is the same as removing the last, so the others keep their keys.
    pub fn key(&mut self, content: &[u8]) -> u64 {
        let digest = of_bytes(content).0 as u64;
        let copies = self.0.entry(digest).or_default();
        *copies += 1;
        derived(digest, *copies)
    }
}

/// A unit's uniform draw from [0, 1) for one purpose.
pub(crate) fn draw(key: u64, seed: u64, purpose: &str) -> f64 {
    Stream::new(seed, purpose, key, 0).uniform()
}

impl Samples {
    /// Without keys, the samples stay as they are.
    #[doc(hidden)]
    pub fn with_keys(mut self, keys: Vec<u64>) -> Self {
        self.units = (!keys.is_empty()).then(|| Units { keys, ..Units::default() });
        self
    }

    /// Makes each sample a unit, unless its reader has formed units.
    pub(crate) fn ensure_units(&mut self) -> &mut Units {
        let units = self.units.take().unwrap_or_else(|| {
            if self.windows.is_some() {
                return Units { keys: (0..self.len() as u64).collect(), ..Units::default() };
            }
            let mut records = RecordKeys::default();
            Units {
                keys: (0..self.len()).map(|index| records.key(&self.content(index))).collect(),
                ..Units::default()
            }
        });
        self.units.insert(units)
    }

    fn content(&self, index: usize) -> Vec<u8> {
        let (values, rows) = (self.place(index), self.rows(index));
        let mut bytes: Vec<u8> = match self.features() {
            Features::Bytes { pixels, .. } => pixels[values].to_vec(),
            Features::Floats(all) => all[values].iter().flat_map(|value| value.to_le_bytes()).collect(),
            Features::Tokens(all) => all[values].iter().flat_map(|token| token.to_le_bytes()).collect(),
        };
        match self.targets() {
            Labels::Classes(classes) => bytes.extend(classes[index].to_le_bytes()),
            Labels::Tags(tags) => bytes.extend(tags[rows].iter().flat_map(|tag| tag.to_le_bytes())),
            Labels::Values { values, len } => {
                bytes.extend(
                    values[rows.start * len..rows.end * len].iter().flat_map(|value| value.to_le_bytes()),
                );
            }
        }
        bytes.extend(
            self.owners().into_iter().flat_map(|owners| owners.names[owners.of[index] as usize].bytes()),
        );
        bytes
    }

    #[doc(hidden)]
    pub fn indexes(&self) -> Vec<u32> {
        (0..self.len() as u32).collect()
    }

    /// The positions in `indexes` of each unit's samples. Without units, each sample is one.
    #[doc(hidden)]
    #[must_use]
    pub fn by_unit(&self, indexes: &[u32]) -> Vec<Vec<u32>> {
        let mut members = BTreeMap::<u64, Vec<u32>>::new();
        for (index, position) in indexes.iter().zip(0..) {
            let key = self.units.as_ref().map_or(u64::from(position), |units| units.keys[*index as usize]);
            members.entry(key).or_default().push(position);
        }
        members.into_values().collect()
    }

    pub(crate) fn private_keys(&self) -> Option<&[u64]> {
        self.units.as_ref().filter(|units| units.are_private).map(|units| &units.keys[..])
    }

    /// The size of a shard of these samples, which counts units under DP-SGD.
    pub(crate) fn size_of(&self, indexes: &[u32]) -> u32 {
        (if self.private_keys().is_some() { self.by_unit(indexes).len() } else { indexes.len() }) as u32
    }

    /// The samples of some sites in a validation set; `None` unless it joins sites.
    #[doc(hidden)]
    #[must_use]
    pub fn of_sites(&self, wanted: &[u32]) -> Option<Vec<u32>> {
        let sites = &self.units.as_ref().filter(|units| !units.sites.is_empty())?.sites;
        Some((0..).zip(sites).filter(|(_, site)| wanted.contains(site)).map(|(index, _)| index).collect())
    }
}
