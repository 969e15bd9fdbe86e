//! Every option of every component has an effect or is reported: alone, and beside each other option.
//!
//! The options, their types and most values come from the schema, so a new one is tested without an entry anywhere.
//! `OPTIONS='devices.* | policies.ssp'` runs all changes of some components.

use super::effects::{Change, Judge, Verdict, assert_acceptable, matches};
use super::read;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The gate takes one in so many changes.
const STRIDE: usize = 13;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Input {
    places: Vec<Place>,
    values: Map<String, Value>,
    not_tested: BTreeMap<String, String>,
}

/// Where in a scenario some components are tried.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Place {
    of: String,
    key: String,
    #[serde(default)]
    sets: Vec<String>,
    /// Options without which the others would not show in a short run.
    #[serde(default)]
    with: Map<String, Value>,
    /// An option that takes the place of one in `with`.
    #[serde(default)]
    instead: BTreeMap<String, String>,
}

/// A component with the two values of one option.
struct Trial<'a> {
    place: &'a Place,
    component: Value,
    option: &'a str,
    values: [Value; 2],
    is_alone: bool,
}

/// The definition behind references and `Option`s.
fn definition<'a>(root: &'a Value, schema: &'a Value) -> &'a Value {
    let inner = schema["$ref"].as_str().and_then(|path| root.pointer(&path[1..]));
    let optional = || schema["anyOf"].get(0).filter(|_| schema["anyOf"][1]["type"] == "null");
    inner.or_else(optional).map_or(schema, |inner| definition(root, inner))
}

/// Two values that differ from the default, as far as the type has so many. The second is the one to stand beside others.
fn derive_values(root: &Value, option: &Value) -> Option<[Value; 2]> {
    let usual = if option["default"].is_null() { &option["examples"][0] } else { &option["default"] };
    let schema = definition(root, option);
    let variants =
        schema["oneOf"].as_array().into_iter().flatten().filter_map(|variant| variant.get("const"));
    let mut words: Vec<&Value> = schema["enum"].as_array().into_iter().flatten().chain(variants).collect();
    words.sort_by_key(|word| *word != usual);
    if let [first, .., last] = words[..] {
        return Some([first.clone(), last.clone()]);
    }
    Some(match schema["type"].get(0).unwrap_or(&schema["type"]).as_str()? {
        "boolean" => [*usual == true, *usual != true].map(Value::from),
        "integer" => [3, 2].map(Value::from),
        "number" => {
            let usual = usual.as_f64().filter(|usual| *usual != 0.0).unwrap_or(1.0);
            [0.25 * usual, 0.625 * usual].map(Value::from)
        }
        _ => return None,
    })
}

impl Input {
    fn values(&self, root: &Value, id: &str, option: &Value) -> Option<[Value; 2]> {
        let reference = option["$ref"].as_str().or(option["anyOf"][0]["$ref"].as_str()).unwrap_or_default();
        let kind = reference.trim_start_matches("#/$defs/");
        let listed =
            self.values.iter().find(|(patterns, _)| matches(patterns, id) || matches(patterns, kind));
        listed
            .map(|(_, values)| [values[0].clone(), values[1].clone()])
            .or_else(|| derive_values(root, option))
    }

    fn is_tested(&self, id: &str) -> bool {
        !self.not_tested.keys().any(|patterns| matches(patterns, id))
    }

    /// The trials of one component. Many share options, so a pair that is in `seen` is left out.
    fn trials<'a>(
        &'a self,
        root: &Value,
        id: &str,
        schema: &'a Value,
        seen: &mut BTreeSet<String>,
    ) -> Result<Vec<Trial<'a>>, String> {
        let mut options = Vec::new();
        for (name, option) in schema["properties"].as_object().unwrap() {
            let id = format!("{id}.{name}");
            let meaning = option["description"].as_str().unwrap_or_default();
            if name != "name" && !meaning.starts_with("Alias of") && self.is_tested(&id) {
                options.push((
                    name,
                    meaning,
                    self.values(root, &id, option).ok_or(format!("{id} needs values"))?,
                ));
            }
        }
        if options.is_empty() {
            return Ok(Vec::new());
        }
        let place =
            self.places.iter().find(|place| matches(&place.of, id)).ok_or(format!("{id} needs a place"))?;
        let mut base = json!({"name": schema["title"]});
        for (name, _, values) in &options {
            if schema["required"].as_array().unwrap().contains(&json!(name)) {
                base[name] = values[1].clone();
            }
        }
        base.as_object_mut().unwrap().extend(place.with.clone());
        let mut trials = Vec::new();
        for (option, meaning, values) in &options {
            for (other, its_meaning, its_values) in &options {
                let is_alone = option == other;
                if is_alone || seen.insert(format!("{} {meaning} {its_meaning}", place.of)) {
                    let mut component = base.clone();
                    for replaced in [option, other].iter().filter_map(|name| place.instead.get(**name)) {
                        component.as_object_mut().unwrap().shift_remove(replaced);
                    }
                    component[other] = its_values[1].clone();
                    trials.push(Trial { place, component, option, values: values.clone(), is_alone });
                }
            }
        }
        Ok(trials)
    }
}

impl Trial<'_> {
    fn judge<'j>(&self, judge: &'j Judge) -> Verdict<'j> {
        let Place { key, sets, .. } = self.place;
        let [before, after] = self.values.clone().map(|value| {
            let mut component = self.component.clone();
            component[self.option] = value;
            // In the notation that the patterns of exceptions.yml expect.
            let text = component.to_string().replace('"', "").replace(':', ": ").replace(',', ", ");
            [&["topology=flat(7)".to_owned()], &sets[..], &[format!("{key}={text}")]].concat()
        });
        let change = Change { path: format!("{key}.{}", self.option), before, after };
        let verdict = match judge.run(&change.before) {
            Ok(before) => judge.judge(&change, &before),
            Err(error) if !self.is_alone && error.path.starts_with(key) => Ok("refusal of the pair"),
            Err(error) => Err(format!("cannot be tried ({}: {})", error.path, error.message)),
        };
        verdict.map_err(|fault| format!("{} {fault}: {}", self.option, change.after.last().unwrap()))
    }
}

#[test]
#[ignore = "gate: takes many seconds"]
fn every_option_has_an_effect_or_is_reported() {
    let judge = Judge::new();
    let input: Input = read("options.yml");
    let root = hcddl::scenario::schema(&judge.registry);
    let chosen = std::env::var("OPTIONS").ok();
    let mut seen = BTreeSet::new();
    let mut trials = Vec::new();
    let mut gaps = Vec::new();
    for (name, choice) in root["$defs"].as_object().unwrap() {
        let Some(kind) = name.strip_prefix("choice-of-") else { continue };
        for schema in choice["anyOf"].as_array().unwrap().iter().filter(|form| form["type"] == "object") {
            let id = format!("{kind}.{}", schema["title"].as_str().unwrap());
            if chosen.as_ref().is_none_or(|patterns| matches(patterns, &id)) {
                match input.trials(&root, &id, schema, &mut seen) {
                    Ok(more) => trials.extend(more),
                    Err(gap) => gaps.push(gap),
                }
            }
        }
    }
    assert!(gaps.is_empty(), "add to options.yml: {gaps:#?}");
    let stride = if chosen.is_some() { 1 } else { STRIDE };
    assert_acceptable(hcddl_domain::sweep::sample(stride, &trials).map(|trial| trial.judge(&judge)));
}
