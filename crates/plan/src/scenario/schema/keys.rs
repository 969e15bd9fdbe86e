//! A schema as a flat list of keys, for the manual and `hcddl list`.

use super::aliases;
use hcddl_domain::Options;
use serde_json::{Value, json};

#[derive(Clone, Debug, PartialEq, serde::Serialize)]
pub struct Key {
    pub path: String,
    pub kind: String,
    /// Empty if it has none, or `required`.
    pub default: String,
    pub meaning: String,
}

/// A component's options, with those within them.
#[must_use]
pub fn of_options(options: Options) -> Vec<Key> {
    let mut generator = schemars::SchemaGenerator::default();
    let mut schema = options(&mut generator).to_value();
    schema["$defs"] = json!(generator.definitions());
    of(&schema)
}

pub(super) fn of(schema: &Value) -> Vec<Key> {
    let mut keys = Vec::new();
    add(schema, schema, "", &[], &mut keys);
    keys
}

/// `outer` has the definitions that this lies in, since a type may contain itself.
fn add(root: &Value, schema: &Value, above: &str, outer: &[&Value], keys: &mut Vec<Key>) {
    let shape = target(root, schema);
    if !shape.is_object() || outer.iter().any(|other| std::ptr::eq(*other, shape)) {
        return;
    }
    let outer = [outer, &[shape]].concat();
    for (name, property) in shape["properties"].as_object().into_iter().flatten() {
        let (path, meaning) = (format!("{above}{name}"), meaning(root, property));
        // The name of a component is none of its options.
        let is_tag = name == "name" && meaning.is_empty();
        if is_tag || meaning.starts_with(aliases::ALIAS_OF) || keys.iter().any(|key| key.path == path) {
            continue;
        }
        let default = match &property["default"] {
            _ if shape["required"].as_array().is_some_and(|all| all.iter().any(|one| one == name)) => {
                "required".to_owned()
            }
            Value::Null | Value::Object(_) => String::new(),
            Value::String(text) if text.is_empty() => String::new(),
            Value::String(text) => format!("`{text}`"),
            // An f32 would show the digits of its nearest f64.
            other if property["format"] == "float" => {
                format!("`{:?}`", other.as_f64().unwrap_or_default() as f32)
            }
            other => format!("`{other}`"),
        };
        keys.push(Key { path: path.clone(), kind: type_name(root, property), default, meaning });
        add(root, property, &format!("{path}."), &outer, keys);
    }
    add(root, &shape["items"], &format!("{above}N."), &outer, keys);
    add(root, &shape["additionalProperties"], &format!("{above}NAME."), &outer, keys);
    forms(shape).for_each(|form| add(root, form, above, &outer, keys));
}

fn forms(shape: &Value) -> impl Iterator<Item = &Value> {
    ["anyOf", "oneOf"].into_iter().filter_map(|key| shape[key].as_array()).flatten()
}

/// With that of each named value.
fn meaning(root: &Value, property: &Value) -> String {
    let shape = target(root, property);
    let own = property["description"].as_str().or(shape["description"].as_str()).unwrap_or_default();
    let values =
        forms(shape).filter_map(|form| Some((form["const"].as_str()?, form["description"].as_str()?)));
    let unmentioned = values.filter(|(value, _)| !own.contains(&format!("`{value}`")));
    unmentioned
        .fold(own.to_owned(), |text, (value, meaning)| format!("{text} `{value}`: {meaning}"))
        .replace('\n', " ")
}

/// The definition behind `$ref`, or a lone `allOf`/`anyOf` with null.
fn target<'a>(root: &'a Value, schema: &'a Value) -> &'a Value {
    if let Some(name) = schema["$ref"].as_str() {
        let name = name.trim_start_matches("#/$defs/");
        return target(root, &root["$defs"][name]);
    }
    for key in ["allOf", "anyOf"] {
        if let Some(options) = schema[key].as_array() {
            let mut real = options.iter().filter(|option| option["type"] != "null");
            if let (Some(only), None) = (real.next(), real.next()) {
                return target(root, only);
            }
        }
    }
    schema
}

fn type_name(root: &Value, property: &Value) -> String {
    if let Some(name) = property["$ref"]
        .as_str()
        .or_else(|| property["anyOf"].as_array()?.iter().find_map(|option| option["$ref"].as_str()))
    {
        match name.trim_start_matches("#/$defs/") {
            "Amount" | "TopologyPlace" => return "component".to_owned(),
            name if name.starts_with("choice-of-") => return "component".to_owned(),
            "Duration" => return "duration".to_owned(),
            "Every" => return "number, duration or percentage".to_owned(),
            "Rate" => return "bandwidth".to_owned(),
            "Bytes" => return "size".to_owned(),
            "LiarsFile" => return "text, list or number".to_owned(),
            "Goal" => return "text or map".to_owned(),
            "DropoutFile" => return "number or map".to_owned(),
            "PlaceFile" | "TracePlaceFile" | "MixingFile" => return "text or list".to_owned(),
            _ => {}
        }
    }
    let shape = target(root, property);
    let names = shape["enum"].as_array().cloned().or_else(|| {
        let options = shape["oneOf"].as_array()?;
        options.iter().map(|option| option.get("const").cloned()).collect::<Option<Vec<_>>>()
    });
    if let Some(names) = names {
        let names: Vec<String> = names.iter().filter_map(Value::as_str).map(|n| format!("`{n}`")).collect();
        return names.join(" or ");
    }
    let kind = match &shape["type"] {
        Value::Array(kinds) => kinds.iter().find(|kind| *kind != "null").cloned().unwrap_or_default(),
        other => other.clone(),
    };
    match kind.as_str().unwrap_or_default() {
        "integer" => "whole number",
        "number" => "number",
        "boolean" => "true or false",
        "string" => "text",
        "array" => "list",
        "object" => "map",
        _ => "",
    }
    .to_owned()
}
