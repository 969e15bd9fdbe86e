//! Detects how each column of a file writes numbers and dates.

use super::date::Zone;
use super::number::{Decimal, formatted};
use super::{Cell, Record};

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Notation {
    pub decimal: Decimal,
    /// The column has numbers such as `1,234`, and nothing in the file shows what they mean.
    pub is_decimal_assumed: bool,
    pub is_decimal_known: bool,
    pub day_first: Option<bool>,
    /// Of the first time of day.
    pub zone: Option<Zone>,
}

impl Notation {
    /// A file that does not show its decimal mark has that of the training file.
    pub fn or_decimal(self, recorded: Option<&Decimal>) -> Self {
        match recorded {
            Some(&decimal) if !self.is_decimal_known && decimal != self.decimal => {
                Self { decimal, is_decimal_assumed: false, ..self }
            }
            _ => self,
        }
    }
}

/// Counts of the cells that show a column's notation, or that depend on it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Evidence {
    /// Decimal commas minus decimal points.
    commas: i64,
    /// Days first minus months first.
    days_first: i64,
    ambiguous_comma: bool,
    ambiguous_point: bool,
    ambiguous_date: bool,
    pub zone: Option<Zone>,
}

impl Evidence {
    pub fn of(head: &[Record], at: usize) -> Self {
        let mut evidence = Self::default();
        head.iter().for_each(|record| evidence.add(record.cell(at)));
        evidence
    }

    pub fn add(&mut self, cell: Cell<'_>) {
        if matches!(cell, Cell::Date(_)) {
            self.zone = Some(Zone::Local);
        }
        let Cell::Text(text) = cell else { return };
        match (formatted(text, Decimal::Point), formatted(text, Decimal::Comma)) {
            (Some(_), None) => self.commas -= 1,
            (None, Some(_)) => self.commas += 1,
            (Some(_), Some(_)) => {
                self.ambiguous_comma |= text.contains(',');
                self.ambiguous_point |= text.contains('.');
            }
            (None, None) => {
                let Some(readings) = cell.readings() else { return };
                self.zone = self.zone.or(readings.zone);
                self.ambiguous_date |= readings.is_ambiguous();
                self.days_first += readings.evidence().map_or(0, |day_first| if day_first { 1 } else { -1 });
            }
        }
    }

    pub fn lacks_date_order(&self) -> bool {
        self.ambiguous_date && self.days_first == 0
    }
}

/// A column without evidence follows the rest of its file.
pub(crate) fn decide(columns: &[Evidence], separator: Option<u8>, chosen: Option<Decimal>) -> Vec<Notation> {
    let commas: i64 = columns.iter().map(|column| column.commas).sum();
    let days_first: i64 = columns.iter().map(|column| column.days_first).sum();
    let vote = |own: i64, all: i64| [own, all].into_iter().find(|votes| *votes != 0).map(|votes| votes > 0);
    // Spreadsheets use semicolons where the comma is the decimal mark.
    let has_semicolons = separator == Some(b';');
    let notation = |column: &Evidence| {
        let known = chosen.map(|decimal| decimal == Decimal::Comma).or(vote(column.commas, commas));
        let is_comma = known.unwrap_or(column.ambiguous_comma && has_semicolons);
        Notation {
            decimal: if is_comma { Decimal::Comma } else { Decimal::Point },
            is_decimal_assumed: known.is_none()
                && (column.ambiguous_comma || column.ambiguous_point && has_semicolons),
            is_decimal_known: known.is_some(),
            zone: column.zone,
            day_first: vote(column.days_first, days_first),
        }
    };
    columns.iter().map(notation).collect()
}
