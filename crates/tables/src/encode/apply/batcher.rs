//! Collects encoded rows with their labels and identifiers, and hands them over in parts.

use super::{Decoding, Encoded, Visit};
use crate::cell::Record;
use crate::cell::is_anomalous;
use crate::cell::vocabulary::Lookup;
use crate::encode::apply::Apply;
use crate::encode::{Encoder, Quoting, scaled};
use crate::error::{Result, TableError};
use crate::read::file::TableFile;
use crate::schema::TableSchema;
use crate::survey::outputs::Outputs;
use hcddl_data::dataset::table::log::LogTask;
use std::collections::BTreeSet;

pub(crate) struct Batcher<'a> {
    schema: &'a TableSchema,
    file: &'a TableFile,
    visit: Visit<'a>,
    pub is_stream: bool,
    part_rows: usize,
    outputs: Outputs<'a>,
    classes: Lookup,
    identifiers: Vec<usize>,
    empty: Encoded,
    part: Encoded,
    has_rows: bool,
    /// The warnings of a stream so far, without their rows.
    said: BTreeSet<String>,
}

/// The column that a detector is scored by.
fn known_anomalies(schema: &TableSchema) -> Option<&String> {
    if let LogTask::Anomalies { label, .. } = &schema.windowing()?.task { label.as_ref() } else { None }
}

impl<'a> Batcher<'a> {
    /// A stream has no `part_rows`.
    pub fn new(
        schema: &'a TableSchema,
        file: &'a TableFile,
        part_rows: Option<usize>,
        visit: Visit<'a>,
    ) -> Self {
        let columns: Option<Vec<usize>> = match known_anomalies(schema) {
            Some(name) => file.columns.find(name).map(|column| vec![column]),
            None => schema.outputs().map(|name| file.columns.find(name)).collect(),
        };
        let has_label = schema.label.is_some() || known_anomalies(schema).is_some();
        let identifiers = schema.identifiers(file);
        let mut empty = Encoded::default();
        empty.classes = (columns.is_some() && has_label).then(Vec::new);
        empty.targets = (columns.is_some() && !has_label).then(Vec::new);
        empty.identifiers =
            identifiers.iter().map(|at| (file.header.names[*at].clone(), Vec::new())).collect();
        Self {
            schema,
            file,
            visit,
            is_stream: part_rows.is_none(),
            part_rows: part_rows.unwrap_or(1),
            outputs: Outputs::new(file, columns.unwrap_or_default(), &schema.reading, &schema.classes),
            classes: Lookup::new(&schema.classes),
            identifiers,
            part: empty.clone(),
            empty,
            has_rows: false,
            said: BTreeSet::new(),
        }
    }

    pub fn features(&mut self) -> &mut Vec<f32> {
        &mut self.part.features
    }

    /// Completes a row whose features were appended. `warnings` are those so far, which a stream cannot leave to its end.
    pub fn finish_row(
        &mut self,
        position: u64,
        record: &Record,
        decoding: Option<Decoding>,
        encoder: &Encoder<'_>,
        warnings: impl FnOnce() -> Vec<String>,
    ) -> Result<()> {
        let Self { part, outputs, .. } = self;
        (part.rows, self.has_rows) = (part.rows + 1, true);
        if part.rows.is_power_of_two() && self.part_rows == usize::MAX {
            hcddl_data::memory::ensure(8 * part.features.len() as u64, &format!("`{}`", self.file.name()))?;
        }
        for ((_, cells), at) in part.identifiers.iter_mut().zip(&self.identifiers) {
            cells.push(record.cell(*at).to_string());
        }
        if let Some(classes) = &mut part.classes {
            classes.push(outputs.label(record).filter(|_| decoding.is_some()).and_then(|label| {
                match known_anomalies(self.schema) {
                    Some(_) => Some(is_anomalous(label).into()),
                    None => Some(self.classes.find(label)? as u16),
                }
            }));
        }
        if let Some(targets) = &mut part.targets {
            targets.extend(self.schema.targets.iter().enumerate().map(|(number, target)| {
                outputs
                    .target(record, number)
                    .ok()
                    .flatten()
                    .map_or(f32::NAN, |value| scaled(value, target.mean, target.std))
            }));
        }
        part.places.push((position, decoding));
        if part.rows < self.part_rows {
            return Ok(());
        }
        encoder.check()?;
        if self.is_stream {
            self.warn([warnings(), self.cell_warnings(encoder)?].concat());
        }
        match (self.visit)(std::mem::replace(&mut self.part, self.empty.clone())) {
            true => Ok(()),
            false => Err(TableError::file(&self.file.path, "was not read to its end", "")),
        }
    }

    /// A failing sensor does not end a stream.
    pub fn cell_warnings(&self, encoder: &Encoder<'_>) -> Result<Vec<String>> {
        encoder
            .finish(Quoting::Cells)
            .or_else(|error| if self.is_stream { Ok(vec![error.to_string()]) } else { Err(error) })
    }

    fn warn(&mut self, mut warnings: Vec<String>) {
        let topic = |text: &str| text.rsplit_once("row ").map_or(text, |(start, _)| start).to_owned();
        warnings.retain(|text| !self.is_stream || self.said.insert(topic(text)));
        self.part.warnings = warnings;
    }

    /// The last part, which may have no rows.
    pub fn finish(mut self, warnings: Vec<String>) -> Result<Encoded> {
        if !self.has_rows {
            return Err(TableError::file(
                &self.file.path,
                "has no data rows",
                "name a file with at least one row",
            ));
        }
        self.warn(warnings);
        Ok(self.part)
    }
}
