//! The keys of a study that are newer than the closed [`StudyFile`](super::file::StudyFile).

use super::axis::Axis;
use super::file::{SeedList, StudyWritten, label};
use hcddl_domain::error::UserError;
use hcddl_plan::scenario::Source;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// Hardware seeds are run as the last axis, over this key of the scenario. Statistics treat them as seeds again.
pub const HARDWARE: &str = "seeds.hardware";
pub const TUNED: &str = "tuned";
pub(super) const COMPARE: &str = "compare";
pub(super) const RANK_BY: &str = "rank_by";
pub(super) const BASELINE: &str = "baseline";
/// Takes the place of the data seeds, each of which then seeds everything else too.
pub(super) const REPEATS: &str = "seeds.repeats";
const TUNING_SEEDS: &str = "seeds.tuning";

/// Leaves what the closed struct can hold.
pub(super) fn take(source: &Source, study: &mut Value) -> Result<(), UserError> {
    let Some(keys) = study.as_object_mut() else { return Ok(()) };
    keys.retain(|key, _| ![super::trial::KEY, TUNED, COMPARE, RANK_BY, BASELINE].contains(&key.as_str()));
    if let Some(Value::Object(seeds)) = keys.get_mut("seeds") {
        seeds.shift_remove("tuning");
        if let Some(repeats) = seeds.shift_remove("repeats") {
            if let Some(other) = seeds.keys().next() {
                let message = format!("`repeats` varies all seeds together, but `{other}` is set too");
                return Err(source.error(REPEATS, message, "", "keep one of the two"));
            }
            let repeats: SeedList = serde_json::from_value(repeats)
                .map_err(|error| source.error(REPEATS, error.to_string(), "", ""))?;
            keys["seeds"] = json!({"data": repeats.0, "init": 1, "interleaving": 1});
        }
    }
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
        error.allowed += if error.path.starts_with("seeds.") {
            ", hardware, repeats, tuning"
        } else {
            ", tuned, compare, rank_by, baseline"
        };
    }
    error
}

/// These keys are read from the study's text, so a `--set` option for one of them must be written into that text.
pub(super) fn is_read_from_text(key: &str) -> bool {
    [RANK_BY, BASELINE, TUNING_SEEDS, REPEATS, "seeds"].contains(&key)
}

pub(super) fn typed<T: DeserializeOwned>(study: &StudyWritten, key: &str) -> Result<Option<T>, UserError> {
    let (_, value) = Source::read(&study.source.file, &study.text)?;
    let own = key.split('.').fold(&value, |above, name| &above[name]);
    serde_json::from_value(own.clone()).map_err(|error| {
        let message = error.to_string().replace("unknown variant", "unknown value");
        study.source.error(key, message, "", "")
    })
}

pub(super) fn tuning_seeds(study: &StudyWritten, is_tuned: bool) -> Result<Option<usize>, UserError> {
    let Some(value) = typed::<Value>(study, TUNING_SEEDS)? else { return Ok(None) };
    match value.as_u64() {
        _ if !is_tuned => Err(study.source.error(
            TUNING_SEEDS,
            "nothing is tuned",
            "",
            "add `tuned`, or leave this key out",
        )),
        Some(count @ 1..=1000) => Ok(Some(count as usize)),
        _ => Err(study.source.error(
            TUNING_SEEDS,
            format!("expected a number of seeds, found `{}`", label(&value)),
            "1 to 1000",
            "",
        )),
    }
}

/// The level that `baseline` names of each compared axis.
pub(super) fn baseline(
    study: &StudyWritten,
    axes: &[Axis],
    compared: &[String],
) -> Result<Vec<String>, UserError> {
    let Some(value) = typed::<Value>(study, BASELINE)? else { return Ok(Vec::new()) };
    let names = match &value {
        Value::Array(names) if compared.len() > 1 => names.iter().map(label).collect(),
        name => vec![label(name)],
    };
    let labels = |axis: &Axis| Vec::from_iter(axis.levels.iter().map(|level| level.label.clone()));
    let levels = Vec::from_iter(axes.iter().filter(|axis| compared.contains(&axis.name)).map(labels));
    if names.len() == levels.len() && names.iter().zip(&levels).all(|(name, known)| known.contains(name)) {
        return Ok(names);
    }
    let next_step = format!("name one level of each axis that is compared: [{}]", compared.join(", "));
    Err(study.source.error(
        BASELINE,
        format!("there is no method `{}`", label(&value)),
        levels.concat().join(", "),
        next_step,
    ))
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
