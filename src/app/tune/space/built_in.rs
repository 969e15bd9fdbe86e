//! The space that is searched unless the user gives one. It is centred on the user's own settings.

use super::tier::{Tier, scale_rate};
use super::{Dimension, Edit, Level, Space, topology};
use crate::app::Usage;
use crate::app::tune::task::{Changes, Task};
use hcddl_domain::Choice;
use serde_json::{Value, json};

/// What `--only` can name, in the order in which the edits must apply.
const GROUPS: [&str; 6] = ["topology", "policy", "cohort", "local_steps", "learning_rate", "compression"];
const LOCAL_POLICIES: [&str; 3] = ["fedavg", "fedbuff", "fedasync"];
const ROOT_POLICIES: [&str; 6] = ["fedavg", "fedbuff", "fedasync", "fedavgm", "fedadam", "scaffold"];
const UPDATE_CODECS: [&str; 5] = ["fp16", "qsgd(8)", "qsgd(4)", "top_k(0.1)", "top_k(0.01)"];
/// The second is refused for models and never runs. Stored searches identify their space by this list.
const MODEL_CODECS: [&str; 2] = ["fp16", "qsgd(8)"];

pub fn space(task: &Task<'_>, only: &[String]) -> Result<Space, Usage> {
    if let Some(name) = only.iter().find(|name| !GROUPS.contains(&name.as_str())) {
        return Err(Usage(format!("--only: expected some of {}, found `{name}`", GROUPS.join(", "))));
    }
    let mut space = Space { dimensions: Vec::new(), notes: Vec::new(), tiers: Tier::all(task, &task.plan) };
    for group in GROUPS.into_iter().filter(|group| only.is_empty() || only.iter().any(|name| name == group)) {
        let mut dimensions = match group {
            "topology" => shapes(task, &mut space),
            "local_steps" => vec![local_steps(task)],
            "learning_rate" => client_rates(task),
            "compression" if task.plan.peers.is_some() => {
                let level = |codec: &str| set(codec, "peers.compression", codec.into());
                vec![unordered("peers' compression", 0.0, UPDATE_CODECS.map(level).into())]
            }
            _ => Vec::new(),
        };
        dimensions
            .iter_mut()
            .for_each(|dimension| dimension.is_basic = matches!(group, "local_steps" | "learning_rate"));
        for (index, tier) in space.tiers.iter().enumerate() {
            match tier.fixed_by.filter(|_| matches!(group, "policy" | "cohort")) {
                Some(reason) => {
                    space.notes.push(format!("the policy and cohort of `{}`: {reason}", tier.key))
                }
                None => dimensions.extend(of_tier(task, group, index, tier)),
            }
        }
        dimensions.retain(|dimension| dimension.levels.len() > 1);
        if dimensions.is_empty() && !only.is_empty() {
            let reason = space.notes.last().map_or(String::new(), |note| format!(" ({note})"));
            return Err(Usage(format!(
                "--only: `{group}` cannot be searched in this scenario{reason}; leave it out, or use --space"
            )));
        }
        space.dimensions.extend(dimensions);
    }
    space.notes.sort();
    space.notes.dedup();
    Ok(space)
}

fn keep() -> Level {
    Level { label: "as written".to_owned(), edit: Edit::Keep }
}

pub(super) fn set(label: &str, key: &str, value: Value) -> Level {
    Level { label: label.to_owned(), edit: Edit::Set(Changes::from_iter([(key.to_owned(), value)])) }
}

fn unordered(name: &str, inertia: f64, mut levels: Vec<Level>) -> Dimension {
    levels.insert(0, keep());
    Dimension { name: name.to_owned(), levels, is_ordered: false, inertia, is_basic: false }
}

/// `own` is the place of the user's setting among the levels.
pub(super) fn ordered(name: &str, inertia: f64, own: usize, mut levels: Vec<Level>) -> Dimension {
    levels.insert(own.min(levels.len()), keep());
    Dimension { name: name.to_owned(), levels, is_ordered: true, inertia, is_basic: false }
}

fn shapes(task: &Task<'_>, space: &mut Space) -> Vec<Dimension> {
    let (changes, plan) = match topology::other(task, &space.tiers) {
        Ok(other) => other,
        Err(reason) => {
            space.notes.push(format!("flat against tree: {reason}"));
            return Vec::new();
        }
    };
    let others = Tier::all(task, &plan);
    let label = if others.len() > 1 { "tree" } else { "flat" }.to_owned();
    for mut other in others {
        other.children_reshaped = std::mem::take(&mut other.children);
        match space.tiers.iter_mut().find(|tier| tier.key == other.key) {
            Some(tier) => tier.children_reshaped = other.children_reshaped,
            None => space.tiers.push(other),
        }
    }
    vec![unordered("topology", 0.3, vec![Level { label, edit: Edit::Reshape(changes) }])]
}

