//! The keys of a study that are newer than the closed [`StudyFile`](super::file::StudyFile).

use super::axis::Axis;
use super::file::{SeedList, StudyWritten, label};
use hcddl_domain::error::UserError;
use hcddl_plan::scenario::Source;
use serde_json::{Value, json};

/// Hardware seeds are run as the last axis, over this key of the scenario. Statistics treat them as seeds again.
pub const HARDWARE: &str = "seeds.hardware";
pub const TUNED: &str = "tuned";
pub(super) const COMPARE: &str = "compare";

/// Leaves what the closed struct can hold.
pub(super) fn take(source: &Source, study: &mut Value) -> Result<(), UserError> {
    let Some(keys) = study.as_object_mut() else { return Ok(()) };
    keys.retain(|key, _| ![super::trial::KEY, TUNED, COMPARE].contains(&key.as_str()));
    if keys.get("axes").is_some_and(|axes| axes.get(HARDWARE).is_some()) {
        return Err(source.error("axes", "a seed cannot be an axis", "", "write `hardware` under `seeds`"));
    }
    let Some(seeds) = study["seeds"].as_object_mut().and_then(|seeds| seeds.shift_remove("hardware")) else {
        return Ok(());
    };
    let seeds: SeedList =
        serde_json::from_value(seeds).map_err(|error| source.error(HARDWARE, error.to_string(), "", ""))?;
    if study["axes"].is_null() || study["axes"].is_object() {
        study["axes"][HARDWARE] = json!(seeds.0);
    }
    Ok(())
}

/// Completes the list of keys in the message about an unknown one.
pub(super) fn offer(mut error: UserError) -> UserError {
    if error.message.starts_with("unknown key") {
        error.allowed += if error.path.starts_with("seeds.") { ", hardware" } else { ", tuned, compare" };
    }
    error
}

/// The axes that `tuned` or `compare` names.
pub(super) fn named_axes(study: &StudyWritten, key: &str, axes: &[Axis]) -> Result<Vec<usize>, UserError> {
    if !study.source.has(key) {
        return Ok(Vec::new());
    }
    let (source, mut value) = Source::read(&study.source.file, &study.text)?;
    let names = match value[key].take() {
        Value::Null => Vec::new(),
        Value::Array(names) => names.iter().map(label).collect(),
        name => vec![label(&name)],
    };
    let known: Vec<&str> =
        axes.iter().map(|axis| axis.name.as_str()).filter(|name| *name != HARDWARE).collect();
    if let Some(name) = names.iter().find(|name| !known.contains(&name.as_str())) {
        let next_step = "name an axis under either `tuned` or `compare`";
        return Err(source.error(
            key,
            format!("there is no axis `{name}` to choose"),
            known.join(", "),
            next_step,
        ));
    }
    Ok((0..axes.len()).filter(|axis| names.contains(&axes[*axis].name)).collect())
}
