//! CSV files with a header; every mistake has its line.

use hcddl_domain::error::UserError;
use hcddl_runtime::record::cell::unescape;
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Seek};
use std::path::Path;

/// A file or a part of it, all of it text, one field behind the other: a long run has hundreds of thousands of evaluations.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Csv {
    file: String,
    /// Rows of the file before those that are here.
    before: usize,
    /// Names of the columns.
    pub header: Vec<String>,
    text: String,
    /// Where each field ends; rows have as many as the header.
    ends: Vec<usize>,
}

const NEXT_STEP: &str = "run it again: the file was changed or cut off";

/// How many lines a file has.
pub(super) fn lines(path: &Path) -> std::io::Result<usize> {
    let (mut file, mut lines) = (BufReader::new(File::open(path)?), 0);
    while file.skip_until(b'\n')? > 0 {
        lines += 1;
    }
    Ok(lines)
}

/// How much of a file is read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Extent {
    All,
    /// Leaves out a last line that is still being written, or that a kill has torn.
    WholeLines,
}

fn open(path: &Path, extent: Extent) -> std::io::Result<std::io::Take<File>> {
    let mut file = File::open(path)?;
    if extent == Extent::All {
        return Ok(file.take(u64::MAX));
    }
    // The writer may be faster than this reader.
    let mut present = BufReader::new((&file).take(file.metadata()?.len()));
    let (mut line, mut length) = (Vec::new(), 0);
    while present.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
        length += line.len() as u64;
        line.clear();
    }
    file.rewind()?;
    Ok(file.take(length))
}

impl Csv {
    /// Reads a file.
    ///
    /// # Errors
    /// [`UserError`] when it is missing or a row has other fields than the header.
    pub fn read(path: &Path, next_step: &str) -> Result<Self, UserError> {
        Self::read_up_to(path, Extent::All, next_step)
    }

    pub(super) fn read_up_to(path: &Path, extent: Extent, next_step: &str) -> Result<Self, UserError> {
        let (mut text, mut ends) = (String::new(), Vec::new());
        // A text that grows leaves as much again behind, which the allocator keeps for a while.
        let _ = text.try_reserve_exact(path.metadata().map_or(0, |file| file.len() as usize));
        let end = Self::each_up_to(path, extent, next_step, |row| {
            if ends.is_empty() {
                let _ = ends.try_reserve_exact(lines(path).unwrap_or(0).saturating_mul(row.ends.len()));
            }
            ends.extend(row.ends.iter().map(|end| text.len() + end));
            text.push_str(&row.text);
            Ok(())
        })?;
        Ok(Self { before: 0, text, ends, ..end })
    }

    /// Reads a file that may be long: hands on each row as a table of its own, and returns the empty one behind the last.
    ///
    /// # Errors
    /// As [`Csv::read`], and those of `take`.
    pub fn each(
        path: &Path,
        next_step: &str,
        take: impl FnMut(&Self) -> Result<(), UserError>,
    ) -> Result<Self, UserError> {
        Self::each_up_to(path, Extent::All, next_step, take)
    }

    pub(super) fn each_up_to(
        path: &Path,
        extent: Extent,
        next_step: &str,
        mut take: impl FnMut(&Self) -> Result<(), UserError>,
    ) -> Result<Self, UserError> {
        let bytes = open(path, extent).map_err(|error| super::unreadable(path, &error, next_step))?;
        let file = path.display().to_string();
        let mut reader = ::csv::ReaderBuilder::new().from_reader(bytes);
        let damaged = |error: &::csv::Error| UserError {
            line: error.position().map(|position| position.line() as usize),
            ..UserError::in_file(&file, format!("is damaged: {error}"), NEXT_STEP)
        };
        let names =
            reader.headers().map_err(|error| damaged(&error))?.iter().map(unescape).map(str::to_owned);
        let header: Vec<String> = names.collect();
        let mut row = Self { file: file.clone(), header, ..Self::default() };
        let mut record = ::csv::StringRecord::new();
        while reader.read_record(&mut record).map_err(|error| damaged(&error))? {
            row.text.clear();
            row.ends.clear();
            for field in &record {
                row.text.push_str(unescape(field));
                row.ends.push(row.text.len());
            }
            take(&row)?;
            row.before += 1;
        }
        Ok(Self { text: String::new(), ends: Vec::new(), ..row })
    }

    /// As [`Csv::read`], without rows when there is no such file.
    ///
    /// # Errors
    /// As [`Csv::read`].
    pub fn read_if_there(path: &Path) -> Result<Self, UserError> {
        if path.is_file() { Self::read(path, NEXT_STEP) } else { Ok(Self::default()) }
    }

    /// How many rows there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.ends.len() / self.header.len().max(1)
    }

    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// What a field says.
    #[must_use]
    pub fn text(&self, row: usize, column: usize) -> &str {
        let at = row * self.header.len() + column;
        let start = at.checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.text[start..self.ends[at]]
    }

    /// All that a column says.
    pub fn texts(&self, column: usize) -> impl Iterator<Item = &str> {
        (0..self.len()).map(move |row| self.text(row, column))
    }

    /// Position of a column.
    ///
    /// # Errors
    /// [`UserError`] when there is none.
    pub fn column(&self, name: &str) -> Result<usize, UserError> {
        self.find(name).ok_or_else(|| {
            let message = format!("has no column `{name}`");
            UserError {
                allowed: self.header.join(", "),
                ..UserError::in_file(&self.file, message, NEXT_STEP)
            }
        })
    }

    /// Position of a column that need not be there.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<usize> {
        self.header.iter().position(|column| column == name)
    }

    /// A number; an empty field has none.
    ///
    /// # Errors
    /// [`UserError`] when it is something else.
    pub fn number(&self, row: usize, column: usize) -> Result<Option<f64>, UserError> {
        let field = self.text(row, column);
        if field.is_empty() {
            return Ok(None);
        }
        field.parse().map(Some).map_err(|_| self.mistake(row, column, "a number or an empty cell"))
    }

    /// A whole number that must be there.
    ///
    /// # Errors
    /// [`UserError`] when it is something else.
    pub fn whole(&self, row: usize, column: usize) -> Result<u64, UserError> {
        self.text(row, column).parse().map_err(|_| self.mistake(row, column, "a whole number"))
    }

    /// The error of a field.
    #[must_use]
    pub fn mistake(&self, row: usize, column: usize, allowed: &str) -> UserError {
        UserError {
            line: Some(self.before + row + 2),
            path: self.header[column].clone(),
            allowed: allowed.to_owned(),
            ..UserError::in_file(
                &self.file,
                format!("unexpected value `{}`", self.text(row, column)),
                NEXT_STEP,
            )
        }
    }
}
