//! The preprocessing that turns a row into a model's inputs. Model files store it, so its fields keep their names.

pub mod encoding;
mod prediction;

use super::error::{Result, TableError, quoted};
use super::log::{LogTask, Windowing};
use super::reading::{Reading, Scalar, as_text, as_texts};
use crate::dataset::Windows;
use crate::dataset::{DataSet, Features, Labels, Names, Samples};
use crate::shape::{DataShape, Output};
use encoding::Encoding;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

pub const CLASSES_MAX: usize = 1 << 16;

/// The features and outputs of a table.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct TableSchema {
    /// The columns that the model reads, in the order of its inputs.
    pub features: Vec<Feature>,
    /// The column of class labels.
    #[serde(default, skip_serializing_if = "is_default")]
    pub label: Option<String>,
    /// The classes, in the order of the model's outputs.
    #[serde(default, skip_serializing_if = "is_default", deserialize_with = "as_texts")]
    #[schemars(with = "Vec<Scalar>")]
    pub classes: Vec<String>,
    /// The regression targets.
    #[serde(default, skip_serializing_if = "is_default")]
    pub targets: Vec<Target>,
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(skip)]
    #[doc(hidden)]
    pub reading: Reading,
    /// Bins, hashed words and embeddings, by the name of their feature.
    #[serde(default, skip_serializing_if = "is_default")]
    #[doc(hidden)]
    pub encodings: BTreeMap<String, Encoding>,
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(skip)]
    #[doc(hidden)]
    pub class_weights: Vec<f32>,
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(skip)]
    #[doc(hidden)]
    pub windowing: Option<Box<Windowing>>,
    /// Apart from the windowing, which pushed data stores by position.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(skip)]
    #[doc(hidden)]
    pub adaptation: Option<Box<super::log::Adaptation>>,
}

/// The type of a column.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "ColumnType")]
pub enum Kind {
    /// A number.
    #[default]
    Numeric,
    /// True or false, as 1 or 0.
    Boolean,
    /// One input for each category. A missing or unknown value sets none.
    Categorical,
    /// Days since 1970-01-01.
    Date,
}

impl Kind {
    #[doc(hidden)]
    pub fn name(self) -> &'static str {
        match self {
            Self::Numeric => "numeric",
            Self::Boolean => "boolean",
            Self::Categorical => "categorical",
            Self::Date => "date",
        }
    }
}

/// A column and its inputs: the scaled value or the one-hot categories, then the cycles, then the indicator.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "TableFeature")]
pub struct Feature {
    /// The column's name; without a header, its number from 0.
    #[serde(deserialize_with = "as_text")]
    #[schemars(with = "Scalar")]
    pub name: String,
    /// The column's type.
    #[serde(default, rename = "type")]
    pub kind: Kind,
    /// Subtracted from each value.
    #[serde(default)]
    pub mean: f64,
    /// Divides each value.
    #[serde(default = "one")]
    pub std: f64,
    /// The value of a missing cell. Default: `mean`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub fill: Option<f64>,
    /// Whether an extra input is 1 for a missing cell.
    #[serde(default, skip_serializing_if = "is_default")]
    pub indicator: bool,
    /// The categories of a categorical column.
    #[serde(default, skip_serializing_if = "is_default", deserialize_with = "as_texts")]
    #[schemars(with = "Vec<Scalar>")]
    pub categories: Vec<String>,
    /// The cycles of a date, in days. Each adds a sine and a cosine.
    #[serde(default, skip_serializing_if = "is_default")]
    pub periods: Vec<f64>,
    /// Whether the day precedes the month, in files whose dates do not show the order.
    #[serde(default, skip_serializing_if = "is_default")]
    pub day_first: Option<bool>,
}

/// A regression target. A model's output `y` means `y * std + mean`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "TableTarget")]
pub struct Target {
    /// The column's name.
    #[serde(deserialize_with = "as_text")]
    #[schemars(with = "Scalar")]
    pub name: String,
    /// Subtracted from each value.
    #[serde(default)]
    pub mean: f64,
    /// Divides each value.
    #[serde(default = "one")]
    pub std: f64,
}

pub fn scaled(value: f64, mean: f64, std: f64) -> f32 {
    (((value - mean) / std) as f32).clamp(f32::MIN, f32::MAX)
}

fn one() -> f64 {
    1.0
}

pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn repeated<'a>(names: impl IntoIterator<Item = &'a String>) -> Option<&'a String> {
    let mut seen = BTreeSet::new();
    names.into_iter().find(|name| !seen.insert(*name))
}

impl Feature {
    /// A column without scaling or categories.
    #[must_use]
    pub fn new(name: String, kind: Kind) -> Self {
        let (categories, periods) = (Vec::new(), Vec::new());
        Self {
            name,
            kind,
            mean: 0.0,
            std: 1.0,
            fill: None,
            indicator: false,
            categories,
            periods,
            day_first: None,
        }
    }

    /// The number of its inputs, unless [`TableSchema::encoding`] adds to them.
    #[must_use]
    pub fn width(&self) -> usize {
        let values =
            if self.kind == Kind::Categorical { self.categories.len() } else { 1 + 2 * self.periods.len() };
        values + usize::from(self.indicator)
    }

