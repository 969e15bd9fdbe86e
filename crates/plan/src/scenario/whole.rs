//! The whole scenario: the closed [`ScenarioFile`] with the keys that were added since. Only this file joins and splits them.
//!
//! [`Written`] is closed too, so the added keys travel in its [`Source`].

use super::added::{AddedKeys, TierFile};
use super::file::ScenarioFile;
use super::flower::{self, FlowerFile};
use super::{Source, Written};
use hcddl_domain::error::UserError;
use hcddl_learn::privacy::Privacy;
use schemars::SchemaGenerator;
use serde::Deserialize;
use serde_json::{Value, json};
use std::path::Path;

/// The sections that hold a key, and the key.
type Key = Vec<String>;

/// The keys of `evaluation` that the closed struct has too. Only the values that it cannot hold are added.
const WIDENED: [[&str; 2]; 2] = [["evaluation", "every"], ["evaluation", "best"]];

fn fits_closed_struct([_, key]: &[&str; 2], value: &Value) -> bool {
    match *key {
        "every" => value.as_str().is_none_or(|text| text.parse::<u64>().is_ok()),
        _ => crate::plan::BestBy::deserialize(value).is_ok(),
    }
}

/// The path of each added key, for the tiers that a scenario names.
fn keys(scenario: &Value) -> Vec<Key> {
    fn leaves(value: &Value) -> Vec<Key> {
        let Value::Object(section) = value else { return vec![Key::new()] };
        let below = |(name, value): (&String, &Value)| -> Vec<Key> {
            leaves(value).into_iter().map(|rest| [vec![name.clone()], rest].concat()).collect()
        };
        section.iter().flat_map(below).collect()
    }
    let tiers = scenario["tiers"].as_object().into_iter().flatten();
    let tiers = tiers.map(|(name, _)| (name.clone(), TierFile::default())).collect();
    leaves(&json!(AddedKeys { tiers, ..AddedKeys::default() }))
}

fn get<'v>(scenario: &'v Value, key: &[impl AsRef<str>]) -> Option<&'v Value> {
    Some(key.iter().fold(scenario, |section, name| &section[name.as_ref()])).filter(|value| !value.is_null())
}

fn set(scenario: &mut Value, key: &[impl AsRef<str>], value: Value) {
    *key.iter().fold(scenario, |section, name| &mut section[name.as_ref()]) = value;
}

fn overlay(mut scenario: Value, added: &Value) -> Value {
    for key in keys(added) {
        get(added, &key).into_iter().for_each(|value| set(&mut scenario, &key, value.clone()));
    }
    scenario
}

impl Source {
    /// Takes the added keys out of a scenario. They are stored as they serialise, so that `60s` and `1min` give one digest.
    pub(super) fn take_added_keys(&mut self, scenario: &mut Value) -> Result<(), UserError> {
        let privacy = &scenario["training"]["privacy"];
        self.omits_noise = privacy["noise"].is_null() && !privacy["epsilon"].is_null();
        let mut taken = overlay(json!({}), scenario);
        let closed = Vec::from_iter(
            WIDENED.iter().filter(|key| get(&taken, *key).is_none_or(|value| fits_closed_struct(key, value))),
        );
        for key in &closed {
            set(&mut taken, *key, Value::Null);
        }
        let typed = json!(self.typed::<AddedKeys>(taken.clone())?);
        self.added_keys = Value::Null;
        for key in keys(scenario).iter().filter(|key| closed.iter().all(|closed| **key != **closed)) {
            let Some((name, sections)) = key.split_last() else { continue };
            let section = sections.iter().try_fold(&mut *scenario, |above, section| above.get_mut(section));
            section.and_then(|section| section.as_object_mut()?.shift_remove(name));
            if let Some(value) = get(&taken, key).and(get(&typed, key)) {
                set(&mut self.added_keys, key, value.clone());
            }
        }
        Ok(())
    }

    /// Lets plan.yml name the Python file from any folder.
    pub(super) fn locate_python_file(&mut self, folder: &Path) {
        if let Some(Ok(path)) = self.added().python.map(|file| std::path::absolute(folder.join(file))) {
            self.added_keys["python"] = path.display().to_string().into();
        }
    }

