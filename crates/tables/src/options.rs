//! What a scenario may say about a table.

pub(crate) use hcddl_data::dataset::table::reading::{Format, Reading, Scalar};

use super::cell::number::Decimal;
use super::log::{Length, Scaling};
use super::schema::encoding::{BINS_MAX, WORDS_MAX};
use super::schema::{Kind, TableSchema};
use hcddl_data::dataset::{DataSet, ModelNeeds, Request};
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::units::Duration;
use hcddl_domain::{Choice, OptionError};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Options of the `table` dataset.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct TableOptions {
    /// The file to train on: CSV, Parquet, a workbook or JSON Lines. A folder or a pattern such as `logs/*.csv` names several.
    pub train: PathBuf,
    /// A separate file of test rows.
    pub test: Option<PathBuf>,
    /// Without `test`, the fraction of each class to hold out, chosen with the data seed. Default: 0.2.
    pub(super) test_fraction: Option<f64>,
    /// Number of rows at the end of the training file to hold out instead, as for a time series.
    pub(super) test_rows: Option<u64>,
    /// The column of class labels: its name, or its number from 0.
    pub(super) label: Option<Scalar>,
    /// The column or columns of regression targets, instead of `label`.
    pub(super) target: Option<Scalars>,
    /// The column that identifies each row's owner, for `partition: natural`. It is also an input if `columns` lists it.
    pub(super) owner: Option<Scalar>,
    /// With `sites`, adds an input of this name that holds the name of each site's folder, so that a site can have its own level.
    pub(super) site_column: Option<String>,
    /// The column that names the person or thing that a row is about. Whole groups are held out for testing and validation,
    /// and DP-SGD protects each group as one unit.
    pub(super) group: Option<Scalar>,
    /// The column with each row's date, or a number that grows with time. The latest rows are held out for testing and
    /// validation; with `group`, the groups that begin last. A log with windows may list several: a date and a time of day, or the year,
    /// month, day, hour, minute and second.
    pub(super) time: Option<Scalars>,
    /// Whether the order of the rows stands for `time`.
    pub(super) ordered: bool,
    /// The column or columns of a log to predict one `horizon` ahead.
    pub(super) forecast: Option<Scalars>,
    /// How far ahead to forecast: a time such as `30min`, or a number of steps.
    pub(super) horizon: Option<Length>,
    /// The share of true values that a forecast's interval should hold. Default: 0.9.
    pub(super) coverage: Option<f64>,
    /// Whether to learn what is normal in a log, and score each window. A `label` then only evaluates the scores.
    pub(super) anomalies: bool,
    /// The share of validation windows that raise an alarm. Default: 0.01.
    pub(super) false_alarm_rate: Option<f64>,
    /// The time, or the number of steps, that a prediction reads. With `label`, it makes the table a log.
    pub(super) window: Option<Length>,
    /// With `window`: each file is a recording, in a folder that names its class. `train` is the folder of these folders, or a
    /// pattern for files other than `*/*.csv`. Whole recordings are held out.
    pub(super) class_folders: bool,
    /// The time between the steps that a log is resampled to. Default: the usual time between its rows.
    pub(super) step: Option<Duration>,
    /// The longest time without a reading that a window may span. Default: five times the usual one, or more if that varies.
    pub(super) max_gap: Option<Duration>,
    /// Trains and tests on one in so many windows. Default: 1.
    pub(super) stride: Option<usize>,
    /// Whose rows scale a log's values. Default: `site` for anomalies, and `shared` otherwise.
    pub(super) scaling: Option<Scaling>,
    /// Whether forecasts, intervals and alarms follow a log's drift, and training leaves out its glitches. Default: true.
    pub(super) adapt: Option<bool>,
    /// Reads a log's `time` as a counter with this unit, such as `1ms`. Default: dates or Unix times, or else seconds.
    pub(super) time_unit: Option<Duration>,
    /// In a log with a row for each time and sensor, the column that names the sensor. Default: recognised.
    pub(super) sensor: Option<Scalar>,
    /// The column with that sensor's reading.
    pub(super) value: Option<Scalar>,
    /// The largest share of torn or damaged lines that are skipped. Default: 0.01, or one line of at least 20.
    pub(super) bad_lines: Option<f64>,
    /// Columns to leave out.
    pub(super) skip: Option<Scalars>,
    /// Overrides by column: a type, or a mapping such as `{type: numeric, fill: 0}`. These columns are never left out.
    pub(super) columns: BTreeMap<String, Override>,
    /// The classes, in the order of the model's outputs. Default: the labels of the training rows, sorted.
    pub(super) classes: Vec<Scalar>,
    /// The one of two classes that F1 and the decision threshold refer to. It becomes the second. Default: the second.
    pub(super) positive: Option<Scalar>,
    /// Factors on the training loss: a mapping from classes, `balanced` (inverse frequencies) or `sqrt` (their square roots).
    pub(super) class_weights: Option<ClassWeights>,
    /// Encodes each numeric column by up to so many piecewise-linear quantile bins, beside a clipped value that is scaled by
    /// median and interquartile range.
    pub(super) bins: Option<usize>,
    /// Hashes the words of each column of free text to so many inputs. Default: free text is left out.
    pub(super) words: Option<usize>,
    /// Labels to replace, such as `{kitten: cat}`.
    pub(super) relabel: BTreeMap<String, Scalar>,
    /// Values that mark a missing cell, besides the usual ones such as `NA` and `?`.
    pub(super) missing: Option<Scalars>,
    /// Categories, classes and means of fewer training rows, or groups with `group`, are withheld. Default: 5 at each site, and 1 without sites.
    pub min_count: Option<u64>,
    /// Whether to scale numeric features and targets to mean 0 and standard deviation 1. Default: true.
    pub(super) standardise: Option<bool>,
    /// Whether a row names the columns. Default: detected.
    pub(super) header: Option<bool>,
    /// Number of lines above the table. Default: detected.
    pub(super) skip_rows: Option<u64>,
    /// The column separator of CSV. Default: detected.
    pub(super) separator: Option<char>,
    /// The decimal mark of numbers such as `1,234`. Default: detected.
    pub(super) decimal: Option<Decimal>,
    /// The text encoding, such as `latin1`. Default: UTF-8, UTF-16 or Windows-1252, detected.
    pub(super) encoding: Option<String>,
    /// The name of the workbook's sheet. Default: the first that has the label column.
    pub(super) sheet: Option<Scalar>,
    /// Whether `01/02/2024` is 1 February, in files whose other dates do not show the order.
    pub(super) day_first: Option<bool>,
    /// The features, classes and scaling, written out. Nothing is then derived from the rows.
    pub schema: Option<TableSchema>,
    /// Says that `schema` or `class_weights` came from the rows, so that a private run lists them as public.
    pub(super) drafted_from_data: bool,
    #[serde(skip)]
    pub(super) isolates_rows: bool,
    #[serde(skip)]
    pub(super) forbids_long: bool,
    /// Whether a site's own rules apply.
    #[serde(skip)]
    pub(super) is_confined: bool,
    /// The folder of a site, if its tables were chosen by their names.
    #[serde(skip)]
    pub(crate) searched: Option<PathBuf>,
    /// The value of `site_column`.
    #[serde(skip)]
    pub(crate) site: Option<String>,
    #[serde(skip)]
    pub(crate) needs: ModelNeeds,
}

