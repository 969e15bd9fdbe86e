//! JSON Lines, or one array of objects. Nested values become columns such as `address.city`.

use super::{Damage, Record, Result, Source, TableError, TextFile, Visit, VisitObject};
use crate::cell::Cell;
use crate::cell::vocabulary::Counter;
use serde_json::Value;
use std::io::{BufRead, BufReader, Cursor, Read};

#[derive(Debug)]
pub(super) struct Json {
    file: TextFile,
    columns: Counter,
    has_inexact_cells: bool,
    /// Each line is an object, so a damaged one can be skipped.
    has_lines: bool,
}

impl Json {
    /// Reads the whole file, because any row may bring a new key.
    pub fn open(file: TextFile, start: &[u8], has_inexact_cells: bool) -> Result<Self> {
        let has_lines = has_lines(start);
        let (mut columns, mut rows) = (Counter::default(), 0);
        let mut is_columnar = false;
        objects(&file, has_lines, &mut |_, object| {
            let Some(object) = object else { return Ok(true) };
            rows += 1;
            is_columnar = rows == 1
                && object
                    .as_object()
                    .is_some_and(|map| map.values().all(|value| value.is_array() || value.is_object()));
            leaves(object, &mut String::new(), &mut |name, _| {
                columns.add(name);
            });
            Ok(true)
        })?;
        if is_columnar {
            return Err(not_records(&file));
        }
        Ok(Self { file, columns, has_inexact_cells, has_lines })
    }
}

fn has_lines(start: &[u8]) -> bool {
    let lines = || start.split(|byte| *byte == b'\n').filter(|line| !is_blank(line)).take(10);
    lines().next().is_some_and(|line| !line.trim_ascii().starts_with(b"["))
        && 2 * lines().filter_map(object).count() > lines().count()
}

/// As [`Source::objects`].
pub(super) fn whole_objects(file: &TextFile, start: &[u8], visit: VisitObject<'_>) -> Result<()> {
    // A record may be longer than `start`, and a damaged one is reported with its line.
    let first =
        start.split(|byte| *byte == b'\n').find(|line| !is_blank(line)).unwrap_or_default().trim_ascii();
    objects(file, !first.starts_with(b"[") && first != b"{", &mut |number, object| {
        visit(number, object.and_then(Value::as_object).cloned().ok_or(Damage::Json)).map(|()| true)
    })
}

fn not_records(file: &TextFile) -> TableError {
    let hint = "in pandas, save it with `to_json(orient=\"records\", lines=True)`";
    TableError::file(&file.path, "is JSON, but does not have one object for each row", hint)
}

pub(super) fn is_comment(line: &[u8]) -> bool {
    ["//", "#", "```"].iter().any(|start| line.starts_with(start.as_bytes()))
}

/// Empties comment lines, and turns the `NaN` and `Infinity` of Python's `json` module into `null`.
struct Lenient<R> {
    from: R,
    line: Cursor<Vec<u8>>,
}

impl<R: BufRead> Read for Lenient<R> {
    fn read(&mut self, to: &mut [u8]) -> std::io::Result<usize> {
        if self.line.fill_buf()?.is_empty() {
            let mut line = Vec::new();
            self.from.read_until(b'\n', &mut line)?;
            self.line = Cursor::new(if is_comment(&line) { vec![b'\n'] } else { with_nulls(&line) });
        }
        self.line.read(to)
    }
}

fn with_nulls(mut line: &[u8]) -> Vec<u8> {
    let (mut result, mut is_quoted, mut is_escaped) = (Vec::with_capacity(line.len()), false, false);
    while let [byte, rest @ ..] = line {
        let mut words = ["NaN", "Infinity", "-Infinity"].into_iter();
        if !is_quoted && let Some(word) = words.find(|word| line.starts_with(word.as_bytes())) {
            result.extend(b"null");
            line = &line[word.len()..];
            continue;
        }
        is_quoted ^= *byte == b'"' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        result.push(*byte);
        line = rest;
    }
    result
}

