//! Reads a row's label or regression targets.

use crate::cell::notation::Notation;
use crate::cell::{Missing, Record};
use crate::error::{Result, TableError, quoted};
use crate::options::Reading;
use crate::read::file::TableFile;

pub(crate) struct Outputs<'a> {
    file: &'a TableFile,
    pub columns: Vec<usize>,
    pub notations: Vec<Notation>,
    reading: &'a Reading,
    /// A listed class is never missing, even if it is called `NA`.
    classes: &'a [String],
    missing: Missing,
    buffer: String,
}

impl<'a> Outputs<'a> {
    pub fn new(
        file: &'a TableFile,
        columns: Vec<usize>,
        reading: &'a Reading,
        classes: &'a [String],
    ) -> Self {
        let notation =
            |at: &usize| file.notations[*at].or_decimal(reading.decimals.get(&file.header.names[*at]));
        Self {
            notations: columns.iter().map(notation).collect(),
            file,
            columns,
            reading,
            classes,
            missing: Missing::new(&reading.missing),
            buffer: String::new(),
        }
    }

    pub fn label<'b>(&'b mut self, record: &'b Record) -> Option<&'b str> {
        let key = record.cell(self.columns[0]).key(&mut self.buffer);
        let key = self.reading.relabel.get(key).map_or(key, String::as_str);
        (!self.missing.has_key(key) || self.classes.iter().any(|class| class == key)).then_some(key)
    }

    pub fn target(&mut self, record: &Record, number: usize) -> Result<Option<f64>> {
        let at = self.columns[number];
        if let Some(value) = record.cell(at).number(self.notations[number].decimal) {
            return Ok((!self.missing.has_number(value)).then_some(value));
        }
        let key = record.cell(at).key(&mut self.buffer);
        if self.missing.has_key(key) || Missing::is_placeholder(key) {
            return Ok(None);
        }
        let message = format!(
            "has a target that is not a number in row {}, column {}",
            record.row,
            quoted(&self.file.header.names[at])
        );
        let hint = "correct it, list it under `missing`, or use `label` for classification";
        Err(TableError::file(&self.file.path, message, hint).quoting(quoted(key)))
    }

    pub fn has_targets(&mut self, record: &Record) -> Result<bool> {
        (0..self.columns.len())
            .try_fold(true, |all, number| Ok(self.target(record, number)?.is_some() && all))
    }
}
