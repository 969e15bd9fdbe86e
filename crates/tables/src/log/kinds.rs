//! Two kinds of column that only a log has. A counter is a running total, and a held state has a row only when it changes.

use crate::cell::Record;
use std::collections::{BTreeMap, BTreeSet};

/// Fewer changes show no kind.
const CHANGES_MIN: u64 = 50;

/// Whether a counter has started again, as that of today's energy does at midnight.
pub(super) fn is_reset(before: f64, value: f64) -> bool {
    (0.0..before / 2.0).contains(&value)
}

/// The direction of each column's numbers.
#[derive(Default)]
pub(super) struct Directions {
    /// By device and column, the time and the value of the row before.
    last: BTreeMap<(usize, usize), (i64, f64)>,
    /// By column, the falls, the rises and the resets.
    changes: Vec<[u64; 3]>,
}

impl Directions {
    pub fn add(&mut self, (device, column): (usize, usize), time: i64, value: f64) {
        self.changes.resize(self.changes.len().max(column + 1), [0; 3]);
        let [falls, rises, _] = self.changes[column];
        // A meter that is out of reach reads 0.
        if value == 0.0 || falls > CHANGES_MIN + rises / 10 {
            return;
        }
        if let Some((when, before)) =
            self.last.insert((device, column), (time, value)).filter(|(_, before)| *before != value)
        {
            let (old, new) = if time >= when { (before, value) } else { (value, before) };
            self.changes[column][if is_reset(old, new) { 2 } else { usize::from(new > old) }] += 1;
        }
    }

    /// A detector counts on across resets. A forecast has to predict frequent ones, for which it needs the level.
    pub fn counters(&self, is_detector: bool) -> impl Iterator<Item = usize> {
        let per_reset = if is_detector { 10 } else { 199 };
        self.changes
            .iter()
            .enumerate()
            .filter(move |(_, [falls, rises, resets])| {
                *rises >= CHANGES_MIN.max(199 * falls + per_reset * resets)
            })
            .map(|(at, _)| at)
    }
}

/// The rows of one sensor in the long layout.
#[derive(Default)]
pub(super) struct Reports {
    pub columns: BTreeSet<usize>,
    last: String,
    rows: u64,
    repeats: u64,
}

impl Reports {
    /// The columns from `first` on are those of the sensors.
    pub fn add(&mut self, record: &Record, first: usize) {
        let mut cells = String::new();
        for at in (first..record.len()).filter(|at| record.cell(*at) != crate::cell::Cell::Empty) {
            self.columns.insert(at);
            cells += &record.cell(at).to_string();
        }
        self.rows += 1;
        self.repeats += u64::from(cells == self.last);
        self.last = cells;
    }

    /// A sensor that is polled repeats its values, or else keeps a steady rate.
    pub fn are_changes(&self, intervals: &[i64]) -> bool {
        let uneven =
            intervals.windows(2).filter(|pair| 2 * pair[0].max(pair[1]) > 3 * pair[0].min(pair[1])).count();
        self.rows >= CHANGES_MIN && 20 * self.repeats < self.rows && 4 * uneven > intervals.len()
    }
}
