//! Tables as people have them, with inferred preprocessing. A program that links this crate, as with
//! `use hcddl_tables as _`, has the dataset `table` in its registry.
//!
//! It passes the stages `read`, `survey`, `agree` and `encode`, each of which uses only those before it. `log` extends all four.
//!
//! A file is streamed at least twice. [`TableData::open`] reduces it to a [`Summary`](hcddl_data::dataset::table::Summary), [`agree()`] turns the summaries of all sites into a
//! [`TableSchema`](schema::TableSchema), and [`TableData::load`] encodes the rows. A central table is the case of one site.
//!
//! ```
//! use hcddl_tables::{TableData, TableOptions, agree};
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
#[doc(hidden)]
pub mod cell;
mod draft;
mod encode;
mod error;
#[doc(hidden)]
pub mod formats;
#[doc(hidden)]
pub mod log;
mod options;
#[doc(hidden)]
pub mod read;
mod site_column;
mod survey;

pub use agree::agree;
pub use options::TableOptions;
pub use read::folder::{files_in, tables_besides};
pub use survey::TableData;
#[doc(hidden)]
pub use {
    draft::Draft,
    encode::words::WORD_PATTERN,
    read::folder::{expand, is_partition, split_pattern},
    survey::inspect,
};

use encode::apply::Apply;
use hcddl_data::dataset::declaration::{Declaration, lacks};
use hcddl_data::dataset::files::given;
use hcddl_data::dataset::table::{Agreement, SITE_MIN_COUNT, Snapshot, TableError, TableReader, schema};
use hcddl_data::dataset::{Abilities, DataContext, DataSet, Request, located};
use hcddl_data::disclosure::Gate;
use hcddl_domain::{Choice, OptionError, Row};
use std::path::{Path, PathBuf};

inventory::submit!(TableReader {
    dataset: DECLARATION,
    readable_as,
    names_tables: |path| (path.is_dir() || split_pattern(path).is_some()) && expand(path).is_ok(),
    tables_in: at_sites::tables_in,
    encode_in_parts: |schema, path, rows, visit| schema.encode_in_parts(path, rows, visit),
    encode_stream: |schema, name, input, visit| schema.encode_stream(name, input, visit),
});

const DECLARATION: Declaration = Declaration {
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
        let pattern = located::unnoted(|| given(key, base, context))?.join(rest);
        expand(&pattern).iter().flatten().for_each(|file| located::note(file));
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
fn readable_as(choice: &Choice, context: &DataContext) -> Option<String> {
    let table = open(&Request::new(choice), context).ok()?;
    load(&table).ok().map(|_| table.parts[0].file.describe())
}
