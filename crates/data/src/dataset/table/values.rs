//! Running statistics of a column's numbers or dates.

use super::people::People;
use super::summary::Moments;
use crate::disclosure::Statistic;

/// Different numbers that are counted one by one, in case they turn out to be categories.
const NUMBERS_COUNTED: usize = 32;
/// What loggers and surveys write for a missing value, with either sign.
const MARKERS: [f64; 11] =
    [99.0, 999.0, 999.9, 9999.0, 9999.9, 99_999.0, 999_999.0, 127.0, 32_767.0, 32_768.0, 65_535.0];

#[derive(Debug, Default)]
pub struct Values {
    pub count: u64,
    /// Sums are relative to the first value, which keeps the variance of large values such as timestamps exact.
    pub first: f64,
    pub last: f64,
    sum: f64,
    squares: f64,
    pub has_fractions: bool,
    pub is_unordered: bool,
    pub counts: Vec<(f64, u64)>,
    /// Of the values, and of their negatives.
    ends: [End; 2],
    people: Option<People>,
}

/// The least value, its rows, and the next value.
#[derive(Clone, Copy, Debug)]
struct End(f64, u64, f64);

impl Default for End {
    fn default() -> Self {
        Self(f64::INFINITY, 0, f64::INFINITY)
    }
}

impl End {
    #[inline]
    fn add(&mut self, value: f64) {
        if value < self.0 {
            *self = Self(value, 1, self.0);
        } else if value == self.0 {
            self.1 += 1;
        } else if value < self.2 {
            self.2 = value;
        }
    }
}

impl Values {
    #[inline]
    pub fn add(&mut self, value: f64, person: Option<u64>) {
        if let Some(person) = person {
            let may_be_category = !self.are_many();
            self.people.get_or_insert_default().add(person, value, may_be_category);
        }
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
        self.ends[0].add(value);
        self.ends[1].add(-value);
        if !self.are_many() {
            match self.counts.iter_mut().find(|(known, _)| *known == value) {
                Some((_, count)) => *count += 1,
                None => self.counts.push((value, 1)),
            }
        }
    }

    pub fn range(&self) -> [f64; 2] {
        [self.ends[0].0, -self.ends[1].0]
    }

    pub fn are_bits(&self) -> bool {
        self.counts.iter().all(|(value, _)| [0.0, 1.0].contains(value))
    }

    /// An extreme that looks like a code for a missing value, with its rows. It is a well-known code or a frequent value.
    pub fn marker(&self, min_count: u64) -> Option<Statistic<(f64, u64)>> {
        let span = -self.ends[1].2 - self.ends[0].2;
        let is_marker = |(End(value, rows, next), sign): &(End, f64)| {
            let is_apart = next - value > span / 2.0;
            let is_only_negative = *sign > 0.0 && *value < 0.0 && *next >= 0.0;
            let is_frequent =
                *rows >= min_count && value.fract() == 0.0 && *value < 0.0 && *sign > 0.0 && self.are_many();
            span > 0.0 && (is_apart || is_only_negative) && (MARKERS.contains(&value.abs()) || is_frequent)
        };
        self.ends.into_iter().zip([1.0, -1.0]).find(is_marker).map(|(End(value, rows, _), sign)| {
            Statistic::new(
                (sign * value, rows),
                self.people.as_ref().map_or(rows, |people| people.behind(rows)),
            )
        })
    }

    pub fn are_many(&self) -> bool {
        self.counts.len() > NUMBERS_COUNTED
    }

    /// The counted values as categories.
    pub fn levels(&self, name: fn(f64) -> String) -> impl Iterator<Item = Statistic<(String, u64)>> {
        self.counts.iter().map(move |&(value, rows)| {
            Statistic::new(
                (name(value), rows),
                self.people.as_ref().map_or(rows, |people| people.having(value)),
            )
        })
    }

    /// Whether rare values stand beside frequent ones, so that their number would follow from exact sums.
    pub fn has_rare_levels(&self, min_count: u64) -> bool {
        let is_rare = |&(value, rows): &(f64, u64)| {
            self.people.as_ref().map_or(rows, |people| people.having(value)) < min_count
        };
        !self.are_many() && self.counts.iter().any(is_rare) && !self.counts.iter().all(is_rare)
    }

    pub fn support(&self) -> u64 {
        self.people.as_ref().map_or(self.count, People::count)
    }

    /// The most frequent value, with its rows and its support.
    fn mode(&self) -> Option<(f64, u64, u64)> {
        match &self.people {
            Some(people) => people.mode(),
            None => {
                self.counts.iter().max_by_key(|(_, rows)| *rows).map(|&(value, rows)| (value, rows, rows))
            }
        }
    }

    /// The support of a mean over all values. If nearly all share one, the mean gives away the others.
    pub fn support_of_mean(&self) -> u64 {
        match self.mode() {
            Some((.., usual)) if usual < self.support() => self.support() - usual,
            _ => self.support(),
        }
    }

    /// Those of the most frequent value alone, if too few differ from it.
    pub fn moments(&self, min_count: u64) -> Statistic<Moments> {
        match self.mode() {
            Some((value, rows, usual)) if self.support() - usual < min_count => {
                Statistic::new(Moments::constant(value, rows), usual)
            }
            _ => {
                let offset = self.sum / self.count.max(1) as f64;
                let squares = (self.squares - offset * self.sum).max(0.0);
                Statistic::new(
                    Moments { count: self.count, mean: self.first + offset, squares },
                    self.support(),
                )
            }
        }
    }
}
