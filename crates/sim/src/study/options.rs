//! The options that a named level tunes for itself, such as the size of FedBuff's buffer.
//!
//! A study is a grid, so they form one further tuned axis. Its n-th level stands for the n-th candidate of whichever level it meets.

use super::added::TUNED;
use super::axis::{Axis, Level};
use super::design::stage::candidate;
use super::file::{StudyFile, label};
use hcddl_domain::error::UserError;
use hcddl_plan::scenario::Source;
use serde_json::Value;

/// The name of that axis.
pub const AXIS: &str = "options";
const CANDIDATES_MAX: usize = 10_000;

#[derive(Clone, Debug)]
pub struct Options {
    /// The axis whose levels have options.
    pub owner: String,
    /// For each of its levels, an axis for each option.
    pub axes: Vec<Vec<Axis>>,
    /// For each of its levels, every combination of those.
    candidates: Vec<Vec<Level>>,
}

/// The options of a level, as they are written under its key `tuned`.
pub(super) fn of_level(
    source: &Source,
    file: &StudyFile,
    axis: &str,
    level: &Level,
) -> Result<Vec<Axis>, UserError> {
    let written = file.axes.as_ref().and_then(|axes| axes.get(axis)?.get(&level.label));
    // Under an axis that is a key, the whole map is that key's value.
    let Some(tuned) = written
        .filter(|written| level.sets.iter().all(|(_, value)| value != *written))
        .and_then(|keys| keys.get(TUNED))
    else {
        return Ok(Vec::new());
    };
    let at = format!("{}.{TUNED}", level.path);
    let Some(lists) = tuned.as_object().filter(|lists| lists.values().all(Value::is_array)) else {
        let message = format!("expected keys with lists of values, found `{}`", label(tuned));
        return Err(source.error(&at, message, "", "write `tuned: {tiers.global.policy.k: [2, 4, 8]}`"));
    };
    let axes = super::axis::below(source, &at, lists)?;
    if count(&axes) > CANDIDATES_MAX {
        return Err(source.error(
            &at,
            format!("these lists have more than {CANDIDATES_MAX} combinations"),
            "",
            "shorten them",
        ));
    }
    Ok(axes)
}

fn count(axes: &[Axis]) -> usize {
    axes.iter().map(|axis| axis.levels.len()).fold(1, usize::saturating_mul)
}

fn combinations(level: &Level, axes: &[Axis]) -> Vec<Level> {
    let one = |number: usize| {
        let chosen =
            || axes.iter().zip(candidate(axes, number)).map(|(axis, at)| (&axis.name, &axis.levels[at]));
        let words =
            chosen().map(|(key, own)| format!("{}={}", key.rsplit('.').next().unwrap_or(key), own.label));
        Level {
            label: Vec::from_iter(words).join(", "),
            path: format!("{}.{TUNED}", level.path),
            sets: chosen().flat_map(|(_, own)| own.sets.clone()).collect(),
        }
    };
    (0..count(axes)).map(one).collect()
}

impl Options {
    pub(super) fn of(source: &Source, file: &StudyFile, all: &[Axis]) -> Result<Option<Self>, UserError> {
        let mut found: Option<Self> = None;
        for axis in all {
            let axes: Vec<Vec<Axis>> = axis
                .levels
                .iter()
                .map(|level| of_level(source, file, &axis.name, level))
                .collect::<Result<_, _>>()?;
            if axes.iter().all(Vec::is_empty) {
                continue;
            }
            if let Some(Self { owner, .. }) = found {
                let message = format!("levels of both `{owner}` and `{}` have `{TUNED}`", axis.name);
                return Err(source.error(&format!("axes.{}", axis.name), message, "", "keep it in one axis"));
            }
            if all.iter().any(|axis| axis.name == AXIS) {
                return Err(source.error(
                    &format!("axes.{AXIS}"),
                    "the tuned options of levels have this name",
                    "",
                    "rename the axis",
                ));
            }
            let candidates =
                axis.levels.iter().zip(&axes).map(|(level, axes)| combinations(level, axes)).collect();
            found = Some(Self { owner: axis.name.clone(), axes, candidates });
        }
        Ok(found)
    }

    fn most(&self) -> usize {
        self.candidates.iter().map(Vec::len).max().unwrap_or(1)
    }

    pub(super) fn axis(&self) -> Axis {
        let level =
            |number: usize| Level { label: format!("set {number}"), path: String::new(), sets: Vec::new() };
        Axis { name: AXIS.to_owned(), levels: (1..=self.most()).map(level).collect() }
    }

    /// The owner's level in a combination of `axes`, the first of which changes slowest.
    #[must_use]
    pub fn level_in(&self, axes: &[Axis], combination: usize) -> usize {
        axes.iter()
            .zip(candidate(axes, combination))
            .find(|(axis, _)| axis.name == self.owner)
            .map_or(0, |(_, level)| level)
    }

    /// A level with fewer candidates than others repeats them.
    pub(super) fn candidate(&self, level: usize, number: usize) -> &Level {
        &self.candidates[level][number % self.candidates[level].len()]
    }

    pub(super) fn warning(&self, axes: &[Axis]) -> Option<String> {
        let levels = axes.iter().find(|axis| axis.name == self.owner)?.levels.iter().zip(&self.candidates);
        let fewer = Vec::from_iter(
            levels
                .filter(|(_, own)| own.len() < self.most())
                .map(|(level, own)| format!("`{}` {}", level.label, own.len())),
        );
        (!fewer.is_empty()).then(|| {
            format!("the levels get unequal tuning: some try {} sets of options, but {}; list equally many under each level's `{TUNED}`", self.most(), fewer.join(", "))
        })
    }
}
