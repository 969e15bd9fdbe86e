//! Configurations of other systems as scenarios: one file for each system, one row of [`SYSTEMS`] each.
//!
//! A file is known by its keys. The system's `read` asks a [`Reading`] for each setting and says with the same call what
//! becomes of it; whatever it has not asked for is unknown. `hcddl sim` runs such a file as if it were the scenario,
//! and refuses unknown settings; `hcddl import` prints the scenario and tells about every one. A program has this
//! if it links the crate, as with `use hcddl_import as _`.

#[doc(hidden)]
pub mod addition;
mod dinno;
mod fedml;
mod flower;
mod hcddl;
mod hips;
mod notation;
mod pos_tagger;
mod reading;
mod render;

pub use notation::read;
pub use reading::{Became, Given, Reading, Setting};

use hcddl_domain::error::UserError;
use hcddl_plan::scenario::Source;
use serde_json::Value;

/// A system whose configurations are read.
pub struct System {
    /// Its name, for readers.
    pub name: &'static str,
    /// Which of its files are read.
    pub files: &'static str,
    /// Key paths by which a file is known: one of them is there.
    pub signs: &'static [&'static str],
    /// Asks for every setting and adds the scenarios that they mean.
    pub read: fn(&mut Reading) -> Result<(), UserError>,
}

/// All of them; the first one that knows a file reads it.
pub const SYSTEMS: &[System] =
    &[hcddl::SYSTEM, dinno::SYSTEM, pos_tagger::SYSTEM, hips::SYSTEM, fedml::SYSTEM, flower::SYSTEM];

/// A scenario that a configuration means.
#[derive(Clone, Debug, PartialEq)]
pub struct Meant {
    /// Its name: of the file, where there is one scenario only.
    pub name: String,
    /// What stands in it.
    pub scenario: Value,
    /// What the reader should know, each a sentence.
    pub notes: Vec<String>,
}

/// What became of the configuration of another system.
#[derive(Clone, Debug, PartialEq)]
pub struct Import {
    /// Whose it is.
    pub system: &'static str,
    /// The scenarios; at least one.
    pub meant: Vec<Meant>,
    /// Every setting of the files, in their order.
    pub settings: Vec<Setting>,
}

/// Whose configuration this is, if it is one. What names a topology is a scenario.
#[must_use]
pub fn system_of(value: &Value) -> Option<&'static System> {
    let known = |system: &&System| system.signs.iter().any(|sign| reading::at(value, sign).is_some());
    // HiPS starts its servers without any option.
    let bare = (*value == serde_json::json!({"main": {}})).then_some(&hips::SYSTEM);
    SYSTEMS.iter().find(known).or(bare).filter(|_| value.get("topology").is_none())
}

/// Reads files that are one system's configuration together, for example `env.sh` and `hostfile`.
///
/// # Errors
/// [`UserError`] when no system is known by their keys, or for what the system itself would not accept.
pub fn import(files: Vec<Given>) -> Result<Import, UserError> {
    let Some(system) = files.iter().find_map(|given| system_of(&given.value)) else {
        let file = files.first().map_or("", |given| &given.source.file);
        let all: Vec<String> = SYSTEMS.iter().map(|s| format!("{} ({})", s.name, s.files)).collect();
        return Err(UserError {
            allowed: all.join("; "),
            ..UserError::in_file(file, "is not in a recognised configuration format", "")
        });
    };
    let mut reading = Reading::new(files, false);
    (system.read)(&mut reading)?;
    reading.finish(system.name)
}

/// The one scenario that a file of this system means, as its YAML value, and notes for the reader; errors about the
/// scenario then name the places of the file.
///
/// # Errors
/// [`UserError`] for unknown keys, for what the system itself would not accept, and for several scenarios.
pub fn convert(
    system: &System,
    source: &mut Source,
    value: Value,
) -> Result<(Value, Vec<String>), UserError> {
    let mut import = all(system, source, value)?;
    if import.meant.len() > 1 {
        let names: Vec<&str> = import.meant.iter().map(|meant| meant.name.as_str()).collect();
        let message = format!("defines {} scenarios: {}", names.len(), names.join(", "));
        let next_step = format!(
            "run all with `hcddl sim {0}`, or write them with `hcddl import {0} --out DIR`",
            source.file
        );
        return Err(UserError::in_file(&source.file, message, next_step));
    }
    import.place(&import.meant[0].name, source);
    let meant = import.meant.remove(0);
    Ok((meant.scenario, meant.notes))
}

/// All scenarios that a file of this system means; `hcddl sim` runs them one after another.
///
/// # Errors
/// [`UserError`] for unknown keys and for what the system itself would not accept.
pub fn all(system: &System, source: &Source, value: Value) -> Result<Import, UserError> {
    let mut reading = Reading::new(vec![Given { source: source.clone(), value }], true);
    (system.read)(&mut reading)?;
    reading.finish(system.name)
}

impl Import {
    /// Lets errors about one of the scenarios name the places of the file, and its keys count as written.
    pub fn place(&self, scenario: &str, source: &mut Source) {
        self.meant
            .iter()
            .filter(|meant| meant.name == scenario)
            .for_each(|meant| source.mean(&meant.scenario));
        let own = |setting: &&Setting| setting.scenario.as_deref().is_none_or(|name| name == scenario);
        for setting in self.settings.iter().filter(own) {
            if let Became::Kept(at) = &setting.became {
                source.rename(at, &setting.key);
            }
        }
    }
}

#[cfg(test)]
mod tests;
