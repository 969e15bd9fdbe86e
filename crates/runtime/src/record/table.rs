//! The two CSV files: metrics.csv and commits.csv.
//!
//! Lists within a field are joined by `;`. Times are exact decimal seconds; an absent value is an empty field.

use super::RecordError;
use super::sink::Sink;
use hcddl_domain::{NodeId, Time};
use hcddl_files::columns::Splitter;
use hcddl_plan::measure::evaluation::CONFUSION_MATRIX;
use hcddl_plan::measure::outcome::{CommitRow, EvaluationRow};
use hcddl_plan::plan::Plan;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::path::PathBuf;

/// metrics.csv: `version, virtual_time_s, updates, bytes, energy_j, accuracy, loss`, then the other metrics by name.
///
/// A metric that nobody announced gets a column of its own when it first appears; earlier rows leave it empty.
#[derive(Debug)]
pub struct MetricsFile {
    sink: Sink,
    columns: Vec<String>,
    rows: u64,
}

/// The first columns of metrics.csv.
pub const FIXED: [&str; 5] = ["version", "virtual_time_s", "updates", "bytes", "energy_j"];

impl MetricsFile {
    /// A new file with the columns that the plan names.
    ///
    /// # Errors
    /// [`RecordError::Io`].
    pub fn create(path: PathBuf, plan: &Plan) -> Result<Self, RecordError> {
        let mut columns = vec!["accuracy".to_owned(), "loss".to_owned()];
        for name in plan.evaluation.metrics.iter().filter(|name| *name != CONFUSION_MATRIX) {
            if !columns.contains(name) && !FIXED.contains(&name.as_str()) {
                columns.push(name.clone());
            }
        }
        let mut sink = Sink::create(path)?;
        sink.write(header(&columns).as_bytes())?;
        sink.flush()?;
        Ok(Self { sink, columns, rows: 0 })
    }

    /// An existing file, cut back to its first `rows` rows and, of its own columns, the first `columns`.
    ///
    /// # Errors
    /// [`RecordError`] when it has fewer of either.
    pub fn resume(path: PathBuf, rows: u64, columns: usize) -> Result<Self, RecordError> {
        let text = fs::read_to_string(&path).map_err(RecordError::io("read", &path))?;
        let lines: Vec<&str> =
            text.split_inclusive('\n').take(1 + rows as usize).filter(|line| line.ends_with('\n')).collect();
        let mut csv = Splitter::new(b',');
        let mut fields = |line: &str| csv.fields(line).map(str::to_owned).collect::<Vec<_>>();
        let names = lines.first().map_or(Vec::new(), |line| fields(line));
        if lines.len() as u64 != 1 + rows || names.len() < FIXED.len() + columns {
            return Err(super::sink::damaged(&path, "is shorter than its checkpoint says"));
        }
        let kept =
            lines.into_iter().map(|line| Some(fields(line).get(..FIXED.len() + columns)?.join(",") + "\n"));
        let kept: Option<String> = kept.collect();
        let kept = kept.ok_or_else(|| super::sink::damaged(&path, "was changed after its checkpoint"))?;
        let sink = rewrite(path, &kept)?;
        Ok(Self { sink, columns: names[FIXED.len()..][..columns].to_vec(), rows })
    }

    /// Appends a row and hands it to the operating system: evaluations are rare and precious.
    ///
    /// # Errors
    /// [`RecordError::Io`].
    pub fn push(&mut self, row: &EvaluationRow) -> Result<(), RecordError> {
        let by_column: BTreeMap<String, f64> =
            row.values.iter().map(|(name, value)| (column(name), *value)).collect();
        let known = |name: &&String| self.columns.contains(name) || FIXED.contains(&name.as_str());
        let new: Vec<String> = by_column.keys().filter(|name| !known(name)).cloned().collect();
        if !new.is_empty() {
            self.widen(new)?;
        }
        let mut line = format!("{},{}", row.version.0, seconds(row.at));
        // The metric `bytes` says the same; a deployed node knows only its own.
        let bytes = row.bytes.map(|bytes| bytes as f64).or(by_column.get("bytes").copied());
        for value in [row.updates.map(|updates| updates as f64), bytes, row.energy_j] {
            line.push(',');
            if let Some(value) = value {
                let _ = write!(line, "{value}");
            }
        }
        for name in &self.columns {
            line.push(',');
            if let Some(value) = by_column.get(name) {
                let _ = write!(line, "{value}");
            }
        }
        line.push('\n');
        self.rows += 1;
        self.sink.write(line.as_bytes())?;
        self.sink.flush()
    }

    /// Rows written so far, all of them in the file.
    #[must_use]
    pub fn rows(&self) -> u64 {
        self.rows
    }

    /// Columns of its own: all but version and time.
    #[must_use]
    pub fn columns(&self) -> usize {
        self.columns.len()
    }

    /// Writes the file anew with more columns.
    fn widen(&mut self, new: Vec<String>) -> Result<(), RecordError> {
        let path = self.sink.path().to_owned();
        let old = fs::read_to_string(&path).map_err(RecordError::io("read", &path))?;
        let empty = ",".repeat(new.len());
        self.columns.extend(new);
        let mut text = header(&self.columns);
        for line in old.lines().skip(1) {
            text.push_str(line);
            text.push_str(&empty);
            text.push('\n');
        }
        self.sink = rewrite(path, &text)?;
        Ok(())
    }
}

