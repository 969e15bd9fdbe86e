//! A row of any format, and what its cells mean.

pub(crate) mod date;
pub mod labels;
pub(crate) mod names;
pub(crate) mod notation;
pub(crate) mod number;
pub(crate) mod suffix;
pub mod vocabulary;

pub use hcddl_data::dataset::table::reading::{FALSE_WORDS, MISSING_WORDS, TRUE_WORDS};

use date::DAY_SECONDS;
use number::Decimal;
use std::fmt::{self, Write};

/// Spaces that look like any other, and come with text that is pasted from a page.
pub const NO_BREAK: [char; 3] = ['\u{a0}', '\u{2007}', '\u{202f}'];

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Cell<'a> {
    Empty,
    Number(f64),
    /// Days since 1970-01-01.
    Date(f64),
    Text(&'a str),
}

impl<'a> Cell<'a> {
    pub fn of_bool(value: bool) -> Self {
        Self::Text(if value { "True" } else { "False" })
    }

    /// A time of day is a fraction of a day, as in spreadsheets.
    #[inline]
    pub(super) fn number(self, decimal: Decimal) -> Option<f64> {
        match self {
            Self::Number(value) => number::bounded(value),
            Self::Text(text) => {
                number::parse(text, decimal).or_else(|| Some(date::time(text)?.0 / DAY_SECONDS))
            }
            Self::Empty | Self::Date(_) => None,
        }
    }

    pub(super) fn readings(self) -> Option<date::Readings> {
        if let Self::Text(text) = self { date::parse(text) } else { None }
    }

    pub fn date(self, day_first: Option<bool>) -> Option<f64> {
        if let Self::Date(days) = self { Some(days) } else { self.readings()?.choose(day_first) }
    }

    /// The cell as a category or class. Whole numbers lose their decimals: pandas writes 1 as `1.0` in a column with gaps,
    /// and NumPy as `1.000e+00`.
    pub fn key<'b>(self, buffer: &'b mut String) -> &'b str
    where
        'a: 'b,
    {
        let cell = match self {
            Self::Text(text) if !text.starts_with(|c: char| c.is_ascii_digit() || c == '-') => return text,
            Self::Text(text) => match text.contains('.').then(|| text.parse::<f64>()) {
                Some(Ok(value)) if value.fract() == 0.0 && value.abs() < 1e15 => Self::Number(value),
                _ => return text,
            },
            other => other,
        };
        buffer.clear();
        let _ = write!(buffer, "{cell}");
        buffer
    }
}

impl fmt::Display for Cell<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Empty => Ok(()),
            Self::Number(value) => write!(f, "{value}"),
            Self::Text(text) => f.write_str(text),
            Self::Date(days) => {
                match chrono::DateTime::from_timestamp((days * DAY_SECONDS).round() as i64, 0) {
                    Some(moment) if days.fract() == 0.0 => write!(f, "{}", moment.date_naive()),
                    Some(moment) => write!(f, "{}", moment.naive_utc()),
                    None => write!(f, "{days}"),
                }
            }
        }
    }
}

pub(super) fn boolean(text: &str) -> Option<f64> {
    let among = |words: &[&str]| words.iter().any(|word| word.eq_ignore_ascii_case(text));
    among(TRUE_WORDS).then_some(1.0).or_else(|| among(FALSE_WORDS).then_some(0.0))
}

/// Recognises missing cells.
#[derive(Clone, Debug)]
pub(crate) struct Missing {
    texts: Vec<String>,
    numbers: Vec<f64>,
}

impl Missing {
    /// The usual markers and these.
    pub fn new(texts: &[String]) -> Self {
        Self { texts: texts.to_vec(), numbers: texts.iter().filter_map(|text| text.parse().ok()).collect() }
    }

    #[inline]
    pub fn has_number(&self, value: f64) -> bool {
        self.numbers.contains(&value)
    }

    /// Whether a category or label is missing.
    pub fn has_key(&self, key: &str) -> bool {
        MISSING_WORDS.contains(&key) || self.texts.iter().any(|text| text == key)
    }

