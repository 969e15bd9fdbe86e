//! Infers a column's type in one pass and in bounded memory.

use super::cell::{Cell, Missing, boolean};
use super::header::UNNAMED;
use super::notation::Notation;
use super::schema::{CLASSES_MAX, Kind};
use super::summary::{ColumnSummary, Content, Moments};
use super::vocabulary::Counter;

/// Different numbers that are counted one by one, in case they turn out to be categories.
const NUMBERS_COUNTED: usize = 32;
/// A column with more different texts is an identifier or free text.
const TEXTS_COUNTED: usize = 10_000;
/// Fewer rows do not show that a column is an identifier.
const IDENTIFIER_ROWS_MIN: u64 = 10;

/// Running statistics of numbers or dates.
#[derive(Debug, Default)]
struct Values {
    count: u64,
    /// Sums are relative to the first value, which keeps the variance of large values such as timestamps exact.
    first: f64,
    last: f64,
    sum: f64,
    squares: f64,
    has_fractions: bool,
    is_unordered: bool,
    counts: Vec<(f64, u64)>,
}

impl Values {
    #[inline]
    fn add(&mut self, value: f64) {
        if self.count == 0 {
            (self.first, self.last) = (value, f64::NEG_INFINITY);
        }
        let offset = value - self.first;
        self.count += 1;
        self.sum += offset;
        self.squares += offset * offset;
        self.has_fractions |= value as i64 as f64 != value;
        self.is_unordered |= value <= self.last;
        self.last = value;
        if !self.are_many() {
            match self.counts.iter_mut().find(|(known, _)| *known == value) {
                Some((_, count)) => *count += 1,
                None => self.counts.push((value, 1)),
            }
        }
    }

    fn are_many(&self) -> bool {
        self.counts.len() > NUMBERS_COUNTED
    }

