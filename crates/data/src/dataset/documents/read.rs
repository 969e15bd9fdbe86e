//! Reads documents from files. Errors name the file and line, and never quote the text: they may leave a site.

use super::{Fields, refusal};
use crate::dataset::files::{read_text, wrong};
use crate::dataset::images::name;
use crate::dataset::unit::{RecordKeys, group_key};
use hcddl_domain::OptionError;
use serde_json::{Map, Value, json};
use std::path::Path;
use std::sync::Arc;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    Plain,
    JsonLines,
    Delimited(u8),
}

impl Format {
    pub fn of(path: &Path) -> Option<Self> {
        match name(path).to_lowercase().trim_end_matches(".gz").rsplit_once('.')?.1 {
            "txt" | "md" | "text" => Some(Self::Plain),
            "jsonl" | "ndjson" | "json" => Some(Self::JsonLines),
            "csv" => Some(Self::Delimited(b',')),
            "tsv" => Some(Self::Delimited(b'\t')),
            _ => None,
        }
    }
}

pub(super) enum Content {
    /// A whole file.
    Plain(String),
    Text(String),
    /// Messages that all have a `role` and a `content`.
    Chat(Vec<Value>),
}

pub(super) struct Document {
    pub content: Content,
    pub label: Option<String>,
    pub group: Option<String>,
    pub place: Place,
}

impl Document {
    /// The key of its group if `group` names a field, and otherwise its own.
    pub fn unit(&self, group: Option<&str>, records: &mut RecordKeys) -> Result<u64, OptionError> {
        if let Some(field) = group {
            let missing = || {
                self.place.error(
                    &format!("has no group in a field `{field}`"),
                    "add it, or correct `dataset.group`",
                )
            };
            return self.group.as_deref().map(group_key).ok_or_else(missing);
        }
        let content = match &self.content {
            Content::Plain(text) | Content::Text(text) => json!([text, self.label]),
            Content::Chat(messages) => json!([messages, self.label]),
        };
        Ok(records.key(content.to_string().as_bytes()))
    }
}

#[derive(Clone)]
pub(super) struct Place {
    pub file: Arc<Path>,
    pub line: u64,
}

impl Place {
    pub fn error(&self, problem: &str, hint: &str) -> OptionError {
        refusal("", format!("line {} of `{}` {problem}", self.line, self.file.display()), hint)
    }
}

/// The documents of a file; at least one.
pub(super) fn file(path: &Path, fields: &Fields) -> Result<Vec<Document>, OptionError> {
    let (text, start) = (read_text(path)?, Place { file: path.into(), line: 1 });
    let first = text.lines().find(|line| !line.trim().is_empty()).unwrap_or_default();
    let documents = match Format::of(path).unwrap_or(Format::Plain) {
        _ if first.is_empty() => Vec::new(),
        Format::JsonLines => json_lines(&text, &start, fields)?,
        Format::Delimited(separator) => delimited(&text, separator, &start, fields)?,
        Format::Plain if text.contains('\0') => return Err(wrong(path, "is a binary file", "text in UTF-8")),
        Format::Plain if json_lines(first, &start, fields).is_ok() => {
            return Err(start.error("is a JSON record", "give a JSON Lines file the extension .jsonl"));
        }
        Format::Plain => {
            vec![Document { content: Content::Plain(text), label: None, group: None, place: start }]
        }
    };
    if documents.is_empty() { Err(wrong(path, "holds no text", "")) } else { Ok(documents) }
}

fn json_lines(text: &str, start: &Place, fields: &Fields) -> Result<Vec<Document>, OptionError> {
    let hint = "write one JSON object per line";
    let lines = text.lines().zip(1..).filter(|(text, _)| !text.trim().is_empty());
    let parse = |(text, line): (&str, u64)| {
        let place = Place { line, ..start.clone() };
        match serde_json::from_str(text) {
            Ok(Value::Object(object)) => record(object, place, fields),
            Ok(_) => Err(place.error("is not a JSON object", hint)),
            Err(error) => Err(place.error(&format!("is not valid JSON at column {}", error.column()), hint)),
        }
    };
    lines.map(parse).collect()
}

