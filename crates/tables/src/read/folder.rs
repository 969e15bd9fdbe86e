//! Finds the training and test tables of a folder by their names.

use crate::TableData;
use crate::error::{Result, TableError, listed};
use hcddl_data::dataset::files::{entries, is_xz_or_zstd, unpacked_name};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

const EXTENSIONS: [&str; 11] =
    ["csv", "tsv", "parquet", "pq", "xlsx", "xlsm", "xls", "xlsb", "ods", "jsonl", "ndjson"];
/// These often hold notes or metadata, so they count only in a folder without other tables.
const GENERIC_EXTENSIONS: [&str; 4] = ["txt", "data", "dat", "json"];
const DEPTH_MAX: usize = 5;

fn name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// A name in lower case, apart from what a rotation added: `log.csv.2.gz` gives `log.csv` and `.2`.
fn rotation(path: &Path) -> (String, String) {
    let name = unpacked_name(path);
    let (base, suffix) =
        name.split_at(name.trim_end_matches(|c: char| c.is_ascii_digit() || ".-_".contains(c)).len());
    (base.to_owned(), suffix.to_owned())
}

fn has_extension(path: &Path, extensions: &[&str]) -> bool {
    let (name, _) = rotation(path);
    // Excel keeps a lock file, `~$name.xlsx`, beside an open workbook.
    path.is_file()
        && !name.starts_with("~$")
        && name.rsplit_once('.').is_some_and(|(_, extension)| extensions.contains(&extension))
}

fn has_word(path: &Path, words: &[&str]) -> bool {
    name(path).to_lowercase().split(|c: char| !c.is_alphabetic()).any(|word| words.contains(&word))
}

/// Whether a folder's name is a date, or a partition of Spark or Hive such as `day=7`.
#[must_use]
pub fn is_partition(folder: &Path) -> bool {
    let name = name(folder);
    let is_date = name.starts_with("20") && name.len() >= 4 && !name.contains(char::is_alphabetic);
    folder.is_dir() && (is_date || name.contains('='))
}

/// The files in a folder and so many levels below it.
fn files_below(folder: &Path, depth: usize) -> Result<Vec<PathBuf>> {
    let (folders, mut files): (Vec<_>, Vec<_>) = entries(folder)?.into_iter().partition(|path| path.is_dir());
    for folder in folders.iter().filter(|_| depth > 0) {
        files.extend(files_below(folder, depth - 1)?);
    }
    Ok(files)
}

fn tables_in(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut tables = entries(folder)?;
    if !tables.iter().any(|path| has_extension(path, &EXTENSIONS)) {
        for below in tables.clone().iter().filter(|path| is_partition(path)) {
            tables.extend(files_below(below, DEPTH_MAX)?);
        }
    }
    let kinds = [&EXTENSIONS[..], &GENERIC_EXTENSIONS, &["log"]];
    let kind = kinds.into_iter().find(|kind| tables.iter().any(|path| has_extension(path, kind)));
    tables.retain(|path| has_extension(path, kind.unwrap_or_default()));
    Ok(tables)
}

/// The folder in which a pattern such as `logs/*.csv` starts, and the rest of it; `None` for a plain path.
#[must_use]
pub fn split_pattern(path: &Path) -> Option<(&Path, &Path)> {
    let is_plain = |path: &&Path| path.exists() || !path.to_string_lossy().contains(['*', '?', '[']);
    let base = path.ancestors().find(is_plain).filter(|base| *base != path)?;
    let rest =
        path.strip_prefix(base).ok().filter(|rest| rest.to_string_lossy().contains(['*', '?', '[']))?;
    Some((if base.as_os_str().is_empty() { Path::new(".") } else { base }, rest))
}

fn matches(base: &Path, rest: &Path) -> Result<Vec<PathBuf>> {
    let text = rest.to_string_lossy();
    let pattern = glob::Pattern::new(&text).map_err(|error| {
        TableError::file(rest, format!("is no pattern: {}", error.msg), "write one like `logs/*.csv`")
    })?;
    let options = glob::MatchOptions { require_literal_separator: true, ..glob::MatchOptions::new() };
    // The library's own walk would let `.*` match `..`, and so leave a site's folder.
    let mut files =
        files_below(base, if text.contains("**") { DEPTH_MAX } else { rest.components().count() - 1 })?;
    files.retain(|file| {
        file.is_file() && file.strip_prefix(base).is_ok_and(|file| pattern.matches_path_with(file, options))
    });
    Ok(files)
}