    fn moments(&self, min_count: u64) -> Moments {
        // If nearly all rows share a value, the mean and variance would give away the others.
        match self.counts.iter().max_by_key(|(_, count)| *count) {
            Some((value, count)) if self.count - count < min_count => Moments::constant(*value, *count),
            _ => {
                let offset = self.sum / self.count.max(1) as f64;
                Moments {
                    count: self.count,
                    mean: self.first + offset,
                    squares: (self.squares - offset * self.sum).max(0.0),
                }
            }
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Profile {
    notation: Notation,
    /// The type that the scenario asks for.
    kind: Option<Kind>,
    /// The scenario names the column, so it is not an identifier.
    is_kept: bool,
    missing: u64,
    numbers: Values,
    dates: Values,
    texts: Counter,
    text_rows: u64,
    buffer: String,
}

impl Profile {
    pub fn new(notation: Notation, kind: Option<Kind>, is_kept: bool) -> Self {
        Self { notation, kind, is_kept, ..Self::default() }
    }

    #[inline]
    pub fn add(&mut self, cell: Cell<'_>, missing: &Missing) {
        let is_categorical = self.kind == Some(Kind::Categorical);
        if !is_categorical && let Some(value) = cell.number(self.notation.decimal) {
            return if missing.has_number(value) { self.missing += 1 } else { self.numbers.add(value) };
        }
        let key = cell.key(&mut self.buffer);
        if missing.has_key(key) {
            self.missing += 1;
        } else if !is_categorical && let Some(days) = cell.date(self.notation.day_first) {
            self.dates.add(days);
        } else {
            self.text_rows += 1;
            if self.texts.len() <= if self.is_kept { CLASSES_MAX } else { TEXTS_COUNTED } {
                self.texts.add(key);
            }
        }
    }

    pub fn add_label(&mut self, label: &str) {
        self.text_rows += 1;
        self.texts.add(label);
    }

    /// Texts that do not merely mark a gap.
    fn words(&self) -> impl Iterator<Item = &(String, u64)> {
        self.texts.counts.iter().filter(|(text, _)| !Missing::is_placeholder(text))
    }

    fn present(&self) -> u64 {
        self.numbers.count + self.dates.count + self.text_rows
    }

    fn infer(&self) -> Content {
        let gaps = self.texts.counts.iter().filter(|(text, _)| Missing::is_placeholder(text));
        let present = self.present() - gaps.map(|(_, rows)| rows).sum::<u64>();
        let (kind, values) = if self.dates.count > self.numbers.count {
            (Kind::Date, &self.dates)
        } else {
            (Kind::Numeric, &self.numbers)
        };
        let (others, words) = (present - values.count, self.words().count());
        let are_bits =
            self.dates.count == 0 && self.numbers.counts.iter().all(|(value, _)| [0.0, 1.0].contains(value));
        // A few remarks such as `<5` or `refused` do not turn measurements into categories.
        let has_remarks =
            others * 20 <= present || others < values.count && words <= 3 && values.counts.len() > 10;
        if present == 0 {
            Content::Empty
        } else if words > 0 && are_bits && self.words().all(|(text, _)| boolean(text).is_some()) {
            Content::Values(Kind::Boolean)
        } else if has_remarks {
            Content::Values(kind)
        } else if values.are_many() {
            Content::Mixed
        } else {
            Content::Values(Kind::Categorical)
        }
    }

    fn is_identifier(&self, name: &str, content: Content, file_rows: u64) -> bool {
        let numbers = &self.numbers;
        let (present, distinct) = (self.present(), (self.texts.len() + numbers.counts.len()) as u64);
        let is_unique = distinct == present && present >= IDENTIFIER_ROWS_MIN;
        match content {
            Content::Values(Kind::Numeric) if !numbers.has_fractions => {
                let counts_rows = !numbers.is_unordered
                    && self.missing == 0
                    && numbers.last - numbers.first < file_rows as f64;
                counts_rows && present >= IDENTIFIER_ROWS_MIN
                    || is_identifier_name(name) && (numbers.are_many() || 2 * distinct > present)
            }
            Content::Values(Kind::Categorical) => {
                is_unique || distinct > TEXTS_COUNTED as u64 || distinct > 20 && 2 * distinct > present
            }
            _ => false,
        }
    }

    pub fn summary(&self, name: &str, min_count: u64, file_rows: u64) -> ColumnSummary {
        let content = match self.kind.map_or_else(|| self.infer(), Content::Values) {
            content if !self.is_kept && self.is_identifier(name, content, file_rows) => Content::Identifier,
            content => content,
        };
        let rows = self.missing + self.present();
        let mut summary = ColumnSummary {
            name: name.to_owned(),
            content,
            missing: self.missing,
            ..ColumnSummary::default()
        };
        let Content::Values(kind) = content else { return summary };
        if matches!(kind, Kind::Categorical | Kind::Boolean) {
            let numbers = self.numbers.counts.iter().map(|(value, rows)| (value.to_string(), *rows));
            let dates = self.dates.counts.iter().map(|(days, rows)| (Cell::Date(*days).to_string(), *rows));
            let all = self.texts.counts.iter().cloned().chain(numbers).chain(dates);
            summary.levels = all.filter(|(_, rows)| *rows >= min_count).collect();
            summary.withheld = self.present() - summary.levels.values().sum::<u64>();
        }
        if kind != Kind::Categorical {
            let values = if kind == Kind::Date { &self.dates } else { &self.numbers };
            let flags = self
                .words()
                .filter(|_| kind != Kind::Date)
                .filter_map(|(text, rows)| Some(Moments::constant(boolean(text)?, *rows)));
            let flags: Vec<Moments> = flags.collect();
            summary.missing = rows - values.count - flags.iter().map(|part| part.count).sum::<u64>();
            let parts = flags.into_iter().chain([values.moments(min_count)]);
            summary.moments =
                parts.filter(|part| part.count >= min_count).fold(Moments::default(), Moments::merge);
            summary.has_fractions = kind == Kind::Date && values.has_fractions;
            summary.day_first = self.notation.day_first.filter(|_| kind == Kind::Date);
        }
        summary
    }
}

fn is_identifier_name(name: &str) -> bool {
    let lower = name.to_lowercase();
    let is_camel_case = ["Id", "ID"]
        .iter()
        .any(|end| name.strip_suffix(end).is_some_and(|start| start.ends_with(char::is_lowercase)));
    is_camel_case
        || name.strip_prefix(UNNAMED) == Some("0")
        || ["index", "idx", "row", "rowid", "rownames", "__index_level_0__"].contains(&lower.as_str())
        || lower
            .split(|c: char| !c.is_alphanumeric())
            .any(|word| ["id", "uid", "uuid", "mrn"].contains(&word))
}