/// Powers of two from a fraction of an epoch to several epochs.
fn local_steps(task: &Task<'_>) -> Dimension {
    let own = task.local_steps(&task.plan);
    let range = own.min(task.epoch) / 16..=own.max(task.epoch).saturating_mul(4).max(64);
    // Without the key, the number depends on the policy.
    let is_written = task.written.source.has("training.local");
    let steps = (0..32)
        .map(|power| 1u64 << power)
        .filter(|steps| range.contains(steps) && (*steps != own || !is_written));
    let level = |steps: u64| set(&steps.to_string(), "training.local", json!({ "steps": steps }));
    ordered(
        "local steps",
        0.0,
        steps.clone().filter(|steps| *steps < own).count(),
        steps.map(level).collect(),
    )
}

fn client_rates(task: &Task<'_>) -> Vec<Dimension> {
    let file = &task.written.file;
    let rates = |name: &str, key: &str, example: &str, choice: Choice| {
        let level =
            |factor: f64| Some(set(&format!("{factor}x"), key, scale_rate(choice.clone(), example, factor)?));
        ordered(name, 0.0, 2, [0.25, 0.5, 2.0, 4.0, 8.0, 16.0].into_iter().filter_map(level).collect())
    };
    if task.plan.peers.as_ref().is_some_and(|peers| !peers.local_steps) {
        let algorithm = file.peers.clone().unwrap_or_default().algorithm.resolve(task.registry).into_iter();
        return algorithm
            .map(|(row, choice)| rates("peers' learning rate", "peers.algorithm", row.example, choice))
            .collect();
    }
    let implied = task.plan.tiers.iter().find_map(|tier| task.composition(&tier.policy)?.local.optimizer);
    let optimizer = match implied.filter(|_| !task.written.source.has("training.optimizer")) {
        Some(choice) => task.registry.local_optimizers.resolve(&choice),
        None => file.training.optimizer.resolve(task.registry),
    };
    optimizer
        .into_iter()
        .map(|(row, choice)| rates("client learning rate", "training.optimizer", row.example, choice))
        .collect()
}

fn of_tier(task: &Task<'_>, group: &str, index: usize, tier: &Tier) -> Vec<Dimension> {
    let name = |what: &str| format!("{}: {what}", tier.key);
    let choices = |key: &'static str, inertia: f64, values: &[&str]| {
        let level = |label: &str, value: Value| Level {
            label: label.to_owned(),
            edit: Edit::Tier(index, key, value),
        };
        let is_written = task.written.source.has(&format!("tiers.{}.{key}", tier.key));
        let levels = values.iter().map(|value| level(value, json!(value)));
        unordered(
            &name(key),
            inertia,
            levels.chain(is_written.then(|| level("default", Value::Null))).collect(),
        )
    };
    match group {
        "policy" => {
            let all = if tier.is_root { &ROOT_POLICIES[..] } else { &LOCAL_POLICIES };
            let others = all.iter().copied().filter(|policy| tier.policy != Choice::named(policy));
            let level =
                |policy: &'static str| Level { label: policy.to_owned(), edit: Edit::Policy(index, policy) };
            vec![unordered(&name("policy"), 0.2, others.map(level).collect())]
        }
        "cohort" => {
            let level = |(fraction, fastest): (f64, bool)| Level {
                label: format!("{} {} %", if fastest { "fastest" } else { "random" }, 100.0 * fraction),
                edit: Edit::Cohort(index, fraction, fastest),
            };
            let cohorts = [
                (1.0, false),
                (0.75, true),
                (0.5, true),
                (0.25, true),
                (0.5, false),
                (0.25, false),
                (0.1, false),
            ];
            vec![unordered(&name("cohort or buffer"), 0.2, cohorts.map(level).into())]
        }
        "local_steps" if !tier.is_root => {
            vec![choices("uplink.push", 0.2, &["every(2)", "every(4)", "every(8)"])]
        }
        "learning_rate" if tier.is_root => {
            let level =
                |factor: f64| Level { label: format!("{factor}x"), edit: Edit::ServerRate(index, factor) };
            vec![ordered(&name("learning rate"), 0.6, 2, [0.25, 0.5, 1.5, 2.0, 4.0].map(level).into())]
        }
        "compression" => vec![
            choices("compression.up", 0.1, &UPDATE_CODECS),
            choices("compression.down", 0.0, &MODEL_CODECS),
        ],
        _ => Vec::new(),
    }
}
