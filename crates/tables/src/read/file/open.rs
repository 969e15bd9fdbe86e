//! Opens the files of a table, and detects their header and notation.

use super::{TableFile, is_annotation, is_total};
use crate::cell::Record;
use crate::cell::date::Zone;
use crate::cell::notation::{self, Evidence, Notation};
use crate::cell::vocabulary::Lookup;
use crate::error::{Result, TableError, quoted};
use crate::options::Format;
use crate::read::format::constant::WithConstant;
use crate::read::format::long::{Long, Widening};
use crate::read::format::parts::Parts;
use crate::read::format::{self, Source};
use crate::read::header::{self, Header};
use crate::read::snapshot::{FixedFile, fix};
use std::collections::BTreeSet;
use std::path::Path;

/// The header and the notation are detected from this many cells, or from `HEAD_ROWS_MIN` rows if that is more.
const HEAD_CELLS: usize = 20_000;
const HEAD_ROWS_MIN: usize = 100;

fn no_rows(path: &Path) -> TableError {
    TableError::file(path, "has no data rows", "name a file with at least one row")
}

impl TableFile {
    /// Opens a file, a folder or a pattern. `wanted` are columns that the header should have.
    pub fn open(path: &Path, format: &Format, wanted: &[&str]) -> Result<Self> {
        Self::of_files(path, &fix(path, None, &[])?, format, wanted)
    }

    pub fn of_files(path: &Path, files: &[FixedFile], format: &Format, wanted: &[&str]) -> Result<Self> {
        let mut parts = Vec::new();
        // After a rotation, only some files have the header.
        let own = Format { header: format.header.filter(|has| !has || files.len() == 1), ..format.clone() };
        for file in files {
            parts.extend(Self::detect(&file.path, format::open(file, &own, wanted)?, &own, wanted)?);
        }
        if parts.iter().any(|part| part.head_rows > 0 && part.has_names) {
            parts.retain(|part| part.head_rows > 0);
        }
        let paths = parts.iter().map(|part| part.path.clone()).collect();
        let whole = if parts.len() > 1 {
            let (has_names, names) =
                (parts.iter().any(Self::has_names), parts.iter().map(Self::name).collect());
            let source = Box::new(Parts::new(path, parts, wanted, format.has_class_folders)?);
            Self::over(path, source, format)?.map(|whole| Self { has_names, part_names: names, ..whole })
        } else {
            parts.pop()
        };
        let whole =
            whole.filter(|whole| whole.head_rows > 0 || format.is_input).ok_or_else(|| no_rows(path))?;
        Ok(Self {
            paths,
            opened: files.iter().map(|file| file.path.clone()).collect(),
            extents: files.iter().map(|file| file.extent).filter(|extent| extent.bytes > 0).collect(),
            ..whole
        })
    }

    /// The same rows with a column for each series.
    pub fn widened(self, asked: Widening<'_>, format: &Format) -> Result<Self> {
        let (path, extents, part_names) = (self.path.clone(), self.extents.clone(), self.part_names.clone());
        let (paths, opened) = (self.paths.clone(), self.opened.clone());
        let wide = Self::over(&path, Box::new(Long::new(self, asked, true)?), format)?;
        Ok(Self { extents, paths, opened, part_names, ..wide.ok_or_else(|| no_rows(&path))? })
    }

    /// The same rows with a further column, unless the file has one of that name.
    pub fn with_constant(self, name: &str, value: &str, format: &Format) -> Self {
        if self.columns.find(name).is_some() {
            return self;
        }
        let path = self.path.clone();
        Self {
            notations: [&self.notations[..], &[Notation::default()]].concat(),
            head_rows: self.head_rows,
            measured: self.measured.clone(),
            extents: self.extents.clone(),
            paths: self.paths.clone(),
            opened: self.opened.clone(),
            part_names: self.part_names.clone(),
            ..Self::unread(
                &path,
                Box::new(WithConstant { file: self, name: name.to_owned(), value: value.to_owned() }),
                format,
            )
        }
    }

    /// Of a source that is made of other tables.
    fn over(path: &Path, source: Box<dyn Source>, format: &Format) -> Result<Option<Self>> {
        Self::detect(path, source, &Format { skip_rows: None, ..format.clone() }, &[])
    }

