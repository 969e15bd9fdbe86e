//! The whole scenario: the closed [`ScenarioFile`] with the keys that were added since. Only this file joins and splits them.
//!
//! [`Written`] is closed too, so the added keys travel in its [`Source`].

use super::added::AddedKeys;
use super::file::ScenarioFile;
use super::flower::{self, FlowerFile};
use super::{Source, Written};
use hcddl_domain::error::UserError;
use schemars::SchemaGenerator;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::LazyLock;

static DEFAULTS: LazyLock<Value> = LazyLock::new(|| json!(AddedKeys::default()));

/// Each key with its section and value.
fn entries(sections: &Value) -> impl Iterator<Item = (&String, &String, &Value)> {
    let sections = sections.as_object().into_iter().flatten();
    sections.flat_map(|(section, keys)| {
        keys.as_object().into_iter().flatten().map(move |(key, value)| (section, key, value))
    })
}

fn overlay(mut scenario: Value, keys: &Value) -> Value {
    for (section, key, value) in entries(keys).filter(|(.., value)| !value.is_null()) {
        scenario[section][key] = value.clone();
    }
    scenario
}

impl Source {
    /// Takes the added keys out of a scenario. They are stored as they serialise, so that `60s` and `1min` give one digest.
    pub(super) fn take_added_keys(&mut self, scenario: &mut Value) -> Result<(), UserError> {
        let mut taken = json!({});
        for (section, key, _) in entries(&DEFAULTS) {
            let value = scenario.get_mut(section).and_then(|keys| keys.as_object_mut()?.shift_remove(key));
            if let Some(value) = value.filter(|value| !value.is_null()) {
                taken[section][key] = value;
            }
        }
        let typed = json!(self.typed::<AddedKeys>(taken.clone())?);
        self.added_keys = Value::Null;
        for (section, key, _) in entries(&taken) {
            self.added_keys[section][key] = typed[section][key].clone();
        }
        Ok(())
    }

    pub(super) fn added(&self) -> AddedKeys {
        AddedKeys::deserialize(overlay(json!({}), &self.added_keys))
            .expect("they were checked when they were taken")
    }

    /// The added keys that are written, or null.
    pub(super) fn written_added_keys(&self) -> Value {
        overlay(Value::Null, &self.added_keys)
    }
}

impl Written {
    /// The scenario as a user would write it, with `file` in the place of its own. An added key appears only if it is
    /// written, so that a new one changes no stored digest.
    #[doc(hidden)]
    #[must_use]
    pub fn whole(&self, file: &ScenarioFile) -> Value {
        let mut scenario = overlay(json!(file), &self.source.added_keys);
        flower::put_back(&mut scenario);
        scenario
    }

    fn inlined(&self) -> Value {
        let mut scenario = overlay(json!(self.file), &self.source.added_keys);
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
pub(super) fn added_beside(path: &str) -> impl Iterator<Item = &str> {
    let own = path.rsplit_once('.').map(|(section, _)| section);
    let keys = entries(&DEFAULTS).filter(move |(section, ..)| Some(section.as_str()) == own);
    keys.map(|(_, key, _)| key.as_str()).chain(own.is_none().then_some(flower::KEY))
}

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