fn is_blank(line: &[u8]) -> bool {
    is_comment(line) || line.trim_ascii().is_empty()
}

/// The object on a line, after any zeros that a power cut left.
pub(super) fn object(line: &[u8]) -> Option<Value> {
    serde_json::from_slice(&with_nulls(line.rsplit(|byte| *byte == 0).next()?)).ok().filter(Value::is_object)
}

/// Visits each object with its line, or its number if there are no lines; `None` for a torn line.
fn objects(
    file: &TextFile,
    has_lines: bool,
    visit: &mut dyn FnMut(u64, Option<&Value>) -> Result<bool>,
) -> Result<()> {
    if has_lines {
        for (line, number) in BufReader::new(file.reader()?).split(b'\n').zip(1..) {
            let line = line.map_err(|error| TableError::io(&file.path, &error))?;
            let objects = match object(&line) {
                Some(object) => vec![Some(object)],
                None if is_blank(&line) => Vec::new(),
                // Files that were joined without a line break have two objects on one line.
                None => serde_json::Deserializer::from_slice(&with_nulls(
                    line.trim_ascii().strip_suffix(b",").unwrap_or(&line),
                ))
                .into_iter()
                .map(|value| value.ok().filter(Value::is_object))
                .collect(),
            };
            for object in objects {
                if !visit(number, object.as_ref())? {
                    return Ok(());
                }
            }
        }
        return Ok(());
    }
    let mut number = 0;
    let lenient = Lenient { from: BufReader::new(file.reader()?), line: Cursor::default() };
    for value in serde_json::Deserializer::from_reader(BufReader::new(lenient)).into_iter::<Value>() {
        let value = value.map_err(|error| TableError::damaged(&file.path, "JSON Lines", error))?;
        for object in value.as_array().map_or(std::slice::from_ref(&value), Vec::as_slice) {
            if !object.is_object() {
                return Err(not_records(file));
            }
            number += 1;
            if !visit(number, Some(object))? {
                return Ok(());
            }
        }
    }
    Ok(())
}

pub(super) fn leaves<'a>(value: &'a Value, name: &mut String, visit: &mut dyn FnMut(&str, &'a Value)) {
    let mut below = |key: &str, value: &'a Value| {
        let len = name.len();
        name.extend([if len == 0 { "" } else { "." }, key]);
        leaves(value, name, visit);
        name.truncate(len);
    };
    match value {
        Value::Object(map) => map.iter().for_each(|(key, value)| below(key, value)),
        Value::Array(items) => items.iter().enumerate().for_each(|(at, value)| below(&at.to_string(), value)),
        leaf => visit(name, leaf),
    }
}

/// Appends the values of an object to a row.
pub(super) fn fill(record: &mut Record, object: &Value, columns: &Counter, has_inexact_cells: bool) {
    let mut cells = vec![&Value::Null; columns.len()];
    leaves(object, &mut String::new(), &mut |name, cell| {
        if let Some(at) = columns.position(name) {
            cells[at] = cell;
        }
    });
    for value in cells {
        match value {
            Value::Bool(value) => record.push(Cell::of_bool(*value)),
            Value::Number(value) => match value.as_i128().filter(|_| !has_inexact_cells) {
                Some(whole) => record.push_integer(whole),
                None => record.push(value.as_f64().map_or(Cell::Empty, Cell::Number)),
            },
            Value::String(text) => record.push(Cell::Text(text)),
            _ => record.push(Cell::Empty),
        }
    }
}

impl Source for Json {
    fn scan(&self, visit: Visit<'_>) -> Result<()> {
        let mut record = Record::default();
        objects(&self.file, self.has_lines, &mut |_, object| {
            record.start(record.row + 1);
            let Some(object) = object else { return visit(&Record::torn(record.row)) };
            fill(&mut record, object, &self.columns, self.has_inexact_cells);
            visit(&record)
        })
    }

    fn describe(&self) -> String {
        "JSON Lines".to_owned()
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(self.columns.names())
    }
}
