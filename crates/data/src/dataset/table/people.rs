//! Who is behind the numbers of a column.

use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub(crate) struct People {
    /// Each one's rows, and their value while they have only one.
    each: BTreeMap<u64, (u64, Option<f64>)>,
    /// By the bits of a value that may be a category.
    by_value: BTreeMap<u64, BTreeSet<u64>>,
}

/// Both zeros are one value.
fn bits(value: f64) -> u64 {
    (value + 0.0).to_bits()
}

impl People {
    pub fn add(&mut self, person: u64, value: f64, may_be_category: bool) {
        let (rows, only) = self.each.entry(person).or_insert((0, Some(value)));
        *rows += 1;
        *only = only.filter(|only| *only == value);
        if may_be_category {
            self.by_value.entry(bits(value)).or_default().insert(person);
        }
    }

    pub fn count(&self) -> u64 {
        self.each.len() as u64
    }

    pub fn having(&self, value: f64) -> u64 {
        self.by_value.get(&bits(value)).map_or(0, |people| people.len() as u64)
    }

    /// So many rows belong to at least this number of people.
    pub fn behind(&self, rows: u64) -> u64 {
        rows.div_ceil(self.each.values().map(|(rows, _)| *rows).max().unwrap_or(1))
    }

    /// The value that most people have in all their rows, with those rows and people.
    pub fn mode(&self) -> Option<(f64, u64, u64)> {
        let mut values = BTreeMap::new();
        for (rows, value) in self.each.values().filter_map(|(rows, only)| Some((*rows, (*only)?))) {
            let own = values.entry(bits(value)).or_insert((value, 0, 0));
            *own = (value, own.1 + rows, own.2 + 1);
        }
        values.into_values().max_by_key(|(.., people)| *people)
    }
}
