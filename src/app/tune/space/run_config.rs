//! The built-in space of a Flower app: the keys of its run config that have the names of Flower's own examples.

use super::built_in::{ordered, set};
use super::{Dimension, Space};
use crate::app::Usage;
use crate::app::tune::task::Task;
use serde_json::{Value, json};

/// For each name of `--only`: the keys, and the factors on their values.
const GROUPS: [(&str, &[&str], &[f64]); 3] = [
    ("learning_rate", &["learning-rate", "lr"], &[0.25, 0.5, 2.0, 4.0, 8.0]),
    ("local_steps", &["local-epochs", "local-steps"], &[0.25, 0.5, 2.0, 4.0]),
    ("cohort", &["fraction-train", "fraction-fit"], &[0.25, 0.5, 2.0, 4.0]),
];

pub fn space(task: &Task<'_>, only: &[String]) -> Result<Space, Usage> {
    let (mut space, mut found) =
        (Space { dimensions: Vec::new(), notes: Vec::new(), tiers: Vec::new() }, Vec::new());
    let wanted =
        || GROUPS.iter().filter(|(group, ..)| only.is_empty() || only.iter().any(|name| name == group));
    let mut others = Vec::new();
    for (key, value) in &task.run_config {
        let name = key.rsplit('.').next().unwrap_or(key).replace('_', "-");
        match wanted()
            .find(|(_, keys, _)| keys.contains(&name.as_str()))
            .zip(value.as_f64().filter(|own| *own > 0.0))
        {
            Some(((group, _, factors), own)) => {
                found.push(*group);
                space.dimensions.push(dimension(key, group, own, factors));
            }
            None => others.push(key.as_str()),
        }
    }
    let missing = only.iter().find(|name| !found.contains(&name.as_str()));
    if missing.is_some() || found.is_empty() {
        let what = missing.map_or("that is searched by default".to_owned(), |name| format!("for `{name}`"));
        return Err(Usage(format!(
            "the app's run config has no key {what}; name axes `flower.run_config.KEY` with --space"
        )));
    }
    space.notes.extend((!others.is_empty()).then(|| format!("of the run config: {}", others.join(", "))));
    Ok(space)
}

fn dimension(key: &str, group: &str, own: f64, factors: &[f64]) -> Dimension {
    let scaled = |factor: &f64| match group {
        "local_steps" => json!((own * factor).ceil() as u64),
        "cohort" => json!((own * factor).min(1.0)),
        _ => json!(own * factor),
    };
    let mut values: Vec<Value> =
        factors.iter().map(scaled).filter(|value| value.as_f64() != Some(own)).collect();
    values.dedup();
    let place = values.partition_point(|value| value.as_f64() < Some(own));
    let level = |value: Value| set(&value.to_string(), &format!("flower.run_config.{key}"), value);
    ordered(key, 0.0, place, values.into_iter().map(level).collect())
}