    fn problem(&self) -> Option<&'static str> {
        let is_categorical = self.kind == Kind::Categorical;
        let problems = [
            (self.std <= 0.0, "needs a `std` above 0"),
            (
                !is_categorical && !self.categories.is_empty(),
                "has `categories`, which need `type: categorical`",
            ),
            (
                is_categorical && (self.mean, self.std, self.fill) != (0.0, 1.0, None),
                "is categorical, so it has no `mean`, `std` or `fill`",
            ),
            (repeated(&self.categories).is_some(), "lists a category twice"),
            (self.kind != Kind::Date && !self.periods.is_empty(), "has `periods`, which need `type: date`"),
            (self.periods.iter().any(|period| *period <= 0.0), "needs `periods` above 0"),
        ];
        problems.into_iter().find_map(|(applies, problem)| applies.then_some(problem))
    }
}

impl TableSchema {
    /// A schema without outputs. `unnamed_columns` is the number of columns of a file without a header.
    #[doc(hidden)]
    pub fn of_features(
        features: Vec<Feature>,
        separator: Option<char>,
        unnamed_columns: Option<usize>,
    ) -> Self {
        let mut reading = Reading { unnamed_columns, is_exact: true, ..Reading::default() };
        reading.format.separator = separator;
        Self { features, reading, ..Self::default() }
    }

    /// The number of the model's inputs.
    #[must_use]
    pub fn width(&self) -> usize {
        if self.windowing.is_some() {
            return self.shape().row_len();
        }
        self.features
            .iter()
            .map(|feature| self.encoding(feature).width(feature))
            .fold(0, usize::saturating_add)
    }

    /// The model's inputs and outputs.
    #[must_use]
    pub fn shape(&self) -> DataShape {
        if let Some(how) = &self.windowing {
            return how.shape(self.classes.len());
        }
        let shape = DataShape::features(self.width(), self.classes.len());
        if self.targets.is_empty() {
            shape
        } else {
            DataShape { output: Output::Numbers(self.targets.len()), ..shape }
        }
    }

    /// The factor on the training loss of each class; empty if they count alike.
    #[doc(hidden)]
    #[must_use]
    pub fn class_weights(&self) -> &[f32] {
        &self.class_weights
    }

    /// The names of the classes.
    #[must_use]
    pub fn names(&self) -> Names {
        Names { classes: self.classes.clone(), tokens: Vec::new() }
    }

    /// The values that mark a missing cell in any column. A number among them also matches its other notations.
    #[must_use]
    pub fn missing_words(&self) -> Vec<String> {
        super::reading::MISSING_WORDS
            .into_iter()
            .map(str::to_owned)
            .chain(self.reading.missing.clone())
            .collect()
    }

    /// A dataset with this schema and no samples.
    #[must_use]
    pub fn empty_set(&self) -> DataSet {
        let none = match self.windowing() {
            Some(how) => Samples::of_windows(Windows::new(how, false)),
            None => self.samples(Vec::new(), Vec::new(), Vec::new()),
        };
        DataSet { names: self.names(), ..DataSet::new(self.shape(), none.clone(), none) }
            .with_table(self.clone(), Vec::new())
    }

    #[doc(hidden)]
    pub fn samples(&self, features: Vec<f32>, classes: Vec<u16>, values: Vec<f32>) -> Samples {
        let labels = match self.targets.len() {
            0 => Labels::Classes(classes),
            len => Labels::Values { values, len },
        };
        Samples::new(Features::Floats(features), labels, self.width())
    }

    /// The label column, or the target columns.
    #[doc(hidden)]
    pub fn outputs(&self) -> impl Iterator<Item = &String> {
        self.label.iter().chain(self.targets.iter().map(|target| &target.name))
    }

    /// Likewise, or the column that scores a detector of anomalies.
    #[doc(hidden)]
    pub fn labels(&self) -> impl Iterator<Item = &String> {
        self.outputs().chain(self.windowing().and_then(|how| {
            if let LogTask::Anomalies { label, .. } = &how.task { label.as_ref() } else { None }
        }))
    }

    /// The columns that a prediction needs.
    #[doc(hidden)]
    pub fn required(&self) -> impl Iterator<Item = String> {
        self.features
            .iter()
            .map(|feature| &feature.name)
            .chain(self.windowing().into_iter().flat_map(Windowing::time_columns))
            .cloned()
    }

    /// `key` is the option that a problem would come from.
    #[doc(hidden)]
    pub fn validate(&self, key: &str) -> Result<()> {
        let column = |name: &str, problem: &str| format!("the column {} {problem}", quoted(name));
        let names = self.features.iter().map(|feature| &feature.name).chain(self.outputs());
        let has_classes = (2..=CLASSES_MAX).contains(&self.classes.len());
        let problems = [
            self.features.is_empty().then(|| "there are no `features`".to_owned()),
            self.features.iter().find_map(|feature| {
                Some(column(&feature.name, feature.problem().or(self.encoding(feature).problem(feature))?))
            }),
            self.encodings
                .keys()
                .find(|name| self.features.iter().all(|feature| feature.name != **name))
                .map(|name| column(name, "is in `encodings`, but not in `features`")),
            self.targets
                .iter()
                .find(|target| target.std <= 0.0)
                .map(|target| column(&target.name, "needs a `std` above 0")),
            (!self.has_valid_windows())
                .then(|| "the windows are too large, or do not fit the features".to_owned()),
            repeated(names).map(|name| column(name, "is used twice")),
            repeated(&self.classes).map(|name| format!("the class {} is listed twice", quoted(name))),
            (self.label.is_some() != has_classes)
                .then(|| format!("a `label` needs 2 to {CLASSES_MAX} `classes`, and a `target` none")),
        ];
        problems
            .into_iter()
            .flatten()
            .next()
            .map_or(Ok(()), |problem| Err(TableError::new(key, problem, "correct it in the scenario")))
    }
}
