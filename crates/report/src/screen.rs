//! Fits text to a terminal. Commands produce their tables and sentences at full width, which is what a pipe gets.

use comfy_table::{CellAlignment, ContentArrangement, Table, presets};

/// What stands between two cells of a table with borders only.
const GAP: &str = "   ";

fn length(text: &str) -> usize {
    text.chars().count()
}

#[must_use]
pub fn fit(text: &str, width: usize) -> String {
    let lines = Vec::from_iter(text.lines());
    let blocks = lines.chunk_by(|_, next| next.starts_with(['│', '╞', '└']));
    let fitted = blocks.map(|block| match block {
        [line] => wrap(line, width),
        _ if length(block[0]) <= width => block.join("\n"),
        _ => table(block, width),
    });
    fitted.map(|block| block + "\n").collect()
}

/// Continues below a line's second column, if it has one. Paths and code in backticks stay whole, so that they can be copied.
fn wrap(line: &str, width: usize) -> String {
    let rest = line.trim_start();
    let column = rest
        .split_once("  ")
        .map(|(_, rest)| rest.trim_start())
        .filter(|rest| line.len() - rest.len() < width / 3);
    let mut text = line[..line.len() - column.unwrap_or(rest).len()].to_owned();
    let (mut used, mut is_code) = (length(&text), false);
    let indent = if column.is_some() { used } else { used + 2 };
    let words = column.unwrap_or(rest).split(|c| {
        is_code ^= c == '`';
        c == ' ' && !is_code
    });
    let words = words.flat_map(|word| word.split(move |c| c == ' ' && indent + length(word) > width));
    for (at, word) in words.enumerate() {
        if at > 0 && used + 1 + length(word) > width {
            text += &format!("\n{:indent$}", "");
            used = indent;
        } else if at > 0 {
            text.push(' ');
            used += 1;
        }
        text += word;
        used += length(word);
    }
    text
}

/// The cells of each column, with their padding.
fn columns(lines: &[&str]) -> Vec<Vec<String>> {
    let rows = lines.iter().filter_map(|line| line.strip_prefix("│ ")?.strip_suffix(" │"));
    let rows = Vec::from_iter(rows.map(|row| Vec::from_iter(row.chars())));
    let is_used = |at: usize| rows.iter().any(|row| row.get(at).is_some_and(|c| *c != ' '));
    let used = Vec::from_iter((0..length(lines[0])).filter(|at| is_used(*at)));
    let cells = |own: &[usize]| {
        rows.iter().map(|row| row.iter().take(own[own.len() - 1] + 1).skip(own[0]).collect()).collect()
    };
    used.chunk_by(|a, b| b - a <= GAP.len()).map(cells).collect()
}

/// Deals the figures over several tables, each of which repeats the labels on the left.
fn table(lines: &[&str], width: usize) -> String {
    let columns = columns(lines);
    let is_label =
        |column: &Vec<String>| column.iter().any(|cell| cell.ends_with(' ') && !cell.starts_with(' '));
    let (labels, figures) =
        columns.split_at(columns.iter().rposition(is_label).map_or(1, |last| last + 1).min(columns.len()));
    let size = |columns: &[&Vec<String>]| {
        1 + columns.iter().map(|column| length(&column[0]) + GAP.len()).sum::<usize>()
    };
    let mut parts = vec![Vec::new()];
    // Long labels are wrapped instead.
    let room = width - size(&Vec::from_iter(labels)).min(width / 2);
    for column in figures {
        match parts.last_mut().filter(|part| part.is_empty() || size(part) + size(&[column]) - 2 <= room) {
            Some(part) => part.push(column),
            None => parts.push(vec![column]),
        }
    }
    let draw = |part: &Vec<&Vec<String>>| {
        let mut table = Table::new();
        table
            .load_style(presets::UTF8_BORDERS_ONLY)
            .set_content_arrangement(ContentArrangement::Dynamic)
            .set_width(width as u16);
        for row in 0..columns.first().map_or(0, Vec::len) {
            let cells = labels.iter().chain(part.iter().copied()).map(|column| column[row].trim());
            if row == 0 && lines.iter().any(|line| line.starts_with('╞')) {
                table.set_header(cells)
            } else {
                table.add_row(cells)
            };
        }
        table
            .column_iter_mut()
            .skip(labels.len())
            .for_each(|column| column.set_cell_alignment(CellAlignment::Right));
        table.to_string()
    };
    Vec::from_iter(parts.iter().map(draw)).join("\n")
}
