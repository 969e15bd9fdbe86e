//! How a table's file and its cells are written. Model files store it, so its fields keep their names.

use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;

/// The texts that a boolean column reads as 1, in any case.
pub const TRUE_WORDS: &[&str] = &["true", "yes", "t", "y"];
/// The texts that a boolean column reads as 0, in any case.
pub const FALSE_WORDS: &[&str] = &["false", "no", "f", "n"];
pub const MISSING_WORDS: [&str; 13] =
    ["", "?", "NA", "N/A", "n/a", "NaN", "nan", "NaT", "NULL", "null", "<NA>", "#N/A", "\\N"];

/// The decimal mark.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub enum Decimal {
    /// As in 1,234.5.
    #[default]
    #[serde(rename = ".")]
    Point,
    /// As in 1.234,5.
    #[serde(rename = ",")]
    Comma,
}

impl Decimal {
    pub fn mark(self) -> char {
        if self == Self::Comma { ',' } else { '.' }
    }
}

/// What a time of day refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Zone {
    Local,
    /// Seconds ahead of UTC.
    Offset(i32),
}

/// The options that say how a file is laid out. The rest is detected.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Format {
    pub header: Option<bool>,
    pub skip_rows: Option<u64>,
    pub separator: Option<char>,
    pub decimal: Option<Decimal>,
    pub encoding: Option<String>,
    pub sheet: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bad_lines: Option<f64>,
    /// The rows are to be predicted, so each one counts, however empty.
    #[serde(skip)]
    pub is_input: bool,
    #[serde(skip)]
    pub is_log: bool,
    #[serde(skip)]
    pub has_inexact_cells: bool,
    #[serde(skip)]
    pub is_lossy: bool,
    #[serde(skip)]
    pub has_class_folders: bool,
    #[serde(skip)]
    pub has_one_header: bool,
}

/// How the training file was read. A model keeps this to read other files in the same way.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reading {
    pub format: Format,
    pub missing: Vec<String>,
    pub relabel: BTreeMap<String, String>,
    /// The number of columns, if the file had no header.
    pub unnamed_columns: Option<usize>,
    /// False in the models of 0.2.0, which keep its reading of cells and record none of the following.
    pub is_exact: bool,
    /// False in the models of 0.3.0; see `Legacy::LossyReaders`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_complete: bool,
    /// Probabilities are divided by the class weights. False in the models of 0.4.0, and where the weights had no effect.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub corrects_weights: bool,
    /// The columns of a log that are running totals.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub counters: Vec<String>,
    /// Those whose value holds until their next row.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub held: Vec<String>,
    /// The skipped columns of a log, which tell no series apart.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub merged_tags: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub site_column: Option<String>,
    /// Its value, where `predict` was told the site.
    #[serde(skip)]
    pub site: Option<String>,
    /// By column, where the training files show and share them.
    pub decimals: BTreeMap<String, Decimal>,
    pub zones: BTreeMap<String, Zone>,
    /// The columns that predictions repeat.
    pub identifiers: Vec<String>,
    /// A digest of the training rows' summaries, if the test rows were drawn from among them.
    pub random_split: Option<String>,
    /// All columns in order, if every site has the same. A stream without a header has these.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub columns: Vec<String>,
}

/// A name or value. YAML reads some of them as numbers or booleans.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(untagged, expecting = "expected a text or a number")]
pub enum Scalar {
    Text(String),
    Number(f64),
    Bool(bool),
}

impl Scalar {
    pub fn text(&self) -> String {
        match self {
            Self::Text(text) => text.clone(),
            Self::Number(value) => value.to_string(),
            Self::Bool(value) => if *value { "True" } else { "False" }.to_owned(),
        }
    }
}

pub fn as_text<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    Ok(Scalar::deserialize(from)?.text())
}

pub fn as_texts<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    Ok(Vec::<Scalar>::deserialize(from)?.iter().map(Scalar::text).collect())
}