/// Oldest first: numbers count by value, a file without one is the live one, and `log.2` precedes `log.1`.
fn age(path: &Path) -> impl Ord + use<> {
    let (base, suffix) = rotation(path);
    let whole = path.with_file_name(&base).to_string_lossy().into_owned();
    let numbers = whole.split(|c: char| !c.is_ascii_digit()).filter_map(|digits| digits.parse().ok());
    let rotations = suffix
        .strip_prefix('.')
        .filter(|digits| digits.len() < 4)
        .and_then(|digits| digits.parse::<u16>().ok());
    (
        numbers.chain([u128::MAX]).collect::<Vec<_>>(),
        whole.clone(),
        Reverse(rotations),
        suffix.is_empty(),
        suffix,
    )
}

/// The files of a table, which is a file, a folder or a pattern.
///
/// # Errors
/// When there are none.
pub fn expand(path: &Path) -> Result<Vec<PathBuf>> {
    let mut files = match split_pattern(path) {
        Some((base, rest)) => matches(base, rest)?,
        None if path.is_dir() => tables_in(path)?,
        None if path.exists() && !path.is_file() => {
            return Err(TableError::file(
                path,
                "is not a regular file",
                "name the file that holds the table",
            ));
        }
        None => return Ok(vec![path.to_owned()]),
    };
    // While a compressor works, a file exists twice.
    let all: BTreeSet<PathBuf> = files.iter().cloned().collect();
    files.retain(|file| {
        file.extension().is_none_or(|end| end != "gz") && !is_xz_or_zstd(file)
            || !all.contains(&file.with_extension(""))
    });
    files.sort_by_cached_key(|file| age(file));
    if files.is_empty() { Err(no_table(path)) } else { Ok(files) }
}

/// Where a table's files may be after a rotation, the likeliest first.
pub(crate) fn neighbours(path: &Path) -> Vec<PathBuf> {
    let mut files = expand(path).unwrap_or_default();
    let folder = path.ancestors().find(|folder| folder.is_dir()).unwrap_or(Path::new("."));
    let is_table = |file: &PathBuf| {
        [&EXTENSIONS[..], &GENERIC_EXTENSIONS, &["log"]].iter().any(|kind| has_extension(file, kind))
    };
    let others: Vec<PathBuf> = entries(folder)
        .unwrap_or_default()
        .into_iter()
        .filter(|file| is_table(file) && !files.contains(file))
        .collect();
    files.extend(others);
    files
}

/// The rotated files of one that is read alone.
pub(crate) fn rotated(path: &Path) -> Vec<PathBuf> {
    let is_rotated =
        |file: &PathBuf| file != path && rotation(file).0 == rotation(path).0 && !rotation(file).1.is_empty();
    if path.is_file() { neighbours(path).into_iter().filter(is_rotated).collect() } else { Vec::new() }
}

/// The files that a user may mean by a path, whether or not they are read.
pub(crate) fn considered(path: &Path) -> Vec<PathBuf> {
    if path.is_dir() {
        files_below(path, DEPTH_MAX).unwrap_or_default()
    } else {
        [expand(path).unwrap_or_default(), rotated(path)].concat()
    }
}

/// Whether its name is that of a table or a log, however it is packed.
pub(crate) fn may_hold_rows(path: &Path) -> bool {
    let name = name(path).to_lowercase();
    !name.starts_with("~$")
        && name.split(['.', '-']).skip(1).any(|part| {
            EXTENSIONS.contains(&part) || ["log", "bz2", "zip", "gz", "xz", "zst"].contains(&part)
        })
}

