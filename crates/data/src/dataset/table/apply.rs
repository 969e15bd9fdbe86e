//! Reads a new file under a trained model's schema.

use super::encode::{Encoder, Quoting, scaled};
use super::error::{Result, TableError, quoted};
use super::file::TableFile;
use super::names::{is_identifier_name, is_subject_name};
use super::number::Decimal;
use super::options::Format;
use super::outputs::Outputs;
use super::schema::TableSchema;
use super::vocabulary::Lookup;
use hcddl_domain::OptionError;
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
    /// The names and cells of the columns that identify rows.
    pub identifiers: Vec<(String, Vec<String>)>,
    /// What was assumed or could not be read. These may quote cells.
    pub warnings: Vec<String>,
}

impl TableSchema {
    /// Encodes the rows of a file of any format, in order. Columns are found by name, and the label is optional.
    ///
    /// # Errors
    /// [`TableError`] if the file cannot be read, lacks a feature or does not fit in memory.
    pub fn encode(&self, file: &Path) -> Result<Encoded> {
        self.encode_in_parts(file, usize::MAX, &mut |_| true)
    }

    /// Hands over each full part of so many rows until `visit` declines, and returns the rest with the warnings.
    pub(crate) fn encode_in_parts(
        &self,
        file: &Path,
        rows: usize,
        visit: &mut dyn FnMut(Encoded) -> bool,
    ) -> Result<Encoded> {
        // Options such as `separator` describe the training file, and this one may have been saved differently.
        let file = self
            .open(file, &self.reading.format)
            .or_else(|error| self.open(file, &Format::default()).map_err(|_| error))?;
        let columns: Option<Vec<usize>> = self.outputs().map(|name| file.columns.find(name)).collect();
        let identifiers = self.identifiers(&file);
        let empty = Encoded {
            rows: 0,
            features: Vec::new(),
            classes: (columns.is_some() && self.label.is_some()).then(Vec::new),
            targets: (columns.is_some() && self.label.is_none()).then(Vec::new),
            identifiers: identifiers.iter().map(|at| (file.header.names[*at].clone(), Vec::new())).collect(),
            warnings: Vec::new(),
        };
        let mut outputs = Outputs::new(&file, columns.unwrap_or_default(), &self.reading, &self.classes);
        let (mut encoder, known, mut part) =
            (Encoder::new(self, &file)?, Lookup::new(&self.classes), empty.clone());
        let irregular = file.rows(|record| {
            if part.rows == rows {
                encoder.check()?;
                if !visit(std::mem::replace(&mut part, empty.clone())) {
                    return Err(TableError::file(&file.path, "was not read to its end", ""));
                }
            }
            part.rows += 1;
            if part.rows.is_power_of_two() && rows == usize::MAX {
                crate::memory::ensure(8 * part.features.len() as u64, &format!("`{}`", file.name()))?;
            }
            encoder.push(record, &mut part.features);
            for ((_, cells), at) in part.identifiers.iter_mut().zip(&identifiers) {
                cells.push(record.cell(*at).to_string());
            }
            if let Some(classes) = &mut part.classes {
                classes.push(outputs.label(record).and_then(|label| Some(known.find(label)? as u16)));
            }
            if let Some(targets) = &mut part.targets {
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
        if part.rows == 0 {
            return Err(TableError::file(
                &file.path,
                "has no data rows",
                "name a file with at least one row",
            ));
        }
        part.warnings = [file.warnings(&irregular), encoder.finish(Quoting::Cells)?].concat();
        Ok(part)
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
        match option {
            "decimal=." => self.reading.format.decimal = Some(Decimal::Point),
            "decimal=," => self.reading.format.decimal = Some(Decimal::Comma),
            "day_first=true" | "day_first=false" => {
                self.features
                    .iter_mut()
                    .for_each(|feature| feature.day_first = Some(option.ends_with("true")));
            }
            _ => {
                let allowed = "`decimal=.`, `decimal=,`, `day_first=true`, `day_first=false`";
                return Err(OptionError::new("", format!("unknown option {}", quoted(option)), allowed));
            }
        }
        Ok(())
    }

    fn open(&self, path: &Path, format: &Format) -> Result<TableFile> {
        let wanted: Vec<&str> = self.features.iter().map(|feature| feature.name.as_str()).collect();
        let header = self.reading.unnamed_columns.map(|_| false).or(format.header);
        let mut file = TableFile::open(
            path,
            &Format { header, is_input: true, is_former: !self.reading.is_exact, ..format.clone() },
            &wanted,
        )?;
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
