//! outline.json: what readers need to know about a study beyond the closed study.json.

use super::StudyError;
use super::added::HARDWARE;
use super::axis::{Axis, Level};
use super::dir::{AxisJson, StudyJson, replace};
use hcddl_plan::scenario::aliases::stored_path;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;

pub const FILE: &str = "outline.json";
/// Begins the name of a column of runs.csv that has the chosen level of a tuned axis.
pub const TUNED_COLUMN: &str = "tuned.";

/// The sections that describe where a method runs, as opposed to the method.
const CONDITIONS: [&str; 11] = [
    "network",
    "devices",
    "hosts",
    "injections",
    "traces",
    "faults",
    "attacks",
    "partition",
    "data",
    "sites",
    "seeds",
];
/// Levels of either kind set these.
const LIMITS: [&str; 3] = ["training.rounds", "training.max_time", "evaluation"];

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Outline {
    /// The axes whose levels compete. The others are the conditions under which they do.
    pub compared: Vec<String>,
    /// The axis that the result is drawn against.
    pub along: Option<String>,
    /// Of the numeric axes.
    pub scales: BTreeMap<String, Vec<f64>>,
    /// For each tuned axis, the level of each setting.
    pub tuned: BTreeMap<String, Vec<String>>,
    pub rank_by: Option<super::cost::Cost>,
    /// The level of each compared axis with which the others are compared; empty if there is none.
    pub baseline: Vec<String>,
    /// Warnings from the tuning.
    pub notes: Vec<String>,
    pub hardware_follows_interleaving: bool,
    /// Whether the seeds vary together instead of being crossed.
    pub has_repeats: bool,
    pub is_deployed: bool,
    /// Whether some setting has personal models, and no written objective.
    pub has_personal_models: bool,
    pub validity: Vec<(String, String)>,
}

fn is_condition(axis: &Axis) -> bool {
    let keys = axis.levels.iter().flat_map(|level| &level.sets).map(|(key, _)| stored_path(key));
    keys.filter(|key| !LIMITS.iter().any(|limit| key.starts_with(limit)))
        .all(|key| CONDITIONS.contains(&key.split('.').next().unwrap_or_default()))
}

impl Outline {
    /// `compared` is empty unless the user has chosen.
    pub(super) fn of(axes: &[Axis], compared: &[usize]) -> Self {
        let mut compared: Vec<String> = compared.iter().map(|axis| axes[*axis].name.clone()).collect();
        let varied = || axes.iter().filter(|axis| axis.levels.len() > 1 && axis.name != HARDWARE);
        let scales: BTreeMap<_, _> =
            varied().filter_map(|axis| Some((axis.name.clone(), axis.scale()?))).collect();
        let is_numeric = |axis: &Axis| scales.contains_key(&axis.name);
        if compared.is_empty() {
            compared.extend(
                varied()
                    .filter(|axis| !is_condition(axis) && !is_numeric(axis))
                    .map(|axis| axis.name.clone()),
            );
        }
        if compared.is_empty() {
            compared.extend(
                varied()
                    .min_by_key(|axis| (is_condition(axis), is_numeric(axis)))
                    .map(|axis| axis.name.clone()),
            );
        }
        let along = varied()
            .max_by_key(|axis| (!compared.contains(&axis.name), is_numeric(axis), is_condition(axis)));
        Self { along: along.map(|axis| axis.name.clone()), compared, scales, ..Self::default() }
    }

    /// A directory without the file has only names and labels to go by.
    pub fn read(dir: &Path, axes: &[AxisJson]) -> Result<Self, StudyError> {
        let path = dir.join(FILE);
        if !path.exists() {
            let axis = |axis: &AxisJson| {
                let level = |label: &String| Level {
                    label: label.clone(),
                    path: String::new(),
                    sets: vec![(axis.name.clone(), Value::Null)],
                };
                Axis { name: axis.name.clone(), levels: axis.levels.iter().map(level).collect() }
            };
            return Ok(Self::of(&axes.iter().map(axis).collect::<Vec<_>>(), &[]));
        }
        let text = std::fs::read_to_string(&path).map_err(StudyError::io("read", &path))?;
        serde_json::from_str(&text).map_err(|error| {
            StudyError::dir(
                dir,
                format!("is damaged: {FILE}: {error}; repeat `hcddl study` to write it again"),
            )
        })
    }

    pub fn write(&self, dir: &Path) -> Result<(), StudyError> {
        replace(&dir.join(FILE), hcddl_files::json(self).as_bytes())
    }

    /// A setting's level of each tuned axis.
    pub fn chosen(&self, setting: usize) -> impl Iterator<Item = String> {
        self.tuned.values().map(move |levels| levels.get(setting).cloned().unwrap_or_default())
    }

    #[must_use]
    pub fn clock(&self) -> &'static str {
        if self.is_deployed { "measured time" } else { "virtual time" }
    }
}

impl StudyJson {
    /// The axes whose levels make a setting.
    pub(super) fn setting_axes(&self) -> &[AxisJson] {
        &self.axes[..self.axes.iter().take_while(|axis| axis.name != HARDWARE).count()]
    }

    pub(super) fn runs_of_setting(&self) -> u64 {
        let settings: u64 = self.setting_axes().iter().map(|axis| axis.levels.len() as u64).product();
        (self.runs / settings.max(1)).max(1)
    }
}
