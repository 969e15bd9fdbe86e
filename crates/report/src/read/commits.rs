//! commits.csv. A long run has millions of commits of few nodes, so rows are small and share the names.

use super::csv::{Csv, Extent};
use hcddl_domain::error::UserError;
use std::collections::HashMap;
use std::path::Path;

/// All commits of a run, in the order in which they happened.
#[derive(Clone, Debug, Default)]
pub struct Commits {
    names: Vec<String>,
    rows: Vec<Row>,
    /// Names and staleness, those of each row behind those of the one before.
    contributors: Vec<(u32, u32)>,
}

#[derive(Clone, Copy, Debug)]
struct Row {
    node: u32,
    /// Where its contributors end.
    end: u32,
    version: u64,
    time: f64,
    bytes: f64,
}

/// A row of commits.csv.
#[derive(Clone, Copy, Debug)]
pub struct Commit<'a> {
    /// Who committed.
    pub node: &'a str,
    /// The new version.
    pub version: u64,
    /// Virtual seconds.
    pub time: f64,
    /// Bytes sent towards the node since its last commit.
    pub bytes: f64,
    names: &'a [String],
    contributors: &'a [(u32, u32)],
}

impl<'a> Commit<'a> {
    /// Whose updates went in, and how stale each was.
    pub fn contributors(&self) -> impl ExactSizeIterator<Item = (&'a str, u64)> + use<'a> {
        let names = self.names;
        self.contributors.iter().map(|(name, stale)| (names[*name as usize].as_str(), u64::from(*stale)))
    }

    /// Whether the same updates made the same version of the same node, whenever that was.
    #[must_use]
    pub fn has_content_of(&self, other: &Commit<'_>) -> bool {
        (self.node, self.version) == (other.node, other.version)
            && self.contributors().eq(other.contributors())
    }
}

impl PartialEq for Commit<'_> {
    fn eq(&self, other: &Self) -> bool {
        (self.time, self.bytes) == (other.time, other.bytes) && self.has_content_of(other)
    }
}

impl Commits {
    /// Reads the file.
    ///
    /// # Errors
    /// [`UserError`] when it is missing or damaged.
    pub fn read(path: &Path, next_step: &str) -> Result<Self, UserError> {
        Self::read_up_to(path, Extent::All, next_step)
    }

    pub(crate) fn read_up_to(path: &Path, extent: Extent, next_step: &str) -> Result<Self, UserError> {
        let mut commits = Self::default();
        // Vectors that grow leave as much again behind, which the allocator keeps for a while. Whatever fails here, reading will tell.
        let lines = super::csv::lines(path).unwrap_or(0);
        let _ = (commits.rows.try_reserve_exact(lines), commits.contributors.try_reserve_exact(lines));
        let mut numbers: HashMap<String, u32> = HashMap::new();
        Csv::each_up_to(path, extent, next_step, |csv| commits.push(csv, &mut numbers))?;
        Ok(commits)
    }

    fn push(&mut self, csv: &Csv, numbers: &mut HashMap<String, u32>) -> Result<(), UserError> {
        let mut number = |name: &str| {
            if let Some(number) = numbers.get(name) {
                return *number;
            }
            self.names.push(name.to_owned());
            let number = self.names.len() as u32 - 1;
            numbers.insert(name.to_owned(), number);
            number
        };
        let column = |name: &str| csv.column(name);
        let staleness = column("staleness")?;
        let from = csv.text(0, column("contributors")?).split(';').filter(|name| !name.is_empty());
        let stale = csv.text(0, staleness).split(';').filter(|number| !number.is_empty());
        for (name, stale) in from.zip(stale) {
            let stale = stale.parse().map_err(|_| csv.mistake(0, staleness, "whole numbers"))?;
            self.contributors.push((number(name), stale));
        }
        self.rows.push(Row {
            node: number(csv.text(0, column("node")?)),
            end: self.contributors.len() as u32,
            version: csv.whole(0, column("version")?)?,
            time: csv.number(0, column("virtual_time_s")?)?.unwrap_or(f64::NAN),
            bytes: csv.number(0, column("bytes")?)?.unwrap_or(0.0),
        });
        Ok(())
    }

    /// How many there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// One of them.
    #[must_use]
    pub fn get(&self, at: usize) -> Option<Commit<'_>> {
        let Row { node, end, version, time, bytes } = *self.rows.get(at)?;
        let start = at.checked_sub(1).map_or(0, |before| self.rows[before].end);
        let contributors = &self.contributors[start as usize..end as usize];
        Some(Commit {
            node: &self.names[node as usize],
            version,
            time,
            bytes,
            names: &self.names,
            contributors,
        })
    }

    /// All of them in order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = Commit<'_>> + Clone {
        (0..self.rows.len()).filter_map(|at| self.get(at))
    }

    /// The node whose commits count: the one that commits last without contributing to another one's commit.
    #[must_use]
    pub fn root(&self) -> Option<&str> {
        let mut contributes = vec![false; self.names.len()];
        self.contributors.iter().for_each(|(name, _)| contributes[*name as usize] = true);
        let root = self.rows.iter().rev().find(|row| !contributes[row.node as usize]).or(self.rows.last())?;
        Some(&self.names[root.node as usize])
    }
}
