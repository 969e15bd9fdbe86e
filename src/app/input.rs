//! The scenario of a call.

use hcddl_domain::error::UserError;
use hcddl_plan::scenario::load::{self, Base};
use std::path::{Path, PathBuf};

/// A scenario in YAML or JSON.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Scenario {
    /// A file, or `-` for standard input. Paths in it start from its folder.
    File(PathBuf),
    /// A text. Paths in it start from the working directory.
    Text(String),
}

impl Scenario {
    /// The scenario in a file.
    #[must_use]
    pub fn file(path: impl Into<PathBuf>) -> Self {
        Self::File(path.into())
    }

    /// The scenario in a text.
    #[must_use]
    pub fn text(text: impl Into<String>) -> Self {
        Self::Text(text.into())
    }

    pub(super) fn path(&self) -> &Path {
        match self {
            Self::File(path) => path,
            Self::Text(_) => Path::new("-"),
        }
    }

    pub(super) fn read(&self) -> Result<Base, UserError> {
        match self {
            Self::File(path) => Base::read(path),
            Self::Text(text) => load::with_input(Some(text.clone()), || Base::read(self.path())),
        }
    }
}

/// Changes to a scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Overrides {
    /// Sets all seeds: data, initial weights and interleaving.
    pub seed: Option<u64>,
    /// Scenario keys with YAML values, such as `training.rounds=5`, applied in order.
    pub sets: Vec<String>,
    /// The dataset directory, instead of the scenario's or `HCDDL_DATA`.
    pub data_dir: Option<PathBuf>,
    /// Skips training, and simulates only time, traffic, versions and staleness.
    pub timing_only: bool,
    /// A file of delays from `hcddl explore`.
    pub schedule: Option<PathBuf>,
}
