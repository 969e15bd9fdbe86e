//! JSON Lines, or one array of objects. Nested values become columns such as `address.city`.

use super::{Record, Result, Source, TableError, TextFile, Visit};
use crate::dataset::table::cell::Cell;
use crate::dataset::table::vocabulary::Counter;
use serde_json::Value;
use std::io::{BufRead, BufReader, Cursor, Read};

#[derive(Debug)]
pub(super) struct Json {
    file: TextFile,
    columns: Counter,
    is_former: bool,
}

impl Json {
    /// Reads the whole file, because any row may bring a new key.
    pub fn open(file: TextFile, is_former: bool) -> Result<Self> {
        let (mut columns, mut rows) = (Counter::default(), 0);
        let mut is_columnar = false;
        objects(&file, &mut |object| {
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
        Ok(Self { file, columns, is_former })
    }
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

fn objects(file: &TextFile, visit: &mut dyn FnMut(&Value) -> Result<bool>) -> Result<()> {
    let lenient = Lenient { from: BufReader::new(file.reader()?), line: Cursor::default() };
    for value in serde_json::Deserializer::from_reader(BufReader::new(lenient)).into_iter::<Value>() {
        let value = value.map_err(|error| TableError::damaged(&file.path, "JSON Lines", error))?;
        for object in value.as_array().map_or(std::slice::from_ref(&value), Vec::as_slice) {
            if !object.is_object() {
                return Err(not_records(file));
            }
            if !visit(object)? {
                return Ok(());
            }
        }
    }
    Ok(())
}

fn leaves<'a>(value: &'a Value, name: &mut String, visit: &mut dyn FnMut(&str, &'a Value)) {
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

impl Source for Json {
    fn scan(&self, visit: Visit<'_>) -> Result<()> {
        let (mut record, mut name) = (Record::default(), String::new());
        objects(&self.file, &mut |object| {
            let mut cells = vec![&Value::Null; self.columns.len()];
            leaves(object, &mut name, &mut |name, cell| {
                if let Some(at) = self.columns.position(name) {
                    cells[at] = cell;
                }
            });
            record.start(record.row + 1);
            for value in cells {
                match value {
                    Value::Bool(value) => record.push(Cell::of_bool(*value)),
                    Value::Number(value) => match value.as_i128().filter(|_| !self.is_former) {
                        Some(whole) => record.push_integer(whole),
                        None => record.push(value.as_f64().map_or(Cell::Empty, Cell::Number)),
                    },
                    Value::String(text) => record.push(Cell::Text(text)),
                    _ => record.push(Cell::Empty),
                }
            }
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