    /// A program may have set the noise since the scenario was read.
    pub(super) fn leaves_noise_open(&self, file: &ScenarioFile) -> bool {
        let has_rounds = file.training.rounds.is_some() || file.training.max_time.is_none();
        self.omits_noise
            && has_rounds
            && file.training.privacy.is_some_and(|own| own.noise == Privacy::default().noise)
    }

    pub(super) fn added(&self) -> AddedKeys {
        AddedKeys::deserialize(overlay(json!({}), &self.added_keys))
            .expect("they were checked when they were taken")
    }

    /// The added keys that are written and count in a digest, or null. Code counts by its fingerprint, not by its path.
    pub(super) fn written_added_keys(&self) -> Value {
        let mut added = self.added_keys.clone();
        added["python"] = Value::Null;
        overlay(Value::Null, &added)
    }
}

impl Written {
    /// The scenario as a user would write it, with `file` in the place of its own. An added key appears only if it is
    /// written, so that a new one changes no stored digest.
    #[doc(hidden)]
    #[must_use]
    pub fn whole(&self, file: &ScenarioFile) -> Value {
        let mut scenario = self.joined(file);
        flower::put_back(&mut scenario);
        scenario
    }

    fn joined(&self, file: &ScenarioFile) -> Value {
        let mut scenario = overlay(json!(file), &self.source.added_keys);
        if self.source.leaves_noise_open(file)
            && let Some(Value::Object(privacy)) = scenario.pointer_mut("/training/privacy")
        {
            privacy.shift_remove("noise");
        }
        scenario
    }

    /// Keeps the default noise multiplier under any budget.
    #[doc(hidden)]
    pub fn fix_noise(&mut self) {
        self.source.omits_noise = false;
    }

    fn inlined(&self) -> Value {
        let mut scenario = self.joined(&self.file);
        if let Some((topology, _)) = &self.topology {
            scenario["topology"] = topology.clone();
        }
        scenario
    }

    /// Every key with its value, written or not, and the topology's file inlined.
    pub(super) fn with_defaults(&self) -> Value {
        overlay(self.inlined(), &json!(self.source.added()))
    }

    /// Changes any keys. They do not count as written by the user.
    pub(super) fn edit(&mut self, change: impl FnOnce(&mut Value)) -> Result<(), UserError> {
        let mut scenario = self.inlined();
        change(&mut scenario);
        self.source.take_added_keys(&mut scenario)?;
        self.file = self.source.typed(scenario)?;
        self.topology = None;
        Ok(())
    }
}

/// The added keys of the section that a key path is in.
pub(super) fn added_beside(path: &str) -> Vec<String> {
    let mut own: Vec<&str> = path.split('.').collect();
    own.pop();
    let mut scenario = Value::Null;
    set(&mut scenario, &own, Value::Null);
    let beside = keys(&scenario)
        .into_iter()
        .filter(|key| WIDENED.iter().all(|widened| key != widened))
        .filter_map(|mut key| {
            let name = key.pop()?;
            (key == own).then_some(name)
        });
    beside.chain(own.is_empty().then(|| flower::KEY.to_owned())).collect()
}

pub(super) fn schema(mut generator: SchemaGenerator) -> Value {
    let mut app = generator.subschema_for::<Option<FlowerFile>>().to_value();
    let mut schema = generator.into_root_schema_for::<ScenarioFile>().to_value();
    app["description"] = schema["$defs"]["FlowerFile"]["description"].clone();
    app["default"] = Value::Null;
    schema["properties"][flower::KEY] = app;
    let added = SchemaGenerator::default().into_root_schema_for::<AddedKeys>().to_value();
    for key in &added_beside("").into_iter().filter(|key| key != flower::KEY).collect::<Vec<_>>() {
        schema["properties"][key] = added["properties"][key].clone();
    }
    for (section, definition) in added["$defs"].as_object().into_iter().flatten() {
        if schema["$defs"].get(section).is_none() {
            schema["$defs"][section] = definition.clone();
        }
        for (key, property) in definition["properties"].as_object().into_iter().flatten() {
            let whole = &mut schema["$defs"][section]["properties"][key];
            // A section that only leads to added keys stays as the closed struct describes it.
            if !whole.is_null() && property.get("description").is_none() {
                continue;
            }
            let closed = std::mem::replace(whole, property.clone());
            if let Some(default) = closed.get("default") {
                whole["default"] = default.clone();
            }
        }
    }
    schema
}
