//! A derived schema in the form that a user writes, for private training.

use super::schema::encoding::Encoding;
use super::schema::{Kind, TableSchema};
use crate::cell::number::Decimal;

/// In standard deviations. An outlier would otherwise use up its row's clipped gradient.
const CLIP: f64 = 4.0;

/// Keeps two digits of the deviation, so that the values describe the population more than the rows.
fn coarsen(mean: &mut f64, std: &mut f64) {
    let exponent = std.log10().floor() as i32 - 1;
    for value in [mean, std] {
        *value =
            format!("{}e{exponent}", (*value / 10f64.powi(exponent)).round() + 0.0).parse().unwrap_or(*value);
    }
}

/// What `init` writes of a derived schema.
pub trait Draft {
    /// Its features and outputs with rounded scales, and nothing about the files.
    fn draft(&self) -> Self;

    /// The options, in YAML, that a private run may not infer from the rows.
    fn notation_options(&self) -> impl Iterator<Item = (&'static str, String)>;
}

impl Draft for TableSchema {
    fn draft(&self) -> Self {
        let mut draft = Self::default();
        (draft.classes, draft.targets) = (self.classes.clone(), self.targets.clone());
        draft.targets.iter_mut().for_each(|target| coarsen(&mut target.mean, &mut target.std));
        for mut feature in self.features.iter().cloned() {
            let (derived, mut encoding) = (self.encoding(&feature), Encoding::default());
            (encoding.trend, encoding.words) = (derived.trend, derived.words);
            encoding.clip = (feature.kind == Kind::Numeric).then_some(CLIP);
            coarsen(&mut feature.mean, &mut feature.std);
            draft.push(feature, encoding);
        }
        draft
    }

    fn notation_options(&self) -> impl Iterator<Item = (&'static str, String)> {
        let comma = self.reading.decimals.values().any(|decimal| *decimal == Decimal::Comma);
        let day_first = self.features.iter().find_map(|feature| feature.day_first);
        comma
            .then(|| ("decimal", "\",\"".to_owned()))
            .into_iter()
            .chain(day_first.map(|is| ("day_first", is.to_string())))
    }
}
