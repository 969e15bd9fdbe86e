//! What rows and choices are in the JSON Schema of scenarios.

use super::table::{Pick, Pluggable};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::borrow::Cow;
use std::marker::PhantomData;

/// The JSON Schema of a row's options.
pub type Options = fn(&mut SchemaGenerator) -> Schema;

/// The options of a row that reads them as this type: their names, types and defaults, and as descriptions the doc
/// comments of its fields.
pub fn options<T: JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
    T::json_schema(generator)
}

/// The options of a row that reads them as two types, one after the other.
pub fn both<A: JsonSchema, B: JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
    let (mut all, mut more) = (A::json_schema(generator), B::json_schema(generator));
    add(&mut all, &mut more);
    all
}

/// The names of options, in their documented order.
#[must_use]
pub fn option_names(options: Options) -> Vec<String> {
    let schema = options(&mut SchemaGenerator::default());
    let properties = schema.get("properties").and_then(Value::as_object);
    properties.into_iter().flat_map(Map::keys).cloned().collect()
}

/// Adds options to others. What both have may be as either says.
pub fn add(all: &mut Schema, more: &mut Schema) {
    let (all, more) = (all.ensure_object(), more.ensure_object());
    if let Some(Value::Object(more)) = more.remove("properties") {
        let all = all.entry("properties").or_insert_with(|| Map::new().into());
        for (name, option) in more {
            match all.get_mut(&name) {
                Some(own) => *own = json!({ "anyOf": [own, option] }),
                None => all[&name] = option,
            }
        }
    }
    if let Some(Value::Array(more)) = more.remove("required") {
        let all = all.entry("required").or_insert_with(|| Value::Array(vec![]));
        all.as_array_mut().expect("a list of names").extend(more);
    }
}

/// The options of a row that has none: any key is an error.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NoOptions {}

/// Where a schema holds what can be chosen from a table, below `$defs`.
#[must_use]
pub fn definition(list: &str) -> String {
    format!("choice-of-{list}")
}

impl<T: ?Sized + Pluggable> JsonSchema for Pick<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        definition(T::LIST).into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "$ref": format!("#/$defs/{}", definition(T::LIST)) })
    }
}

/// In a schema the type of a text that is the name of a row, without options: `lan-gige`.
pub struct Name<T: ?Sized>(PhantomData<fn() -> *const T>);

impl<T: ?Sized + Pluggable> JsonSchema for Name<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        name_definition(T::LIST).into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "$ref": format!("#/$defs/{}", name_definition(T::LIST)) })
    }
}

/// Where a schema holds the names of a table, below `$defs`.
#[must_use]
pub fn name_definition(list: &str) -> String {
    format!("name-of-{list}")
}
