//! metrics.csv, thinned to what a chart can show.

use super::follow::{self, Follower};
use crate::folder::{Folder, ReadError, Result};
use serde_json::{Value, json};

const FILE: &str = "metrics.csv";
const ROWS_MAX: usize = 2_000;
/// Bounds the answer where there are columns for each of many clients.
const CELLS_MAX: usize = 100_000;

#[derive(Default)]
pub struct Curves {
    follower: Follower,
    columns: Vec<String>,
    /// Every 2^`halvings`-th row as JSON. Only these are parsed, so a fast run costs little more than a slow one.
    rows: Vec<String>,
    halvings: u32,
    count: usize,
    /// The latest line, unless it is among the rows.
    latest: Option<String>,
}

impl Curves {
    /// Reads what is new in the folder's file.
    pub fn json(&mut self, folder: &Folder) -> Result<String> {
        self.update(folder).inspect_err(|_| *self = Self::default())?;
        let latest = self.latest.as_ref().map(|line| self.row(line)).transpose()?;
        let rows: Vec<&str> = self.rows.iter().chain(&latest).map(String::as_str).collect();
        Ok(format!(
            r#"{{"columns":{},"count":{},"rows":[{}]}}"#,
            json!(self.columns),
            self.count,
            rows.join(",")
        ))
    }

    fn update(&mut self, folder: &Folder) -> Result<()> {
        let file = folder.open(FILE)?;
        if !file.as_ref().is_some_and(|file| self.follower.continues(file)) {
            *self = Self::default();
        }
        let Some(file) = file else { return Ok(()) };
        let unreadable = |error| ReadError::file(FILE, error);
        let mut reader = self.follower.reader(file).map_err(unreadable)?;
        while let Some(line) = self.follower.next_line(&mut reader).map_err(unreadable)? {
            if self.columns.is_empty() {
                self.columns = columns(&line)?;
            } else if !line.is_empty() {
                self.push(line)?;
            }
        }
        Ok(())
    }

    fn push(&mut self, line: String) -> Result<()> {
        if self.rows.len() >= (CELLS_MAX / self.columns.len()).clamp(16, ROWS_MAX) {
            self.rows = self.rows.drain(..).step_by(2).collect();
            self.halvings += 1;
        }
        self.latest = None;
        if self.count.trailing_zeros() >= self.halvings {
            self.rows.push(self.row(&line)?);
        } else {
            self.latest = Some(line);
        }
        self.count += 1;
        Ok(())
    }

    fn row(&self, line: &str) -> Result<String> {
        let place = format!("{FILE}:{}", self.follower.lines);
        Ok(Value::Array(numbers(line, self.columns.len(), &place)?).to_string())
    }
}

/// hcddl writes no field with a comma or a quote in it, but a spreadsheet may put quotes around one.
fn fields(line: &str) -> impl Iterator<Item = &str> {
    line.split(',').map(|field| field.trim().trim_matches('"'))
}

fn columns(header: &str) -> Result<Vec<String>> {
    let columns: Vec<String> = fields(header).map(str::to_owned).collect();
    if !columns.iter().any(|name| name == "version") {
        return Err(ReadError::file(
            "metrics.csv:1",
            "expected comma-separated column names, with `version`",
        ));
    }
    Ok(columns)
}

/// Empty fields, NaN and infinities become null.
fn numbers(line: &str, columns: usize, place: &str) -> Result<Vec<Value>> {
    let number = |field: &str| match field.parse::<f64>() {
        Ok(number) => Ok(number.into()),
        Err(_) if field.is_empty() => Ok(Value::Null),
        Err(_) => Err(ReadError::file(place, format!("expected a number, found `{field:.40}`"))),
    };
    let row: Vec<Value> = fields(line).map(number).collect::<Result<_>>()?;
    if row.len() != columns {
        return Err(ReadError::file(place, format!("expected {columns} fields, found {}", row.len())));
    }
    Ok(row)
}

/// The last complete row by column, without reading those before it; null if there is none.
pub fn last_row(folder: &Folder) -> Result<Value> {
    let Some(file) = folder.open(FILE)? else { return Ok(Value::Null) };
    let header = follow::line_at(file, 0).map_err(|error| ReadError::file(FILE, error))?;
    let Some(header) = header else { return Ok(Value::Null) };
    let columns = columns(&header)?;
    let tail = folder.tail(FILE, 100 * columns.len() as u64)?;
    let last = tail.rsplit('\n').skip(1).map(str::trim_end).find(|line| !line.is_empty());
    let Some(last) = last.filter(|line| !line.ends_with(&header)) else { return Ok(Value::Null) };
    let row = numbers(last, columns.len(), "the last line of metrics.csv")?;
    Ok(Value::Object(columns.into_iter().zip(row).collect()))
}

/// The same answer as [`Curves::json`], for the curve in a study's journal.
pub fn of_journal(points: &[Value], curves: &Value) -> String {
    let fixed = ["version", "virtual_time_s", "bytes", "energy_j", "accuracy", "loss", "reward"];
    let columns = Vec::from_iter(
        fixed.into_iter().chain(curves.as_object().into_iter().flatten().map(|(name, _)| name.as_str())),
    );
    let row = |(at, point): (usize, &Value)| {
        Vec::from_iter(columns.iter().map(|name| match *name {
            "virtual_time_s" => point["at"].as_f64().map(|nanos| nanos / 1e9),
            _ => curves[name][at].as_f64().or(point[name].as_f64()),
        }))
    };
    let rows: Vec<_> = points
        .iter()
        .enumerate()
        .rev()
        .step_by(points.len().div_ceil(ROWS_MAX).max(1))
        .rev()
        .map(row)
        .collect();
    json!({"columns": columns, "count": points.len(), "rows": rows}).to_string()
}
