//! The JSON Schema of a scenario and the page of its keys, both generated from the types of [`super::file`]; what can
//! be chosen by name, from a registry's tables.

mod aliases;
#[cfg(test)]
mod check;
mod choices;
#[doc(hidden)]
pub mod keys;

use super::whole;
use crate::registry::Registry;
use schemars::SchemaGenerator;
use serde_json::{Map, Value};
use std::fmt::Write;

/// The JSON Schema of a scenario, for editors: its keys, and wherever a row of a table is named the rows with their
/// options.
#[must_use]
pub fn schema(registry: &Registry) -> Value {
    let mut generator = SchemaGenerator::default();
    let choices = choices::definitions(registry, &mut generator);
    let mut schema = whole::schema(generator);
    aliases::add_to_sections(&mut schema);
    schema["title"] = "hcddl scenario".into();
    if let Some(definitions) = schema["$defs"].as_object_mut() {
        definitions.extend(choices);
    }
    schema
}

/// The same without what can be chosen by name.
fn of_keys() -> Value {
    let mut schema = whole::schema(SchemaGenerator::default());
    aliases::add_to_sections(&mut schema);
    schema
}

/// The names of the sections: the first words of all keys.
#[must_use]
pub fn sections() -> Vec<String> {
    of_keys()["properties"].as_object().into_iter().flat_map(Map::keys).cloned().collect()
}

/// The page of all keys with type, default and meaning.
#[must_use]
pub fn keys_markdown() -> String {
    let mut page = String::from(
        "# Scenario keys\n\n\
         Generated from the types that read a scenario; `UPDATE_DOCS=1 cargo test scenario_keys` rewrites this \
         page.\n\n\
         Every quantity except 0 needs a unit. Durations: `ns`, `us`, `ms`, `s`, `min`, `h`, `d`. Bandwidths: `kbps`, \
         `Mbps`, `Gbps` in bits (also written `Mb/s`, `Mbit/s` or `mbit`), or `kB/s`, `MB/s`, `GB/s` in bytes. \
         Sizes: `kB`, `MB`, `GB`, `KiB`, `MiB`, `GiB`.\n\n\
         A component is a name (`sync`), a name with positional options (`ssp(3)`) or a map \
         (`{name: ssp, slack: 3}`); `hcddl list` shows the names, and `hcddl list NAME` the options. Any key can be set on the command \
         line: `--set tiers.global.policy=async`, `--set faults.events.0.at=20s`. An unknown key is an error, \
         and so is a key together with its alias in one map.\n\n\
         | key | type | default | meaning |\n|---|---|---|---|\n",
    );
    for keys::Key { path, kind, default, meaning } in keys::of(&of_keys()) {
        let _ = writeln!(page, "| `{path}` | {kind} | {default} | {} |", meaning.replace('|', "\\|"));
    }
    page
}

/// The paths of all keys with this last name: `training.rounds` of `rounds`.
#[must_use]
pub fn paths_of(name: &str) -> Vec<String> {
    keys::of(&of_keys())
        .into_iter()
        .map(|key| key.path)
        .filter(|path| super::aliases::ends_in(path, name))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The page must be that of the types; `UPDATE_DOCS=1` rewrites it.
    #[test]
    fn the_page_of_scenario_keys_is_current() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/scenario-keys.md");
        if std::env::var_os("UPDATE_DOCS").is_some() {
            std::fs::create_dir_all(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs")).unwrap();
            std::fs::write(path, keys_markdown()).unwrap();
        }
        let page = std::fs::read_to_string(path).unwrap_or_default();
        assert!(
            page == keys_markdown(),
            "docs/scenario-keys.md is old: UPDATE_DOCS=1 cargo test scenario_keys"
        );
    }

    #[test]
    fn every_key_is_described() {
        for line in keys_markdown().lines().filter(|line| line.starts_with("| `")) {
            let cells: Vec<&str> = line.split(" | ").collect();
            assert!(cells.last().is_some_and(|meaning| meaning.trim_end_matches('|').len() > 5), "{line}");
            assert!(!cells[1].trim().is_empty(), "no type: {line}");
        }
    }
}

#[cfg(test)]
#[path = "schema/tests.rs"]
mod of_rows;
