//! Adds standard names and aliases to a schema that was derived from the stored spelling.

use crate::scenario::aliases::table::{Key, MULTI_KRUM, NIC, ROOT};
use crate::scenario::aliases::{ComponentAliases, keys_of};
use serde_json::{Value, json};

/// How the description of an alias begins.
pub(super) const ALIAS_OF: &str = "Alias of ";

pub(super) fn add_to_sections(schema: &mut Value) {
    add_to_keys(schema, &keys_of(ROOT).collect::<Vec<_>>());
    for (name, definition) in schema["$defs"].as_object_mut().into_iter().flatten() {
        add_to_keys(definition, &keys_of(name).collect::<Vec<_>>());
        if let Some(words) = definition.get_mut("oneOf").and_then(Value::as_array_mut)
            && let Some(at) = words.iter().position(|word| word["const"] == NIC.stored)
        {
            words.insert(at, words[at].clone());
            words[at]["const"] = NIC.standard.into();
        }
    }
}

/// A component's schema under each of its names.
pub(super) fn of_component(mut schema: Value, aliases: &ComponentAliases) -> Vec<Value> {
    add_to_keys(&mut schema, &aliases.options);
    let Some(names) = aliases.name else { return vec![schema] };
    let named = |name: &str| {
        let mut schema = schema.clone();
        schema["title"] = name.into();
        schema["properties"]["name"] = json!({ "const": name });
        if name == MULTI_KRUM {
            schema["properties"]["num_selected"]["default"] = "auto".into();
        }
        schema
    };
    [names.standard].into_iter().chain(names.aliases()).map(named).collect()
}

fn add_to_keys(schema: &mut Value, keys: &[&Key]) {
    let Some(properties) = schema.get_mut("properties").and_then(Value::as_object_mut) else { return };
    for (stored, mut property) in std::mem::take(properties) {
        let names = keys.iter().map(|key| key.names).find(|names| names.stored == stored);
        let Some(names) = names.filter(|names| names.aliases().next().is_some()) else {
            properties.insert(stored, property);
            continue;
        };
        let mut alias = property.clone();
        alias["description"] = format!("{ALIAS_OF}`{}`.", names.standard).into();
        let listed = names.aliases().collect::<Vec<_>>().join("`, `");
        let description = property["description"].as_str().unwrap_or_default();
        property["description"] = format!("{description} Alias: `{listed}`.").into();
        properties.insert(names.standard.to_owned(), property);
        properties.extend(names.aliases().map(|name| (name.to_owned(), alias.clone())));
    }
}
