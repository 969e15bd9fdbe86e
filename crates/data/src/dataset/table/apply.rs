//! Reads a new file under a trained model's schema.

use super::encode::{Encoder, Quoting, scaled};
use super::error::{Result, TableError};
use super::file::TableFile;
use super::options::Format;
use super::outputs::Outputs;
use super::schema::TableSchema;
use super::vocabulary::Lookup;
use std::path::Path;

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
    /// What was assumed or could not be read. These may quote cells.
    pub warnings: Vec<String>,
}

impl TableSchema {
    /// Encodes the rows of a file of any format, in order. Columns are found by name, and the label is optional.
    ///
    /// # Errors
    /// [`TableError`] if the file cannot be read, lacks a feature or does not fit in memory.
    pub fn encode(&self, file: &Path) -> Result<Encoded> {
        // Options such as `separator` describe the training file, and this one may have been saved differently.
        let file = self
            .open(file, &self.reading.format)
            .or_else(|error| self.open(file, &Format::default()).map_err(|_| error))?;
        let mut rows = 0;
        file.rows(|_| {
            rows += 1;
            Ok(())
        })?;
        let mut features =
            crate::memory::floats(rows as u64 * self.width() as u64, &format!("`{}`", file.name()))?;
        let columns: Option<Vec<usize>> = self.outputs().map(|name| file.columns.find(name)).collect();
        let mut classes = (columns.is_some() && self.label.is_some()).then(Vec::new);
        let mut targets = (columns.is_some() && self.label.is_none()).then(Vec::new);
        let mut outputs = Outputs::new(&file, columns.unwrap_or_default(), &self.reading, &self.classes);
        let (mut encoder, known) = (Encoder::new(self, &file)?, Lookup::new(&self.classes));
        let irregular = file.rows(|record| {
            encoder.push(record, &mut features);
            if let Some(classes) = &mut classes {
                classes.push(outputs.label(record).and_then(|label| Some(known.find(label)? as u16)));
            }
            if let Some(targets) = &mut targets {
                targets.extend(self.targets.iter().enumerate().map(|(number, target)| {
                    outputs
                        .target(record, number)
                        .ok()
                        .flatten()
                        .map_or(f32::NAN, |value| scaled(value, target.mean, target.std))
                }));
            }
            Ok(())
        })?;
        let mut warnings = file.warnings(&irregular);
        warnings.extend(
            irregular.empty.rows().map(|rows| file.about(&format!("empty rows are skipped ({rows})"))),
        );
        warnings.extend(encoder.finish(Quoting::Cells)?);
        Ok(Encoded { rows: features.len() / self.width().max(1), features, classes, targets, warnings })
    }

    fn open(&self, path: &Path, format: &Format) -> Result<TableFile> {
        let wanted: Vec<&str> = self.features.iter().map(|feature| feature.name.as_str()).collect();
        let header = self.reading.unnamed_columns.map(|_| false).or(format.header);
        let mut file = TableFile::open(path, &Format { header, ..format.clone() }, &wanted)?;
        let found = file.header.names.len();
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
        wanted.iter().try_for_each(|name| file.require(name).map(drop))?;
        Ok(file)
    }
}
