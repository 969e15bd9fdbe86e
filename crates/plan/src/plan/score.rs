//! What is known about a metric from its name: its direction, its range and its unit.

use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;

/// In front of a metric, it names the score on the validation set.
pub const VALIDATION: &str = "val_";
/// In front of a metric, it names the least favourable value of any site.
pub const WORST_SITE: &str = "worst_site_";
/// In front of a metric, it names the score of the peers' own models.
pub const OWN: &str = "own_";
/// In front of what is measured on a client's own samples.
pub const CLIENT: &str = "client_";

/// A metric by which something is judged.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Objective {
    /// A column of metrics.csv.
    pub metric: String,
    pub better: Better,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Better {
    Higher,
    Lower,
}

impl Better {
    /// A value as something to minimise. Applied to a cost, it gives the value back.
    #[must_use]
    pub fn cost(self, value: f64) -> f64 {
        if self == Self::Higher { -value } else { value }
    }

    #[must_use]
    pub fn word(self) -> &'static str {
        if self == Self::Higher { "higher" } else { "lower" }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// A share of the samples, which a report shows in percent.
    Share,
    /// That of the predicted column.
    OfTarget,
    None,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Score<'a> {
    /// Without the place where it was measured: `accuracy` for `client_accuracy_mean`.
    pub name: &'a str,
    /// `None` if only the scenario can say it, as of a user's own metric.
    pub better: Option<Better>,
    pub range: RangeInclusive<f64>,
    pub unit: Unit,
}

const fn higher(name: &str, range: RangeInclusive<f64>, unit: Unit) -> Score<'_> {
    Score { name, better: Some(Better::Higher), range, unit }
}

const fn lower(name: &str, range: RangeInclusive<f64>, unit: Unit) -> Score<'_> {
    Score { name, better: Some(Better::Lower), range, unit }
}

const ANY: RangeInclusive<f64> = f64::NEG_INFINITY..=f64::INFINITY;

/// In the order of a table's columns.
pub static BUILT_IN: [Score<'static>; 14] = [
    higher("accuracy", 0.0..=1.0, Unit::Share),
    higher("auroc", 0.0..=1.0, Unit::None),
    higher("f1", 0.0..=1.0, Unit::None),
    higher("balanced_accuracy", 0.0..=1.0, Unit::None),
    higher("r2", f64::NEG_INFINITY..=1.0, Unit::None),
    lower("mae", 0.0..=f64::INFINITY, Unit::OfTarget),
    higher("reward", ANY, Unit::None),
    // A user's own loss can be negative.
    lower("loss", ANY, Unit::None),
    lower("mae_no_change", 0.0..=f64::INFINITY, Unit::OfTarget),
    lower("mae_yesterday", 0.0..=f64::INFINITY, Unit::OfTarget),
    higher("coverage", 0.0..=1.0, Unit::Share),
    lower("alarm_rate", 0.0..=1.0, Unit::Share),
    lower("false_alarm_rate", 0.0..=1.0, Unit::Share),
    // Whether more is better depends on whose side a study takes.
    Score { name: "backdoor", better: None, range: 0.0..=1.0, unit: Unit::Share },
];

impl<'a> Score<'a> {
    /// Of any column of metrics.csv.
    #[must_use]
    pub fn of(column: &'a str) -> Self {
        let built_in = |name: &str| BUILT_IN.iter().find(|score| score.name == name).cloned();
        let name = column.split('[').next().unwrap_or(column);
        let name = [OWN, WORST_SITE, "site_", VALIDATION, CLIENT]
            .into_iter()
            .fold(name, |name, place| name.strip_prefix(place).unwrap_or(name));
        let name = ["_mean", "_min", "_max", "_worst_tenth"]
            .into_iter()
            .find_map(|statistic| name.strip_suffix(statistic))
            .filter(|rest| column.starts_with(CLIENT) || built_in(rest).is_some())
            .unwrap_or(name);
        built_in(name).unwrap_or(Self { name, better: None, range: ANY, unit: Unit::None })
    }

    #[must_use]
    pub fn is_built_in(&self) -> bool {
        BUILT_IN.contains(self)
    }

    /// Whether the metric cannot have this value. Sums of f32 may miss a bound by a little.
    #[must_use]
    pub fn excludes(&self, value: f64) -> bool {
        value < self.range.start() - 1e-4 || value > self.range.end() + 1e-4
    }

    #[must_use]
    pub fn allowed(&self) -> String {
        match (*self.range.start(), *self.range.end()) {
            (0.0, 1.0) => "0 to 1, as in 0.9".to_owned(),
            (_, most) if most.is_finite() => format!("up to {most}"),
            (least, _) if least.is_finite() => format!("{least} or more"),
            _ => "a finite number".to_owned(),
        }
    }

    /// The warning about a value that the metric cannot have.
    #[must_use]
    pub fn out_of_range(&self, value: f64) -> Option<String> {
        self.excludes(value).then(|| {
            format!(
                "`{}` is {value:.2}, but it must be {}, so it meets no target; report a fraction instead of a percentage, or \
                 give your metric another name",
                self.name,
                self.allowed()
            )
        })
    }
}

/// Four decimals, or four digits of a very small or large value.
#[must_use]
pub fn text(value: f64) -> String {
    let is_plain = value == 0.0 || (1e-3..1e9).contains(&value.abs());
    if is_plain { format!("{value:.4}") } else { format!("{value:.3e}") }
}
