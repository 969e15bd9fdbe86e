//! What a scenario may say about a table.

mod stages;

pub(crate) use hcddl_data::dataset::table::reading::{Format, Reading, Scalar};

use super::log::LogOptions;
use super::schema::encoding::{BINS_MAX, WORDS_MAX};
use super::schema::{Kind, TableSchema};
use hcddl_data::dataset::{DataSet, ModelNeeds, Request};
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{Choice, OptionError, option_names, options};
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use stages::{AgreeOptions, AtSite, HoldoutOptions, ReadOptions, Roles};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Options of the `table` dataset.
#[derive(Clone, Debug, Default, JsonSchema)]
#[schemars(deny_unknown_fields, default)]
pub struct TableOptions {
    /// The file to train on: CSV, Parquet, a workbook or JSON Lines. A folder or a pattern such as `logs/*.csv` names several.
    pub train: PathBuf,
    /// A separate file of test rows.
    pub test: Option<PathBuf>,
    /// Categories, classes and means of fewer training rows, or groups with `group`, are withheld. Default: 5 at each site, and 1 without sites.
    pub min_count: Option<u64>,
    /// The features, classes and scaling, written out. Nothing is then derived from the rows.
    pub schema: Option<TableSchema>,
    #[schemars(flatten)]
    pub(crate) roles: Roles,
    #[schemars(flatten)]
    pub(crate) holdout: HoldoutOptions,
    #[schemars(flatten)]
    pub(crate) agree: AgreeOptions,
    #[schemars(flatten)]
    pub(crate) read: ReadOptions,
    #[schemars(flatten)]
    pub(crate) log: LogOptions,
    #[schemars(skip)]
    pub(crate) at_site: AtSite,
    #[schemars(skip)]
    pub(crate) isolates_rows: bool,
    #[schemars(skip)]
    pub(crate) needs: ModelNeeds,
}

/// The options that belong to no stage.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct General {
    train: PathBuf,
    test: Option<PathBuf>,
    min_count: Option<u64>,
    schema: Option<TableSchema>,
}

/// Removes the options of one stage from `rest`, and adds their names to `known`.
fn take<T: DeserializeOwned + JsonSchema>(
    rest: &mut Choice,
    known: &mut Vec<String>,
) -> Result<T, OptionError> {
    let names = option_names(options::<T>);
    let own = names.iter().filter_map(|name| rest.options.shift_remove_entry(name)).collect();
    known.extend(names);
    Choice { options: own, ..Choice::default() }.options()
}

