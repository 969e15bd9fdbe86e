//! The options of each stage. A scenario writes them side by side.

use super::{ClassWeights, Override, Scalar, Scalars};
use crate::cell::number::Decimal;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// What each column is for. Every stage needs it.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct Roles {
    /// The column of class labels: its name, or its number from 0.
    pub label: Option<Scalar>,
    /// The column or columns of regression targets, instead of `label`.
    pub target: Option<Scalars>,
    /// The column that identifies each row's owner, for `partition: natural`. It is also an input if `columns` lists it.
    pub owner: Option<Scalar>,
    /// With `sites`, adds an input of this name that holds the name of each site's folder, so that a site can have its own level.
    pub site_column: Option<String>,
    /// The column that names the person or thing that a row is about. Whole groups are held out for testing and validation,
    /// and DP-SGD protects each group as one unit.
    pub group: Option<Scalar>,
    /// The column with each row's date, or a number that grows with time. The latest rows are held out for testing and
    /// validation; with `group`, the groups that begin last. A log with windows may list several: a date and a time of day, or the year,
    /// month, day, hour, minute and second.
    pub time: Option<Scalars>,
    /// Whether the order of the rows stands for `time`.
    pub ordered: bool,
    /// Columns to leave out.
    pub skip: Option<Scalars>,
}

/// How the files and their cells are written, where that is not to be detected.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct ReadOptions {
    /// Whether a row names the columns. Default: detected.
    pub header: Option<bool>,
    /// Number of lines above the table. Default: detected.
    pub skip_rows: Option<u64>,
    /// The column separator of CSV. Default: detected.
    pub separator: Option<char>,
    /// The decimal mark of numbers such as `1,234`. Default: detected.
    pub decimal: Option<Decimal>,
    /// The text encoding, such as `latin1`. Default: UTF-8, UTF-16 or Windows-1252, detected.
    pub encoding: Option<String>,
    /// The name of the workbook's sheet. Default: the first that has the label column.
    pub sheet: Option<Scalar>,
    /// Whether `01/02/2024` is 1 February, in files whose other dates do not show the order.
    pub day_first: Option<bool>,
    /// Values that mark a missing cell, besides the usual ones such as `NA` and `?`.
    pub missing: Option<Scalars>,
    /// Labels to replace, such as `{kitten: cat}`.
    pub relabel: BTreeMap<String, Scalar>,
    /// The largest share of torn or damaged lines that are skipped. Default: 0.01, or one line of at least 20.
    pub bad_lines: Option<f64>,
}

/// Which rows the survey holds out for testing.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct HoldoutOptions {
    /// Without `test`, the fraction of each class to hold out, chosen with the data seed. Default: 0.2.
    pub test_fraction: Option<f64>,
    /// Number of rows at the end of the training file to hold out instead, as for a time series.
    pub test_rows: Option<u64>,
}

/// How the agreed schema encodes features and classes.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct AgreeOptions {
    /// Overrides by column: a type, or a mapping such as `{type: numeric, fill: 0}`. These columns are never left out.
    pub columns: BTreeMap<String, Override>,
    /// The classes, in the order of the model's outputs. Default: the labels of the training rows, sorted.
    pub classes: Vec<Scalar>,
    /// The one of two classes that F1 and the decision threshold refer to. It becomes the second. Default: the second.
    pub positive: Option<Scalar>,
    /// How much each class counts in decisions. `balanced` (inverse frequencies) and `sqrt` (their square roots) adjust the logits,
    /// and a mapping from classes gives factors on the training loss. Predicted probabilities are corrected for both.
    pub class_weights: Option<ClassWeights>,
    /// Encodes each numeric column by up to so many piecewise-linear quantile bins, beside a clipped value that is scaled by
    /// median and interquartile range.
    pub bins: Option<usize>,
    /// Hashes the words of each column of free text to so many inputs. Default: free text is left out.
    pub words: Option<usize>,
    /// Whether to scale numeric features and targets to mean 0 and standard deviation 1. Default: true.
    pub standardise: Option<bool>,
    /// Says that `schema` or `class_weights` came from the rows, so that a private run lists them as public.
    pub drafted_from_data: bool,
}

/// What a site adds to the scenario's options.
#[derive(Clone, Debug, Default)]
pub(crate) struct AtSite {
    pub forbids_long: bool,
    /// Whether a site's own rules apply.
    pub is_confined: bool,
    /// The folder of a site, if its tables were chosen by their names.
    pub searched: Option<PathBuf>,
    /// The value of `site_column`.
    pub site: Option<String>,
}
