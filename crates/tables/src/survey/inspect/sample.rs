//! The first rows of a table, as ranks that show how much two rows differ.

use crate::cell::date;
use crate::cell::{Cell, Missing};
use crate::error::Result;
use crate::options::{TableOptions, texts};
use crate::survey::Part;
use hcddl_data::dataset::unit::group_key;
use std::collections::BTreeSet;

const CELLS_MAX: usize = 2_000_000;
/// Pairs of rows that one value contributes, so that a frequent one does not decide alone.
const PAIRS_MAX: usize = 50;

pub(super) type Pairs = Vec<(usize, usize)>;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Whole,
    Fraction,
    Date,
    Text,
}

impl Kind {
    pub fn is_numeric(self) -> bool {
        matches!(self, Self::Whole | Self::Fraction)
    }
}

/// A column as it was read. NaN marks a gap.
#[derive(Clone, Default)]
struct Cells {
    values: Vec<f64>,
    hashes: Vec<f64>,
    dates: usize,
    spaces: usize,
    /// These two cover the whole file.
    has_gaps: bool,
    has_texts: bool,
}

fn read_cells(part: &Part, options: &TableOptions) -> Result<Vec<Cells>> {
    let (missing, mut buffer, notations) =
        (Missing::new(&options.reading().missing), String::new(), &part.file.notations);
    let mut columns = vec![Cells::default(); notations.len()];
    part.file.rows(|record| {
        if missing.has_key(record.cell(part.outputs[0]).key(&mut buffer)) {
            return Ok(());
        }
        for (at, (cells, notation)) in columns.iter_mut().zip(notations).enumerate() {
            let cell: Cell<'_> = record.cell(at);
            let (key, number) = (cell.key(&mut buffer), cell.number(notation.decimal));
            let is_present = !missing.has_key(key);
            let value = number
                .or_else(|| cell.date(notation.day_first.or(options.read.day_first)))
                .filter(|_| is_present);
            cells.has_gaps |= !is_present;
            cells.has_texts |= value.is_none();
            if cells.values.len() * notations.len() < CELLS_MAX {
                cells.values.push(value.unwrap_or(f64::NAN));
                cells.hashes.push(if is_present { group_key(key) as f64 } else { f64::NAN });
                cells.dates += usize::from(value.is_some() && number.is_none());
                cells.spaces += key.matches(' ').count();
            }
        }
        Ok(())
    })?;
    Ok(columns)
}

pub(super) struct Column {
    pub name: String,
    pub kind: Kind,
    pub distinct: usize,
    pub is_feature: bool,
    pub is_complete: bool,
    pub is_prose: bool,
    /// Nearly all changes from row to row go in one direction.
    pub is_sorted: bool,
    pub could_be_dates: bool,
    pub shares_test_values: bool,
    pub is_later_in_test: Option<bool>,
    pub random_difference: f64,
    /// From 0 to 1.
    ranks: Vec<f64>,
}

fn sorted(values: &[f64]) -> Vec<f64> {
    let mut present: Vec<f64> = values.iter().copied().filter(|value| !value.is_nan()).collect();
    present.sort_unstable_by(f64::total_cmp);
    present
}

impl Column {
    fn new(name: &str, cells: &Cells, test: Option<&Cells>, is_label: bool, random: &Pairs) -> Self {
        let (numbers, hashes) = (sorted(&cells.values), sorted(&cells.hashes));
        let could_be_dates = numbers.iter().all(|value| date::of_number(*value).is_some());
        let has_lost_digits = numbers.last().is_some_and(|most| *most > 1e15) && !could_be_dates;
        let kind = if is_label || has_lost_digits || 10 * numbers.len() <= 9 * hashes.len() {
            Kind::Text
        } else if 2 * cells.dates > numbers.len() {
            Kind::Date
        } else if numbers.iter().all(|value| value.fract() == 0.0) {
            Kind::Whole
        } else {
            Kind::Fraction
        };
        let (values, ascending) =
            if kind == Kind::Text { (&cells.hashes, &hashes) } else { (&cells.values, &numbers) };
        let rank = |value: &f64| {
            let ends = ascending.partition_point(|other| other < value)
                + ascending.partition_point(|other| other <= value);
            if value.is_nan() { f64::NAN } else { ends as f64 / (2 * ascending.len()) as f64 }
        };
        let [rises, falls] =
            [f64::lt, f64::gt].map(|is| values.windows(2).filter(|pair| is(&pair[0], &pair[1])).count());
        let is_shared = |hash: &f64| hashes.binary_search_by(|other| other.total_cmp(hash)).is_ok();
        let is_later = |test: &Cells| sorted(&test.values).first() >= numbers.get(numbers.len() * 9 / 10);
        let mut column = Self {
            name: name.to_owned(),
            kind,
            distinct: ascending.chunk_by(|a, b| a == b).count(),
            is_feature: true,
            is_complete: !cells.has_gaps
                && (kind == Kind::Text || !cells.has_texts)
                && test.is_none_or(|test| !test.has_gaps),
            is_prose: cells.spaces > 3 * values.len(),
            is_sorted: kind != Kind::Text && 30 * rises.min(falls) < rises.max(falls),
            could_be_dates,
            shares_test_values: test.is_some_and(|test| test.hashes.iter().any(is_shared)),
            is_later_in_test: test.map(is_later),
            random_difference: 1.0,
            ranks: values.iter().map(rank).collect(),
        };
        column.random_difference = column.difference(random).unwrap_or(0.0);
        column
    }

