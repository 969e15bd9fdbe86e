//! The options that make a table a log.

pub(super) use super::windowing::STEPS_MAX;

use super::duration;
use crate::options::{Scalar, Scalars, TableOptions, texts};
use crate::read::format::parts::{CLASS, RECORDING};
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::units::Duration;
use hcddl_domain::{Choice, OptionError};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// What makes the table a log, and how its rows form windows.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct LogOptions {
    /// The column or columns of a log to predict one `horizon` ahead.
    pub forecast: Option<Scalars>,
    /// How far ahead to forecast: a time such as `30min`, or a number of steps.
    pub horizon: Option<Length>,
    /// The share of true values that a forecast's interval should hold. Default: 0.9.
    pub coverage: Option<f64>,
    /// Whether to learn what is normal in a log, and score each window. A `label` then only evaluates the scores.
    pub anomalies: bool,
    /// The share of validation windows that raise an alarm. Default: 0.01.
    pub false_alarm_rate: Option<f64>,
    /// The time, or the number of steps, that a prediction reads. With `label`, it makes the table a log.
    pub window: Option<Length>,
    /// With `window`: each file is a recording, in a folder that names its class. `train` is the folder of these folders, or a
    /// pattern for files other than `*/*.csv`. Whole recordings are held out.
    pub class_folders: bool,
    /// The time between the steps that a log is resampled to. Default: the usual time between its rows.
    pub step: Option<Duration>,
    /// The longest time without a reading that a window may span. Default: five times the usual one, or more if that varies.
    pub max_gap: Option<Duration>,
    /// Trains and tests on one in so many windows. Default: 1.
    pub stride: Option<usize>,
    /// Whose rows scale a log's values. Default: `site` for anomalies, and `shared` otherwise.
    pub scaling: Option<Scaling>,
    /// Whether forecasts, intervals and alarms follow a log's drift, and training leaves out its glitches. Default: true.
    pub adapt: Option<bool>,
    /// The columns that are running totals. A model reads their increase, and a 0 counts as missing. Default: recognised.
    pub counters: Option<Scalars>,
    /// The columns that have a row only when they change, so that silence means that their value holds. Default: recognised in
    /// the long layout.
    pub held: Option<Scalars>,
    /// Reads a log's `time` as a counter with this unit, such as `1ms`. Default: dates or Unix times, or else seconds.
    pub time_unit: Option<Duration>,
    /// In a log with a row for each time and sensor, the column that names the sensor. Default: recognised.
    pub sensor: Option<Scalar>,
    /// The column with that sensor's reading.
    pub value: Option<Scalar>,
}

/// A length of time, or a number of steps.
#[derive(Clone, Copy, Debug, Serialize, JsonSchema)]
#[serde(untagged)]
#[schemars(rename = "LogLength")]
pub enum Length {
    Steps(usize),
    Time(Duration),
}

impl<'de> Deserialize<'de> for Length {
    fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(from)?;
        usize::deserialize(&value)
            .map(Self::Steps)
            .or_else(|_| Duration::deserialize(&value).map(Self::Time))
            .map_err(|_| {
                serde::de::Error::custom(format!(
                    "expected a time such as 2s, 30min, 1h or 7d, or a number of steps, found {value}"
                ))
            })
    }
}

/// Whose rows scale a log's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "LogScaling")]
pub enum Scaling {
    /// Those of all sites.
    Shared,
    /// Those of each site, or of each `owner`.
    Site,
}

pub(super) fn micros(duration: Duration) -> i64 {
    (duration.0.0.saturating_add(500) / 1000) as i64
}

impl Length {
    /// In whole steps, to within a share of `tolerance`.
    pub(super) fn steps(self, key: &str, step: i64, tolerance: f64) -> Result<usize, OptionError> {
        let (exact, text) = match self {
            Self::Steps(steps) => (steps as f64, steps.to_string()),
            Self::Time(time) => (micros(time) as f64 / step as f64, time.to_string()),
        };
        let fits = (1.0..=STEPS_MAX as f64).contains(&exact.round())
            && (exact.round() - exact).abs() <= tolerance * exact;
        let allowed = format!("1 to {STEPS_MAX} whole steps of {}, or another `step`", duration(step));
        OptionError::check(fits, key, text, &allowed).map(|()| exact.round() as usize)
    }
}

/// Whether the samples of a dataset are windows of a log.
#[must_use]
pub fn has_windows(data: &Choice) -> bool {
    let is_set =
        |key: &&str| !matches!(data.options.get(*key), None | Some(Value::Null | Value::Bool(false)));
    ["forecast", "anomalies", "window"].iter().any(is_set)
}

fn refuse(key: &str, message: String, hint: &str) -> Result<(), OptionError> {
    Err(OptionError { hint: hint.to_owned(), ..OptionError::new(key, message, "") })
}

impl TableOptions {
    pub(crate) fn is_log(&self) -> bool {
        self.log.forecast.is_some() || self.log.anomalies || self.log.window.is_some()
    }

    pub(in super::super) fn scales_sites(&self) -> bool {
        self.log.scaling.map_or(self.log.anomalies, |scaling| scaling == Scaling::Site)
    }

    pub(crate) fn is_plain_log(&self) -> bool {
        self.needs.behaviour.has(Legacy::PlainLogs)
    }

    pub(super) fn adapts(&self) -> bool {
        (self.log.forecast.is_some() || self.log.anomalies)
            && self.log.adapt.unwrap_or(!self.needs.behaviour.has(Legacy::FrozenLogModels))
    }

