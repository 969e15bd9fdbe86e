//! The key `flower`. An app is stored as the scenario's learner, so studies share, ship and identify it like any other.

use super::{Source, Written};
use crate::plan::Plan;
use hcddl_domain::error::UserError;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

pub(super) const KEY: &str = "flower";
/// No registered name has a space.
const LEARNER: &str = "Flower app";

/// The keys that apply to an app: the cluster, but nothing about learning.
const KEYS: [&str; 17] = [
    "name",
    "description",
    "seed",
    "seeds",
    KEY,
    "topology",
    "network",
    "devices",
    "hosts",
    "faults",
    "injections",
    "traces",
    "training.max_time",
    "training.target_accuracy",
    "training.target",
    "evaluation.min_site_share",
    "expect",
];

/// What a strategy without a `ServerApp` takes from the scenario as well.
const ROUND_KEYS: [&str; 5] = [
    "training.rounds",
    "evaluation.every",
    "evaluation.at_start",
    "tiers.global.policy",
    "tiers.global.strategy",
];

/// A Flower app, which brings the model, the data and the strategy. It needs the Python package.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct FlowerFile {
    /// The directory with the app's `pyproject.toml`, relative to this file.
    pub app: Option<PathBuf>,
    /// The number of clients, instead of a `topology`.
    pub num_supernodes: Option<usize>,
    /// Overrides of the app's run config.
    pub run_config: Map<String, Value>,
    /// Added to each client's node config. `{partition-id}` in a string is replaced, and a map under a worker's name is for
    /// that worker alone.
    pub node_config: Map<String, Value>,
    /// The app's metrics to report as `loss` and `accuracy`, as in `{accuracy: top1}`.
    pub metric_names: BTreeMap<String, String>,
    /// The strategy that `hcddl.flower.simulate` runs without a `ServerApp`.
    #[schemars(skip)]
    pub strategy: Option<String>,
}

fn keys(has_rounds: bool) -> Vec<&'static str> {
    KEYS.into_iter().chain(ROUND_KEYS.into_iter().filter(|_| has_rounds)).collect()
}

/// Removes every key that is not allowed, and returns the path of the first one.
fn prune(value: &mut Value, above: &str, allowed: &[&str]) -> Option<String> {
    let mut first = None;
    value.as_object_mut()?.retain(|key, value| {
        let (path, section) = (format!("{above}{key}"), format!("{above}{key}."));
        if allowed.iter().any(|allowed| allowed.starts_with(&section)) {
            first = first.take().or(prune(value, &section, allowed));
            return value.as_object().is_some_and(|rest| !rest.is_empty());
        }
        let is_allowed = allowed.contains(&path.as_str());
        first = first.take().or((!is_allowed).then_some(path));
        is_allowed
    });
    first
}

/// Takes the key out of a scenario, and refuses the keys that cannot apply. Returns the learner that stands for it.
pub(super) fn take(source: &mut Source, scenario: &mut Value) -> Result<Option<Value>, UserError> {
    let Some(section) = scenario.as_object_mut().and_then(|keys| keys.shift_remove(KEY)) else {
        return Ok(None);
    };
    if let Some(path) = section.as_str() {
        let next_step = format!("write `flower: {{app: {}}}`", hcddl_domain::text::in_line(path));
        return Err(source.error(KEY, "expected a map, found a text", "", next_step));
    }
    let mut typed: BTreeMap<String, Option<FlowerFile>> = source.typed(json!({ KEY: section }))?;
    let Some(file) = typed.remove(KEY).flatten() else { return Ok(None) };
    let allowed = keys(file.strategy.is_some());
    if let Some(path) = prune(&mut scenario.clone(), "", &allowed) {
        let next_step = "remove it: the app defines the model, data, strategy and rounds; to run its \
                         clients under hcddl's policies, use `hcddl.flower.simulate`";
        return Err(source.error(&path, "does not apply to a Flower app", allowed.join(", "), next_step));
    }
    if scenario.get("topology").is_none() {
        let next_step =
            "write `topology: flat(10)` in the scenario, or pass `--num-supernodes 10` with the app";
        let unset = || source.error("topology", "the number of SuperNodes is not set", "", next_step);
        scenario["topology"] = format!("flat({})", file.num_supernodes.ok_or_else(unset)?).into();
    }
    let mut learner = json!(file);
    learner["name"] = LEARNER.into();
    Ok(Some(learner))
}

/// Undoes [`take`] in a serialised scenario.
pub(super) fn put_back(scenario: &mut Value) {
    if scenario["learner"]["name"] != LEARNER {
        return;
    }
    let mut section = scenario["learner"].as_object().cloned().unwrap_or_default();
    // The topology has the number of clients.
    section.retain(|key, value| {
        !["name", "num_supernodes"].contains(&key.as_str()) && ![Value::Null, json!({})].contains(value)
    });
    prune(scenario, "", &keys(section.contains_key("strategy")));
    scenario[KEY] = section.into();
}

impl super::file::ScenarioFile {
    pub(super) fn flower(&self) -> Option<FlowerFile> {
        let learner = self.learner.as_ref()?.value();
        let mut section = learner.as_object().filter(|_| learner["name"] == LEARNER)?.clone();
        section.shift_remove("name");
        serde_json::from_value(section.into()).ok()
    }
}

impl Written {
    /// Makes the app's path the same from every folder.
    pub(super) fn locate_app(&mut self, folder: &Path) {
        let app = self.file.flower().and_then(|file| file.app).map(|app| folder.join(app));
        if let Some((app, learner)) = app.zip(self.file.learner.as_mut()) {
            let mut value = learner.value().clone();
            value["app"] = app.canonicalize().unwrap_or(app).to_string_lossy().into();
            *learner = value.into();
        }
    }
}

impl Plan {
    /// The section `flower`, if an app does the training.
    #[doc(hidden)]
    #[must_use]
    pub fn flower(&self) -> Option<&Map<String, Value>> {
        self.learning
            .learner
            .as_ref()
            .filter(|learner| learner.name == LEARNER)
            .map(|learner| &learner.options)
    }
}
