//! Files of text records, such as chats. Unlike the cells of a table, their fields keep spaces, quotes and lists.

use super::delimited::reader;
use super::{Damage, Format, Recognised, Record, Result, Source, TableError, VisitObject, json, recognise};
use crate::read::header::{TITLE_ROWS_MAX, titles_of_records};
use crate::read::snapshot::fix;
use csv::StringRecord;
use hcddl_data::dataset::files::{read_text, unpacked_name};
use serde_json::Value;
use std::path::Path;

/// What is known of a file's records before they are read.
#[derive(Clone, Copy)]
pub struct Sought<'a> {
    /// The names of fields by which the header, or the sheet of a workbook, is found.
    pub names: &'a [&'a str],
    /// Otherwise the format is recognised.
    pub is_json: bool,
    /// Whether the space that follows a separator belongs to the text.
    pub keeps_padding: bool,
}

/// Visits the records of a file, and returns what was skipped in it.
pub fn objects(path: &Path, sought: Sought<'_>, visit: VisitObject<'_>) -> Result<Vec<String>> {
    let mut notes = Vec::new();
    for file in fix(path, None, &[])? {
        let titles = match recognise(&file, &Format::default(), sought.names)? {
            Recognised::Text { file, start, has_objects } if has_objects || sought.is_json => {
                json::whole_objects(&file, &start, visit).map(|()| 0)?
            }
            Recognised::Text { file, .. } => from_text(&file.path, sought, visit)?,
            Recognised::Binary(source) => {
                // A workbook's own warning about its other sheets names an option that only tables have.
                let has_other_sheets = source.names().is_none() && source.warning().is_some();
                notes.extend(has_other_sheets.then(|| format!("only the {} is read", source.describe())));
                source.objects(sought.names, visit)?
            }
        };
        notes.extend(match titles {
            0 => None,
            1 => Some("the row above the header is skipped as a title".to_owned()),
            _ => Some(format!("the {titles} rows above the header are skipped as titles")),
        });
    }
    Ok(notes)
}

/// The default of [`Source::objects`].
pub(super) fn from_rows(
    source: &(impl Source + ?Sized),
    wanted: &[&str],
    visit: VisitObject<'_>,
) -> Result<usize> {
    let (mut names, mut head) = (source.names(), Vec::new());
    if names.is_none() {
        source.scan(&mut |record| {
            head.extend(is_filled(record).then(|| record.clone()));
            Ok(head.len() < TITLE_ROWS_MAX)
        })?;
    }
    let titles = titles_of_records(&head, wanted).unwrap_or(0);
    let header = head.get(titles).map_or(0, |record| record.row);
    source.scan(&mut |record| {
        let cells = record.cells().map(|cell| cell.to_string());
        match &names {
            _ if record.row < header || !is_filled(record) => {}
            None => names = Some(cells.collect()),
            Some(names) => {
                visit(record.row, Ok(names.iter().cloned().zip(cells.map(Value::from)).collect()))?;
            }
        }
        Ok(true)
    })?;
    Ok(titles)
}

fn is_filled(record: &Record) -> bool {
    record.filled().next().is_some()
}

/// The first rows that are not empty.
fn head(text: &str, separator: u8) -> Vec<Record> {
    let rows = reader(text.as_bytes(), separator).into_records().map_while(Result::ok);
    rows.map(|text| Record { text, ..Record::default() }).filter(is_filled).take(TITLE_ROWS_MAX).collect()
}

/// The separator and the number of title rows. Prose is full of punctuation, so the header alone decides the separator.
fn layout(path: &Path, text: &str, wanted: &[&str]) -> (u8, usize) {
    let is_tsv = unpacked_name(path).ends_with(".tsv");
    let usual = if is_tsv { b'\t' } else { b',' };
    let first = text.lines().find(|line| !line.is_empty()).unwrap_or_default();
    let all = [usual, b';', b'\t', b'|', b','];
    let likely = all[..4].iter().copied().find(|one| first.contains(char::from(*one))).unwrap_or(usual);
    let named = |separator: u8| Some((separator, titles_of_records(&head(text, separator), wanted)?));
    [likely].into_iter().chain(all).filter_map(named).min_by_key(|(_, titles)| *titles).unwrap_or((likely, 0))
}