fn delimited(
    text: &str,
    separator: u8,
    start: &Place,
    fields: &Fields,
) -> Result<Vec<Document>, OptionError> {
    let header = text.lines().next().unwrap_or_default();
    // Spreadsheets also save files with semicolons or tabs as .csv.
    let separator = [separator, b';', b'\t']
        .into_iter()
        .find(|one| header.contains(char::from(*one)))
        .unwrap_or(separator);
    let mut reader =
        csv::ReaderBuilder::new().delimiter(separator).flexible(true).from_reader(text.as_bytes());
    let at = |position: Option<&csv::Position>| Place {
        line: position.map_or(1, csv::Position::line),
        ..start.clone()
    };
    let hint = "put text that holds separators or quotes in double quotes, and double the quotes in it";
    let unreadable = |error: csv::Error| at(error.position()).error("cannot be read", hint);
    let names = reader.headers().map_err(unreadable)?.clone();
    let (mut documents, mut row) = (Vec::new(), csv::StringRecord::new());
    let mut begin = reader.position().byte() as usize;
    while reader.read_record(&mut row).map_err(unreadable)? {
        let end = reader.position().byte() as usize;
        let quotes = text.as_bytes()[begin..end].iter().filter(|byte| **byte == b'"').count();
        // The reader would silently take the following rows for part of the text.
        if quotes % 2 == 1 && row.as_slice().contains('\n') {
            return Err(at(row.position()).error("opens a quote that is not closed", hint));
        }
        begin = end;
        if row.as_slice().trim().is_empty() {
            continue;
        }
        if row.len() != names.len() {
            return Err(at(row.position()).error("has another number of fields than the header", hint));
        }
        let cells = names.iter().zip(&row).map(|(name, cell)| (name.trim().to_owned(), cell.into()));
        documents.push(record(cells.collect(), at(row.position()), fields)?);
    }
    Ok(documents)
}

fn record(mut object: Map<String, Value>, place: Place, fields: &Fields) -> Result<Document, OptionError> {
    let is_message = |message: &Value| message["role"].is_string() && message["content"].is_string();
    let mut take = |name: &str| {
        let similar = object.keys().find(|key| key.eq_ignore_ascii_case(name))?.clone();
        object.remove(name).or_else(|| object.remove(&similar)).filter(|value| !value.is_null())
    };
    let label = take(fields.label.as_deref().unwrap_or("label")).as_ref().and_then(class_name);
    let group = fields.group.as_deref().and_then(&mut take).as_ref().and_then(class_name);
    let content = match take(&fields.text).or_else(|| take("messages")) {
        Some(Value::String(text)) => Content::Text(text),
        Some(Value::Array(messages)) if !messages.is_empty() && messages.iter().all(is_message) => {
            Content::Chat(messages)
        }
        Some(_) => {
            let hint = r#"write a string, or messages such as [{"role": "user", "content": "Hello"}]"#;
            return Err(place.error("has neither a text nor a list of messages", hint));
        }
        None => {
            let problem = format!("has no field `{}` or `messages`", fields.text);
            return Err(place.error(&problem, "add it, or name the field with the text in `dataset.text`"));
        }
    };
    Ok(Document { content, label, group, place })
}

fn class_name(value: &Value) -> Option<String> {
    let name = match value {
        Value::String(name) => name.trim().to_owned(),
        Value::Number(_) | Value::Bool(_) => value.to_string(),
        _ => return None,
    };
    // pandas writes 1 as 1.0 in a column that once had gaps.
    let whole = name.strip_suffix(".0").filter(|whole| whole.parse::<i64>().is_ok());
    (!name.is_empty()).then(|| whole.unwrap_or(&name).to_owned())
}
