//! One sheet of an Excel or OpenDocument workbook. Unlike other formats, it is held in memory.

use calamine::{Data, Range, Reader};
use hcddl_tables::formats::{
    Cell, Record, Result, Source, TableError, Visit, days, head, listed, quoted, unpacked,
};
use std::io::Cursor;
use std::path::Path;

#[derive(Debug)]
pub(super) struct Sheet {
    name: String,
    cells: Range<Data>,
    /// The other sheets, unless the user chose this one.
    others: Vec<String>,
}

impl Sheet {
    /// The `chosen` sheet, else the first with a `wanted` column, else the first that is not empty.
    pub fn open(path: &Path, chosen: Option<&str>, wanted: &[&str]) -> Result<Self> {
        let bytes = head(path, unpacked(path)?, u64::MAX)?;
        let mut book = open(path, &bytes)?;
        let names = book.sheet_names();
        let mut found = None;
        for name in names.iter().filter(|name| chosen.is_none_or(|chosen| chosen == *name)) {
            let cells =
                book.worksheet_range(name).map_err(|error| TableError::damaged(path, "a workbook", error))?;
            let is_wanted = |data: &Data| matches!(data, Data::String(text) if wanted.contains(&text.trim()));
            let has_wanted = cells.rows().take(50).flatten().any(is_wanted);
            if has_wanted || found.is_none() && !cells.is_empty() {
                let others =
                    names.iter().filter(|other| chosen.is_none() && *other != name).cloned().collect();
                found = Some(Self { name: name.clone(), cells, others });
            }
            if has_wanted {
                break;
            }
        }
        found.ok_or_else(|| {
            let name = chosen.map(|name| quoted(name) + " ").unwrap_or_default();
            TableError::file(
                path,
                format!("has no sheet {name}with data"),
                format!("its sheets are {}", listed(&names, 20)),
            )
        })
    }
}

fn open<'a>(path: &Path, bytes: &'a [u8]) -> Result<calamine::Sheets<Cursor<&'a [u8]>>> {
    ensure_memory(path, bytes)?;
    calamine::open_workbook_auto_from_rs(Cursor::new(bytes)).map_err(|_| {
        let message = "is a ZIP archive, or a workbook that is damaged or has a password";
        TableError::file(path, message, "unpack it, or save it again without a password")
    })
}

pub(super) fn sheets(path: &Path) -> Result<Vec<String>> {
    let bytes = head(path, unpacked(path)?, u64::MAX)?;
    let mut book = open(path, &bytes)?;
    let mut names = book.sheet_names();
    names.retain(|name| !book.worksheet_range(name).is_ok_and(|cells| cells.is_empty()));
    Ok(names)
}

/// A parsed cell takes at least as much memory as its XML.
fn ensure_memory(path: &Path, bytes: &[u8]) -> Result<()> {
    let Ok(mut archive) = zip::ZipArchive::new(Cursor::new(bytes)) else { return Ok(()) };
    let largest = (0..archive.len()).filter_map(|at| Some(archive.by_index_raw(at).ok()?.size())).max();
    Ok(hcddl_data::memory::ensure(largest.unwrap_or(0).saturating_mul(2), &format!("`{}`", path.display()))?)
}

fn cell(data: &Data) -> Cell<'_> {
    match data {
        Data::Int(value) => Cell::Number(*value as f64),
        Data::Float(value) => Cell::Number(*value),
        Data::Bool(value) => Cell::of_bool(*value),
        Data::String(text) | Data::DateTimeIso(text) | Data::DurationIso(text) => Cell::Text(text),
        Data::DateTime(time) if time.is_duration() || time.as_f64() < 1.0 => Cell::Number(time.as_f64()),
        Data::DateTime(time) => time.as_datetime().map_or(Cell::Empty, |moment| Cell::Date(days(moment))),
        Data::Error(_) | Data::Empty => Cell::Empty,
    }
}

impl Source for Sheet {
    fn scan(&self, visit: Visit<'_>) -> Result<()> {
        let mut record = Record::default();
        let first = self.cells.start().map_or(0, |(row, _)| u64::from(row)) + 1;
        for (row, cells) in (first..).zip(self.cells.rows()) {
            record.start(row);
            cells.iter().for_each(|data| record.push(cell(data)));
            if !visit(&record)? {
                break;
            }
        }
        Ok(())
    }

    fn describe(&self) -> String {
        format!("sheet {} of a workbook", quoted(&self.name))
    }

    fn warning(&self) -> Option<String> {
        let (name, others) = (quoted(&self.name), listed(&self.others, 5));
        (!self.others.is_empty())
            .then(|| format!("the sheet {name} is read, not {others}; set `sheet` to choose"))
    }
}
