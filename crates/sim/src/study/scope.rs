//! Says for which levels a warning about the scenario holds, so that it is not taken for one about every method.

use super::axis::Axis;
use super::design::stage::candidate;
use std::collections::BTreeSet;

pub(super) fn qualified(warning: String, axes: &[Axis], combinations: &BTreeSet<usize>) -> String {
    let places = Vec::from_iter(combinations.iter().map(|number| candidate(axes, *number)));
    let part = |(index, axis): (usize, &Axis)| {
        let own = BTreeSet::from_iter(places.iter().map(|place| place[index]));
        let labels = Vec::from_iter(own.iter().map(|level| axis.levels[*level].label.as_str()));
        (own.len() < axis.levels.len()).then(|| format!("{}={}", axis.name, labels.join(" or ")))
    };
    match Vec::from_iter(axes.iter().enumerate().filter_map(part)).join(", ") {
        levels if levels.is_empty() => warning,
        levels => format!("{warning} (at {levels})"),
    }
}