/// Removes the spaces that begin a field. The parser would keep them, and take a quote after them for text.
fn without_padding(text: &str, separator: u8) -> String {
    let (mut at_start, mut is_quoted, mut was_quoted) = (true, false, false);
    let keep = |c: &char| {
        match *c {
            ' ' if at_start => return false,
            // A doubled quote closes the field and opens it again.
            '"' if at_start || was_quoted => (is_quoted, was_quoted) = (!is_quoted, true),
            _ => was_quoted = is_quoted,
        }
        at_start = !is_quoted && (*c == char::from(separator) || *c == '\n');
        true
    };
    text.chars().filter(keep).collect()
}

fn from_text(path: &Path, sought: Sought<'_>, visit: VisitObject<'_>) -> Result<usize> {
    let mut text = read_text(path)?;
    let (separator, titles) = layout(path, &text, sought.names);
    // A text may begin with a space on purpose, as a completion does, but a name does not.
    let is_padded = |header: &Record| header.text.iter().skip(1).any(|name| name.starts_with(' '));
    if !sought.keeps_padding && head(&text, separator).get(titles).is_some_and(is_padded) {
        text = without_padding(&text, separator);
    }
    let mut reader = reader(text.as_bytes(), separator);
    let (mut row, mut names, mut begin, mut skipped) = (StringRecord::new(), Vec::new(), 0, 0);
    while reader.read_record(&mut row).map_err(|error| TableError::io(path, &error.into()))? {
        let end = reader.position().byte() as usize;
        let written = &text.as_bytes()[std::mem::replace(&mut begin, end)..end];
        let quotes = written.iter().filter(|byte| **byte == b'"').count();
        let fields = match row.len() {
            // The reader would silently take the following rows for part of the text.
            _ if quotes % 2 == 1 && row.as_slice().contains('\n') => Err(Damage::OpenQuote),
            _ if row.as_slice().trim().is_empty() => continue,
            _ if skipped < titles => {
                skipped += 1;
                continue;
            }
            _ if names.is_empty() => {
                names.extend(row.iter().map(|name| name.trim().to_owned()));
                continue;
            }
            len if len != names.len() => Err(Damage::Width),
            _ => Ok(names.iter().cloned().zip(row.iter().map(Into::into)).collect()),
        };
        visit(row.position().map_or(1, csv::Position::line), fields)?;
    }
    Ok(titles)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(content: &str, keeps_padding: bool) -> Vec<Value> {
        let folder = tempfile::tempdir().unwrap();
        let (path, mut texts) = (folder.path().join("t.csv"), Vec::new());
        std::fs::write(&path, content).unwrap();
        let sought = Sought { names: &["text"], is_json: false, keeps_padding };
        let visit: VisitObject<'_> = &mut |_, fields| {
            texts.push(fields.unwrap().get("text").cloned().unwrap_or_default());
            Ok(())
        };
        objects(&path, sought, visit).unwrap();
        texts
    }

    #[test]
    fn the_header_decides_whether_a_space_belongs_to_the_text() {
        assert_eq!(texts("label,text\na, b\n", false), [" b"]);
        assert_eq!(texts("label, text\na, b\n", false), ["b"]);
        assert_eq!(texts("label, text\na, b\n", true), [" b"]);
    }

    #[test]
    fn a_cell_that_says_text_is_no_header() {
        assert_eq!(texts("Notes\nid,text\n1,text\n", false), ["text"]);
        assert_eq!(texts("id,kind\n1,text\n2,image\n", false), [Value::Null, Value::Null]);
    }

    #[test]
    fn only_spaces_that_begin_a_field_are_padding() {
        let text = "a, b\n x y,  \" 1, \"\"2\"\", 3\"\n5\" disk, z \n";
        assert_eq!(without_padding(text, b','), "a,b\nx y,\" 1, \"\"2\"\", 3\"\n5\" disk,z \n");
    }
}
