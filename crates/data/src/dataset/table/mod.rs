//! What runs and model files keep of a table: its schema, and what sites reveal to agree on one.
//!
//! `hcddl-tables` reads the files. A program that links it has the dataset `table`.

mod agreement;
mod encoded;
#[doc(hidden)]
pub mod error;
#[doc(hidden)]
pub mod log;
mod people;
#[doc(hidden)]
pub mod reading;
#[doc(hidden)]
pub mod schema;
#[doc(hidden)]
pub mod snapshot;
#[doc(hidden)]
pub mod summary;
#[doc(hidden)]
pub mod values;

pub use agreement::{Agreement, Decision};
pub use encoded::Encoded;
pub use error::TableError;
pub use reading::{FALSE_WORDS, TRUE_WORDS};
pub use schema::encoding::Encoding;
pub use schema::{Feature, Kind, TableSchema, Target};
pub use summary::Summary;
#[doc(hidden)]
pub use {encoded::Decoding, schema::encoding::InputName, snapshot::Snapshot};

pub(crate) use {summary::Moments, values::Values};

use super::declaration::Declaration;
use super::{DataContext, DataSet};
use hcddl_domain::addition::{Addition, Source};
use hcddl_domain::{Choice, OptionError};
use std::io::BufRead;
use std::path::Path;
use std::sync::Arc;

/// The default of `min_count` at sites.
pub const SITE_MIN_COUNT: u64 = 5;

type Visit<'a> = &'a mut dyn FnMut(Encoded) -> bool;
type EncodeStream =
    fn(&TableSchema, name: &Path, Box<dyn BufRead + Send>, Visit<'_>) -> error::Result<Encoded>;

/// The dataset `table`, and what else needs to read a table.
#[doc(hidden)]
pub struct TableReader {
    pub dataset: Declaration,
    /// The format of the training file, if this dataset can load the options of another.
    pub readable_as: fn(&Choice, &DataContext) -> Option<String>,
    /// Whether a path is a folder of tables, or a pattern that matches files.
    pub names_tables: fn(&Path) -> bool,
    /// The tables in a folder, or the sheets of a workbook as `book.xlsx/NAME`.
    pub tables_in: fn(&Path) -> error::Result<Vec<std::path::PathBuf>>,
    /// Hands over each full part of so many rows until `visit` declines, and returns the rest with the warnings.
    pub encode_in_parts: fn(&TableSchema, &Path, rows: usize, Visit<'_>) -> error::Result<Encoded>,
    /// Hands over each line as it arrives, with any new warnings.
    pub encode_stream: EncodeStream,
}

inventory::collect!(TableReader);

impl Addition for TableReader {
    const SOURCE: Source = Source::Crate("hcddl-tables");
}

impl TableReader {
    /// # Errors
    /// The program does not link `hcddl-tables`.
    pub fn get() -> Result<&'static Self, OptionError> {
        Self::linked("tables")
    }
}

/// How samples were made from a table.
#[derive(Clone, Debug)]
pub(super) struct Origin {
    snapshots: Vec<Snapshot>,
    schema: TableSchema,
    decisions: Vec<Decision>,
}

impl DataSet {
    /// The preprocessing, if the samples come from a table. Serialising a dataset drops it.
    #[must_use]
    pub fn table_schema(&self) -> Option<&TableSchema> {
        self.train.origin.as_ref().map(|origin| &origin.schema)
    }

    /// What became of each file and column of a table.
    #[must_use]
    pub fn decisions(&self) -> &[Decision] {
        self.train.origin.as_ref().map_or(&[], |origin| &origin.decisions)
    }

    /// Records how the samples were made from a table.
    #[must_use]
    pub fn with_table(mut self, schema: TableSchema, decisions: Vec<Decision>) -> Self {
        self.train.origin =
            Some(Arc::new(Origin { schema, decisions, snapshots: self.snapshots().to_vec() }));
        self.share_windowing();
        self
    }

    /// The rows that were read from each site's files.
    #[doc(hidden)]
    #[must_use]
    pub fn snapshots(&self) -> &[Snapshot] {
        self.train.origin.as_ref().map_or(&[], |origin| &origin.snapshots)
    }

    #[doc(hidden)]
    pub fn with_snapshots(mut self, snapshots: Vec<Snapshot>) -> Self {
        if let Some(origin) = &mut self.train.origin {
            Arc::make_mut(origin).snapshots = snapshots;
        }
        self
    }

    pub(crate) fn windows_mut(&mut self) -> impl Iterator<Item = &mut super::Windows> {
        [&mut self.train, &mut self.test]
            .into_iter()
            .chain(&mut self.validation)
            .filter_map(|samples| samples.windows.as_deref_mut())
    }

    fn share_windowing(&mut self) {
        if let Some(how) = self.table_schema().and_then(TableSchema::windowing).cloned() {
            self.windows_mut().for_each(|windows| windows.set_windowing(&how));
        }
    }

    /// Scales the windows of a log by the training windows, with its owners as sites.
    pub(crate) fn scale_windows(&mut self) {
        let Some(windows) = self.train.windows() else { return };
        let all = windows.moments(None);
        // An owner without training windows has nothing of its own to go by.
        let own = |site| {
            Some(windows.moments(Some(site))).filter(|own| own[0].count > 1).unwrap_or_else(|| all.clone())
        };
        let sites = match self.train.owners().filter(|_| windows.how.scales_sites) {
            Some(owners) => owners.names.iter().cloned().zip((0..).map(own)).collect(),
            None => vec![(String::new(), all)],
        };
        if let Some(origin) = &mut self.train.origin {
            Arc::make_mut(origin).schema.set_scales(sites);
        }
        self.share_windowing();
    }
}
