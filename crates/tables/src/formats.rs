//! The formats of tables that `hcddl-formats` adds, and what their readers need of this crate.

pub use crate::cell::date::{DAY_SECONDS, days};
pub use crate::cell::{Cell, Record};
pub use crate::error::{Result, TableError, listed, quoted};
pub use crate::read::format::{Source, Visit, VisitObject, head, unpacked};

use hcddl_domain::OptionError;
use hcddl_domain::addition::{self, Addition};
use std::path::Path;

type Opened = Result<Box<dyn Source>>;

/// A reader for each format that needs a large library.
pub struct Readers {
    /// Runs and models of 0.2.0 read durations as ticks, and round long integers.
    pub parquet: fn(&Path, has_inexact_cells: bool) -> Opened,
    pub workbook: fn(&Path, sheet: Option<&str>, columns: &[&str]) -> Opened,
    /// Those with data.
    pub sheets: fn(&Path) -> Result<Vec<String>>,
}

inventory::collect!(Readers);

impl Addition for Readers {
    const SOURCE: addition::Source = addition::Source::Feature("formats");
}

impl Readers {
    pub(crate) fn of(format: &str, path: &Path) -> Result<&'static Self, OptionError> {
        Self::linked(&format!("{format}, such as `{}`", path.display()))
    }
}