/// A rule, or a weight for each named class.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected balanced, sqrt, or a mapping from classes to weights")]
pub(crate) enum ClassWeights {
    Rule(WeightRule),
    ByName(BTreeMap<String, f32>),
}

/// How a class's weight follows from its rarity.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum WeightRule {
    /// Every class counts the same.
    Balanced,
    /// The square root of that weight.
    Sqrt,
}

impl WeightRule {
    pub fn weight(self, rarity: f32) -> f32 {
        match self {
            Self::Balanced => rarity,
            Self::Sqrt => rarity.sqrt(),
        }
    }
}

/// One name or value, or a list of them.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected a text, a number or a list of them")]
pub(crate) enum Scalars {
    One(Scalar),
    Several(Vec<Scalar>),
}

pub(super) fn texts(scalars: Option<&Scalars>) -> Vec<String> {
    match scalars {
        None => Vec::new(),
        Some(Scalars::One(one)) => vec![one.text()],
        Some(Scalars::Several(all)) => all.iter().map(Scalar::text).collect(),
    }
}

/// A column's type, or its settings.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "expected numeric, categorical, boolean or date, or a mapping with `type`, `fill`, `indicator`, `mean`, `std`, \
                 `categories`, `periods`, `trend` or `words`"
)]
pub(crate) enum Override {
    Kind(Kind),
    Settings(ColumnSettings),
}

