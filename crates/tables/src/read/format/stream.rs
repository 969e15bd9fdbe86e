//! Lines of CSV or JSON that arrive one by one. Nothing is read ahead, and they can be scanned once.

use super::{Record, Result, Source, TableError, Visit, delimited, json};
use crate::cell::Cell;
use crate::cell::names::UNNAMED;
use crate::cell::vocabulary::{Counter, Lookup, is_digits};
use crate::error::listed;
use crate::schema::TableSchema;
use std::collections::{BTreeSet, VecDeque};
use std::io::{self, BufRead, Read};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

/// A longer line is torn, which bounds the memory.
const LINE_BYTES_MAX: u64 = 1 << 22;

pub type Input = Box<dyn BufRead + Send>;

pub struct Stream {
    path: PathBuf,
    /// With the lines that were read for the layout.
    input: Mutex<(Input, VecDeque<String>)>,
    names: Vec<String>,
    /// `None` for JSON.
    separator: Option<u8>,
}

impl std::fmt::Debug for Stream {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.path.fmt(f)
    }
}

/// The next line that is neither empty, nor a comment, nor the name of a file from `tail`.
fn next_line(input: &mut Input) -> io::Result<Option<String>> {
    loop {
        let mut bytes = Vec::new();
        match input.take(LINE_BYTES_MAX).read_until(b'\n', &mut bytes)? as u64 {
            0 => return Ok(None),
            LINE_BYTES_MAX => _ = input.skip_until(b'\n')?,
            _ => {}
        }
        let line = String::from_utf8(bytes)
            .unwrap_or_else(|error| encoding_rs::WINDOWS_1252.decode(error.as_bytes()).0.into_owned());
        let line = line.trim_matches(['\u{feff}', '\0', '\r', '\n']);
        if !line.trim().is_empty() && !json::is_comment(line.as_bytes()) && !line.starts_with("==> ") {
            return Ok(Some(line.to_owned()));
        }
    }
}

fn split(line: &str, separator: u8) -> Record {
    // Building a parser takes longer than a prediction, and only quotes need one.
    let text: csv::StringRecord = match line.contains('"') {
        true => {
            delimited::reader(line.as_bytes(), separator).into_records().flatten().next().unwrap_or_default()
        }
        false => line.split(char::from(separator)).collect(),
    };
    Record {
        text: text.iter().filter(|cell| separator != b' ' || !cell.is_empty()).collect(),
        ..Record::default()
    }
}

/// The names on a line that has at `least` so many known ones, or nothing else.
fn header(line: &Record, known: &Lookup, least: usize) -> Option<Vec<String>> {
    let is_known = |cell: &Cell<'_>| matches!(cell, Cell::Text(text) if text.contains(char::is_alphabetic) && known.find(text).is_some());
    let name = |(cell, at): (Cell<'_>, usize)| {
        if cell == Cell::Empty { format!("{UNNAMED}{at}") } else { cell.to_string() }
    };
    (line.cells().filter(is_known).count() >= line.len().min(least))
        .then(|| line.cells().zip(0..).map(name).collect())
}

/// The columns that a line shows, and its separator. Without a header they are those of the training file, with or without its label.
fn layout(line: &str, schema: &TableSchema) -> Option<(Vec<String>, Option<u8>)> {
    let (recorded, log) = (&schema.reading.columns, schema.windowing());
    if let Some(object) = json::object(line.as_bytes()) {
        let mut names = Vec::new();
        json::leaves(&object, &mut String::new(), &mut |name, _| names.push(name.to_owned()));
        let own = Lookup::new(&names);
        // A sensor of a log may report later.
        names.extend(recorded.iter().filter(|name| log.is_some() && own.find(name).is_none()).cloned());
        return Some((names, None));
    }
    let known = Lookup::new(&recorded.iter().cloned().chain(schema.required()).collect::<BTreeSet<_>>());
    let unlabelled: Vec<String> =
        recorded.iter().filter(|name| schema.labels().all(|label| label != *name)).cloned().collect();
    let with = |separator: u8| {
        let cells = split(line, separator);
        let by_width =
            || [recorded, &unlabelled].into_iter().find(|names| names.len() == cells.len()).cloned();
        // A header in the other layout shares only the time.
        let by_time = || header(&cells, &Lookup::new(log?.time_columns()), 1);
        Some((header(&cells, &known, 2).or_else(by_time).or_else(by_width)?, Some(separator)))
    };
    let written = schema.reading.format.separator.map(|separator| separator as u8);
    written.into_iter().chain([delimited::detect(line.as_bytes()), b',']).find_map(with)
}

impl Stream {
    /// Waits for a line that shows the columns. The first may be torn.
    pub(crate) fn new(path: &Path, mut input: Input, schema: &TableSchema) -> Result<Self> {
        let mut first = VecDeque::new();
        while first.len() < 2
            && let Some(line) = next_line(&mut input).map_err(|error| TableError::io(path, &error))?
        {
            let found = layout(&line, schema);
            first.push_back(line);
            if let Some((names, separator)) = found {
                return Ok(Self {
                    path: path.to_owned(),
                    input: Mutex::new((input, first)),
                    names,
                    separator,
                });
            }
        }
        let hint = match &schema.reading.columns[..] {
            [] => "send the header first".to_owned(),
            recorded => format!("send a header first, or the columns {}", listed(recorded, 40)),
        };
        Err(TableError::file(path, "begins with neither a header nor a row like those of training", hint))
    }
}

impl Source for Stream {
    fn scan(&self, visit: Visit<'_>) -> Result<()> {
        let (input, first) = &mut *self.input.lock().unwrap_or_else(PoisonError::into_inner);
        let (known, mut keys, mut record) = (Lookup::new(&self.names), Counter::default(), Record::default());
        self.names.iter().for_each(|name| _ = keys.add(name));
        let (mut places, mut width): (Vec<usize>, _) = ((0..self.names.len()).collect(), self.names.len());
        while let Some(line) = first
            .pop_front()
            .map_or_else(|| next_line(input), |line| Ok(Some(line)))
            .map_err(|error| TableError::io(&self.path, &error))?
        {
            record.start(record.row + 1);
            if let Some(cells) = self.separator.map(|separator| split(&line, separator)) {
                // A rotated file may bring another header.
                if let Some(names) = header(&cells, &known, 2) {
                    let own = Lookup::new(&names);
                    let lost = |name: &str| {
                        TableError::file(
                            &self.path,
                            format!(
                                "has a new header in row {} that lacks {}",
                                record.row,
                                listed(&[name], 1)
                            ),
                            "start again on the new file",
                        )
                    };
                    places = self
                        .names
                        .iter()
                        .map(|name| own.find(name).ok_or_else(|| lost(name)))
                        .collect::<Result<_>>()?;
                    width = names.len();
                    continue;
                }
                // R starts each row with a quoted name that has no place in the header.
                let shift = usize::from(
                    cells.len() == width + 1 && line.starts_with('"') && is_digits(&cells.text[0]),
                );
                let optional = self.names.len() - super::long::least_width(&self.names, false);
                record.is_torn = cells.len() + optional < width
                    || cells.cells().skip(width + shift).any(|cell| cell != Cell::Empty);
                places.iter().for_each(|at| record.push(cells.cell(at + shift)));
            } else {
                let object = json::object(line.as_bytes());
                record.is_torn = object.is_none();
                object.iter().for_each(|object| json::fill(&mut record, object, &keys, false));
            }
            if !visit(&record)? {
                break;
            }
        }
        Ok(())
    }

    fn describe(&self) -> String {
        "a stream".to_owned()
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(self.names.clone())
    }
}
