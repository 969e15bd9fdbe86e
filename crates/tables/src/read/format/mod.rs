//! File formats. Each one streams its rows as [`Record`]s, and is recognised by content.

mod annotated;
pub(crate) mod attributes;
pub(crate) mod constant;
mod delimited;
mod json;
pub(crate) mod long;
pub(crate) mod parts;
mod records;
mod series;
pub(crate) mod stream;

pub use records::{Sought, objects};

use super::snapshot::FixedFile;
use crate::cell::Record;
use crate::error::{Result, TableError};
use crate::formats::Readers;
use crate::options::Format;
use encoding_rs::Encoding;
pub use hcddl_data::dataset::files::unpacked;
use serde_json::{Map, Value};
use std::io::Read;
use std::path::{Path, PathBuf};

/// Receives a row, and returns whether it wants more.
pub type Visit<'a> = &'a mut dyn FnMut(&Record) -> Result<bool>;

/// Receives the line or row of a record, and its fields or what is wrong with it.
pub type VisitObject<'a> = &'a mut dyn FnMut(u64, Result<Map<String, Value>, Damage>) -> Result<()>;

/// Why a record cannot be read.
#[derive(Clone, Copy, Debug)]
pub enum Damage {
    Json,
    OpenQuote,
    Width,
}

pub trait Source: std::fmt::Debug + Send + Sync {
    /// Reads the rows from the start, including titles and the header.
    fn scan(&self, visit: Visit<'_>) -> Result<()>;

    /// Reads the rows as records whose text and lists stay whole, and returns the number of title rows. The names of `wanted`
    /// fields help to find the header.
    fn objects(&self, wanted: &[&str], visit: VisitObject<'_>) -> Result<usize> {
        records::from_rows(self, wanted, visit)
    }

    fn describe(&self) -> String;

    /// The column names, if the format stores them apart from the rows.
    fn names(&self) -> Option<Vec<String>> {
        None
    }

    /// The column from which on each is a series of a long layout.
    fn first_series(&self) -> Option<usize> {
        None
    }

    /// Enters the fields of the file that are not among its columns.
    fn enter_fields(&self, _: &mut hcddl_data::dataset::account::Account) {}

    /// Whether the typed dates of a column are in UTC, rather than clock times.
    fn is_utc(&self, _column: usize) -> bool {
        false
    }

    fn separator(&self) -> Option<u8> {
        None
    }

    /// What was assumed or skipped in the scans so far.
    fn warning(&self) -> Option<String> {
        None
    }
}

const UNSUPPORTED: [(&[u8], &str); 7] = [
    (b"BZh9", "compressed with bzip2"),
    (b"ARROW1", "an Arrow (Feather) file"),
    (b"SQLite format", "an SQLite database"),
    (b"\x89HDF", "an HDF5 file"),
    (b"\x93NUMPY", "a NumPy array"),
    (b"%PDF", "a PDF document"),
    (b"\xff\xfe\0\0", "encoded in UTF-32"),
];
const SAVE_AS: &str = "save it as CSV (plain, gzip, xz or zstd), Parquet, xlsx or JSON Lines";

enum Recognised {
    Binary(Box<dyn Source>),
    Text { file: TextFile, start: Vec<u8>, has_objects: bool },
}

/// Opens a file. The names of `wanted` columns help to find the table in a workbook.
pub(crate) fn open(file: &FixedFile, format: &Format, wanted: &[&str]) -> Result<Box<dyn Source>> {
    Ok(match recognise(file, format, wanted)? {
        Recognised::Binary(source) => source,
        Recognised::Text { file, start, has_objects: true } => {
            Box::new(json::Json::open(file, &start, format.has_inexact_cells)?)
        }
        Recognised::Text { file, start, .. } => {
            let lines = Box::new(delimited::Delimited::new(file, &start, format));
            if format.has_one_header { lines } else { annotated::joined(lines, &start)? }
        }
    })
}

fn recognise(file: &FixedFile, format: &Format, wanted: &[&str]) -> Result<Recognised> {
    let path = file.path.as_path();
    let start = head(path, file.reader()?, 64)?;
    if let Some((_, what)) = UNSUPPORTED.iter().find(|(magic, _)| start.starts_with(magic)) {
        return Err(TableError::file(path, format!("is {what}"), SAVE_AS));
    }
    if start.starts_with(b"PAR1\x15") {
        return (Readers::of("Parquet files", path)?.parquet)(path, format.has_inexact_cells)
            .map(Recognised::Binary);
    }
    if start.starts_with(b"PK\x03\x04") || start.starts_with(b"\xd0\xcf\x11\xe0") {
        return (Readers::of("workbooks", path)?.workbook)(path, format.sheet.as_deref(), wanted)
            .map(Recognised::Binary);
    }
    let text = TextFile { path: path.to_owned(), file: file.clone(), encoding: encoding(&start, format)? };
    let start = head(path, text.reader()?, 1 << 20)?;
    // A power cut or `copytruncate` leaves zeros in front of the text.
    let start = start[start.iter().position(|byte| *byte != 0).unwrap_or(0)..].to_vec();
    if start.iter().take_while(|byte| **byte != b'\n').any(|byte| *byte == 0) {
        return Err(TableError::file(path, "is a binary file of an unknown format", SAVE_AS));
    }
    let comments = start.split_inclusive(|byte| *byte == b'\n').take_while(|line| json::is_comment(line));
    let first = start[comments.map(<[u8]>::len).sum()..].trim_ascii_start();
    let has_objects = first.strip_prefix(b"[").unwrap_or(first).trim_ascii_start().starts_with(b"{");
    Ok(Recognised::Text { file: text, start, has_objects })
}

pub fn head(path: &Path, reader: impl Read, len: u64) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    reader.take(len).read_to_end(&mut bytes).map_err(|error| TableError::io(path, &error))?;
    Ok(bytes)
}

/// The encoding, unless it is UTF-8.
fn encoding(start: &[u8], format: &Format) -> Result<Option<&'static Encoding>> {
    let found = match (Encoding::for_bom(start), &format.encoding, start) {
        (Some((encoding, _)), ..) => encoding,
        (_, Some(name), _) => Encoding::for_label(name.as_bytes()).ok_or_else(|| {
            TableError::new(
                "encoding",
                format!("unknown encoding `{name}`"),
                "use a name such as latin1, windows-1251 or shift_jis",
            )
        })?,
        (.., [1..=255, 0, 1..=255, 0, ..]) => encoding_rs::UTF_16LE,
        (.., [0, 1..=255, 0, 1..=255, ..]) => encoding_rs::UTF_16BE,
        _ => encoding_rs::UTF_8,
    };
    Ok((found != encoding_rs::UTF_8).then_some(found))
}

#[derive(Debug)]
struct TextFile {
    path: PathBuf,
    file: FixedFile,
    encoding: Option<&'static Encoding>,
}

impl TextFile {
    fn reader(&self) -> Result<impl Read + use<>> {
        let mut builder = encoding_rs_io::DecodeReaderBytesBuilder::new();
        Ok(builder.encoding(self.encoding).utf8_passthru(true).strip_bom(true).build(self.file.reader()?))
    }
}

/// The most frequent value and its count; the larger value wins a tie.
pub(crate) fn mode(values: impl Iterator<Item = usize>) -> (usize, usize) {
    let mut counts = std::collections::BTreeMap::new();
    values.for_each(|value| *counts.entry(value).or_insert(0) += 1);
    counts.into_iter().max_by_key(|(_, count)| *count).unwrap_or_default()
}
