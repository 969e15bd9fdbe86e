//! Infers a column's type in one pass. Only quantiles need memory for each row.

mod summary;

use super::summary::Content;
use super::values::Values;
use crate::cell::date;
use crate::cell::names::{has_word, is_identifier_name};
use crate::cell::notation::Notation;
use crate::cell::suffix::Suffix;
use crate::cell::vocabulary::{Counter, is_digits};
use crate::cell::{Cell, Missing, boolean};
use crate::options::TableOptions;
use crate::schema::{CLASSES_MAX, Kind};
use hcddl_data::disclosure::Statistic;
use hcddl_domain::behaviour::Legacy;
use std::collections::BTreeSet;

/// A column with more different texts is an identifier or free text.
const TEXTS_COUNTED: usize = 10_000;
/// Fewer rows do not show that a column is an identifier.
const IDENTIFIER_ROWS_MIN: u64 = 10;
/// An f64 does not hold more digits.
const DIGITS_MAX: usize = 15;

#[derive(Debug, Default)]
pub(crate) struct Profile {
    notation: Notation,
    /// The type that the scenario asks for.
    kind: Option<Kind>,
    /// The scenario names the column, so it is not an identifier.
    is_kept: bool,
    missing: u64,
    /// Those with a gap, if people are counted.
    people_with_gaps: Option<BTreeSet<u64>>,
    /// Labels that only held-out rows have, which are the last of the `texts`.
    absent_labels: usize,
    has_exact_counts: bool,
    numbers: Values,
    dates: Values,
    texts: Counter,
    text_rows: u64,
    buffer: String,
    is_exact: bool,
    spaces: u64,
    suffix: Option<Suffix>,
    /// The lengths of cells that are all digits, as bits: of those with leading zeros, and of all.
    padded_lengths: u64,
    lengths: u64,
    /// Every number, if quantiles are wanted.
    all: Option<Vec<f64>>,
    /// The person behind each of those, if people are counted.
    people: Vec<u64>,
}

impl Profile {
    pub fn new(notation: Notation, kind: Option<Kind>, is_kept: bool, options: &TableOptions) -> Self {
        let (is_exact, all) =
            (!options.needs.behaviour.has(Legacy::InexactCells), options.agree.bins.map(|_| Vec::new()));
        let suffix = (options.is_log() && !options.is_lossy() && kind != Some(Kind::Categorical))
            .then(Suffix::default);
        let has_exact_counts =
            options.needs.behaviour.has(Legacy::ExactCounts) && !options.at_site.is_confined;
        let people_with_gaps = options.counts_people().then(BTreeSet::new);
        Self {
            notation,
            kind,
            is_kept,
            is_exact,
            suffix,
            all,
            has_exact_counts,
            people_with_gaps,
            ..Self::default()
        }
    }

    /// Forgets the rows, and reads them as this type next.
    pub fn restart(&mut self, kind: Option<Kind>, options: &TableOptions) {
        *self = Self::new(self.notation, kind.or(self.kind), self.is_kept, options);
    }

    /// The type of a column whose numbers turned out to be codes or dates.
    pub fn misread_kind(&self, name: &str, is_time: bool) -> Option<Kind> {
        if self.kind.is_some() || !self.is_exact || self.numbers.count == 0 {
            return None;
        }
        let is_unix =
            (is_time || has_word(name, &["ts", "time", "epoch", "unix"])) && self.numbers.range()[0] >= 1e9;
        let is_dated = is_unix || self.dates.count > 0 || has_word(name, &["date", "datetime", "timestamp"]);
        if is_dated && self.numbers.range().iter().all(|end| date::of_number(*end).is_some()) {
            return Some(Kind::Date);
        }
        let is_among_words = matches!(self.infer(), Content::Mixed | Content::Values(Kind::Categorical));
        // Padding to one width is a notation. Beside a shorter cell, the zeros tell codes apart.
        let zeros_matter = self
            .padded_lengths
            .checked_ilog2()
            .is_some_and(|longest| is_among_words || longest > self.lengths.trailing_zeros().max(2));
        let is_too_long = self.lengths != 0 && self.lengths.trailing_zeros() as usize > DIGITS_MAX;
        ((zeros_matter || is_too_long) && (is_among_words || !self.numbers.has_fractions))
            .then_some(Kind::Categorical)
    }

    pub fn marker(&self, min_count: u64) -> Option<Statistic<(f64, u64)>> {
        self.numbers.marker(min_count).filter(|_| {
            self.kind.map_or_else(|| self.infer(), Content::Values) == Content::Values(Kind::Numeric)
        })
    }

    #[inline]
    fn add_number(&mut self, value: f64, cell: Cell<'_>, person: Option<u64>) {
        if self.is_exact
            && self.kind == Some(Kind::Date)
            && let Some(days) = date::of_number(value)
        {
            return self.dates.add(days, person);
        }
        self.numbers.add(value, person);
        if let Some(all) = &mut self.all {
            all.push(value);
            self.people.extend(person);
        }
        if let Cell::Text(text) = cell
            && is_digits(text)
        {
            let length = 1 << text.len().min(63);
            self.lengths |= length;
            self.padded_lengths |= if text.len() > 1 && text.starts_with('0') { length } else { 0 };
        }
    }

    #[inline]
    pub fn add(&mut self, cell: Cell<'_>, missing: &Missing, person: Option<u64>) {
        let cell = self.suffix.as_mut().map_or(cell, |suffix| suffix.strip(cell));
        let is_categorical = self.kind == Some(Kind::Categorical);
        if !is_categorical && let Some(value) = cell.number(self.notation.decimal) {
            return if missing.has_number(value) {
                self.add_gap(person)
            } else {
                self.add_number(value, cell, person)
            };
        }
        let key = cell.key(&mut self.buffer);
        if missing.has_key(key) {
            self.add_gap(person);
        } else if !is_categorical && let Some(days) = cell.date(self.notation.day_first) {
            self.dates.add(days, person);
        } else {
            self.text_rows += 1;
            self.spaces += key.chars().filter(|c| *c == ' ' || *c >= '\u{2e80}').count() as u64;
            if self.texts.len() <= if self.is_kept { CLASSES_MAX } else { TEXTS_COUNTED } {
                self.texts.add_of(key, person);
            }
        }
    }

    /// How many numbers it has, and the latest.
    pub fn latest_number(&self) -> (u64, f64) {
        (self.numbers.count, self.numbers.last)
    }

    fn add_gap(&mut self, person: Option<u64>) {
        self.missing += 1;
        self.people_with_gaps.iter_mut().for_each(|people| people.extend(person));
    }

    pub fn add_label(&mut self, label: &str, person: Option<u64>) {
        self.text_rows += 1;
        self.texts.add_of(label, person);
    }

    pub fn add_absent_labels(&mut self, labels: &Counter) {
        let known = self.texts.len();
        self.text_rows += self.texts.add_absent(labels);
        self.absent_labels = self.texts.len() - known;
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
        let are_bits = self.dates.count == 0 && self.numbers.are_bits();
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

    pub fn content(&self, name: &str, file_rows: u64) -> Content {
        match self.kind.map_or_else(|| self.infer(), Content::Values) {
            content if !self.is_kept && self.is_identifier(name, content, file_rows) => Content::Identifier,
            content => content,
        }
    }
}