/// Settings of a column. The others are inferred.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ColumnSettings {
    /// The column's type.
    #[serde(rename = "type")]
    pub kind: Option<Kind>,
    /// The value of a missing cell.
    pub fill: Option<f64>,
    /// Whether an extra input marks missing cells.
    pub indicator: Option<bool>,
    /// Subtracted from each value.
    pub mean: Option<f64>,
    /// Divides each value.
    pub std: Option<f64>,
    /// The categories to encode.
    pub categories: Option<Vec<Scalar>>,
    /// The cycles of a date, in days.
    pub periods: Option<Vec<f64>>,
    /// Whether a date is also an input that grows without bound. Default: only if its `mean` or `std` is set.
    pub trend: Option<bool>,
    /// Reads the column as free text, whose words are hashed to so many inputs.
    pub words: Option<usize>,
}

impl Override {
    pub fn settings(&self) -> ColumnSettings {
        match self {
            Self::Kind(kind) => ColumnSettings { kind: Some(*kind), ..ColumnSettings::default() },
            Self::Settings(settings) => {
                let implied = settings.categories.as_ref().map(|_| Kind::Categorical);
                ColumnSettings { kind: settings.kind.or(implied), ..settings.clone() }
            }
        }
    }
}

impl TableOptions {
    /// Reads a scenario's choice, ignoring the options that every dataset has.
    ///
    /// # Errors
    /// [`OptionError`] for unknown, invalid or contradictory options.
    pub fn from_choice(choice: &Choice) -> Result<Self, OptionError> {
        Self::of_request(&Request::new(choice))
    }

    pub(super) fn of_request(request: &Request) -> Result<Self, OptionError> {
        let (mut own, common) = (request.choice.clone(), hcddl_data::options::common::<DataSet>());
        own.options.retain(|key, _| !common.contains(key));
        let (isolates_rows, needs) = (request.isolates_units(), request.needs.clone());
        if let Some(column) = own.options.get("site_column").and_then(|name| name.as_str()).map(str::to_owned)
            && !own.options.contains_key("schema")
            && let Some(columns) =
                own.options.entry("columns").or_insert(serde_json::json!({})).as_object_mut()
        {
            // Folders may have numbers for names.
            columns.entry(column).or_insert("categorical".into());
        }
        let mut options = Self { isolates_rows, needs, ..own.options()? };
        if let (None, None, Some(schema)) = (&options.label, &options.target, &options.schema) {
            options.label = schema.label.clone().map(Scalar::Text);
            let targets = schema.targets.iter().map(|target| Scalar::Text(target.name.clone()));
            options.target = Some(Scalars::Several(targets.collect()));
        }
        if options.class_folders {
            options.label_by_folders()?;
        }
        options.validate()?;
        Ok(options)
    }

    fn validate(&self) -> Result<(), OptionError> {
        self.validate_log()?;
        if !self.is_log() && self.label.is_some() != texts(self.target.as_ref()).is_empty() {
            let allowed = "`label` for classification, or `target` for regression";
            return Err(OptionError::new(
                "label",
                "exactly one of `label` and `target` must be set",
                allowed,
            ));
        }
        let (test, fraction) =
            (("test", self.test.is_some()), ("test_fraction", self.test_fraction.is_some()));
        let (rows, schema) = (("test_rows", self.test_rows.is_some()), ("schema", self.schema.is_some()));
        let (target, classes) = (("target", self.label.is_none()), ("classes", !self.classes.is_empty()));
        let conflicts = [
            (fraction, test),
            (rows, test),
            (rows, fraction),
            (rows, ("group", self.group.is_some())),
            (rows, ("time", self.time.is_some() && !self.is_log())),
            (("ordered", self.ordered), ("time", self.time.is_some())),
            (("bins", self.bins.is_some()), ("standardise: false", self.standardise == Some(false))),
            (("positive", self.positive.is_some()), target),
            (("class_weights", self.class_weights.is_some()), target),
            (classes, target),
            (("relabel", !self.relabel.is_empty()), target),
            (("columns", !self.columns.is_empty()), schema),
            (("standardise", self.standardise.is_some()), schema),
            (
                classes,
                ("schema.classes", self.schema.as_ref().is_some_and(|schema| !schema.classes.is_empty())),
            ),
        ];
        if let Some(((key, _), (other, _))) = conflicts.into_iter().find(|(a, b)| a.1 && b.1) {
            return Err(OptionError::new(
                key,
                format!("`{key}` cannot be combined with `{other}`"),
                "one of them",
            ));
        }
        let (fraction, separator) = (self.fraction(), self.separator.unwrap_or(','));
        OptionError::check((0.0..=0.9).contains(&fraction), "test_fraction", fraction, "0 to 0.9")?;
        for (key, count, most) in [("bins", self.bins, BINS_MAX), ("words", self.words, WORDS_MAX)] {
            let count = count.unwrap_or(1);
            OptionError::check((1..=most).contains(&count), key, count, &format!("1 to {most}"))?;
        }
        let bad_lines = self.bad_lines.unwrap_or(0.0);
        OptionError::check((0.0..1.0).contains(&bad_lines), "bad_lines", bad_lines, "0 to below 1")?;
        OptionError::check(self.min_count != Some(0), "min_count", 0, "1 or more")?;
        OptionError::check(separator.is_ascii(), "separator", separator, "one ASCII character")
    }

