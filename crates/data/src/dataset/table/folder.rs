//! Finds the training and test tables of a folder by their names.

use super::TableData;
use super::error::{Result, TableError, listed};
use crate::dataset::files::entries;
use std::path::{Path, PathBuf};

const EXTENSIONS: [&str; 11] =
    ["csv", "tsv", "parquet", "pq", "xlsx", "xlsm", "xls", "xlsb", "ods", "jsonl", "ndjson"];
/// These often hold notes or metadata, so they count only in a folder without other tables.
const GENERIC_EXTENSIONS: [&str; 4] = ["txt", "data", "dat", "json"];

fn name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

fn has_extension(path: &Path, extensions: &[&str]) -> bool {
    let name = name(path).to_lowercase();
    // Excel keeps a lock file, `~$name.xlsx`, beside an open workbook.
    path.is_file()
        && !name.starts_with("~$")
        && name
            .trim_end_matches(".gz")
            .rsplit_once('.')
            .is_some_and(|(_, extension)| extensions.contains(&extension))
}

fn has_word(path: &Path, words: &[&str]) -> bool {
    name(path).to_lowercase().split(|c: char| !c.is_alphabetic()).any(|word| words.contains(&word))
}

fn tables_in(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut tables = entries(folder)?;
    let has_usual = tables.iter().any(|path| has_extension(path, &EXTENSIONS));
    tables.retain(|path| has_extension(path, if has_usual { &EXTENSIONS } else { &GENERIC_EXTENSIONS }));
    Ok(tables)
}

/// The tables in a folder other than those in `read`. Text and JSON files count only if such a file is read.
#[must_use]
pub fn tables_besides(folder: &Path, read: &[PathBuf]) -> Vec<PathBuf> {
    let is_alike = |path: &Path| read.iter().any(|table| table.extension() == path.extension());
    let mut tables = tables_in(folder).unwrap_or_default();
    tables.retain(|path| !read.contains(path) && (has_extension(path, &EXTENSIONS) || is_alike(path)));
    tables
}

impl TableData {
    /// A warning about other tables beside the training file. It gives no names, since it may leave the device.
    pub(crate) fn unread_tables(&self) -> Option<String> {
        let (train, test) = (&self.options.train, self.options.test.as_ref());
        let tables = tables_in(train.parent()?).ok()?;
        let count = tables.iter().filter(|path| *path != train && Some(*path) != test).count();
        (count > 0).then(|| {
            format!("the folder has tables that are not read ({count}); merge them into the training file, or set `dataset.train` to confirm")
        })
    }
}

/// A folder's training table and its test table, if it has one. They have `train` and `test` in their names; a single table
/// may have any name.
///
/// # Errors
/// [`TableError`] if there is no table, or if the names do not show which to take.
pub fn files_in(folder: &Path) -> Result<(PathBuf, Option<PathBuf>)> {
    let tables = tables_in(folder)?;
    let (test, mut train): (Vec<_>, Vec<_>) =
        tables.iter().cloned().partition(|path| has_word(path, &["test", "testing"]));
    if train.len() > 1 {
        train.retain(|path| has_word(path, &["train", "training"]));
    }
    match (&tables[..], &train[..], &test[..]) {
        ([], ..) => {
            Err(TableError::file(folder, "has no table", "add a CSV, Parquet, xlsx or JSON Lines file"))
        }
        ([only], ..) => Ok((only.clone(), None)),
        (_, [train], [] | [_]) => Ok((train.clone(), test.first().cloned())),
        _ => {
            let names: Vec<String> = tables.iter().map(|path| name(path)).collect();
            Err(TableError::file(folder, "has several tables", "name the file to train on")
                .quoting(listed(&names, 10)))
        }
    }
}