    /// The columns that tell the devices and subjects of one file apart.
    pub(super) fn device_columns(&self) -> Vec<String> {
        [&self.roles.owner, &self.roles.group].into_iter().flatten().map(|name| name.text()).collect()
    }

    pub(in super::super) fn label_by_folders(&mut self) -> Result<(), OptionError> {
        for (key, option, column) in
            [("label", &mut self.roles.label, CLASS), ("group", &mut self.roles.group, RECORDING)]
        {
            if option.get_or_insert(Scalar::Text(column.to_owned())).text() != column {
                return refuse(
                    key,
                    format!("with `class_folders`, the {key} is the {column}"),
                    "remove one of them",
                );
            }
        }
        for path in
            self.test.iter_mut().chain([&mut self.train]).filter(|path| !path.to_string_lossy().contains('*'))
        {
            path.push("*/*.csv");
        }
        Ok(())
    }

    /// Refuses each option of logs that would have no effect.
    pub(in super::super) fn validate_log(&self) -> Result<(), OptionError> {
        let (log, forecast) = (
            (self.is_log(), "`forecast`, `anomalies` or `window`"),
            (self.log.forecast.is_some(), "`forecast`"),
        );
        let has_task =
            !texts(self.log.forecast.as_ref()).is_empty() || self.log.anomalies || self.roles.label.is_some();
        let needs = [
            ("horizon", self.log.horizon.is_some(), forecast),
            ("coverage", self.log.coverage.is_some(), forecast),
            ("forecast", forecast.0, (self.log.horizon.is_some(), "a `horizon`, such as 30min")),
            (
                "false_alarm_rate",
                self.log.false_alarm_rate.is_some(),
                (self.log.anomalies, "`anomalies: true`"),
            ),
            ("window", log.0, (has_task, "`label`, `forecast` or `anomalies`")),
            ("class_folders", self.log.class_folders, (self.log.window.is_some(), "`window`")),
            (
                "adapt",
                self.log.adapt.is_some(),
                (forecast.0 || self.log.anomalies, "`forecast` or `anomalies`"),
            ),
            (
                "counters",
                self.log.counters.is_some(),
                (self.adapts(), "`forecast` or `anomalies`, without `adapt: false`"),
            ),
            ("held", self.log.held.is_some(), log),
            ("step", self.log.step.is_some(), log),
            ("max_gap", self.log.max_gap.is_some(), log),
            ("stride", self.log.stride.is_some(), log),
            ("scaling", self.log.scaling.is_some(), log),
            ("time_unit", self.log.time_unit.is_some(), log),
            ("sensor", self.log.sensor.is_some(), log),
            ("sensor", self.log.sensor.is_some(), (self.log.value.is_some(), "`value`")),
            ("value", self.log.value.is_some(), (self.log.sensor.is_some(), "`sensor`")),
            (
                "time",
                self.roles.time.is_some() && texts(self.roles.time.as_ref()).len() != 1,
                (log.0, "one column, unless the table is a log with windows"),
            ),
        ];
        if let Some((key, _, (_, needed))) =
            needs.into_iter().find(|(_, is_set, (is_met, _))| *is_set && !is_met)
        {
            return refuse(key, format!("`{key}` needs {needed}"), "add that, or remove it");
        }
        if log.0 { self.validate_windows() } else { Ok(()) }
    }

    fn validate_windows(&self) -> Result<(), OptionError> {
        let has_classes = self.log.forecast.is_none() && !self.log.anomalies;
        let is_detailed = self.agree.columns.values().map(|column| column.settings()).any(|own| {
            own.fill.or(own.mean).or(own.std).is_some()
                || own.indicator.or(own.trend).is_some()
                || own.periods.is_some()
                || own.words.is_some()
        });
        let unfit = [
            ("schema", self.schema.is_some()),
            ("target", self.roles.target.is_some()),
            ("site_column", self.roles.site_column.is_some()),
            ("bins", self.agree.bins.is_some()),
            ("words", self.agree.words.is_some()),
            ("standardise", self.agree.standardise.is_some()),
            ("anomalies", self.log.anomalies && self.log.forecast.is_some()),
            ("label", self.roles.label.is_some() && self.log.forecast.is_some()),
            ("classes", !self.agree.classes.is_empty() && !has_classes),
            ("positive", self.agree.positive.is_some() && !has_classes),
            ("class_weights", self.agree.class_weights.is_some() && !has_classes),
        ];
        let task = if has_classes {
            "window"
        } else if self.log.forecast.is_some() {
            "forecast"
        } else {
            "anomalies"
        };
        if let Some((key, _)) = unfit.into_iter().find(|(_, is_set)| *is_set) {
            return refuse(key, format!("`{key}` cannot be combined with `{task}`"), "remove one of them");
        }
        if is_detailed {
            return refuse(
                "columns",
                "a column of a log has only a `type` and `categories`".to_owned(),
                "remove its other settings",
            );
        }
        for (key, share) in [("coverage", self.log.coverage), ("false_alarm_rate", self.log.false_alarm_rate)]
        {
            let share = share.unwrap_or(0.5);
            OptionError::check(share > 0.0 && share < 1.0, key, share, "above 0 and below 1")?;
        }
        for (key, time, least) in [
            ("step", self.log.step, 1000),
            ("max_gap", self.log.max_gap, 1000),
            ("time_unit", self.log.time_unit, 1),
        ] {
            time.map_or(Ok(()), |time| OptionError::check(time.0.0 >= least, key, time, "a time above 0"))?;
        }
        OptionError::check(self.log.stride != Some(0), "stride", 0, "1 or more")
    }
}
