//! Finds the header among the first rows of a file.

use super::format::mode;
use crate::cell::names::UNNAMED;
use crate::cell::number::Decimal;
use crate::cell::vocabulary::normalised;
use crate::cell::{Cell, Missing, Record};
use crate::options::Format;
use std::collections::BTreeSet;

/// Rows in which a header is looked for.
pub(crate) const TITLE_ROWS_MAX: usize = 50;

#[derive(Debug)]
pub(crate) struct Header {
    pub names: Vec<String>,
    /// The number of title rows, not counting empty ones.
    pub titles: usize,
    /// The row with the names, if there is one.
    pub record: Option<Record>,
}

/// `head` has at least one row and no empty ones.
pub(crate) fn find(head: &[Record], format: &Format, wanted: &[&str]) -> Header {
    let wanted = names(wanted);
    let (filled, _) = mode(head.iter().map(|record| record.filled().count()));
    let (width, _) = mode(head.iter().map(Record::len));
    let is_full = |record: &Record| 2 * record.filled().count() > filled && record.len() + 1 >= width;
    let has_wanted = |record: &Record| count_names(record, &wanted) > 0;
    let candidates = || head.iter().take(if format.skip_rows.is_some() { 1 } else { TITLE_ROWS_MAX });
    let named = candidates().position(|record| is_full(record) && has_wanted(record));
    let named = named.or_else(|| candidates().position(has_wanted));
    let is_sparse_data =
        |record: &Record| record.len() == width && record.filled().next().is_some_and(is_value);
    let titles = named
        .or_else(|| candidates().position(|record| is_full(record) || is_sparse_data(record)))
        .unwrap_or(0);
    let (first, rest) = (&head[titles], &head[titles + 1..]);
    if !format.header.unwrap_or_else(|| named.is_some() || is_header(first, rest)) {
        return Header { names: (0..width).map(|at| at.to_string()).collect(), titles, record: None };
    }
    let mut names: Vec<String> = first.cells().map(|cell| cell.to_string()).collect();
    if has_row_names(names.len(), rest) {
        names.insert(0, String::new());
    }
    // NumPy writes the header as a comment.
    if let Some(name) = names[0].strip_prefix("# ").filter(|_| !wanted.contains(&normalised(&names[0]))) {
        names[0] = name.to_owned();
    }
    for (at, name) in names.iter_mut().enumerate().filter(|(_, name)| name.is_empty()) {
        *name = format!("{UNNAMED}{at}");
    }
    Header { names, titles, record: Some(first.clone()) }
}

/// The number of rows above the header of a file of text records, if a row names one of the `wanted` fields. Such a file always
/// has a header, but its cells are prose, so their types cannot tell where that is.
pub(crate) fn titles_of_records(head: &[Record], wanted: &[&str]) -> Option<usize> {
    let wanted = names(wanted);
    let at = head.iter().position(|record| count_names(record, &wanted) > 0)?;
    // Otherwise it is a row of data in which a cell happens to say `text`.
    let is_title = |record: &Record| record.filled().count() < head[at].filled().count().max(2);
    (count_names(&head[at], &wanted) > 1 || head[..at].iter().all(is_title)).then_some(at)
}

/// A number stands for a column's position, not for its name.
fn names(wanted: &[&str]) -> BTreeSet<String> {
    wanted.iter().filter(|name| name.parse::<usize>().is_err()).map(|name| normalised(name)).collect()
}

fn count_names(record: &Record, names: &BTreeSet<String>) -> usize {
    record.filled().filter(|cell| names.contains(&normalised(&cell.to_string()))).count()
}

/// R starts each row with a unique name that has no place in the header.
fn has_row_names(names: usize, rows: &[Record]) -> bool {
    let mut seen = BTreeSet::new();
    rows.iter().all(|row| row.len() == names + 1 && seen.insert(&row.text[0]))
        && rows.iter().any(|row| row.cell(names) != Cell::Empty)
}

fn is_value(cell: Cell<'_>) -> bool {
    cell.number(Decimal::Point).or_else(|| cell.date(None)).is_some()
}

fn is_header(first: &Record, rest: &[Record]) -> bool {
    let missing = Missing::new(&[]);
    let recurs = |at: usize| rest.iter().any(|row| row.cell(at) == first.cell(at));
    let is_name = |at: usize| {
        matches!(first.cell(at), Cell::Text(text) if !missing.has_key(text))
            && !is_value(first.cell(at))
            && !recurs(at)
    };
    let has_values = |at: usize| 2 * rest.iter().filter(|row| is_value(row.cell(at))).count() > rest.len();
    // pandas numbers the columns of a frame that was made from an array.
    let counts_up = first.len() > 2
        && first.filled().zip(0..).all(|(cell, at): (_, u32)| cell.to_string() == at.to_string());
    counts_up
        || (0..first.len()).any(|at| is_name(at) && has_values(at))
        || (0..first.len()).all(|at| is_name(at) || first.cell(at) == Cell::Empty)
}