    /// Whether a text marks a gap among numbers or dates, although it could be a category elsewhere.
    pub fn is_placeholder(text: &str) -> bool {
        let words = ["-", "--", "–", "—", ".", "..", "none", "na", "n.a.", "nan", "null", "missing"];
        words.iter().any(|word| word.eq_ignore_ascii_case(text))
    }
}

/// A row. All its text is in one reused buffer.
#[derive(Clone, Debug, Default)]
pub struct Record {
    pub text: csv::StringRecord,
    /// For formats with types, the cells that are not text.
    pub typed: Vec<Cell<'static>>,
    /// The row's number as an editor shows it.
    pub row: u64,
    /// The line was cut short or run together with the next, and has no usable cells.
    pub is_torn: bool,
    /// The line is no data, such as a comment.
    pub is_remark: bool,
    /// In a log of the long layout, the column that the row has a value for.
    pub sensor: usize,
}

impl Record {
    pub(super) fn torn(row: u64) -> Self {
        Self { row, is_torn: true, ..Self::default() }
    }

    pub(super) fn remark(row: u64) -> Self {
        Self { row, is_remark: true, ..Self::default() }
    }

    pub(super) fn len(&self) -> usize {
        self.text.len()
    }

    #[inline]
    pub fn cell(&self, at: usize) -> Cell<'_> {
        let text = self.text.get(at).unwrap_or_default();
        match text.as_bytes() {
            [] => self.typed.get(at).copied().unwrap_or(Cell::Empty),
            [b'!'..=b'~'] | [b'!'..=b'~', .., b'!'..=b'~'] => Cell::Text(text),
            _ => trimmed(text),
        }
    }

    pub fn cells(&self) -> impl Iterator<Item = Cell<'_>> {
        (0..self.len()).map(|at| self.cell(at))
    }

    pub fn filled(&self) -> impl Iterator<Item = Cell<'_>> {
        self.cells().filter(|cell| *cell != Cell::Empty)
    }

    /// The same with plain spaces, if it has non-breaking ones.
    pub(super) fn with_plain_spaces(&self) -> Option<Self> {
        let text = self.text.as_slice();
        (!text.is_ascii() && text.contains(NO_BREAK)).then(|| Self {
            text: self.text.iter().map(|cell| cell.replace(NO_BREAK, " ")).collect(),
            ..self.clone()
        })
    }

    pub fn start(&mut self, row: u64) {
        self.text.clear();
        self.typed.clear();
        self.row = row;
    }

    /// Appends a whole number. One that an f64 would round stays text, so that long codes keep their digits.
    pub fn push_integer(&mut self, value: i128) {
        if value.unsigned_abs() < 1_000_000_000_000_000 {
            self.push(Cell::Number(value as f64));
        } else {
            self.push(Cell::Text(&value.to_string()));
        }
    }

    pub fn push(&mut self, cell: Cell<'_>) {
        let (text, typed) = match cell {
            Cell::Text(text) => (text, Cell::Empty),
            Cell::Number(value) if !value.is_nan() => ("", Cell::Number(value)),
            Cell::Date(days) => ("", Cell::Date(days)),
            Cell::Empty | Cell::Number(_) => ("", Cell::Empty),
        };
        self.text.push_field(text);
        self.typed.push(typed);
    }
}

fn trimmed(text: &str) -> Cell<'_> {
    let text = text
        .trim_matches(|c: char| c.is_whitespace() || matches!(c, '\u{feff}' | '\u{200b}' | '\u{1a}' | '\0'));
    // The CSV parser keeps quotes that follow a space.
    match text.strip_prefix('"').and_then(|text| text.strip_suffix('"')).unwrap_or(text) {
        "" => Cell::Empty,
        text => Cell::Text(text),
    }
}

/// Whether a label marks an anomaly.
pub(crate) fn is_anomalous(label: &str) -> bool {
    let value = label.parse().ok().or_else(|| boolean(label));
    value.map_or(!["normal", "ok", "good", "none", "off"].contains(&label.to_lowercase().as_str()), |value| {
        value != 0.0
    })
}