/// Replaces a file in one step, so that neither a reader nor a kill meets half of it.
fn rewrite(path: PathBuf, text: &str) -> Result<Sink, RecordError> {
    hcddl_files::atomic::refresh(&path, text.as_bytes()).map_err(RecordError::io("write", &path))?;
    Sink::resume(path, text.len() as u64)
}

/// commits.csv: a row for each commit of each server, or finished round of each peer.
#[derive(Debug)]
pub struct CommitsFile {
    sink: Sink,
    names: Vec<String>,
    line: String,
}

/// The columns of commits.csv.
pub const COMMIT_COLUMNS: &str = "node,version,virtual_time_s,contributors,base_versions,staleness,bytes";

impl CommitsFile {
    /// A new file.
    ///
    /// # Errors
    /// [`RecordError::Io`].
    pub fn create(path: PathBuf, plan: &Plan) -> Result<Self, RecordError> {
        let mut sink = Sink::create(path)?;
        sink.write(format!("{COMMIT_COLUMNS}\n").as_bytes())?;
        sink.flush()?;
        Ok(Self { sink, names: names(plan), line: String::new() })
    }

    /// An existing file, cut back to its first `bytes` bytes.
    ///
    /// # Errors
    /// [`RecordError`] when it is shorter or was changed.
    pub fn resume(path: PathBuf, plan: &Plan, bytes: u64) -> Result<Self, RecordError> {
        Ok(Self { sink: Sink::resume(path, bytes)?, names: names(plan), line: String::new() })
    }

    /// Appends a row.
    ///
    /// # Errors
    /// [`RecordError::Io`].
    pub fn push(&mut self, row: &CommitRow) -> Result<(), RecordError> {
        let line = &mut self.line;
        line.clear();
        let before = row.version.0.saturating_sub(1);
        line.push_str(&self.names[row.node.index()]);
        push_numbers(line, [row.version.0]);
        line.push(',');
        push_seconds(line, row.at);
        line.push(',');
        for (i, part) in row.contributors.iter().enumerate() {
            if i > 0 {
                line.push(';');
            }
            line.push_str(&self.names[part.node.index()]);
        }
        push_numbers(line, row.contributors.iter().map(|c| c.base.0));
        push_numbers(line, row.contributors.iter().map(|c| before.saturating_sub(c.base.0)));
        push_numbers(line, [row.bytes_in]);
        line.push('\n');
        self.sink.write(self.line.as_bytes())
    }

    /// Hands everything to the operating system.
    ///
    /// # Errors
    /// [`RecordError::Io`].
    pub fn flush(&mut self) -> Result<(), RecordError> {
        self.sink.flush()
    }

    /// Bytes written so far.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.sink.bytes()
    }
}

/// Nodes' names as CSV fields, in order of [`NodeId`].
fn names(plan: &Plan) -> Vec<String> {
    let names: Vec<String> = plan.nodes.iter().map(|node| column(&node.name).replace(';', "_")).collect();
    debug_assert!(plan.nodes.len() <= NodeId(u32::MAX).index());
    names
}

/// A name as a field that needs no quotes: separators and control characters become `_`.
fn column(name: &str) -> String {
    name.chars().map(|c| if matches!(c, ',' | '"') || c.is_control() { '_' } else { c }).collect()
}

fn header(columns: &[String]) -> String {
    let names: Vec<String> =
        FIXED.iter().map(|name| (*name).to_owned()).chain(columns.iter().map(|name| column(name))).collect();
    names.join(",") + "\n"
}

/// Appends a number with `least` digits or more. Not by `write!`, which took a twelfth of a timing-only asynchronous run.
#[inline]
fn push_digits(line: &mut String, number: u64, least: usize) {
    let mut buffer = itoa::Buffer::new();
    let digits = buffer.format(number);
    (digits.len()..least).for_each(|_| line.push('0'));
    line.push_str(digits);
}

/// Appends a field of numbers.
fn push_numbers(line: &mut String, numbers: impl IntoIterator<Item = u64>) {
    line.push(',');
    for (i, number) in numbers.into_iter().enumerate() {
        if i > 0 {
            line.push(';');
        }
        push_digits(line, number, 1);
    }
}

/// Exact decimal seconds: `1.25`, `0.000000001`.
pub fn seconds(time: Time) -> String {
    let mut text = String::new();
    push_seconds(&mut text, time);
    text
}

fn push_seconds(line: &mut String, time: Time) {
    push_digits(line, time.0 / 1_000_000_000, 1);
    line.push('.');
    push_digits(line, time.0 % 1_000_000_000, 9);
    line.truncate(line.trim_end_matches('0').trim_end_matches('.').len());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_seconds_keep_every_digit() {
        let mut line = String::new();
        push_numbers(&mut line, [0, 10, u64::MAX]);
        assert_eq!(line, format!(",0;10;{}", u64::MAX));
        let times = [0, 1, 10_000_000_000, 1_250_000_000].map(|time| seconds(Time(time)));
        assert_eq!(times, ["0", "0.000000001", "10", "1.25"]);
    }
}
