//! A file as named columns and data rows, whatever its format.

mod open;

use super::format::{Source, Visit, parts};
use super::header::Header;
use super::snapshot::Extent;
use crate::cell::notation::Notation;
use crate::cell::number::Decimal;
use crate::cell::vocabulary::Lookup;
use crate::cell::{Cell, Record};
use crate::error::{Result, TableError, Tally, listed, quoted};
use crate::options::{TableOptions, texts};
use crate::schema::Kind;
use std::path::PathBuf;

/// The default of `bad_lines`.
const BAD_LINES: f64 = 0.01;
/// From so many rows on, one bad line is tolerated by default.
const ROWS_FOR_A_BAD_LINE: u64 = 20;

#[derive(Debug)]
pub(crate) struct TableFile {
    pub path: PathBuf,
    pub header: Header,
    pub columns: Lookup,
    pub notations: Vec<Notation>,
    pub source: Box<dyn Source>,
    first_row: u64,
    /// `Total` is a value of the first column, and does not mark a row of sums.
    total_is_data: bool,
    /// The rows are to be predicted.
    pub is_input: bool,
    /// Its site column was added without a value.
    pub lacks_site: bool,
    is_log: bool,
    pub is_lossy: bool,
    has_names: bool,
    /// The data rows that the detection saw, and the columns in which it saw fractions.
    pub head_rows: usize,
    pub measured: Vec<usize>,
    pub extents: Vec<Extent>,
    /// The files with rows, and all that were opened.
    pub paths: Vec<PathBuf>,
    pub opened: Vec<PathBuf>,
    /// Of the files, if there are several.
    part_names: Vec<String>,
    bad_lines: Option<f64>,
}

/// Rows of a scan that were not plain data.
#[derive(Debug, Default)]
pub(crate) struct Irregular {
    remarks: Tally,
    /// Likewise, with those of the tables that this one is made of.
    pub not_data: Tally,
    pub short: Tally,
    /// The example says what is wrong with the first.
    pub torn: Tally,
    pub rows: u64,
}