    /// How much these pairs of rows differ, relative to random pairs.
    pub fn difference(&self, pairs: &Pairs) -> Option<f64> {
        let gaps = pairs.iter().map(|(a, b)| self.ranks[*a] - self.ranks[*b]).filter(|gap| !gap.is_nan());
        let distance = |gap: f64| if self.kind == Kind::Text { f64::from(gap != 0.0) } else { gap * gap };
        let (sum, count) = gaps.fold((0.0, 0.0), |(sum, count), gap| (sum + distance(gap), count + 1.0));
        Some(sum / count / self.random_difference).filter(|relative| relative.is_finite())
    }

    /// Whether rows in this order were sorted by the column.
    pub fn is_grouped(&self, order: &[usize]) -> bool {
        self.is_sorted || self.kind == Kind::Text && self.changes(order) <= self.distinct
    }

    pub fn changes(&self, order: &[usize]) -> usize {
        order.windows(2).filter(|pair| self.ranks[pair[0]] != self.ranks[pair[1]]).count()
    }
}

pub(super) struct Sample {
    pub columns: Vec<Column>,
    pub output: Column,
    /// Unless a test file lacks it.
    pub owner: Option<Column>,
    pub has_test_file: bool,
    /// The file has no further rows.
    pub is_whole: bool,
    /// All rows, in an order that tells nothing.
    pub shuffled: Vec<usize>,
}

impl Sample {
    pub fn read(options: &TableOptions) -> Result<Self> {
        let part = Part::training(options)?;
        let test = options.test.as_ref().map(|_| part.test_file(options)).transpose()?;
        let (cells, test_cells) =
            (read_cells(&part, options)?, test.as_ref().map(|test| read_cells(test, options)).transpose()?);
        let shuffled: Vec<usize> = hcddl_data::dataset::shuffled(cells[0].values.len(), 0, "inspect")
            .into_iter()
            .map(|row| row as usize)
            .collect();
        let (random, names) = (super::consecutive(&shuffled), &part.file.header.names);
        let skipped: BTreeSet<usize> = texts(options.roles.skip.as_ref())
            .iter()
            .filter_map(|name| part.file.columns.column(name))
            .collect();
        let tested = |at: usize| Some(&test_cells.as_ref()?[test.as_ref()?.file.columns.find(&names[at])?]);
        let column = |at: usize, is_label| Column {
            is_feature: !skipped.contains(&at),
            ..Column::new(&names[at], &cells[at], tested(at), is_label, &random)
        };
        let is_input = |at: &usize| {
            !part.outputs.contains(at) && part.owner != Some(*at) && tested(*at).is_some() == test.is_some()
        };
        Ok(Self {
            columns: (0..names.len()).filter(is_input).map(|at| column(at, false)).collect(),
            output: column(part.outputs[0], options.roles.label.is_some()),
            owner: part.owner.filter(|at| tested(*at).is_some() == test.is_some()).map(|at| column(at, true)),
            has_test_file: test.is_some(),
            is_whole: shuffled.len() * names.len() < CELLS_MAX,
            shuffled,
        })
    }

    /// The rows that have a value, by that value.
    pub fn order(&self, column: &Column) -> Vec<usize> {
        let mut order: Vec<usize> =
            self.shuffled.iter().copied().filter(|row| !column.ranks[*row].is_nan()).collect();
        order.sort_by(|a, b| column.ranks[*a].total_cmp(&column.ranks[*b]));
        order
    }

    /// Pairs of rows with the same value, and as many with neighbouring values.
    pub fn pairs_by_value(&self, column: &Column) -> [Pairs; 2] {
        let order = self.order(column);
        let runs: Vec<&[usize]> = order.chunk_by(|a, b| column.ranks[*a] == column.ranks[*b]).collect();
        let triples = runs.windows(2).flat_map(|both| both[0].windows(2).zip(both[1]).take(PAIRS_MAX));
        let both: (Pairs, Pairs) = triples.map(|(own, next)| ((own[0], own[1]), (own[0], *next))).unzip();
        both.into()
    }
}
