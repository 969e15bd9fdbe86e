//! The options that make a table a log.

pub(super) use super::windowing::STEPS_MAX;

use super::duration;
use crate::options::{Scalar, TableOptions, texts};
use crate::read::format::parts::{CLASS, RECORDING};
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::units::Duration;
use hcddl_domain::{Choice, OptionError};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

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
        self.forecast.is_some() || self.anomalies || self.window.is_some()
    }

    pub(in super::super) fn scales_sites(&self) -> bool {
        self.scaling.map_or(self.anomalies, |scaling| scaling == Scaling::Site)
    }

    pub(super) fn adapts(&self) -> bool {
        (self.forecast.is_some() || self.anomalies)
            && self.adapt.unwrap_or(!self.needs.behaviour.has(Legacy::FrozenLogModels))
    }

    /// The columns that tell the devices and subjects of one file apart.
    pub(super) fn device_columns(&self) -> Vec<String> {
        [&self.owner, &self.group].into_iter().flatten().map(|name| name.text()).collect()
    }

    pub(in super::super) fn label_by_folders(&mut self) -> Result<(), OptionError> {
        for (key, option, column) in
            [("label", &mut self.label, CLASS), ("group", &mut self.group, RECORDING)]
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
        let (log, forecast) =
            ((self.is_log(), "`forecast`, `anomalies` or `window`"), (self.forecast.is_some(), "`forecast`"));
        let has_task = !texts(self.forecast.as_ref()).is_empty() || self.anomalies || self.label.is_some();
        let needs = [
            ("horizon", self.horizon.is_some(), forecast),
            ("coverage", self.coverage.is_some(), forecast),
            ("forecast", forecast.0, (self.horizon.is_some(), "a `horizon`, such as 30min")),
            ("false_alarm_rate", self.false_alarm_rate.is_some(), (self.anomalies, "`anomalies: true`")),
            ("window", log.0, (has_task, "`label`, `forecast` or `anomalies`")),
            ("class_folders", self.class_folders, (self.window.is_some(), "`window`")),
            ("adapt", self.adapt.is_some(), (forecast.0 || self.anomalies, "`forecast` or `anomalies`")),
            ("step", self.step.is_some(), log),
            ("max_gap", self.max_gap.is_some(), log),
            ("stride", self.stride.is_some(), log),
            ("scaling", self.scaling.is_some(), log),
            ("time_unit", self.time_unit.is_some(), log),
            ("sensor", self.sensor.is_some(), log),
            ("sensor", self.sensor.is_some(), (self.value.is_some(), "`value`")),
            ("value", self.value.is_some(), (self.sensor.is_some(), "`sensor`")),
            (
                "time",
                self.time.is_some() && texts(self.time.as_ref()).len() != 1,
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
        let has_classes = self.forecast.is_none() && !self.anomalies;
        let is_detailed = self.columns.values().map(|column| column.settings()).any(|own| {
            own.fill.or(own.mean).or(own.std).is_some()
                || own.indicator.or(own.trend).is_some()
                || own.periods.is_some()
                || own.words.is_some()
        });
        let unfit = [
            ("schema", self.schema.is_some()),
            ("target", self.target.is_some()),
            ("site_column", self.site_column.is_some()),
            ("bins", self.bins.is_some()),
            ("words", self.words.is_some()),
            ("standardise", self.standardise.is_some()),
            ("anomalies", self.anomalies && self.forecast.is_some()),
            ("label", self.label.is_some() && self.forecast.is_some()),
            ("classes", !self.classes.is_empty() && !has_classes),
            ("positive", self.positive.is_some() && !has_classes),
            ("class_weights", self.class_weights.is_some() && !has_classes),
        ];
        let task = if has_classes {
            "window"
        } else if self.forecast.is_some() {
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
        for (key, share) in [("coverage", self.coverage), ("false_alarm_rate", self.false_alarm_rate)] {
            let share = share.unwrap_or(0.5);
            OptionError::check(share > 0.0 && share < 1.0, key, share, "above 0 and below 1")?;
        }
        for (key, time, least) in
            [("step", self.step, 1000), ("max_gap", self.max_gap, 1000), ("time_unit", self.time_unit, 1)]
        {
            time.map_or(Ok(()), |time| OptionError::check(time.0.0 >= least, key, time, "a time above 0"))?;
        }
        OptionError::check(self.stride != Some(0), "stride", 0, "1 or more")
    }
}
