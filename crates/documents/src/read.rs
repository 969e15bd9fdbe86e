//! Reads documents from files. Errors name the file and line, and never quote the text: they may leave a site.

use super::account::FieldLog;
use super::record::{document, known_names};
use super::{Chat, Fields, pattern, refusal};
use hcddl_data::dataset::files::{read_text, unpacked_name, wrong};
use hcddl_data::dataset::images::name;
use hcddl_data::dataset::unit::{RecordKeys, group_key};
use hcddl_domain::OptionError;
use hcddl_domain::behaviour::Legacy;
use hcddl_tables::read::format::{Damage, Sought, objects};
use serde_json::{Map, Value, json};
use std::path::Path;
use std::sync::Arc;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    Plain,
    JsonLines,
    Json,
    Delimited,
    /// Parquet or a workbook.
    Binary,
}

impl Format {
    pub fn of(path: &Path) -> Option<Self> {
        match unpacked_name(path).rsplit_once('.')?.1 {
            "txt" | "md" | "text" => Some(Self::Plain),
            "jsonl" | "ndjson" => Some(Self::JsonLines),
            "json" => Some(Self::Json),
            "csv" | "tsv" => Some(Self::Delimited),
            "parquet" | "pq" | "xlsx" => Some(Self::Binary),
            _ => None,
        }
    }
}

pub(super) enum Content {
    /// A whole file.
    Plain(String),
    Text(String),
    Chat(Chat),
}

pub(super) struct Document {
    pub content: Content,
    pub label: Option<String>,
    pub group: Option<String>,
    pub owner: Option<String>,
    pub time: Option<f64>,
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
            Content::Chat(chat) => json!([chat.messages, self.label]),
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
    fn unit(&self) -> &'static str {
        if matches!(Format::of(&self.file), Some(Format::Json | Format::Binary)) { "record" } else { "line" }
    }

    /// Without the file's folder.
    pub fn short(&self) -> String {
        format!(
            "{} {} of {}",
            self.unit(),
            self.line,
            hcddl_data::dataset::readers::quoted(&name(&self.file))
        )
    }

    pub fn error(&self, problem: &str, hint: &str) -> OptionError {
        refusal("", format!("{} {} of `{}` {problem}", self.unit(), self.line, self.file.display()), hint)
    }
}

/// The documents of a file; at least one. What is skipped in it is added to the `notes`.
pub(super) fn file(
    path: &Path,
    fields: &Fields,
    notes: &mut Vec<String>,
    log: &mut FieldLog,
) -> Result<Vec<Document>, OptionError> {
    let mut documents = Vec::new();
    match Format::of(path).unwrap_or(Format::Plain) {
        Format::Plain => documents.extend(plain(path, fields)?),
        _ => {
            let own = [Some(&*fields.text), fields.label.as_deref(), fields.group.as_deref()];
            let skipped = records(
                path,
                own.into_iter()
                    .flatten()
                    .chain(fields.prompt.iter().flat_map(|prompt| pattern::fields(prompt))),
                fields.behaviour.has(Legacy::VerbatimRecords),
                &mut |object, place| document(object, place, fields, log).map(|one| documents.push(one)),
            )?;
            notes.extend(skipped.into_iter().map(|note| format!("`{}`: {note}", name(path))));
        }
    }
    if documents.is_empty() { Err(wrong(path, "holds no text", "")) } else { Ok(documents) }
}

fn plain(path: &Path, fields: &Fields) -> Result<Option<Document>, OptionError> {
    let (text, place) = (read_text(path)?, Place { file: path.into(), line: 1 });
    let Some(first) = text.lines().find(|line| !line.trim().is_empty()) else { return Ok(None) };
    if text.contains('\0') {
        return Err(wrong(path, "is a binary file", "text in UTF-8"));
    }
    if serde_json::from_str(first)
        .is_ok_and(|object| document(object, place.clone(), fields, &mut FieldLog::default()).is_ok())
    {
        return Err(place.error("is a JSON record", "give a JSON Lines file the extension .jsonl"));
    }
    Ok(Some(Document {
        content: Content::Plain(text),
        label: None,
        group: None,
        owner: None,
        time: None,
        place,
    }))
}

type Visit<'a> = &'a mut dyn FnMut(Map<String, Value>, Place) -> Result<(), OptionError>;

/// Returns what was skipped. The names of the user's `own` fields help to find the header.
pub(super) fn records<'a>(
    path: &Path,
    own: impl IntoIterator<Item = &'a str>,
    keeps_padding: bool,
    visit: Visit<'_>,
) -> Result<Vec<String>, OptionError> {
    let quoting = "put text that holds separators or quotes in double quotes, and double the quotes in it";
    let (file, is_json) =
        (Arc::<Path>::from(path), matches!(Format::of(path), Some(Format::JsonLines | Format::Json)));
    let read =
        objects(path, Sought { names: &known_names(own), is_json, keeps_padding }, &mut |line, object| {
            let place = Place { file: Arc::clone(&file), line };
            let object = object.map_err(|damage| match damage {
                Damage::Json => place.error(
                    "is not a valid JSON object",
                    "write one object per line in UTF-8, or one array of them",
                ),
                Damage::OpenQuote => place.error("opens a quote that is not closed", quoting),
                Damage::Width => place.error("has another number of fields than the header", quoting),
            })?;
            Ok(visit(object, place)?)
        });
    // The parser of JSON names a line and a column, and quotes nothing.
    read.map_err(|error| if is_json { error } else { error.redacted() }.into_option_error())
}
