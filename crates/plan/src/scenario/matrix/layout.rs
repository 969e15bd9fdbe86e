//! Recognises square matrices whose sites are numbered, and those that list each pair only once.

use crate::scenario::table::is_value;

/// Line numbers and fields.
pub(super) type Rows<'a> = [(usize, Vec<&'a str>)];

pub(super) fn is_blank(field: &str) -> bool {
    ["", "-", "nan", "NaN", "NA", "N/A"].contains(&field)
}

fn is_blank_or_zero(field: &str) -> bool {
    is_blank(field) || field.trim_end_matches(char::is_alphabetic).parse() == Ok(0.0)
}

/// Whether the first line names the sites by numbers, as pandas does by default.
pub(super) fn has_numbered_header(lines: &Rows<'_>) -> bool {
    let Some(((_, header), rows)) = lines.split_first() else { return false };
    let n = rows.len();
    if n < 2 || !(n..=n + 1).contains(&header.len()) {
        return false;
    }
    let (corner, names) = header.split_at(header.len() - n);
    let counts_from = |first: usize| names.iter().zip(first..).all(|(name, i)| name.parse() == Ok(i));
    if rows.iter().zip(names).all(|((_, row), name)| row.len() == n + 1 && row[0] == *name) {
        // A symmetric matrix without names looks the same, but its corner is part of its diagonal.
        let is_corner = |field: &&str| !is_value(field) && (counts_from(0) || *field != rows[0].1[1]);
        return corner.iter().all(is_corner);
    }
    if !corner.is_empty() || rows.iter().any(|(_, row)| row.len() != n) {
        return false;
    }
    // Three columns may also be a list of pairs.
    let is_symmetric = (0..n).all(|i| (0..i).all(|j| rows[i].1[j] == rows[j].1[i]));
    (0..n).all(|i| is_blank_or_zero(rows[i].1[i]))
        || (counts_from(0) || counts_from(1)) && (n != 3 || is_symmetric)
}

/// Mirrors a triangle whose other half is omitted, blank or zero. Each row begins with `names` fields that are no values.
pub(super) fn complete_triangle(rows: &mut Rows<'_>, names: usize) {
    pad(rows, names);
    let n = rows.len();
    if rows.iter().any(|(_, row)| row.len() != n + names) {
        return;
    }
    let is_empty = |(i, j): (usize, usize)| is_blank_or_zero(rows[i].1[names + j]);
    // Without names, a filled diagonal may belong to a larger triangle whose own diagonal is omitted.
    if names == 0 && !(0..n).all(|i| is_empty((i, i))) && is_blank(rows[0].1[n - 1]) {
        return;
    }
    let half =
        |lower: bool| (0..n).flat_map(move |i| (0..i).map(move |j| if lower { (i, j) } else { (j, i) }));
    let blank = [true, false].into_iter().find(|lower| half(*lower).all(is_empty));
    for (i, j) in blank.into_iter().flat_map(half) {
        rows[i].1[names + j] = rows[j].1[names + i];
    }
}

/// Fills rows that end or begin at the diagonal with blanks.
fn pad(rows: &mut Rows<'_>, names: usize) {
    let n = rows.len();
    let values = || rows.iter().map(|(_, row)| &row[names..]).enumerate();
    let is_lower = values().all(|(i, row)| row.len() == i + 1 && is_blank_or_zero(row[i]))
        || values().all(|(i, row)| row.len() == i);
    let is_upper = values().all(|(i, row)| row.len() == n - i && is_blank_or_zero(row[0]));
    for (i, (_, row)) in rows.iter_mut().enumerate().filter(|_| is_lower || is_upper) {
        row.resize(names + n, "");
        if is_upper {
            row[names..].rotate_right(i);
        }
    }
}
