//! Infers a column's type in one pass. Only quantiles need memory for each row.

use super::quantiles;
use super::summary::{ColumnSummary, Content, Moments};
use super::values::Values;
use crate::cell::date;
use crate::cell::names::{has_word, is_identifier_name};
use crate::cell::notation::Notation;
use crate::cell::suffix::Suffix;
use crate::cell::vocabulary::{Counter, is_digits};
use crate::cell::{Cell, Missing, boolean};
use crate::options::TableOptions;
use crate::schema::{CLASSES_MAX, Kind};
use hcddl_data::disclosure::{Gate, Statistic, Topic};
use hcddl_domain::behaviour::Legacy;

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
        Self { notation, kind, is_kept, is_exact, suffix, all, ..Self::default() }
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
                self.missing += 1
            } else {
                self.add_number(value, cell, person)
            };
        }
        let key = cell.key(&mut self.buffer);
        if missing.has_key(key) {
            self.missing += 1;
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

    pub fn add_label(&mut self, label: &str, person: Option<u64>) {
        self.text_rows += 1;
        self.texts.add_of(label, person);
    }

    pub fn add_absent_labels(&mut self, labels: &Counter) {
        self.text_rows += self.texts.add_absent(labels);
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

    pub fn summary(&self, name: &str, gate: &Gate, file_rows: u64) -> ColumnSummary {
        let content = self.content(name, file_rows);
        let rows = self.missing + self.present();
        let mut summary = ColumnSummary {
            name: name.to_owned(),
            content,
            missing: self.missing,
            is_prose: self.spaces >= 3 * self.present().max(1),
            ..ColumnSummary::default()
        };
        let Content::Values(kind) = content else { return summary };
        if matches!(kind, Kind::Categorical | Kind::Boolean) {
            let texts = self
                .texts
                .supported()
                .map(|(text, rows, support)| Statistic::new((text.clone(), rows), support));
            let numbers = self.numbers.levels(|value| value.to_string());
            let dates = self.dates.levels(|days| Cell::Date(days).to_string());
            summary.levels = gate.release(Topic::Categories, name, texts.chain(numbers).chain(dates));
            summary.withheld = self.present() - summary.levels.values().sum::<u64>();
        }
        if kind != Kind::Categorical {
            let values = if kind == Kind::Date { &self.dates } else { &self.numbers };
            let has_flags =
                kind == Kind::Boolean || kind == Kind::Numeric && (!self.is_exact || values.are_bits());
            let words =
                self.texts.supported().filter(|(text, ..)| has_flags && !Missing::is_placeholder(text));
            let flags: Vec<_> = words
                .filter_map(|(text, rows, support)| Some((Moments::constant(boolean(text)?, rows), support)))
                .collect();
            summary.missing = rows - values.count - flags.iter().map(|(part, _)| part.count).sum::<u64>();
            let flags = flags.into_iter().map(|(part, support)| Statistic::new(part, support));
            let numbers = (values.count > 0).then(|| values.moments(gate.min_count()));
            summary.moments = gate.release(Topic::Moments, name, flags.chain(numbers));
            summary.is_measured = !values.are_bits();
            let centroids = quantiles::centroids(
                self.all.as_deref().unwrap_or_default(),
                &self.people,
                gate.min_count() as usize,
            );
            summary.centroids = gate.release(Topic::Quantiles, name, centroids);
            summary.has_fractions = kind == Kind::Date && values.has_fractions;
            summary.day_first = self.notation.day_first.filter(|_| kind == Kind::Date);
        }
        summary
    }
}
