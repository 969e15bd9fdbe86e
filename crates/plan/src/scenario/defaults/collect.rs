//! Finds the defaults of a scenario by walking its schema, so that a new key or component needs no code here.

use super::{Values, child, derived};
use crate::plan::Plan;
use crate::registry::Registry;
use crate::scenario::{Source, Written, whole};
use hcddl_cluster::device::Profile;
use hcddl_cluster::net::profile::LinkProfile;
use hcddl_domain::schema::{add, definition};
use hcddl_domain::{Choice, Pluggable, Row, Table};
use hcddl_yaml as yaml;
use schemars::SchemaGenerator;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::LazyLock;

static SCHEMA: LazyLock<Value> = LazyLock::new(|| whole::schema(SchemaGenerator::default()));

/// A key that was left to its default, or a component.
pub(super) struct Setting {
    pub path: Vec<String>,
    /// Whether the scenario names this component.
    pub is_written: bool,
    /// The part of the value that was not written.
    pub defaults: Value,
    /// The value with its defaults filled in.
    pub complete: Value,
}

impl Setting {
    pub fn key(&self) -> String {
        self.path.join(".")
    }
}

/// The settings that have defaults, in the order of the scenario's keys.
pub(super) fn settings(written: &Written, plan: &Plan, registry: &Registry) -> Vec<Setting> {
    let mut file = written.with_defaults();
    let mut walk = Walk {
        source: &written.source,
        tables: registry.outlines().into_iter().map(|table| (definition(table.list), table)).collect(),
        options: BTreeMap::new(),
        derived: BTreeSet::new(),
        found: Vec::new(),
    };
    for (path, value) in derived::values(written, plan, registry) {
        if !written.source.has(&path.join(".")) {
            *path.iter().fold(&mut file, |parent, key| child(parent, key)) = value;
            walk.derived.insert(path);
        }
    }
    walk.key(&SCHEMA, &mut file, &mut Vec::new());
    walk.found
}

struct Walk<'a> {
    source: &'a Source,
    /// By their names in the schema.
    tables: BTreeMap<String, Table<()>>,
    /// Schemas of the components met so far, by table and name.
    options: BTreeMap<(&'static str, &'static str), Rc<Value>>,
    derived: BTreeSet<Vec<String>>,
    found: Vec<Setting>,
}

impl Walk<'_> {
    fn key(&mut self, property: &Value, value: &mut Value, path: &mut Vec<String>) {
        if value.is_null() || *value == "" {
            return;
        }
        let is_default = self.derived.contains(path)
            || (property["default"] == *value && !self.source.has(&path.join(".")));
        let shape = shape(&SCHEMA, property);
        let defaults = if let Some(mut options) = self.component(shape, value) {
            options.shift_insert(0, "name".to_owned(), value["name"].clone());
            if is_default { value.clone() } else { options.into() }
        } else if is_default && !value.is_object() {
            value.clone()
        } else {
            for (key, property, value) in children(shape, value) {
                path.push(key);
                self.key(property, value, path);
                path.pop();
            }
            return;
        };
        self.found.push(Setting {
            path: path.clone(),
            is_written: !is_default,
            defaults,
            complete: value.take(),
        });
    }

    /// Rewrites a component as a map of all its options and returns those that were added; `None` for any other value.
    fn component(&mut self, shape: &Value, value: &mut Value) -> Option<Values> {
        let table = self.tables.get(reference(shape)?)?;
        let (row, choice) = table.resolve(&choice(table, value)?).ok()?;
        let schema =
            self.options.entry((table.list, row.name)).or_insert_with(|| Rc::new(options(table, row)));
        let schema = Rc::clone(schema);
        *value = derived::component(&choice);
        Some(self.fill(&schema, &schema, value))
    }

    /// Adds the missing options at every depth and returns them.
    fn fill(&mut self, root: &Value, schema: &Value, value: &mut Value) -> Values {
        let mut added = Values::new();
        if let (Some(properties), Some(map)) = (schema["properties"].as_object(), value.as_object_mut()) {
            for (key, property) in properties {
                if !property["default"].is_null() && !map.contains_key(key) {
                    map.insert(key.clone(), property["default"].clone());
                    added.insert(key.clone(), Value::Null);
                }
            }
        }
        for (key, property, value) in children(schema, value) {
            let shape = shape(root, property);
            let inner = self.component(shape, value).unwrap_or_else(|| self.fill(root, shape, value));
            if added.contains_key(&key) {
                added.insert(key, value.clone());
            } else if !inner.is_empty() {
                added.insert(key, inner.into());
            }
        }
        added
    }
}

/// A component as written, also without its name, as in `20ms` or `{lr: 0.1}`.
fn choice(table: &Table<()>, value: &Value) -> Option<Choice> {
    let named = Choice::from_value(value).ok().filter(|choice| table.names().contains(&choice.name.as_str()));
    named.or_else(|| {
        let unnamed = Choice::named(table.unnamed?);
        match value {
            Value::Object(map) if !map.contains_key("name") => {
                Some(Choice { options: map.clone(), ..unnamed })
            }
            Value::String(_) | Value::Number(_) => {
                Some(Choice { positional: vec![value.clone()], ..unnamed })
            }
            _ => None,
        }
    })
}

/// The schema of a component's options.
fn options(table: &Table<()>, row: &Row<()>) -> Value {
    let mut generator = SchemaGenerator::default();
    let mut schema = (row.options)(&mut generator);
    if let Some(common) = table.common {
        add(&mut schema, &mut common(&mut generator));
    }
    let mut schema = schema.to_value();
    *child(&mut schema, "$defs") = generator.definitions().clone().into();
    // Devices and links share one schema each; the numbers of a single one are in its example.
    if [Profile::LIST, LinkProfile::LIST].contains(&table.list)
        && let Ok(Value::Object(example)) = yaml::parse(row.example).map(|parsed| parsed.value)
    {
        for (key, value) in example {
            if let Some(Value::Object(option)) = schema["properties"].get_mut(&key) {
                option.insert("default".to_owned(), value);
            }
        }
    }
    schema
}

fn reference(schema: &Value) -> Option<&str> {
    schema["$ref"].as_str()?.strip_prefix("#/$defs/")
}

/// The definition behind references and `Option`s. A reference to a table of components has none and stays.
fn shape<'s>(root: &'s Value, schema: &'s Value) -> &'s Value {
    let defined = reference(schema).and_then(|name| root["$defs"].get(name));
    defined.or_else(|| schema["anyOf"].get(0)).map_or(schema, |inner| shape(root, inner))
}

/// The entries of a map or list, each with its schema. Lists of plain values, which can be very long, have no defaults.
fn children<'s, 'v>(schema: &'s Value, value: &'v mut Value) -> Vec<(String, &'s Value, &'v mut Value)> {
    match value {
        Value::Object(map) => {
            let property =
                |key: &str| schema["properties"].get(key).unwrap_or(&schema["additionalProperties"]);
            map.iter_mut().map(|(key, value)| (key.clone(), property(key), value)).collect()
        }
        Value::Array(items) if reference(&schema["items"]).is_some() => items
            .iter_mut()
            .enumerate()
            .map(|(index, item)| (index.to_string(), &schema["items"], item))
            .collect(),
        _ => Vec::new(),
    }
}
