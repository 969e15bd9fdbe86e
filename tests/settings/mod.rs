//! No setting is silently ignored, and combinations that cannot work are refused.

mod audit;
mod catalogue;
mod compatibility;
mod effects;
mod messages;
mod options;
mod property;

use hcddl::error::UserError;
use hcddl::plan::Plan;
use hcddl::registry::Registry;
use hcddl::scenario::{parse, resolve};

/// Eight workers under one server, changed by `--set` options that are separated by `; `.
fn plan(sets: &str, registry: &Registry) -> Result<Plan, UserError> {
    let sets: Vec<String> = sets.split("; ").filter(|set| !set.is_empty()).map(str::to_owned).collect();
    resolve(&parse("x.yml", "topology: flat(8)\nmodel: softmax\n", &sets)?, registry)
}

fn read<T: serde::de::DeserializeOwned>(name: &str) -> T {
    let text = std::fs::read_to_string(crate::common::file("tests/settings").join(name)).unwrap();
    serde_json::from_value(hcddl::yaml::parse(&text).unwrap().value).unwrap()
}