impl TableFile {
    /// Under differential privacy, one row must not change how the others are read. So the notation is the written or the
    /// default one, and a file whose rows speak against it is refused.
    pub fn isolate_rows(&mut self, options: &TableOptions) -> Result<()> {
        let Some(schema) = &options.schema else { return Ok(()) };
        let decimal = options.reading().format.decimal.unwrap_or(Decimal::Point);
        let features =
            schema.features.iter().map(|feature| (feature.name.clone(), feature.kind, feature.day_first));
        let targets =
            texts(options.roles.target.as_ref()).into_iter().map(|name| (name, Kind::Numeric, None));
        for (name, kind, day_first) in features.chain(targets) {
            let Some(at) = self.columns.column(&name) else { continue };
            let (found, day_first) = (self.notations[at], day_first.or(options.read.day_first));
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
        self.has_names
    }

    /// Renumbers a file without a header from which these columns were removed.
    pub fn number_without(&mut self, absent: &[&str]) {
        let names = (0_usize..).map(|at| at.to_string()).filter(|name| !absent.contains(&name.as_str()));
        self.rename(names.take(self.header.names.len()).collect());
    }

    pub fn rename(&mut self, names: Vec<String>) {
        (self.columns, self.header.names) = (Lookup::new(&names), names);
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

    /// Visits the data rows, and torn lines if they are to be predicted.
    pub fn rows(&self, mut visit: impl FnMut(&Record) -> Result<()>) -> Result<Irregular> {
        let irregular = self.lines(&mut |record| {
            if record.is_torn && !self.is_input { Ok(true) } else { visit(record).map(|()| true) }
        })?;
        self.check_torn(
            &irregular.torn,
            irregular.rows,
            "put quotes around cells that contain the separator, or set `separator`",
        )?;
        Ok(irregular)
    }

    /// Refuses more torn lines than a power cut explains.
    pub fn check_torn(&self, torn: &Tally, rows: u64, hint: &str) -> Result<()> {
        let share = self.bad_lines.unwrap_or(BAD_LINES);
        let least = u64::from(self.bad_lines.is_none() && rows >= ROWS_FOR_A_BAD_LINE);
        if torn.count <= least.max((share * rows as f64) as u64) {
            return Ok(());
        }
        let hint = format!(
            "{hint}; {} of {rows} lines are damaged, and `bad_lines` skips a share of up to {share}",
            torn.count
        );
        Err(self.located(TableError::file(&self.path, format!("has {}", torn.example), hint)))
    }

    /// Visits the data rows and the torn lines.
    pub fn lines(&self, visit: Visit<'_>) -> Result<Irregular> {
        self.all_lines(&mut |record| if record.is_remark { Ok(true) } else { visit(record) })
    }

    /// Likewise, with an empty record for each remark, which a table that is made of this one counts.
    pub fn all_lines(&self, visit: Visit<'_>) -> Result<Irregular> {
        let (mut irregular, width) = (Irregular::default(), self.header.names.len());
        let scanned = self.source.scan(&mut |record| {
            let (row, len) = (record.row, record.len());
            if record.is_remark {
                irregular.not_data.add(row, "");
                return visit(record);
            }
            if row < self.first_row || is_annotation(record) {
                return Ok(true);
            }
            if !record.is_torn {
                if record.filled().next().is_none() && !(self.is_input && len >= width) {
                    return Ok(true);
                }
                if self.is_remark(record) {
                    irregular.remarks.add(row, "");
                    irregular.not_data.add(row, "");
                    return visit(&Record::remark(row));
                }
            }
            irregular.rows += 1;
            if record.is_torn {
                irregular.torn.add(row, format_args!("a line that cannot be read in row {row}"));
            } else if (width..len).any(|at| record.cell(at) != Cell::Empty) {
                irregular.torn.add(row, format_args!("{len} cells in row {row}, but {width} columns"));
            } else {
                if len < width {
                    irregular.short.add(row, "");
                }
                // A prediction repeats its row's identifiers as they are.
                let is_verbatim = self.is_lossy || self.is_input && !self.is_log;
                return visit(record.with_plain_spaces().as_ref().filter(|_| !is_verbatim).unwrap_or(record));
            }
            visit(&Record::torn(row))
        });
        scanned.map(|()| irregular).map_err(|error| self.located(error))
    }

    /// A comment, a footnote, a row of sums, or the header again where files were concatenated.
    fn is_remark(&self, record: &Record) -> bool {
        let is_cut_short = || self.is_log && record.text[0].starts_with(|c: char| c.is_ascii_digit());
        let is_named = |header: &&Record| header.cell(0) != Cell::Text("0");
        record.len() < self.header.names.len()
            && (record.len() == 1 && !is_cut_short() || record.text[0].starts_with('#'))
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
            irregular.torn.rows().map(|rows| {
                format!(
                    "torn or damaged lines {} ({rows})",
                    if self.is_input { "get no prediction" } else { "are skipped" }
                )
            }),
            irregular
                .short
                .rows()
                .map(|rows| format!("rows have too few cells ({rows}); their last columns count as missing")),
        ];
        warnings.into_iter().flatten().map(|text| self.about(&text)).collect()
    }

    pub fn place(&self, row: u64) -> String {
        if self.part_names.is_empty() {
            format!("row {row} of {}", quoted(&self.name()))
        } else {
            parts::with_files(&format!("row {row}"), &self.part_names)
        }
    }

    pub fn about(&self, text: &str) -> String {
        format!("{}: {}", quoted(&self.name()), parts::with_files(text, &self.part_names))
    }

    /// An error in which each row names its file.
    pub fn located(&self, error: TableError) -> TableError {
        error.reworded(|text| parts::with_files(text, &self.part_names))
    }
}

/// InfluxDB describes the columns above each of its tables.
fn is_annotation(record: &Record) -> bool {
    matches!(record.text.get(0), Some("#group" | "#datatype" | "#default"))
}

fn is_total(record: &Record) -> bool {
    let Cell::Text(first) = record.cell(0) else { return false };
    ["total", "total:", "totals", "grand total"].iter().any(|word| word.eq_ignore_ascii_case(first))
}
