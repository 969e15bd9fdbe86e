//! Reads a new file under a trained model's schema.

mod batcher;

pub(crate) use batcher::Batcher;

use super::Encoder;
use crate::dataset::table::cell::names::{is_identifier_name, is_subject_name};
use crate::dataset::table::cell::number::Decimal;
use crate::dataset::table::error::{Result, TableError, quoted};
use crate::dataset::table::options::Format;
use crate::dataset::table::read::file::TableFile;
use crate::dataset::table::read::format::stream::{Input, Stream};
use crate::dataset::table::schema::TableSchema;
use hcddl_domain::OptionError;
use std::path::Path;

type Visit<'a> = &'a mut dyn FnMut(Encoded) -> bool;

/// What the outputs for a row of a log mean.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Decoding {
    /// An offset and a factor for each output.
    pub outputs: Vec<[f64; 2]>,
    /// The channels whose sensors hang.
    pub hung: Vec<usize>,
    pub device: usize,
    pub tick: i64,
    /// Whether earlier forecasts can be compared with this row.
    pub is_measured: bool,
}

/// The rows of a file as a model's inputs.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Encoded {
    /// Number of rows.
    pub rows: usize,
    /// [`TableSchema::width`] values for each row.
    pub features: Vec<f32>,
    /// Each row's class, if the file has the label column. A missing or unknown label is `None`.
    pub classes: Option<Vec<Option<u16>>>,
    /// Each row's scaled targets, if the file has their columns. A missing one is NaN.
    pub targets: Option<Vec<f32>>,
    /// The names and cells of the columns that identify rows.
    pub identifiers: Vec<(String, Vec<String>)>,
    /// What was assumed or could not be read. These may quote cells.
    pub warnings: Vec<String>,
    /// The position of each row in the file, and its decoding unless it gets no prediction.
    pub(crate) places: Vec<(u64, Option<Decoding>)>,
}

impl TableSchema {
    /// Encodes the rows of a file of any format, in order. Columns are found by name, and the label is optional.
    ///
    /// # Errors
    /// [`TableError`] if the file cannot be read, lacks a feature or does not fit in memory.
    pub fn encode(&self, file: &Path) -> Result<Encoded> {
        let encoded = self.encode_in_parts(file, usize::MAX, &mut |_| true)?;
        match encoded
            .places
            .iter()
            .zip(0..)
            .position(|((position, decoding), row)| *position != row || decoding.is_none())
        {
            Some(row) => Err(TableError::file(
                file,
                format!("has no inputs for its data row {}", row + 1),
                "`predict` leaves such rows empty",
            )),
            None => Ok(encoded),
        }
    }

    /// Hands over each full part of so many rows until `visit` declines, and returns the rest with the warnings.
    pub(crate) fn encode_in_parts(&self, path: &Path, rows: usize, visit: Visit<'_>) -> Result<Encoded> {
        // Options such as `separator` describe the training file, and this one may have been saved differently.
        let detected = Format { bad_lines: self.reading.format.bad_lines, ..Format::default() };
        let (file, is_long) = self
            .open(path, &self.reading.format)
            .or_else(|error| self.open(path, &detected).map_err(|_| error))?;
        self.encode_rows((&file, is_long), Batcher::new(self, &file, Some(rows), visit))
    }

    /// Hands over each line as it arrives, with any new warnings.
    pub(crate) fn encode_stream(&self, name: &Path, input: Input, visit: Visit<'_>) -> Result<Encoded> {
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

    /// The columns that say what a row is about.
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

    /// Reads files in another notation than that of training.
    ///
    /// # Errors
    /// The option is not one of those that say how cells are written.
    #[doc(hidden)]
    pub fn set_notation(&mut self, option: &str) -> Result<(), OptionError> {
        let bad_lines = option
            .strip_prefix("bad_lines=")
            .and_then(|share| share.parse().ok())
            .filter(|share| (0.0..=1.0).contains(share));
        match option {
            "adapt=false" if self.windowing.is_some() => self.adaptation = None,
            "decimal=." => self.reading.format.decimal = Some(Decimal::Point),
            "decimal=," => self.reading.format.decimal = Some(Decimal::Comma),
            "day_first=true" | "day_first=false" => {
                self.features
                    .iter_mut()
                    .for_each(|feature| feature.day_first = Some(option.ends_with("true")));
                self.windowing.iter_mut().for_each(|how| how.time.day_first = Some(option.ends_with("true")));
            }
            _ if bad_lines.is_some() => self.reading.format.bad_lines = bad_lines,
            _ => {
                let allowed = "`decimal=.`, `decimal=,`, `day_first=true`, `day_first=false`, `bad_lines=SHARE`, and for a log `adapt=false`";
                return Err(OptionError::new("", format!("unknown option {}", quoted(option)), allowed));
            }
        }
        Ok(())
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
