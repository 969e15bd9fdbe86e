//! Counting, ordering and looking up the names of categories, classes and columns.

use super::number::{self, Decimal};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{BuildHasherDefault, Hasher};
use unicode_normalization::UnicodeNormalization;

/// Every text cell is looked up, and the standard hasher would take longer than parsing it.
type NameMap<T> = HashMap<String, T, BuildHasherDefault<NameHasher>>;

#[derive(Default)]
struct NameHasher(u64);

impl Hasher for NameHasher {
    fn write(&mut self, bytes: &[u8]) {
        self.0 ^= twox_hash::XxHash3_64::oneshot(bytes);
    }

    /// A text ends with a constant byte.
    fn write_u8(&mut self, _: u8) {}

    fn finish(&self) -> u64 {
        self.0
    }
}

/// Names in order of appearance, with their counts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Counter {
    positions: NameMap<usize>,
    pub counts: Vec<(String, u64)>,
    /// By position; empty unless people are counted.
    people: BTreeMap<usize, BTreeSet<u64>>,
}

impl Counter {
    pub fn len(&self) -> usize {
        self.counts.len()
    }

    pub fn position(&self, name: &str) -> Option<usize> {
        self.positions.get(name).copied()
    }

    /// Counts a name and returns its position.
    pub fn add(&mut self, name: &str) -> usize {
        let at = self.position(name).unwrap_or_else(|| {
            self.positions.insert(name.to_owned(), self.counts.len());
            self.counts.push((name.to_owned(), 0));
            self.counts.len() - 1
        });
        self.counts[at].1 += 1;
        at
    }

    /// As [`Counter::add`], for a row of this person.
    pub fn add_of(&mut self, name: &str, person: Option<u64>) -> usize {
        let at = self.add(name);
        if let Some(person) = person {
            self.people.entry(at).or_default().insert(person);
        }
        at
    }

    /// Takes over the names that only `other` has, and returns their rows.
    pub fn add_absent(&mut self, other: &Self) -> u64 {
        let known = self.len();
        for (from, (name, rows)) in other.counts.iter().enumerate() {
            if self.position(name).is_none() {
                let at = self.add(name);
                self.counts[at].1 = *rows;
                self.people.extend(other.people.get(&from).map(|people| (at, people.clone())));
            }
        }
        self.counts[known..].iter().map(|(_, rows)| rows).sum()
    }

    /// Each name with its rows and its support.
    pub fn supported(&self) -> impl Iterator<Item = (&String, u64, u64)> {
        let counts = self.counts.iter().enumerate();
        counts.map(|(at, (name, rows))| {
            (name, *rows, self.people.get(&at).map_or(*rows, |people| people.len() as u64))
        })
    }

    pub fn names(&self) -> Vec<String> {
        self.counts.iter().map(|(name, _)| name.clone()).collect()
    }
}

/// What the spellings of a name share: case, spacing, Unicode form, a final full stop and the notation of a number do not count.
pub fn normalised(name: &str) -> String {
    let name: String = name.nfkc().collect();
    if let Some(value) = number::parse(&name, Decimal::Point).filter(|value| value.abs() < 1e15) {
        return value.to_string();
    }
    let words = name.trim_end_matches('.').split(|c: char| c.is_whitespace() || c == '_');
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ").to_lowercase()
}

pub(crate) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Finds names in a list.
#[derive(Debug)]
pub(crate) struct Lookup {
    exact: NameMap<usize>,
    /// `None` where several names share a spelling.
    similar: NameMap<Option<usize>>,
}

impl Lookup {
    pub fn new<'a>(names: impl IntoIterator<Item = &'a String>) -> Self {
        let (mut exact, mut similar) = (NameMap::default(), NameMap::default());
        for (at, name) in names.into_iter().enumerate() {
            exact.insert(name.clone(), at);
            similar.entry(normalised(name)).and_modify(|at| *at = None).or_insert(Some(at));
        }
        Self { exact, similar }
    }

    pub fn find(&self, name: &str) -> Option<usize> {
        self.exact.get(name).copied().or_else(|| *self.similar.get(&normalised(name))?)
    }

    /// A column that an option names, or numbers from 0.
    pub fn column(&self, name: &str) -> Option<usize> {
        self.find(name).or_else(|| name.parse().ok().filter(|at| *at < self.exact.len()))
    }
}

/// A category or class.
#[derive(Debug)]
pub(crate) struct Level {
    /// The most frequent spelling comes first.
    pub spellings: Vec<String>,
    pub rows: u64,
}

/// Merges counts and spellings. Numbers are sorted by value, and other names alphabetically.
pub(crate) fn levels<'a>(
    counts: impl Iterator<Item = (&'a String, &'a u64)>,
    zeros_matter: bool,
) -> Vec<Level> {
    let mut groups: BTreeMap<String, BTreeMap<&String, u64>> = BTreeMap::new();
    for (name, rows) in counts {
        let key = if zeros_matter && is_digits(name) { name.clone() } else { normalised(name) };
        *groups.entry(key).or_default().entry(name).or_default() += rows;
    }
    let mut groups: Vec<_> = groups.into_iter().collect();
    let value = |key: &str| number::parse(key, Decimal::Point).unwrap_or(f64::INFINITY);
    groups.sort_by(|a, b| value(&a.0).total_cmp(&value(&b.0)));
    let level = |(_, group): (String, BTreeMap<&String, u64>)| {
        let mut spellings: Vec<String> = group.keys().map(|name| (*name).clone()).collect();
        spellings.sort_by_key(|name| std::cmp::Reverse(group[name]));
        Level { spellings, rows: group.values().sum() }
    };
    groups.into_iter().map(level).collect()
}
