//! What a search is asked to do.

use crate::app::{Engine, Error, Scenario, Usage};
use hcddl_domain::units;
use hcddl_report::figure::Quantity;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

/// Options of [`tune()`](super::tune).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TuneOptions {
    /// The scenario, with a `training.target` or `training.target_accuracy`.
    pub scenario: Scenario,
    /// The cost to minimise. Default: time.
    pub minimize: Objective,
    /// What all calls with this directory may spend together. Default: five minutes.
    pub budget: Budget,
    /// The output directory; a search in it is continued. Default: `runs/<name>-tune`.
    pub out: Option<PathBuf>,
    /// Narrows the search to some of `policy`, `cohort`, `local_steps`, `learning_rate`, `compression` and `topology`.
    pub only: Vec<String>,
    /// A file whose `axes`, written as in a study, replace the built-in search space.
    pub space: Option<PathBuf>,
    /// The number of new settings that are tried together.
    pub candidates: usize,
    /// The number of consecutive evaluations for which a candidate must hold the target. Default: 3.
    pub hold: Option<u32>,
    /// Admits candidates that reach the target before every site has contributed.
    pub allow_unused_sites: bool,
    /// The seed of the search and of its runs.
    pub seed: u64,
    /// The number of parallel runs; 0 for one per core.
    pub threads: usize,
    /// Where the runs are executed.
    pub engine: Engine,
    /// `KEY=VALUE` overrides of scenario keys.
    pub sets: Vec<String>,
    /// The dataset directory, instead of the scenario's or `HCDDL_DATA`.
    pub data_dir: Option<PathBuf>,
}

impl TuneOptions {
    pub(crate) const CANDIDATES: usize = 12;

    /// Sets the required options; the others have their defaults.
    #[must_use]
    pub fn new(scenario: Scenario) -> Self {
        Self {
            scenario,
            minimize: Objective::Time,
            budget: Budget::Time(Duration::from_secs(300)),
            out: None,
            only: Vec::new(),
            space: None,
            candidates: Self::CANDIDATES,
            hold: None,
            allow_unused_sites: false,
            seed: 1,
            threads: 0,
            engine: Engine::default(),
            sets: Vec::new(),
            data_dir: None,
        }
    }

    pub(super) fn check(&self) -> Result<(), Usage> {
        crate::app::error::check_threads(self.threads)?;
        self.engine.check()?;
        if !(1..=1000).contains(&self.candidates) {
            return Err(Usage(format!("--candidates: expected 1 to 1000, found {}", self.candidates)));
        }
        if self.hold == Some(0) {
            return Err(Usage("--hold: expected 1 or more, found 0".to_owned()));
        }
        if self.space.is_some() && !self.only.is_empty() {
            return Err(Usage("--space replaces the space that --only narrows; pass one of them".to_owned()));
        }
        Ok(())
    }
}

/// A cost of reaching the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Objective {
    /// Virtual time.
    Time,
    /// The energy of all hosts, idle time included.
    Energy,
    /// The bytes that all nodes send.
    Bytes,
}

impl Objective {
    pub(super) const ALL: [Self; 3] = [Self::Time, Self::Energy, Self::Bytes];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Time => "time",
            Self::Energy => "energy",
            Self::Bytes => "bytes",
        }
    }

    pub(super) fn quantity(self) -> Quantity {
        match self {
            Self::Time => Quantity::Seconds,
            Self::Energy => Quantity::Joules,
            Self::Bytes => Quantity::Bytes,
        }
    }
}

impl FromStr for Objective {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let found = Self::ALL.into_iter().find(|objective| objective.name() == text);
        found.ok_or_else(|| {
            Error(Usage(format!("cannot minimise `{text}`; expected time, energy or bytes")).into())
        })
    }
}

/// What a search may spend. It can be parsed from `5min` or `200000steps`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Budget {
    /// Wall time.
    Time(Duration),
    /// Simulated gradient steps. The result is then the same on every machine and engine.
    Steps(u64),
}

impl Budget {
    /// In seconds or steps.
    pub(super) fn amount(self) -> f64 {
        match self {
            Self::Time(duration) => duration.as_secs_f64(),
            Self::Steps(steps) => steps as f64,
        }
    }

    pub(super) fn text(self, amount: f64) -> String {
        match self {
            Self::Time(_) => Quantity::Seconds.text(amount),
            Self::Steps(_) => format!("{amount:.0} steps"),
        }
    }
}

impl FromStr for Budget {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let budget = match text.trim().strip_suffix("steps") {
            Some(steps) => steps.trim().parse().ok().map(Self::Steps),
            None => text.parse().ok().map(|time: units::Duration| Self::Time(Duration::from_nanos(time.0.0))),
        };
        budget.filter(|budget| budget.amount() > 0.0).ok_or_else(|| {
            Error(
                Usage(format!("expected a budget above 0, such as 5min or 200000steps, found `{text}`"))
                    .into(),
            )
        })
    }
}
