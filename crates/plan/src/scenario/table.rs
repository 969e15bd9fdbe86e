//! Tables in text files: lines of fields, with or without a heading, parted by commas, semicolons or tabs.

use hcddl_domain::text::{said_separator, separator};
use hcddl_files::columns::Splitter;

/// A line, from 1, and what is wrong with it.
pub(super) type Problem = (usize, String);

/// A table with or without a heading.
pub(super) struct Lines<'a> {
    text: &'a str,
    separator: char,
    /// Whether a separator ends each line, as spreadsheets write a column that was cleared.
    ends: bool,
    pub heading: Option<Vec<&'a str>>,
    pub heading_line: usize,
}

impl<'a> Lines<'a> {
    /// A first line of names alone is a heading.
    pub fn of(text: &'a str) -> Result<Self, Problem> {
        Self::with(text, |fields| fields.iter().all(|field| !is_value(field)))
    }

    /// A first line of which `names` says so is a heading.
    pub fn with(text: &'a str, names: impl Fn(&[&str]) -> bool) -> Result<Self, Problem> {
        let doubt = |_| (1, "the file mixes column separators; use commas".to_owned());
        let separator = separator(text).map_err(doubt)?;
        let mut lines = Self { text, separator, ends: false, heading: None, heading_line: 0 };
        lines.ends = lines.written().all(|(_, line)| line.ends_with(separator));
        if let Some((line, fields)) = lines.all().next()
            && names(&fields)
        {
            (lines.heading, lines.heading_line) = (Some(fields), line);
        }
        Ok(lines)
    }

    /// The lines that have anything but separators, from 1.
    fn written(&self) -> impl Iterator<Item = (usize, &'a str)> + use<'a> {
        let separator = self.separator;
        let says = move |line: &str| {
            line.chars().any(|c| c != separator && !c.is_whitespace()) && said_separator(line).is_none()
        };
        self.text.lines().enumerate().filter(move |(_, line)| says(line)).map(|(i, line)| (i + 1, line))
    }

    fn all(&self) -> impl Iterator<Item = (usize, Vec<&'a str>)> + use<'a> {
        let (separator, ends) = (self.separator, self.ends);
        let whole =
            move |line: &'a str| if ends { line.strip_suffix(separator).unwrap_or(line) } else { line };
        let mut csv = Splitter::new(separator as u8);
        self.written().map(move |(i, line)| (i, csv.fields(whole(line)).map(unquoted).collect()))
    }

    /// The lines below the heading, empty ones aside.
    pub fn rows(&self) -> impl Iterator<Item = (usize, Vec<&'a str>)> + use<'a> {
        let heading = self.heading_line;
        self.all().filter(move |(line, _)| *line > heading)
    }
}

fn unquoted(field: &str) -> &str {
    field.trim().trim_matches('"').trim()
}

/// Whether a field begins as a number does.
pub(super) fn is_value(field: &str) -> bool {
    field.trim_start_matches(['+', '-', '.']).starts_with(|c: char| c.is_ascii_digit())
}

/// A name and the unit behind it: `latency_ms`, `latency (ms)`, `latency[ms]`.
pub(super) fn unit_of(name: &str) -> Option<(&str, &str)> {
    let (name, unit) = name.rsplit_once(['_', '(', '['])?;
    let unit = unit.trim_end_matches([')', ']']).trim();
    (!unit.is_empty()).then_some((name.trim(), unit))
}

/// A number with the unit of its column; one that has a unit of its own keeps it.
pub(super) fn with_unit(field: &str, unit: &str) -> String {
    let bare = field.ends_with(|c: char| c.is_ascii_digit() || c == '.');
    if bare { format!("{field}{unit}") } else { field.to_owned() }
}

/// A unit of rates as a scenario writes it, where a heading may write it otherwise: `kbps` is `kbit`.
pub(super) fn rate_unit(unit: &str) -> &str {
    let known = [("bps", "bit"), ("kbps", "kbit"), ("mbps", "mbit"), ("gbps", "gbit")];
    // `MBps` may mean bytes.
    let is = |name: &&(&str, &str)| name.0.eq_ignore_ascii_case(unit) && !unit.contains('B');
    known.iter().find(is).map_or(unit, |(_, unit)| unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_parted_outside_of_quotes() {
        let lines = Lines::of("id,\"a, b\"\n1,\"c, d\"\n\n2, e \n").unwrap();
        assert_eq!((lines.heading.as_deref(), lines.heading_line), (Some(&["id", "a, b"][..]), 1));
        assert_eq!(lines.rows().collect::<Vec<_>>(), [(2, vec!["1", "c, d"]), (4, vec!["2", "e"])]);
        let saved = Lines::of("sep=;\nid;x;\n1;2;\n;;\n3;;\n").unwrap();
        assert_eq!(saved.rows().collect::<Vec<_>>(), [(3, vec!["1", "2"]), (5, vec!["3", ""])]);
        assert_eq!(unit_of("latency (ms)"), Some(("latency", "ms")));
        assert_eq!((unit_of("rate_mbit"), unit_of("rate")), (Some(("rate", "mbit")), None));
        assert_eq!((with_unit("3", "ms"), with_unit("3s", "ms")), ("3ms".to_owned(), "3s".to_owned()));
    }
}
