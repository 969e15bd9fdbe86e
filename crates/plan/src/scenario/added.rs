//! Keys that are newer than the closed struct of their section. They are taken out before a scenario is read, travel in its
//! [`Source`], and are put back wherever it is written.

use super::Source;
use super::file::ScenarioFile;
use super::flower::{self, FlowerFile};
use crate::plan::extension::ThresholdMetric;
use hcddl_domain::error::UserError;
use schemars::{JsonSchema, SchemaGenerator};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// A field for each section. Every key is optional.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct AddedKeys {
    pub evaluation: EvaluationFile,
    pub training: TrainingFile,
    pub deploy: DeployFile,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct DeployFile {
    /// How long a server waits for enough workers, also in a simulation. A deployment then ends, and can be resumed.
    /// Default: `1h`.
    pub max_pause: Option<hcddl_domain::units::Duration>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct TrainingFile {
    /// Ends the run when any metric reaches a bound, as in `{metric: mae, at_most: 3}`. It replaces `target_accuracy`.
    pub target: Option<crate::plan::Target>,
}

/// Named as the closed struct, whose schema it extends.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct EvaluationFile {
    /// Under differential privacy, the noise that sites add to their evaluation sums, divided by one record's largest effect.
    /// 0 sends exact sums, which the epsilon does not cover. Default with DP-SGD: 10, times the square root of the number of
    /// evaluations, divided by `training.privacy.epsilon` if that is set.
    pub noise_multiplier: Option<f64>,
    /// Which version is saved as `model.safetensors` and gives the run's scores. Default: `last`.
    pub keep: Option<Keep>,
    /// Early stopping: ends the run after so many evaluations without a new best on the validation set.
    pub patience: Option<u32>,
    /// Chooses the decision threshold between two classes for this metric on the validation set. Default: a probability of 0.5.
    pub threshold: Option<ThresholdMetric>,
    /// Whether each peer's model, or each client's personal one, is saved in `own_models/`.
    pub own_models: Option<bool>,
}

/// A version of the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Keep {
    /// The last one.
    Last,
    /// The best by `evaluation.best`, unless a target ends the run.
    Best,
}

impl AddedKeys {
    /// Each key with its section and value.
    fn entries(&self) -> Vec<(String, String, Value)> {
        let pairs = |map: Value| map.as_object().cloned().unwrap_or_default().into_iter();
        pairs(json!(self))
            .flat_map(|(section, keys)| pairs(keys).map(move |(key, value)| (section.clone(), key, value)))
            .collect()
    }
}

impl Source {
    pub(super) fn take_added_keys(&mut self, scenario: &mut Value) -> Result<(), UserError> {
        let mut taken = json!({});
        for (section, key, _) in self.added.entries() {
            if let Some(value) =
                scenario.get_mut(&section).and_then(|keys| keys.as_object_mut()?.shift_remove(&key))
            {
                taken[section][key] = value;
            }
        }
        self.added = self.typed(taken)?;
        Ok(())
    }

    /// Adds the written keys that a serialised [`ScenarioFile`] lacks.
    #[doc(hidden)]
    pub fn put_added_keys(&self, scenario: &mut Value) {
        for (section, key, value) in self.added.entries().into_iter().filter(|(.., value)| !value.is_null()) {
            scenario[section][key] = value;
        }
        flower::put_back(scenario);
    }
}

/// The added keys of the section that a key path is in.
pub(super) fn beside(path: &str) -> impl Iterator<Item = String> {
    let own = path.rsplit_once('.').map(|(section, _)| section);
    AddedKeys::default()
        .entries()
        .into_iter()
        .filter(move |(section, ..)| Some(section.as_str()) == own)
        .map(|(_, key, _)| key)
        .chain(own.is_none().then(|| flower::KEY.to_owned()))
}

/// The schema of a scenario with the added keys.
pub(super) fn schema(mut generator: SchemaGenerator) -> Value {
    let mut app = generator.subschema_for::<Option<FlowerFile>>().to_value();
    let mut schema = generator.into_root_schema_for::<ScenarioFile>().to_value();
    app["description"] = schema["$defs"]["FlowerFile"]["description"].clone();
    app["default"] = Value::Null;
    schema["properties"][flower::KEY] = app;
    let added = SchemaGenerator::default().into_root_schema_for::<AddedKeys>().to_value();
    for (section, definition) in added["$defs"].as_object().into_iter().flatten() {
        if schema["$defs"].get(section).is_none() {
            schema["$defs"][section] = definition.clone();
        }
        for (key, property) in definition["properties"].as_object().into_iter().flatten() {
            schema["$defs"][section]["properties"][key] = property.clone();
        }
    }
    schema
}
