//! Reads the numbers, dates and booleans of one column as a schema means them.

use super::Quoting;
use crate::cell::date::{self, DAY_SECONDS, Zone};
use crate::cell::notation::Notation;
use crate::cell::number::Decimal;
use crate::cell::{Cell, Missing, boolean};
use crate::error::{Result, TableError, Tally, quoted};
use crate::read::file::TableFile;
use crate::schema::{Feature, Kind, TableSchema};

/// A column with gaps in training may have nothing but unreadable cells in so few new rows.
const FEW_ROWS: u64 = 10;

pub(crate) struct ValueReader<'a> {
    feature: &'a Feature,
    file: &'a TableFile,
    /// What applies, and what the file's own rows suggest.
    notation: Notation,
    found: Notation,
    is_exact: bool,
    /// Shorter words are not read as booleans: among measurements, `T` may mean a trace.
    boolean_len_min: usize,
    zone: Option<Zone>,
    buffer: String,
    readable: u64,
    unreadable: Tally,
    ambiguous: Tally,
    contested: Tally,
    serial: Tally,
    shifted: Tally,
}

impl<'a> ValueReader<'a> {
    pub fn new(schema: &TableSchema, feature: &'a Feature, file: &'a TableFile, at: usize) -> Self {
        let reading = &schema.reading;
        let found = file.notations[at].or_decimal(reading.decimals.get(&feature.name));
        let notation = if file.is_input && reading.is_exact {
            // No row may change how another is read.
            let decimal = reading.format.decimal.or(reading.decimals.get(&feature.name).copied());
            Notation { decimal: decimal.unwrap_or_default(), day_first: feature.day_first, ..found }
        } else {
            Notation { day_first: found.day_first.or(feature.day_first), ..found }
        };
        Self {
            feature,
            file,
            notation,
            found,
            is_exact: reading.is_exact,
            boolean_len_min: match schema.encoding(feature).is_binary {
                _ if feature.kind == Kind::Boolean || !reading.is_exact => 1,
                Some(true) => 1,
                None => 2,
                Some(false) => usize::MAX,
            },
            zone: reading.zones.get(&feature.name).copied(),
            buffer: String::new(),
            readable: 0,
            unreadable: Tally::default(),
            ambiguous: Tally::default(),
            contested: Tally::default(),
            serial: Tally::default(),
            shifted: Tally::default(),
        }
    }

    /// `None` for a cell that is missing or unreadable.
    #[inline]
    pub fn read(&mut self, cell: Cell<'_>, row: u64, missing: &Missing) -> Option<f64> {
        let number = cell.number(self.notation.decimal);
        if self.found.decimal != self.notation.decimal && cell.number(self.found.decimal) != number {
            self.contested.add(row, cell);
        }
        let read = match number {
            Some(value) if missing.has_number(value) => None,
            Some(value) if self.feature.kind != Kind::Date => Some(value),
            _ => self.date_or_boolean(cell, number, row, missing),
        };
        self.readable += u64::from(read.is_some());
        read
    }

    fn date_or_boolean(
        &mut self,
        cell: Cell<'_>,
        number: Option<f64>,
        row: u64,
        missing: &Missing,
    ) -> Option<f64> {
        let key = cell.key(&mut self.buffer);
        if missing.has_key(key) || Missing::is_placeholder(key) {
            return None;
        }
        let value = match (self.feature.kind, number.filter(|_| self.is_exact)) {
            (Kind::Date, Some(number)) => date::of_number(number).inspect(|_| self.serial.add(row, cell)),
            (Kind::Date, None) => self.date(cell, row),
            _ => boolean(key).filter(|_| key.len() >= self.boolean_len_min),
        };
        if value.is_none() {
            self.unreadable.add(row, cell.key(&mut self.buffer));
        }
        value
    }

    fn date(&mut self, cell: Cell<'_>, row: u64) -> Option<f64> {
        let (days, zone) = if let Cell::Date(days) = cell {
            (days, self.found.zone)
        } else {
            let (readings, order) = (cell.readings()?, self.notation.day_first);
            if readings.is_ambiguous()
                && self.found.day_first.is_some_and(|found| found != order.unwrap_or(true))
            {
                self.contested.add(row, cell);
            } else if readings.is_ambiguous() && order.or(self.found.day_first).is_none() {
                self.ambiguous.add(row, cell);
            }
            (readings.choose(order.filter(|_| !self.is_exact || readings.is_ambiguous()))?, readings.zone)
        };
        let seconds = match (self.zone, zone) {
            (Some(Zone::Offset(recorded)), Some(Zone::Local)) => -recorded,
            (Some(Zone::Local), Some(Zone::Offset(own))) => own,
            _ => return Some(days),
        };
        self.shifted.add(row, cell);
        Some(days + f64::from(seconds) / DAY_SECONDS)
    }

    pub fn check(&self) -> Result<()> {
        let Some(rows) = self.contested.rows() else { return Ok(()) };
        let (what, option) = match self.found.day_first.filter(|_| self.feature.kind == Kind::Date) {
            Some(day_first) => ("order of day and month", format!("day_first={day_first}")),
            None => ("decimal mark", format!("decimal={}", self.found.decimal.mark())),
        };
        let name = quoted(&self.feature.name);
        let message = format!(
            "seems to have another {what} than the model records, so the column {name} is ambiguous ({rows})"
        );
        let hint = format!("confirm the file's notation with `--data-option {option}`");
        Err(TableError::file(&self.file.path, message, hint).quoting(quoted(&self.contested.example)))
    }

    pub fn finish(&self, quoting: Quoting) -> Result<Vec<String>> {
        let (name, kind, unreadable) =
            (quoted(&self.feature.name), self.feature.kind.name(), &self.unreadable);
        let tolerated = if self.file.is_input && self.feature.indicator { FEW_ROWS } else { 0 };
        if let Some(rows) = unreadable.rows().filter(|_| unreadable.count > self.readable.max(tolerated)) {
            let message = format!("has mostly other values in the {kind} column {name} ({rows})");
            let hint = "correct the cells, list them under `missing`, or change the column's type";
            return Err(TableError::file(&self.file.path, message, hint).quoting(quoted(&unreadable.example)));
        }
        let warnings = [
            quoting.place(unreadable).map(|place| {
                format!("the {kind} column {name} has other values ({place}), which count as missing; list them under `missing`, or set the type under `columns`")
            }),
            quoting.place(&self.ambiguous).map(|place| {
                format!("day and month are ambiguous in the column {name} ({place}); the day is read first unless `day_first` is false")
            }),
            quoting.place(&self.serial).map(|place| {
                format!("the date column {name} has numbers ({place}); by their size, they are read as Excel's serial dates or as Unix times")
            }),
            quoting.place(&self.shifted).map(|place| match self.zone {
                Some(Zone::Offset(seconds)) => format!(
                    "the column {name} has times without a time zone ({place}); they are taken to be at UTC{:+}, as in training",
                    f64::from(seconds) / 3600.0
                ),
                _ => format!("the column {name} has times with a time zone ({place}), unlike in training; their clock time is used"),
            }),
            assumed_decimal(self.notation, &self.feature.name),
        ];
        Ok(warnings.into_iter().flatten().collect())
    }
}

pub(crate) fn assumed_decimal(notation: Notation, column: &str) -> Option<String> {
    notation.is_decimal_assumed.then(|| {
        let (name, mark) = (quoted(column), Decimal::mark(notation.decimal));
        format!("numbers like 1,234 or 1.234 are ambiguous in the column {name}; `{mark}` is read as the decimal mark unless `decimal` is set")
    })
}
