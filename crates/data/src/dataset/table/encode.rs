//! Turns rows into a model's inputs. Training and prediction share this code.

use super::cell::{Cell, Missing, Record, boolean};
use super::error::{Result, TableError, Tally, quoted};
use super::file::TableFile;
use super::notation::Notation;
use super::number::Decimal;
use super::schema::{Feature, Kind, TableSchema};
use super::vocabulary::Lookup;
use hcddl_domain::math;

/// Whether warnings may quote cells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Quoting {
    Cells,
    Nothing,
}

impl Quoting {
    /// The rows of a tally in words, if there are any.
    pub fn place(self, tally: &Tally) -> Option<String> {
        let rows = tally.rows()?;
        Some(if self == Self::Cells { format!("{} in {rows}", quoted(&tally.example)) } else { rows })
    }
}

pub(super) struct Encoder<'a> {
    file: &'a TableFile,
    columns: Vec<Column<'a>>,
    missing: Missing,
}

struct Column<'a> {
    feature: &'a Feature,
    at: usize,
    notation: Notation,
    categories: Lookup,
    buffer: String,
    readable: u64,
    unreadable: Tally,
    ambiguous: Tally,
}

impl<'a> Encoder<'a> {
    pub fn new(schema: &'a TableSchema, file: &'a TableFile) -> Result<Self> {
        let column = |feature: &'a Feature| {
            let at = file.require(&feature.name)?;
            let notation = file.notations[at];
            Ok(Column {
                feature,
                at,
                notation: Notation { day_first: notation.day_first.or(feature.day_first), ..notation },
                categories: Lookup::new(&feature.categories),
                buffer: String::new(),
                readable: 0,
                unreadable: Tally::default(),
                ambiguous: Tally::default(),
            })
        };
        let columns = schema.features.iter().map(column).collect::<Result<_>>()?;
        Ok(Self { file, columns, missing: Missing::new(&schema.reading.missing) })
    }

    /// Appends the inputs of a row.
    pub fn push(&mut self, record: &Record, to: &mut Vec<f32>) {
        for column in &mut self.columns {
            let cell = record.cell(column.at);
            let is_missing = match column.feature.kind {
                Kind::Categorical => column.push_category(cell, record.row, &self.missing, to),
                _ => column.push_value(cell, record.row, &self.missing, to),
            };
            if column.feature.indicator {
                to.push(f32::from(is_missing));
            }
        }
    }

    /// Warns about the cells that could not be read, and refuses a column that mostly consists of them.
    pub fn finish(self, quoting: Quoting) -> Result<Vec<String>> {
        let mut warnings = Vec::new();
        for Column { feature, at, readable, unreadable, ambiguous, .. } in &self.columns {
            let (name, kind) = (quoted(&feature.name), feature.kind.name());
            if feature.kind == Kind::Categorical {
                let place = quoting.place(unreadable);
                warnings.extend(place.map(|place| {
                    format!("the column {name} has rare or unknown categories ({place}); they set no input")
                }));
                continue;
            }
            if let Some(rows) = unreadable.rows().filter(|_| unreadable.count > *readable) {
                let message = format!("has mostly other values in the {kind} column {name} ({rows})");
                let hint = "correct the cells, list them under `missing`, or change the column's type";
                return Err(
                    TableError::file(&self.file.path, message, hint).quoting(quoted(&unreadable.example))
                );
            }
            warnings.extend(quoting.place(unreadable).map(|place| {
                format!("the {kind} column {name} has other values ({place}), which count as missing; list them under `missing`, or set the type under `columns`")
            }));
            warnings.extend(quoting.place(ambiguous).map(|place| {
                format!("day and month are ambiguous in the column {name} ({place}); the day is read first unless `day_first` is false")
            }));
            warnings.extend(assumed_decimal(self.file, *at));
        }
        Ok(warnings.iter().map(|text| self.file.about(text)).collect())
    }
}

pub(super) fn assumed_decimal(file: &TableFile, at: usize) -> Option<String> {
    let notation = file.notations[at];
    notation.is_decimal_assumed.then(|| {
        let (name, mark) = (quoted(&file.header.names[at]), if notation.decimal == Decimal::Comma { ',' } else { '.' });
        format!("numbers like 1,234 or 1.234 are ambiguous in the column {name}; `{mark}` is read as the decimal mark unless `decimal` is set")
    })
}

pub(super) fn scaled(value: f64, mean: f64, std: f64) -> f32 {
    (((value - mean) / std) as f32).clamp(f32::MIN, f32::MAX)
}

impl Column<'_> {
    /// Returns whether the cell is missing.
    fn push_category(&mut self, cell: Cell<'_>, row: u64, missing: &Missing, to: &mut Vec<f32>) -> bool {
        let (start, key) = (to.len(), cell.key(&mut self.buffer));
        to.resize(start + self.feature.categories.len(), 0.0);
        if missing.has_key(key) && !self.feature.categories.iter().any(|category| category == key) {
            return true;
        }
        match self.categories.find(key) {
            Some(category) => to[start + category] = 1.0,
            None => self.unreadable.add(row, key),
        }
        false
    }

    /// Returns whether the cell is missing.
    #[inline]
    fn push_value(&mut self, cell: Cell<'_>, row: u64, missing: &Missing, to: &mut Vec<f32>) -> bool {
        let Feature { kind, mean, std, fill, ref periods, .. } = *self.feature;
        let read = match cell.number(self.notation.decimal) {
            Some(value) if missing.has_number(value) => None,
            Some(value) if kind != Kind::Date => Some(value),
            _ => self.date_or_boolean(cell, row, missing),
        };
        self.readable += u64::from(read.is_some());
        let value = read.or(fill).unwrap_or(mean);
        to.push(scaled(value, mean, std));
        for period in periods {
            let angle = std::f64::consts::TAU * value / period;
            to.extend([math::sin(angle) as f32, math::cos(angle) as f32]);
        }
        read.is_none()
    }

    fn date_or_boolean(&mut self, cell: Cell<'_>, row: u64, missing: &Missing) -> Option<f64> {
        let (key, day_first) = (cell.key(&mut self.buffer), self.notation.day_first);
        if missing.has_key(key) || Missing::is_placeholder(key) {
            return None;
        }
        let value = match (self.feature.kind, cell) {
            (Kind::Date, Cell::Date(days)) => Some(days),
            (Kind::Date, _) => cell.readings().and_then(|readings| {
                if day_first.is_none() && readings.is_ambiguous() {
                    self.ambiguous.add(row, key);
                }
                readings.choose(day_first)
            }),
            _ => boolean(key),
        };
        if value.is_none() {
            self.unreadable.add(row, key);
        }
        value
    }
}
