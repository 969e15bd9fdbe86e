//! Tables as people have them, with inferred preprocessing.
//!
//! It passes the stages `read`, `survey`, `agree` and `encode`, each of which uses only those before it. `log` extends all four.
//!
//! A file is streamed at least twice. [`TableData::open`] reduces it to a [`Summary`], [`agree()`] turns the summaries of all sites into a
//! [`TableSchema`], and [`TableData::load`] encodes the rows. A central table is the case of one site.
//!
//! ```
//! use hcddl_data::dataset::table::{TableData, TableOptions, agree};
//! use hcddl_domain::Choice;
//!
//! let folder = tempfile::tempdir()?;
//! let file = folder.path().join("pets.csv");
//! std::fs::write(&file, "mass;coat;pet\n4,5;long;cat\n20,5;short;dog\n")?;
//! let choice = Choice::from_value(&serde_json::json!({"name": "table", "train": file, "label": "pet"}))?;
//! let options = TableOptions::from_choice(&choice)?;
//! let summary = TableData::open(&options, 1)?.summary(1);
//! let schema = agree(&[("home", &summary)], &options)?.schema;
//! assert_eq!(schema.encode(&file)?.features, [-1.0, 1.0, 0.0, 1.0, 0.0, 1.0]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod agree;
mod at_sites;
pub(super) mod cell;
mod encode;
pub(super) mod error;
#[doc(hidden)]
pub mod log;
mod options;
pub(super) mod read;
mod schema;
mod site_column;
mod survey;

pub use agree::explain::Decision;
pub use agree::{Agreement, agree};
pub use cell::{FALSE_WORDS, TRUE_WORDS};
pub use encode::apply::Encoded;
pub use error::TableError;
pub use options::TableOptions;
pub use read::folder::{files_in, tables_besides};
pub use schema::encoding::Encoding;
pub use schema::{Feature, Kind, TableSchema, Target};
pub use survey::TableData;
pub use survey::summary::Summary;
#[doc(hidden)]
pub use {
    encode::apply::Decoding,
    encode::words::WORD_PATTERN,
    read::folder::{expand, is_partition, split_pattern},
    read::snapshot::Snapshot,
    schema::encoding::InputName,
    survey::inspect,
};

pub(crate) use {survey::summary::Moments, survey::values::Values};

use super::declaration::{Declaration, lacks};
use super::files::given;
use super::{Abilities, DataContext, DataSet, Request};
use crate::disclosure::Gate;
use hcddl_domain::{Choice, OptionError, Row};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The default of `min_count` at sites.
pub const SITE_MIN_COUNT: u64 = 5;

pub(super) static DECLARATION: Declaration = Declaration {
    row: Row {
        name: "table",
        summary: "your own table or sensor log (CSV, Parquet, xlsx, JSON Lines), with inferred column types, imputation, scaling and a test split",
        example: "{name: table, train: train.csv, label: class, skip: [id]}",
        positional: &["train", "test"],
        options: hcddl_domain::options::<TableOptions>,
        build: |choice, _, context| read(&Request::new(choice), context),
    },
    abilities: |data| Abilities {
        has_columns: true,
        has_windows: log::has_windows(data),
        fixes_rows: true,
        splits_records: true,
        takes_names_from_files: true,
        missing_schema: lacks(data, "schema").then_some("schema"),
        ..Abilities::default()
    },
    read,
    at_sites: |request| Ok(Box::new(at_sites::TableSites(TableOptions::of_request(request)?))),
};

fn read(request: &Request, context: &DataContext) -> Result<DataSet, OptionError> {
    open(request, context).and_then(|table| load(&table)).map_err(TableError::into_option_error)
}

fn open(request: &Request, context: &DataContext) -> Result<TableData, TableError> {
    let mut options = TableOptions::of_request(request)?;
    if options.train.as_os_str().is_empty() {
        return Err(OptionError::new("", "`train` is not set", "the file to train on, or `sites`").into());
    }
    options.min_count.get_or_insert(1);
    // A rotation may have left no file of that name.
    let rotated =
        |error| if options.needs.snapshots.is_empty() { Err(error) } else { Ok(options.train.clone()) };
    options.train = locate("train", &options.train, context).or_else(rotated)?;
    options.test = options.test.map(|path| locate("test", &path, context)).transpose()?;
    TableData::open(&options, context.seed)
}

fn locate(key: &str, path: &Path, context: &DataContext) -> Result<PathBuf, OptionError> {
    given(key, path, context).or_else(|error| {
        let (base, rest) = split_pattern(path).ok_or(error)?;
        // Only the matches are noted, so that a study does not ship the rest of their folder.
        let pattern = super::located::unnoted(|| given(key, base, context))?.join(rest);
        expand(&pattern).iter().flatten().for_each(|file| super::located::note(file));
        Ok(pattern)
    })
}

fn load(table: &TableData) -> Result<DataSet, TableError> {
    let options = &table.options;
    let Agreement { schema, decisions, warnings } =
        agree(&[("", &table.summary(options.min_count.unwrap_or(1)))], options)?;
    let mut data = table.load_quoting(&schema, encode::Quoting::Cells, &Gate::default())?;
    data.notes.extend(warnings);
    Ok(data.with_table(schema, decisions))
}

/// The format of the training file, if this dataset can load the choice.
pub(super) fn readable_as(choice: &Choice, context: &DataContext) -> Option<String> {
    let table = open(&Request::new(choice), context).ok()?;
    load(&table).ok().map(|_| table.parts[0].file.describe())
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

    pub(crate) fn with_snapshots(mut self, snapshots: Vec<Snapshot>) -> Self {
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
