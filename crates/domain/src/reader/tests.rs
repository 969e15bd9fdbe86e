//! Users' own options may use any of serde's forms, so the reader is compared with serde_json's.

use super::*;
use serde::Deserializer;
use serde_json::json;
use std::collections::BTreeMap;

#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Options {
    count: u8,
    rate: Option<f32>,
    pair: (String, i64),
    by_client: BTreeMap<u32, bool>,
    kinds: Vec<Kind>,
    either: Option<Either>,
    open: Option<Open>,
    #[serde(deserialize_with = "lenient")]
    lenient: Option<Vec<Vec<u8>>>,
    inner: Option<Box<Options>>,
}

#[derive(Debug, PartialEq, Deserialize)]
enum Kind {
    Unit,
    One(u128),
    Two(char, u8),
    Named { needed: u8 },
}

#[derive(Debug, PartialEq, Deserialize)]
#[serde(untagged)]
enum Either {
    Number(f64),
    Kind(Kind),
}

#[derive(Debug, PartialEq, Deserialize)]
struct Open {
    needed: u8,
    #[serde(flatten)]
    rest: BTreeMap<String, Value>,
}

fn lenient<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Vec<Vec<u8>>>, D::Error> {
    Ok(Vec::deserialize(from).ok())
}

fn values() -> Vec<Value> {
    let scalars =
        json!([null, true, 3, 300, -1, 0.5, "Unit", "One", "x", [], {}, ["a", 1], ["a"], {"7": true}]);
    let maps =
        json!([{"One": 1}, {"One": "x"}, {"Two": ["c", 2]}, {"Unit": null}, {"Other": 1}, {"Named": {}}]);
    let nested = json!([{"Named": {"ignored": [{"a": [1]}], "needed": 1}}, {"needed": 1, "b": [2]}, [[1, {"a": [2]}], [3]]]);
    let all = [scalars, maps, nested].into_iter().flat_map(|list| list.as_array().unwrap().clone());
    all.flat_map(|value| [json!([value]), value]).collect()
}

#[test]
fn values_errors_and_paths_equal_those_of_serde_json() {
    let mut accepted = 0;
    for key in
        ["count", "rate", "pair", "by_client", "kinds", "either", "open", "lenient", "inner", "unknown"]
    {
        for value in values() {
            let document = json!({"inner": {key: value}, "count": 9});
            match (
                from_json::<Options>(&document, Document::Options),
                serde_path_to_error::deserialize(document.clone()),
            ) {
                (Ok(ours), Ok(theirs)) => {
                    assert_eq!(ours, theirs, "{document}");
                    accepted += 1;
                }
                // For a key that is no number and for a struct written as a list, ours name the key.
                (Err(_), Err(_))
                    if key == "by_client" && value.is_object() || key == "inner" && value.is_array() => {}
                // A variant that is written as text is no key.
                (Err(ours), Err(_)) if ours.message.contains("unit variant") => {
                    assert_eq!(ours.path, "inner.kinds[0]")
                }
                (Err(ours), Err(theirs)) => {
                    assert_eq!(
                        (ours.path, ours.message),
                        (theirs.path().to_string(), theirs.inner().to_string()),
                        "{document}"
                    );
                }
                both => panic!("{document}: {both:?}"),
            }
        }
    }
    assert!(accepted > 60, "{accepted}");
}

#[test]
fn surplus_items_and_lists_in_place_of_a_scenario_s_maps_are_refused() {
    let error = |value: Value| from_json::<Options>(&value, Document::Scenario).unwrap_err().to_string();
    assert_eq!(
        error(json!({"pair": ["a", 1, 2]})),
        "invalid length 3, expected 2 elements in sequence at `pair`"
    );
    assert_eq!(error(json!({"inner": [1]})), "invalid type: sequence, expected a map at `inner`");
}