    /// Of a source that names its columns, without reading a row.
    pub fn unread(path: &Path, source: Box<dyn Source>, format: &Format) -> Self {
        let names = source.names().unwrap_or_default();
        let notation = Notation {
            decimal: format.decimal.unwrap_or_default(),
            is_decimal_known: format.decimal.is_some(),
            ..Notation::default()
        };
        Self {
            path: path.to_owned(),
            columns: Lookup::new(&names),
            notations: vec![notation; names.len()],
            header: Header { names, titles: 0, record: None },
            source,
            first_row: 1,
            total_is_data: true,
            is_input: format.is_input,
            lacks_site: false,
            is_log: format.is_log,
            is_lossy: format.is_lossy,
            has_names: true,
            head_rows: 0,
            measured: Vec::new(),
            extents: Vec::new(),
            paths: Vec::new(),
            opened: Vec::new(),
            part_names: Vec::new(),
            bad_lines: format.bad_lines,
        }
    }

    /// `None` for an empty file.
    fn detect(
        path: &Path,
        source: Box<dyn Source>,
        format: &Format,
        wanted: &[&str],
    ) -> Result<Option<Self>> {
        let keeps_empty = format.is_input && source.names().is_some();
        let head = head(source.as_ref(), format.skip_rows.unwrap_or(0), keeps_empty)?;
        let header = match source.names() {
            _ if head.is_empty() => return Ok(None),
            Some(names) => Header { names, titles: 0, record: None },
            None => header::find(&head, format, wanted),
        };
        let mut seen = BTreeSet::new();
        if let Some(name) = header.names.iter().find(|name| !seen.insert(*name)) {
            let hint = "rename one, or set `header: false` if the first row is data";
            return Err(
                TableError::file(path, "has two columns with the same name", hint).quoting(quoted(name))
            );
        }
        let data = &head[header.titles + usize::from(header.record.is_some())..];
        let first_row = header.record.as_ref().map_or(head[header.titles].row, |record| record.row + 1);
        let total_is_data = format.is_input || data.iter().filter(|record| is_total(record)).count() > 1;
        let last_seen = data.last().map_or(0, |record| record.row);
        let mut evidence: Vec<Evidence> = (0..header.names.len()).map(|at| Evidence::of(data, at)).collect();
        // In a sorted log, the first day above 12 may come late.
        source.scan(&mut |record| {
            let open = evidence
                .iter_mut()
                .enumerate()
                .filter(|(_, column)| record.row > last_seen && column.lacks_date_order());
            open.for_each(|(at, column)| column.add(record.cell(at)));
            Ok(evidence.iter().any(Evidence::lacks_date_order))
        })?;
        for (_, column) in evidence.iter_mut().enumerate().filter(|(at, _)| source.is_utc(*at)) {
            column.zone = Some(Zone::Offset(0));
        }
        let notations = notation::decide(&evidence, source.separator(), format.decimal);
        let is_measured = |at: &usize| {
            data.iter().take(HEAD_ROWS_MIN).any(|record| {
                record.cell(*at).number(notations[*at].decimal).is_some_and(|value| value.fract() != 0.0)
            })
        };
        Ok(Some(Self {
            columns: Lookup::new(&header.names),
            has_names: header.record.is_some() || source.names().is_some(),
            head_rows: data.len(),
            measured: (0..notations.len()).filter(is_measured).collect(),
            header,
            notations,
            first_row,
            total_is_data,
            ..Self::unread(path, source, format)
        }))
    }
}

fn head(source: &dyn Source, skip_rows: u64, keeps_empty: bool) -> Result<Vec<Record>> {
    let (mut head, mut cells) = (Vec::new(), 0);
    source.scan(&mut |record| {
        if record.row > skip_rows
            && !is_annotation(record)
            && !record.is_remark
            && (keeps_empty || record.filled().next().is_some())
        {
            cells += record.len();
            head.push(record.clone());
        }
        Ok(cells < HEAD_CELLS || head.len() < HEAD_ROWS_MIN)
    })?;
    Ok(head)
}
