//! Whether files hold text to fine-tune on, as far as that can be told without a model.

use super::files::Files;
use super::read::{self, Content, Format};
use super::record::has_chat;
use super::{Corpus, Options, refusal};
use hcddl_data::dataset::files::{read_text, wrong};
use hcddl_data::dataset::{DataOptions, DataSet, Request};
use hcddl_domain::{Choice, OptionError, Tables};
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::path::Path;

const RECORDS_SEEN: usize = 200;
/// Free text has at least so many words on average.
const WORDS_MIN: usize = 3;

/// The kind of a user's text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outline {
    Plain,
    Chats,
    /// Records whose only input is the text in this field.
    Texts(String),
    /// Records for these values of `prompt` and `answer`.
    Pairs([String; 2]),
}

/// What a file or a folder holds, apart from the `ignored` fields; `None` for anything else, such as a table. `field` is
/// where the user says that the text is.
#[must_use]
pub fn outline(path: &Path, ignored: &[&str], label: Option<&str>, field: Option<&str>) -> Option<Outline> {
    let is_labelled = label.is_some();
    let files = Files::find(path, None, &Options::default()).ok()?.train;
    let file = files.iter().find(|file| Format::of(file) != Some(Format::Plain)).or(files.first())?;
    if Format::of(file)? == Format::Plain {
        let is_prose = |text: String| {
            2 * text.chars().filter(|c| c.is_alphabetic()).count()
                > text.chars().filter(|c| !c.is_whitespace()).count()
        };
        return (!is_labelled && read_text(file).is_ok_and(is_prose)).then_some(Outline::Plain);
    }
    let records = first_records(file, ignored, field).ok()?;
    let first = records.first()?;
    if let Some(field) = field {
        return Some(if first.get(field).is_some_and(Value::is_array) {
            Outline::Chats
        } else {
            Outline::Texts(field.to_owned())
        });
    }
    // A table without a header has its label at a position.
    if let Some(label) = label {
        field_names(file, Some(label)).ok()?.iter().find(|name| name.eq_ignore_ascii_case(label))?;
    }
    if let Some(patterns) = pair(&records).filter(|_| !is_labelled) {
        return Some(Outline::Pairs(patterns));
    }
    if records.iter().any(has_chat) && !is_labelled {
        return Some(Outline::Chats);
    }
    let named = first.keys().find(|name| name.eq_ignore_ascii_case("text") && !is_labelled);
    let inputs: Vec<_> =
        named.map_or_else(|| first.keys().filter(|name| !is_identifier(name)).collect(), |name| vec![name]);
    let [name] = inputs[..] else { return None };
    // Text without a name is no index: the first row is a title.
    (is_free_text(&records, name) && (named.is_some() || !has_unnamed_text(&records)))
        .then(|| Outline::Texts(name.clone()))
}

/// A proposal for `prompt` and `answer` from the names of the fields, where the reader's own layouts fall short.
fn pair(records: &[Map<String, Value>]) -> Option<[String; 2]> {
    let find = |name: &str| {
        records[0].keys().find(|key| {
            key.eq_ignore_ascii_case(name) && records.iter().all(|record| record.contains_key(*key))
        })
    };
    let answer = ["answer", "output", "response", "completion", "solution"].into_iter().find_map(find)?;
    let asked = Vec::from_iter(
        ["instruction", "prompt", "question", "query", "problem", "input", "context", "passage"]
            .into_iter()
            .filter_map(find),
    );
    let choices = ["choices", "options"].into_iter().find_map(find);
    let is_new = choices.is_some() || !has_chat(&records[0]) && find("text").is_none();
    let prompt = Vec::from_iter(asked.iter().chain(&choices).map(|name| format!("{{{name}}}"))).join("\n\n");
    (is_new && asked.iter().any(|name| is_free_text(records, name))).then(|| [prompt, answer.clone()])
}

/// The system prompt that all chats have. The arguments are those of [`size`].
pub fn shared_system(data: &Choice, folder: &Path, tables: &dyn Tables) -> Option<String> {
    corpus(data, folder, tables).ok()?.shared_system().map(str::to_owned)
}

