//! All that a site reveals about its table: names, counts, means and variances.

use super::log::TimeFormat;
use super::reading::{Decimal, Zone};
use crate::dataset::table::schema::Kind;
use crate::disclosure::Released;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Aggregates of a table's training rows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Summary {
    /// The name of the training file, without its folder.
    pub file: String,
    /// Number of training rows.
    pub train_rows: u64,
    /// Number of test rows.
    pub test_rows: u64,
    /// The format and the origin of the test rows, in words.
    #[doc(hidden)]
    pub description: String,
    #[doc(hidden)]
    pub has_names: bool,
    #[serde(default)]
    #[doc(hidden)]
    pub is_split_at_random: bool,
    #[doc(hidden)]
    pub min_count: u64,
    #[doc(hidden)]
    pub columns: Vec<ColumnSummary>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub log: Option<Box<LogSummary>>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ColumnSummary {
    pub name: String,
    pub content: Content,
    /// 0 where the number of gaps is withheld.
    pub missing: u64,
    pub has_gaps: bool,
    pub moments: Released<Moments>,
    pub levels: Released<BTreeMap<String, u64>>,
    /// Some category is too rare to be revealed. Its rows count towards the most frequent of the `levels`.
    pub has_rare: bool,
    pub has_fractions: bool,
    pub day_first: Option<bool>,
    pub decimal: Option<Decimal>,
    pub zone: Option<Zone>,
    /// It has numbers other than 0 and 1.
    pub is_measured: bool,
    pub is_prose: bool,
    pub centroids: Released<Vec<Centroid>>,
}

/// What a column holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Content {
    #[default]
    Empty,
    Values(Kind),
    Identifier,
    /// Many different numbers or dates, and much text.
    Mixed,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Moments {
    pub count: u64,
    pub mean: f64,
    /// The sum of squared deviations from the mean.
    pub squares: f64,
}

impl FromIterator<Self> for Moments {
    fn from_iter<I: IntoIterator<Item = Self>>(parts: I) -> Self {
        parts.into_iter().fold(Self::default(), Self::merge)
    }
}

impl Moments {
    pub fn constant(value: f64, count: u64) -> Self {
        Self { count, mean: value, squares: 0.0 }
    }

    /// T. Chan, G. Golub, R. LeVeque: Updating formulae and a pairwise algorithm for computing sample variances, 1979.
    pub fn merge(self, other: Self) -> Self {
        if other.count == 0 {
            return self;
        }
        let count = self.count.saturating_add(other.count);
        let (delta, share) = (other.mean - self.mean, other.count as f64 / count as f64);
        let squares = self.squares + other.squares + delta * delta * self.count as f64 * share;
        Self { count, mean: self.mean + delta * share, squares }
    }

    /// As of `count` values, and too coarse to tell how many of them differ if those are fewer than `floor`.
    pub fn blurred(self, count: u64, floor: u64) -> Self {
        let wanted = self.std() * (floor as f64 / count as f64).clamp(1.0 / 16.0, 1.0);
        // A power of two, since the grid must not show the exact deviation either.
        let grid = f64::from_bits(wanted.to_bits() & f64::INFINITY.to_bits());
        let [mean, std] = [self.mean, self.std()]
            .map(|exact| if grid > 0.0 { (exact / grid).round() * grid } else { exact });
        Self { count, mean, squares: std * std * count as f64 }
    }

    pub fn std(self) -> f64 {
        (self.squares / self.count.max(1) as f64).sqrt()
    }

    /// What to divide by; a constant is only shifted.
    pub fn scale(self) -> f64 {
        if self.std() > 0.0 { self.std() } else { 1.0 }
    }
}

/// What a site reveals about the times of its log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LogSummary {
    pub time: TimeFormat,
    pub step_us: i64,
    pub max_gap_us: i64,
    /// The whole days that a device has recorded.
    pub days: i64,
    pub long: Option<[String; 2]>,
    /// Of the file, before any sensors became columns.
    pub columns: Vec<String>,
    #[serde(default)]
    pub counters: Vec<String>,
    #[serde(default)]
    pub held: Vec<String>,
}

/// The mean of neighbouring values, and their number.
pub type Centroid = (f64, u64);