    pub(super) fn is_lossy(&self) -> bool {
        self.needs.behaviour.has(Legacy::LossyReaders)
    }

    pub(super) fn reads_owner(&self) -> bool {
        !self.is_log() && self.owner.as_ref().is_some_and(|owner| self.columns.contains_key(&owner.text()))
    }

    pub(super) fn has_units(&self) -> bool {
        self.isolates_rows || self.group.is_some()
    }

    /// Whether a floor counts people and readings.
    pub(crate) fn counts_support(&self) -> bool {
        self.is_confined || self.min_count != Some(1) && !self.needs.behaviour.has(Legacy::FloorsCountRows)
    }

    pub(super) fn counts_people(&self) -> bool {
        self.group.is_some() && self.counts_support()
    }

    pub(super) fn counted(&self) -> &'static str {
        if self.counts_people() { "groups" } else { "rows" }
    }

    pub(super) fn has_times(&self) -> bool {
        self.time.is_some() || self.ordered
    }

    pub(super) fn fraction(&self) -> f64 {
        self.test_fraction.unwrap_or(0.2)
    }

    /// The label column, or the target columns.
    pub(super) fn outputs(&self) -> Vec<String> {
        self.label
            .as_ref()
            .filter(|_| !self.anomalies)
            .map_or_else(|| texts(self.target.as_ref()), |label| vec![label.text()])
    }

    /// The columns by which the header is found.
    pub(super) fn wanted(&self) -> Vec<String> {
        let mut time = texts(self.time.as_ref().filter(|_| self.is_log()));
        // A repeated header looks like data, and InfluxDB repeats it.
        time.extend((self.is_log() && !self.has_times()).then(|| "_time".to_owned()));
        // In a long layout, the name of a sensor is a cell.
        let forecast = texts(self.forecast.as_ref().filter(|_| self.ordered));
        [self.outputs(), time, forecast].concat()
    }

    /// The classes that the scenario lists.
    pub(super) fn listed_classes(&self) -> Vec<String> {
        let of_schema = self.schema.iter().flat_map(|schema| schema.classes.clone());
        self.classes.iter().map(Scalar::text).chain(of_schema).collect()
    }

    pub(super) fn reading(&self) -> Reading {
        let Self { header, skip_rows, separator, decimal, .. } = *self;
        let (encoding, sheet) = (self.encoding.clone(), self.sheet.as_ref().map(Scalar::text));
        let has_inexact_cells = self.needs.behaviour.has(Legacy::InexactCells);
        let mut reading =
            self.needs.inherited.as_ref().map(|schema| schema.reading.clone()).unwrap_or_default();
        let missing = texts(self.missing.as_ref());
        reading.missing.retain(|marker| !missing.contains(marker));
        reading.missing.extend(missing);
        reading.relabel.extend(self.relabel.iter().map(|(from, to)| (from.clone(), to.text())));
        Reading {
            format: Format {
                header,
                skip_rows,
                separator,
                decimal,
                encoding,
                sheet,
                bad_lines: self.bad_lines,
                is_input: false,
                is_log: false,
                has_inexact_cells,
                is_lossy: self.is_lossy(),
                has_class_folders: self.class_folders,
            },
            site_column: self.site_column.clone(),
            is_exact: !has_inexact_cells,
            is_complete: !self.is_lossy(),
            merged_tags: texts(self.skip.as_ref().filter(|_| self.is_log() && !self.is_lossy())),
            identifiers: self
                .group
                .iter()
                .chain(self.owner.iter().filter(|_| self.is_log()))
                .map(Scalar::text)
                .chain(texts(self.time.as_ref()))
                .collect(),
            ..reading
        }
    }
}
