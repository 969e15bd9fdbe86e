//! A search space from the user's file.

use super::{Dimension, Edit, Level, Space};
use crate::app::tune::task::Task;
use hcddl_domain::Stream;
use hcddl_domain::error::UserError;
use hcddl_plan::scenario::aliases::stored_path;
use hcddl_plan::scenario::{Source, load};
use hcddl_sim::study::axis::{self, Axis};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::path::Path;

/// The keys that may vary, with all below them.
const TUNABLE: [&str; 14] = [
    "flower.run_config",
    "tiers",
    "peers",
    "topology",
    "hosts",
    "training.local",
    "training.optimizer",
    "training.schedule",
    "training.batch_size",
    "training.proximal_mu",
    "training.clip_norm",
    "training.update",
    "training.overlap",
    "training.nodes",
];
/// Random combinations in which a level may prove valid.
const ATTEMPTS: usize = 200;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SpaceFile {
    axes: Map<String, Value>,
}

pub fn read(task: &Task<'_>, path: &Path) -> Result<Space, UserError> {
    let (source, value) = Source::read(&path.display().to_string(), &load::read(path)?)?;
    let file: SpaceFile = source.typed(value)?;
    if file.axes.is_empty() {
        return Err(source.error(
            "axes",
            "there are no axes",
            "",
            "add one, as in `training.local.steps: [1, 4, 16]`",
        ));
    }
    let axes = axis::axes(&source, &source.typed(json!({"scenario": {}, "axes": file.axes}))?, &[])?;
    let space =
        Space { dimensions: axes.iter().map(dimension).collect(), notes: Vec::new(), tiers: Vec::new() };
    for level in axes.iter().flat_map(|axis| &axis.levels) {
        if let Some((key, _)) = level.sets.iter().find(|(key, _)| !is_tunable(key)) {
            let message = format!("tuning keeps `{key}` fixed");
            return Err(source.error(&level.path, message, TUNABLE.join(", "), "vary it with `hcddl study`"));
        }
    }
    check_levels(task, &space, &axes, &source)?;
    Ok(space)
}

fn is_tunable(key: &str) -> bool {
    let key = stored_path(key) + ".";
    TUNABLE.iter().any(|tunable| key.starts_with(&(stored_path(tunable) + ".")))
}

fn dimension(axis: &Axis) -> Dimension {
    let level = |level: &axis::Level| Level {
        label: level.label.clone(),
        edit: Edit::Set(level.sets.iter().cloned().collect()),
    };
    Dimension {
        name: axis.name.clone(),
        levels: axis.levels.iter().map(level).collect(),
        is_ordered: axis.levels.iter().all(|level| matches!(level.sets[..], [(_, Value::Number(_))])),
        inertia: 0.0,
        is_basic: false,
    }
}

/// The search skips invalid combinations, so a level that fits none would be ignored silently.
fn check_levels(task: &Task<'_>, space: &Space, axes: &[Axis], source: &Source) -> Result<(), UserError> {
    let mut stream = Stream::new(0, "tuning space", 0, 0);
    for (index, axis) in axes.iter().enumerate() {
        for (number, level) in axis.levels.iter().enumerate() {
            // A level that is valid alone is not to blame for the mistakes of other axes.
            let Err(error) = task.variant(&level.sets.iter().cloned().collect()) else { continue };
            let fits = (0..ATTEMPTS).any(|_| {
                let mut point = space.random(&mut stream);
                point[index] = number;
                task.variant(&space.changes(task, &point)).is_ok()
            });
            if !fits {
                return Err(source.error(&level.path, error.message, error.allowed, error.next_step));
            }
        }
    }
    Ok(())
}
