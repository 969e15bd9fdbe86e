//! Whether the labels of a table or of texts are classes.

use super::number::{self, Decimal};

/// What labels are instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotClasses {
    /// Numbers on a scale, or nearly all different.
    Measurements,
    /// Several labels in a cell, as JSON or Python writes them.
    Lists,
}

impl NotClasses {
    pub const LISTS: &str = "has lists of labels, and multi-label classification is not supported";
    pub const LISTS_HINT: &str =
        "keep one label each, or train a model for each label; listing the `classes` makes each list a class";

    /// `labels` are the different ones of so many rows.
    pub fn of<'a>(labels: impl Iterator<Item = &'a String> + Clone, rows: usize) -> Option<Self> {
        let lengths: Option<Vec<usize>> = labels
            .clone()
            .map(|label| Some(label.strip_prefix('[')?.strip_suffix(']')?.split(',').count()))
            .collect();
        // Pairs alone may be intervals.
        let has_names = labels.clone().any(|label| label.contains(['"', '\'']));
        if lengths.is_some_and(|all| {
            all.iter().any(|len| *len > 1) && (has_names || all.iter().any(|len| *len != 2))
        }) {
            return Some(Self::Lists);
        }
        let count = labels.clone().count();
        let fractions = labels
            .filter(|label| number::parse(label, Decimal::Point).is_some_and(|value| value.fract() != 0.0));
        (fractions.count() > 20 || count > 20 && 2 * count > rows).then_some(Self::Measurements)
    }
}
