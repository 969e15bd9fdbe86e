//! The decisions that `hcddl check` shows.

use crate::cell::Cell;
use crate::error::listed;
use crate::schema::encoding::Encoding;
use crate::schema::{Feature, Kind, Target};
pub use hcddl_data::dataset::table::Decision;

/// To four significant digits.
pub(crate) fn rounded(value: f64) -> f64 {
    format!("{value:.3e}").parse().unwrap_or(value)
}

fn scaling(mean: f64, std: f64) -> String {
    if (mean, std) == (0.0, 1.0) {
        "not scaled".to_owned()
    } else {
        format!("scaled by mean {} and std {}", rounded(mean), rounded(std))
    }
}

pub(crate) fn target(target: &Target) -> Decision {
    Decision::column(&target.name, format!("a target, {}", scaling(target.mean, target.std)))
}

pub(crate) fn feature(feature: &Feature, own: &Encoding, missing: u64) -> String {
    let fill = feature.fill.unwrap_or(feature.mean);
    let filled = format!("filled with {}", rounded(fill));
    let (encoding, filled) = match feature.kind {
        _ if own.words > 0 => return format!("free text, with its words hashed to {} inputs", own.words),
        _ if own.embedded => {
            (format!("an embedding of {} categories", feature.categories.len()), "left at zero".to_owned())
        }
        Kind::Numeric if own.clip.is_some() || !own.bins.is_empty() => (
            format!(
                "centre {}, scale {}, {} bins",
                rounded(feature.mean),
                rounded(feature.std),
                own.ramps().count()
            ),
            filled,
        ),
        Kind::Numeric => (scaling(feature.mean, feature.std), filled),
        Kind::Boolean => ("as 0 and 1".to_owned(), filled),
        Kind::Categorical => {
            (format!("one-hot: {}", listed(&feature.categories, 6)), "left at zero".to_owned())
        }
        Kind::Date => (date(feature, own), format!("filled with {}", Cell::Date(fill.round()))),
    };
    let marked = if feature.indicator { " and marked by an extra input" } else { "" };
    let missing = match missing {
        0 if feature.indicator => format!("; missing cells are {filled}{marked}"),
        0 => String::new(),
        _ => format!("; {missing} missing, {filled}{marked}"),
    };
    format!("{}, {encoding}{missing}", feature.kind.name())
}

fn date(feature: &Feature, own: &Encoding) -> String {
    let order =
        feature.day_first.map_or("", |day_first| if day_first { "day first, " } else { "month first, " });
    let periods: Vec<String> = feature.periods.iter().map(|period| rounded(*period).to_string()).collect();
    if own.trend == Some(false) && periods.is_empty() {
        return format!(
            "{order}without effect, as it spans no cycle; `trend: true` under `columns` makes it count"
        );
    }
    if own.trend == Some(false) {
        return format!("{order}as cycles of {} days, without a trend", periods.join(", "));
    }
    let cycles = if periods.is_empty() {
        String::new()
    } else {
        format!(" and cycles of {} days", periods.join(", "))
    };
    format!("{order}as scaled time{cycles}")
}
