//! New rows as the inputs of a trained model.

use super::error::{Result, TableError};
use super::{TableReader, TableSchema};
use std::path::Path;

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
    /// Whether the columns to forecast have kept their values since the row before.
    pub has_held: bool,
}

/// The rows of a file as a model's inputs.
#[derive(Clone, Debug, Default, PartialEq)]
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
    #[doc(hidden)]
    pub places: Vec<(u64, Option<Decoding>)>,
}

impl TableSchema {
    /// Encodes the rows of a file of any format, in order. Columns are found by name, and the label is optional.
    ///
    /// # Errors
    /// [`TableError`] if the file cannot be read, lacks a feature or does not fit in memory.
    pub fn encode(&self, file: &Path) -> Result<Encoded> {
        let encoded = (TableReader::get()?.encode_in_parts)(self, file, usize::MAX, &mut |_| true)?;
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
}