impl<'de> Deserialize<'de> for TableOptions {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let choice = Choice { options: Deserialize::deserialize(from)?, ..Choice::default() };
        Self::parse(choice).map_err(serde::de::Error::custom)
    }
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
    /// `serde(flatten)` would accept unknown keys, and lose the key of an invalid value.
    fn parse(mut rest: Choice) -> Result<Self, OptionError> {
        let mut known = Vec::new();
        let staged = Self {
            roles: take(&mut rest, &mut known)?,
            holdout: take(&mut rest, &mut known)?,
            agree: take(&mut rest, &mut known)?,
            read: take(&mut rest, &mut known)?,
            log: take(&mut rest, &mut known)?,
            ..Self::default()
        };
        let General { train, test, min_count, schema } =
            rest.options().map_err(|error| error.or_options(&known))?;
        Ok(Self { train, test, min_count, schema, ..staged })
    }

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
        let mut options = Self { isolates_rows, needs, ..Self::parse(own)? };
        if let (None, None, Some(schema)) = (&options.roles.label, &options.roles.target, &options.schema) {
            options.roles.label = schema.label.clone().map(Scalar::Text);
            let targets = schema.targets.iter().map(|target| Scalar::Text(target.name.clone()));
            options.roles.target = Some(Scalars::Several(targets.collect()));
        }
        if options.log.class_folders {
            options.label_by_folders()?;
        }
        options.validate()?;
        Ok(options)
    }

    fn validate(&self) -> Result<(), OptionError> {
        self.validate_log()?;
        if !self.is_log() && self.roles.label.is_some() != texts(self.roles.target.as_ref()).is_empty() {
            let allowed = "`label` for classification, or `target` for regression";
            return Err(OptionError::new(
                "label",
                "exactly one of `label` and `target` must be set",
                allowed,
            ));
        }
        let (test, fraction) =
            (("test", self.test.is_some()), ("test_fraction", self.holdout.test_fraction.is_some()));
        let (rows, schema) =
            (("test_rows", self.holdout.test_rows.is_some()), ("schema", self.schema.is_some()));
        let (target, classes) =
            (("target", self.roles.label.is_none()), ("classes", !self.agree.classes.is_empty()));
        let conflicts = [
            (fraction, test),
            (rows, test),
            (rows, fraction),
            (rows, ("group", self.roles.group.is_some())),
            (rows, ("time", self.roles.time.is_some() && !self.is_log())),
            (("ordered", self.roles.ordered), ("time", self.roles.time.is_some())),
            (
                ("bins", self.agree.bins.is_some()),
                ("standardise: false", self.agree.standardise == Some(false)),
            ),
            (("positive", self.agree.positive.is_some()), target),
            (("class_weights", self.agree.class_weights.is_some()), target),
            (classes, target),
            (("relabel", !self.read.relabel.is_empty()), target),
            (("columns", !self.agree.columns.is_empty()), schema),
            (("standardise", self.agree.standardise.is_some()), schema),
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
        let (fraction, separator) = (self.fraction(), self.read.separator.unwrap_or(','));
        OptionError::check((0.0..=0.9).contains(&fraction), "test_fraction", fraction, "0 to 0.9")?;
        for (key, count, most) in
            [("bins", self.agree.bins, BINS_MAX), ("words", self.agree.words, WORDS_MAX)]
        {
            let count = count.unwrap_or(1);
            OptionError::check((1..=most).contains(&count), key, count, &format!("1 to {most}"))?;
        }
        let bad_lines = self.read.bad_lines.unwrap_or(0.0);
        OptionError::check((0.0..1.0).contains(&bad_lines), "bad_lines", bad_lines, "0 to below 1")?;
        OptionError::check(self.min_count != Some(0), "min_count", 0, "1 or more")?;
        OptionError::check(separator.is_ascii(), "separator", separator, "one ASCII character")
    }

    pub(super) fn is_lossy(&self) -> bool {
        self.needs.behaviour.has(Legacy::LossyReaders)
    }

    pub(super) fn reads_owner(&self) -> bool {
        !self.is_log()
            && self.roles.owner.as_ref().is_some_and(|owner| self.agree.columns.contains_key(&owner.text()))
    }

    pub(super) fn has_units(&self) -> bool {
        self.isolates_rows || self.roles.group.is_some()
    }

    /// Whether a floor counts people and readings.
    pub(crate) fn counts_support(&self) -> bool {
        self.at_site.is_confined
            || self.min_count != Some(1) && !self.needs.behaviour.has(Legacy::FloorsCountRows)
    }

    pub(super) fn counts_people(&self) -> bool {
        self.roles.group.is_some() && self.counts_support()
    }

    pub(super) fn counted(&self) -> &'static str {
        if self.counts_people() { "groups" } else { "rows" }
    }

    pub(super) fn has_times(&self) -> bool {
        self.roles.time.is_some() || self.roles.ordered
    }

    pub(super) fn fraction(&self) -> f64 {
        self.holdout.test_fraction.unwrap_or(0.2)
    }

    /// The label column, or the target columns.
    pub(super) fn outputs(&self) -> Vec<String> {
        self.roles
            .label
            .as_ref()
            .filter(|_| !self.log.anomalies)
            .map_or_else(|| texts(self.roles.target.as_ref()), |label| vec![label.text()])
    }

    /// The columns by which the header is found.
    pub(super) fn wanted(&self) -> Vec<String> {
        let mut time = texts(self.roles.time.as_ref().filter(|_| self.is_log()));
        // A repeated header looks like data, and InfluxDB repeats it.
        time.extend((self.is_log() && !self.has_times()).then(|| "_time".to_owned()));
        // In a long layout, the name of a sensor is a cell.
        let forecast = texts(self.log.forecast.as_ref().filter(|_| self.roles.ordered));
        [self.outputs(), time, forecast].concat()
    }

    /// The classes that the scenario lists.
    pub(super) fn listed_classes(&self) -> Vec<String> {
        let of_schema = self.schema.iter().flat_map(|schema| schema.classes.clone());
        self.agree.classes.iter().map(Scalar::text).chain(of_schema).collect()
    }

    pub(super) fn reading(&self) -> Reading {
        let ReadOptions { header, skip_rows, separator, decimal, .. } = self.read;
        let (encoding, sheet) = (self.read.encoding.clone(), self.read.sheet.as_ref().map(Scalar::text));
        let has_inexact_cells = self.needs.behaviour.has(Legacy::InexactCells);
        let mut reading =
            self.needs.inherited.as_ref().map(|schema| schema.reading.clone()).unwrap_or_default();
        let missing = texts(self.read.missing.as_ref());
        reading.missing.retain(|marker| !missing.contains(marker));
        reading.missing.extend(missing);
        reading.relabel.extend(self.read.relabel.iter().map(|(from, to)| (from.clone(), to.text())));
        Reading {
            format: Format {
                header,
                skip_rows,
                separator,
                decimal,
                encoding,
                sheet,
                bad_lines: self.read.bad_lines,
                is_input: false,
                is_log: false,
                has_inexact_cells,
                is_lossy: self.is_lossy(),
                has_class_folders: self.log.class_folders,
                has_one_header: self.is_plain_log(),
            },
            site_column: self.roles.site_column.clone(),
            is_exact: !has_inexact_cells,
            is_complete: !self.is_lossy(),
            merged_tags: texts(self.roles.skip.as_ref().filter(|_| self.is_log() && !self.is_lossy())),
            identifiers: self
                .roles
                .group
                .iter()
                .chain(self.roles.owner.iter().filter(|_| self.is_log()))
                .map(Scalar::text)
                .chain(texts(self.roles.time.as_ref()))
                .collect(),
            ..reading
        }
    }
}