/// Whether the names differ only in numbers and dates, as the files of one log and the parts of one table do.
fn are_parts(files: &[PathBuf]) -> bool {
    let is_date = |word: &str| {
        ["", "t", "z", "today", "yesterday", "current", "latest"].contains(&word)
            || word.parse::<chrono::Month>().is_ok()
            || word.parse::<chrono::Weekday>().is_ok()
    };
    let words = |file: &PathBuf| -> Vec<String> {
        let (name, _) = rotation(file);
        let stem =
            name.rsplit_once('.').map_or(&*name, |(stem, _)| stem).split(|c: char| !c.is_alphanumeric());
        // Spark and Arrow put a random number into each name.
        let parts = stem.filter(|part| part.len() < 4 || !part.chars().all(|c| c.is_ascii_hexdigit()));
        parts
            .flat_map(|part| part.split(char::is_numeric))
            .filter(|word| !is_date(word))
            .map(str::to_owned)
            .collect()
    };
    // `data.csv` beside `data.xlsx` or `data (1).csv` is a copy.
    let stems =
        files.iter().map(|file| (file.with_file_name(rotation(file).0).with_extension(""), rotation(file).1));
    stems.collect::<BTreeSet<_>>().len() == files.len()
        && !files.iter().any(|file| name(file).contains(")."))
        && files.iter().map(words).filter(|words| !words.is_empty()).collect::<BTreeSet<_>>().len() <= 1
}

fn no_table(path: &Path) -> TableError {
    TableError::file(path, "has no table", "add a CSV, Parquet, xlsx or JSON Lines file")
}

/// The one table that 0.2.0 saw in a folder, which knew no rotated files.
pub(crate) fn former_table(folder: &Path) -> Option<PathBuf> {
    tables_in(folder)
        .ok()?
        .into_iter()
        .find(|file| rotation(file).1.is_empty() && !has_word(file, &["test", "testing"]))
}

/// The tables in a folder other than those in `read`. Text and JSON files count only if such a file is read.
#[must_use]
pub fn tables_besides(folder: &Path, read: &[PathBuf]) -> Vec<PathBuf> {
    let read: Vec<PathBuf> = read.iter().flat_map(|table| expand(table).unwrap_or_default()).collect();
    let is_alike = |path: &Path| read.iter().any(|table| table.extension() == path.extension());
    let mut tables = tables_in(folder).unwrap_or_default();
    tables.retain(|path| !read.contains(path) && (has_extension(path, &EXTENSIONS) || is_alike(path)));
    tables
}

impl TableData {
    /// A warning about other tables beside the training file. It gives no names, since it may leave the device.
    pub(crate) fn unread_tables(&self) -> Option<String> {
        let (train, test) = (&self.options.train, self.options.test.as_ref());
        let tables = tables_in(train.parent().filter(|_| train.is_file())?).ok()?;
        let count = tables.iter().filter(|path| *path != train && Some(*path) != test).count();
        (count > 0).then(|| {
            format!("the folder has tables that are not read ({count}); merge them into the training file, or set `dataset.train` to confirm")
        })
    }
}

/// A folder's training table and its test table, if it has one. They have `train` and `test` in their names; a single table
/// may have any name. For the files of one log, or the parts of one table, the training table is the folder itself.
///
/// # Errors
/// [`TableError`] if there is no table, or if the names do not show which to take.
pub fn files_in(folder: &Path) -> Result<(PathBuf, Option<PathBuf>)> {
    entries(folder)?;
    let tables = expand(folder)?;
    let (test, mut train): (Vec<_>, Vec<_>) =
        tables.iter().cloned().partition(|path| has_word(path, &["test", "testing"]));
    let named = train.iter().filter(|path| has_word(path, &["train", "training"])).count();
    if train.len() > 1 && named != 1 && test.len() < 2 && are_parts(&train) {
        return Ok((folder.to_owned(), test.first().cloned()));
    }
    if train.len() > 1 {
        train.retain(|path| has_word(path, &["train", "training"]));
    }
    match (&tables[..], &train[..], &test[..]) {
        ([only], ..) => Ok((only.clone(), None)),
        (_, [train], [] | [_]) => Ok((train.clone(), test.first().cloned())),
        _ => {
            let names: Vec<String> = tables.iter().map(|path| name(path)).collect();
            Err(TableError::file(
                folder,
                "has several tables",
                "name the file to train on, or several by a pattern such as `*.csv`",
            )
            .quoting(listed(&names, 10)))
        }
    }
}