/// The number of sites that `dataset.owner` names.
pub fn owners(data: &Choice, tables: &dyn Tables) -> Option<usize> {
    data.options.get("owner")?;
    Some(
        BTreeSet::from_iter(corpus(data, Path::new(""), tables).ok()?.train.into_iter().map(|own| own.owner))
            .len(),
    )
}

/// Why the records in a file or a folder cannot be learned, if they are those of another task.
#[must_use]
pub fn unsupported_task(path: &Path) -> Option<String> {
    let files = Files::find(path, None, &Options::default()).ok()?.train;
    let file = files.iter().find(|file| Format::of(file).is_some_and(|format| format != Format::Plain))?;
    let record = first_records(file, &[], None).ok()?.swap_remove(0);
    // A table may have columns of such names too.
    let has_text = record.values().any(|value| {
        value.is_array() || value.as_str().is_some_and(|text| text.split_whitespace().count() >= WORDS_MIN)
    });
    let (task, hint) = super::task::unsupported(record.keys()).filter(|_| has_text && !has_chat(&record))?;
    Some(format!("`{}` has {task}, which are not supported; {hint}", file.display()))
}

fn corpus(data: &Choice, folder: &Path, tables: &dyn Tables) -> Result<Corpus, OptionError> {
    let (_, own, _) = hcddl_data::options::taken::<DataSet, DataOptions>(data, tables)?;
    Corpus::of_site(folder, &Options::of_request(&Request::new(&own))?, None)
}

/// The names of the fields in a file's first record. The name of a `known` one helps to find the header.
///
/// # Errors
/// It has no record that can be read.
pub fn field_names(file: &Path, known: Option<&str>) -> Result<Vec<String>, OptionError> {
    Ok(first_records(file, &[], known)?[0].keys().cloned().collect())
}

/// Whether a file can be read, and holds at most a header.
#[must_use]
pub fn has_no_records(file: &Path) -> bool {
    // The first record ends the scan with an error.
    read::records(file, [], false, &mut |_, _| Err(refusal("", "", ""))).is_ok()
}

/// At least one.
fn first_records(
    file: &Path,
    ignored: &[&str],
    known: Option<&str>,
) -> Result<Vec<Map<String, Value>>, OptionError> {
    let mut records = Vec::new();
    // An error ends the scan. Loading the data reports a real one in a later record.
    let scan = read::records(file, ignored.iter().copied().chain(known), false, &mut |mut record, _| {
        record.retain(|name, _| !ignored.iter().any(|other| other.eq_ignore_ascii_case(name)));
        records.push(record);
        if records.len() < RECORDS_SEEN { Ok(()) } else { Err(refusal("", "", "")) }
    });
    if records.is_empty() {
        scan.and(Err(wrong(file, "holds no records", "a file with at least one record")))
    } else {
        Ok(records)
    }
}

fn has_unnamed_text(records: &[Map<String, Value>]) -> bool {
    records
        .iter()
        .filter_map(|record| record.get("")?.as_str())
        .any(|cell| cell.contains(char::is_alphabetic))
}

/// The number of documents to train on, and of their bytes. Relative paths start in `folder`.
///
/// # Errors
/// An option or a record is wrong.
pub fn size(data: &Choice, folder: &Path, tables: &dyn Tables) -> Result<(usize, usize), OptionError> {
    let documents = corpus(data, folder, tables)?.train;
    let bytes = |content: &Content| match content {
        Content::Plain(text) | Content::Text(text) => text.len(),
        Content::Chat(chat) => {
            chat.messages.iter().filter_map(|message| message["content"].as_str()).map(str::len).sum()
        }
    };
    Ok((documents.len(), documents.iter().map(|document| bytes(&document.content)).sum()))
}

pub(super) fn is_identifier(name: &str) -> bool {
    ["", "id", "idx", "index", "unnamed: 0", "__index_level_0__"].contains(&name.to_lowercase().as_str())
}

fn is_free_text(records: &[Map<String, Value>], name: &str) -> bool {
    let texts: BTreeSet<&str> = records.iter().filter_map(|record| record.get(name)?.as_str()).collect();
    let words: usize = texts.iter().map(|text| text.split_whitespace().count()).sum();
    4 * texts.len() > records.len() && (words >= WORDS_MIN * texts.len() || name.eq_ignore_ascii_case("text"))
}
