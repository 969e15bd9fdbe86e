//! Reads a new file under a trained model's schema.

mod batcher;

pub(crate) use batcher::Batcher;

use super::Encoder;
use crate::cell::names::{is_identifier_name, is_subject_name};
use crate::error::{Result, TableError};
use crate::log::apply::ApplyToLog;
use crate::options::Format;
use crate::read::file::TableFile;
use crate::read::format::stream::{Input, Stream};
use crate::schema::TableSchema;
pub use hcddl_data::dataset::table::{Decoding, Encoded};
use std::path::Path;

type Visit<'a> = &'a mut dyn FnMut(Encoded) -> bool;

/// Encodes new rows as the training rows were.
pub(crate) trait Apply {
    /// Hands over each full part of so many rows until `visit` declines, and returns the rest with the warnings.
    fn encode_in_parts(&self, path: &Path, rows: usize, visit: Visit<'_>) -> Result<Encoded>;

    /// Hands over each line as it arrives, with any new warnings.
    fn encode_stream(&self, name: &Path, input: Input, visit: Visit<'_>) -> Result<Encoded>;

    fn encode_rows(&self, opened: (&TableFile, bool), to: Batcher<'_>) -> Result<Encoded>;

    /// The columns that say what a row is about.
    fn identifiers(&self, file: &TableFile) -> Vec<usize>;

    fn open(&self, path: &Path, format: &Format) -> Result<(TableFile, bool)>;
}

impl Apply for TableSchema {
    fn encode_in_parts(&self, path: &Path, rows: usize, visit: Visit<'_>) -> Result<Encoded> {
        // Options such as `separator` describe the training file, and this one may have been saved differently.
        let detected = Format { bad_lines: self.reading.format.bad_lines, ..Format::default() };
        let (file, is_long) = self
            .open(path, &self.reading.format)
            .or_else(|error| self.open(path, &detected).map_err(|_| error))?;
        self.encode_rows((&file, is_long), Batcher::new(self, &file, Some(rows), visit))
    }

    fn encode_stream(&self, name: &Path, input: Input, visit: Visit<'_>) -> Result<Encoded> {
        let format = Format {
            is_input: true,
            bad_lines: Some(1.0),
            is_lossy: !self.reading.is_complete,
            ..self.reading.format.clone()
        };
        let (file, is_long) = self.widen(
            TableFile::unread(name, Box::new(Stream::new(name, input, self)?), &format),
            &format,
            true,
        )?;
        self.encode_rows((&file, is_long), Batcher::new(self, &file, None, visit))
    }

    fn encode_rows(&self, (file, is_long): (&TableFile, bool), mut to: Batcher<'_>) -> Result<Encoded> {
        if let Some(how) = self.windowing() {
            let warnings = self.encode_windows(how, (file, is_long), &mut to)?;
            return to.finish(warnings);
        }
        let (mut encoder, mut rows) = (Encoder::new(self, file)?, 0);
        let irregular = file.rows(|record| {
            encoder.push(record, to.features());
            rows += 1;
            let torn =
                || file.about(&format!("torn or damaged lines get no prediction (row {})", record.row));
            to.finish_row(rows - 1, record, (!record.is_torn).then(Decoding::default), &encoder, || {
                record.is_torn.then(torn).into_iter().collect()
            })
        })?;
        let warnings = [file.warnings(&irregular), to.cell_warnings(&encoder)?].concat();
        to.finish(warnings)
    }

    fn identifiers(&self, file: &TableFile) -> Vec<usize> {
        let recorded: Vec<usize> =
            self.reading.identifiers.iter().filter_map(|name| file.columns.find(name)).collect();
        let is_named = |name: &String| {
            (is_identifier_name(name) || is_subject_name(name)) && self.outputs().all(|output| output != name)
        };
        let names = &file.header.names;
        (0..names.len())
            .filter(|at| self.reading.is_exact && (recorded.contains(at) || is_named(&names[*at])))
            .collect()
    }

    fn open(&self, path: &Path, format: &Format) -> Result<(TableFile, bool)> {
        let required: Vec<String> = self.required().collect();
        let wanted: Vec<&str> = required.iter().map(String::as_str).collect();
        let header = self.reading.unnamed_columns.map(|_| false).or(format.header);
        let format = Format {
            header,
            is_input: true,
            is_log: self.windowing.is_some(),
            has_inexact_cells: !self.reading.is_exact,
            is_lossy: !self.reading.is_complete,
            ..format.clone()
        };
        let mut file = TableFile::open(path, &format, &wanted)?;
        let found = file.header.names.len();
        // After a rotation, a log may have no header.
        if self.windowing.is_some() && !file.has_names() && found == self.reading.columns.len() {
            file.rename(self.reading.columns.clone());
        }
        if let Some(expected) =
            self.reading.unnamed_columns.filter(|expected| !file.has_names() && found != *expected)
        {
            let outputs: Vec<&str> = self.outputs().map(String::as_str).collect();
            if found + outputs.len() != expected {
                let hint =
                    format!("use the {expected} columns of the training file, with or without the label");
                return Err(TableError::file(path, format!("has {found} columns"), hint));
            }
            file.number_without(&outputs);
        }
        let (file, is_long) = self.widen(file, &format, false)?;
        self.features.iter().try_for_each(|feature| file.require(&feature.name).map(drop))?;
        Ok((file, is_long))
    }
}
