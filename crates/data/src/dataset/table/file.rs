//! A file as named columns and data rows, whatever its format.

use super::cell::{Cell, Record};
use super::date::Zone;
use super::error::{Result, TableError, Tally, listed, quoted};
use super::format::{self, Source};
use super::header::{self, Header};
use super::notation::{self, Evidence, Notation};
use super::number::Decimal;
use super::options::{Format, TableOptions, texts};
use super::schema::Kind;
use super::vocabulary::Lookup;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The header and the notation are detected from this many cells, or from `HEAD_ROWS_MIN` rows if that is more.
const HEAD_CELLS: usize = 20_000;
const HEAD_ROWS_MIN: usize = 100;

#[derive(Debug)]
pub(super) struct TableFile {
    pub path: PathBuf,
    pub header: Header,
    pub columns: Lookup,
    pub notations: Vec<Notation>,
    source: Box<dyn Source>,
    first_row: u64,
    /// `Total` is a value of the first column, and does not mark a row of sums.
    total_is_data: bool,
    /// As [`Format::is_input`].
    pub is_input: bool,
}

/// Rows of a scan that were not plain data.
#[derive(Debug, Default)]
pub(super) struct Irregular {
    remarks: Tally,
    short: Tally,
}

impl TableFile {
    /// `wanted` are columns that the header should have.
    pub fn open(path: &Path, format: &Format, wanted: &[&str]) -> Result<Self> {
        let source = format::open(path, format, wanted)?;
        let keeps_empty = format.is_input && source.names().is_some();
        let head = head(source.as_ref(), format.skip_rows.unwrap_or(0), keeps_empty)?;
        let no_rows = || TableError::file(path, "has no data rows", "name a file with at least one row");
        let header = match source.names() {
            _ if head.is_empty() => return Err(no_rows()),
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
        let last_seen =
            data.last().map(|record| record.row).or(format.is_input.then_some(0)).ok_or_else(no_rows)?;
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
        Ok(Self {
            path: path.to_owned(),
            columns: Lookup::new(&header.names),
            header,
            notations,
            source,
            first_row,
            total_is_data,
            is_input: format.is_input,
        })
    }

    /// Under differential privacy, one row must not change how the others are read. So the notation is the written or the
    /// default one, and a file whose rows speak against it is refused.
    pub fn isolate_rows(&mut self, options: &TableOptions) -> Result<()> {
        let Some(schema) = &options.schema else { return Ok(()) };
        let decimal = options.reading().format.decimal.unwrap_or(Decimal::Point);
        let features =
            schema.features.iter().map(|feature| (feature.name.clone(), feature.kind, feature.day_first));
        let targets = texts(options.target.as_ref()).into_iter().map(|name| (name, Kind::Numeric, None));
        for (name, kind, day_first) in features.chain(targets) {
            let Some(at) = self.columns.column(&name) else { continue };
            let (found, day_first) = (self.notations[at], day_first.or(options.day_first));
            let (what, hint) = match kind {
                Kind::Numeric if found.decimal != decimal => ("decimal commas", "set `decimal: ','`"),
                Kind::Date if day_first.is_none() && found.day_first == Some(false) => {
                    ("the month before the day", "set `day_first: false`")
                }
                _ => {
                    self.notations[at] = Notation { decimal, day_first, ..found };
                    continue;
                }
            };
            let message = format!(
                "seems to write {what} in the column {}, which private training must not infer from the rows",
                quoted(&name)
            );
            return Err(TableError::file(&self.path, message, hint));
        }
        self.total_is_data = false;
        Ok(())
    }

    pub fn name(&self) -> String {
        self.path.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }

    pub fn has_names(&self) -> bool {
        self.header.record.is_some() || self.source.names().is_some()
    }

    /// Renumbers a file without a header from which these columns were removed.
    pub fn number_without(&mut self, absent: &[&str]) {
        let names = (0_usize..).map(|at| at.to_string()).filter(|name| !absent.contains(&name.as_str()));
        self.header.names = names.take(self.header.names.len()).collect();
        self.columns = Lookup::new(&self.header.names);
    }

    pub fn require(&self, name: &str) -> Result<usize> {
        self.columns.find(name).ok_or_else(|| self.no_column(name))
    }

    pub fn no_column(&self, name: &str) -> TableError {
        let (names, message) = (&self.header.names, format!("has no column {}", quoted(name)));
        if !self.has_names() {
            let last = names.len() - 1;
            let hint = format!(
                "no header was found, so the columns are numbered 0 to {last}; `header` and `skip_rows` change that"
            );
            return TableError::file(&self.path, message, hint);
        }
        // What was taken for the header may be a row of data.
        let hint = "correct the name; if the header was misread, set `separator` or `skip_rows`";
        TableError::file(&self.path, message, hint).quoting(format!("its columns are {}", listed(names, 40)))
    }

    /// Visits the data rows.
    pub fn rows(&self, mut visit: impl FnMut(&Record) -> Result<()>) -> Result<Irregular> {
        let (mut irregular, width) = (Irregular::default(), self.header.names.len());
        self.source.scan(&mut |record| {
            if record.row < self.first_row {
                return Ok(true);
            }
            if record.filled().next().is_none() && !(self.is_input && record.len() >= width) {
                return Ok(true);
            }
            if self.is_remark(record) {
                irregular.remarks.add(record.row, "");
            } else if (width..record.len()).any(|at| record.cell(at) != Cell::Empty) {
                let message =
                    format!("has {} cells in row {}, but {width} columns", record.len(), record.row);
                let hint = "put quotes around cells that contain the separator, or set `separator`";
                return Err(TableError::file(&self.path, message, hint));
            } else {
                if record.len() < width {
                    irregular.short.add(record.row, "");
                }
                visit(record)?;
            }
            Ok(true)
        })?;
        Ok(irregular)
    }

    /// A comment, a footnote, a row of sums, or the header again where files were concatenated.
    fn is_remark(&self, record: &Record) -> bool {
        let is_named = |header: &&Record| header.cell(0) != Cell::Text("0");
        record.len() < self.header.names.len() && (record.len() == 1 || record.text[0].starts_with('#'))
            || !self.total_is_data && is_total(record)
            || self
                .header
                .record
                .as_ref()
                .filter(is_named)
                .is_some_and(|header| header.cells().eq(record.cells()))
    }

    pub fn describe(&self) -> String {
        let header = match &self.header.record {
            Some(record) => format!(", header in row {}", record.row),
            None if self.has_names() => String::new(),
            None => ", no header (columns are numbered from 0)".to_owned(),
        };
        let has_commas = self.notations.iter().any(|notation| notation.decimal == Decimal::Comma);
        format!("{}{header}{}", self.source.describe(), if has_commas { ", decimal commas" } else { "" })
    }

    /// What the reader skipped or assumed. No warning quotes a cell.
    pub fn warnings(&self, irregular: &Irregular) -> Vec<String> {
        let above = self.first_row - 1 - u64::from(self.header.record.is_some());
        let warnings = [
            self.source.warning(),
            (self.header.titles > 0).then(|| {
                format!(
                    "the text above row {} is skipped as a title; `skip_rows: {above}` confirms that",
                    above + 1
                )
            }),
            irregular
                .remarks
                .rows()
                .map(|rows| format!("comments, totals or repeated headers are skipped ({rows})")),
            irregular
                .short
                .rows()
                .map(|rows| format!("rows have too few cells ({rows}); their last columns count as missing")),
        ];
        warnings.into_iter().flatten().map(|text| self.about(&text)).collect()
    }

    pub fn about(&self, text: &str) -> String {
        format!("{}: {text}", quoted(&self.name()))
    }
}

fn is_total(record: &Record) -> bool {
    let Cell::Text(first) = record.cell(0) else { return false };
    ["total", "total:", "totals", "grand total"].iter().any(|word| word.eq_ignore_ascii_case(first))
}

fn head(source: &dyn Source, skip_rows: u64, keeps_empty: bool) -> Result<Vec<Record>> {
    let (mut head, mut cells) = (Vec::new(), 0);
    source.scan(&mut |record| {
        if record.row > skip_rows && (keeps_empty || record.filled().next().is_some()) {
            cells += record.len();
            head.push(record.clone());
        }
        Ok(cells < HEAD_CELLS || head.len() < HEAD_ROWS_MIN)
    })?;
    Ok(head)
}
