//! The defaults that a run used, so that a later release continues and replays it with the same ones.
//!
//! A run records [`resolved`]. [`Defaults::resolve`] compares that record with today's defaults and restores those that have
//! changed. `former` covers what no record holds, and `corrections` names the results that no setting brings back.
//!
//! A restored value gets no place in [`Written::source`], so it does not count as written by the user.

mod collect;
mod corrections;
mod derived;
mod former;

pub use corrections::corrections;
pub use hcddl_domain::behaviour::Revision;

use super::{Written, resolve};
use crate::plan::Plan;
use crate::registry::Registry;
use collect::Setting;
use hcddl_domain::error::UserError;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// Default values by key path. A component has its name and the options that were not written.
pub type Values = Map<String, Value>;

/// Every default that a plan was resolved with.
#[must_use]
pub fn resolved(written: &Written, plan: &Plan, registry: &Registry) -> Values {
    let settings = collect::settings(written, plan, registry);
    settings.into_iter().map(|setting| (setting.key(), setting.defaults)).collect()
}

/// The defaults of an earlier run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Defaults {
    revision: Revision,
    values: Values,
}

impl Defaults {
    /// The defaults of a revision, with the values that the run recorded, if any.
    #[must_use]
    pub fn new(revision: Revision, values: Values) -> Self {
        Self { revision, values }
    }

    /// Resolves a scenario with these defaults, and leaves those that differ from today's in `written`.
    ///
    /// Also returns the defaults that did differ. Use only those for a variant of the scenario: other recorded values may follow
    /// from a setting that the variant changes.
    ///
    /// # Errors
    /// As [`resolve()`], and when a recorded value cannot be restored.
    pub fn resolve(&self, written: &mut Written, registry: &Registry) -> Result<(Plan, Self), UserError> {
        let mut plan = former::restore_settings(self.revision, written, registry)?;
        let mut restored = Values::new();
        // One at a time, because later defaults follow from earlier ones.
        while let Some((mut setting, change)) = self.first_change(written, &plan, registry) {
            let key = setting.key();
            if restored.insert(key.clone(), self.values[&key].clone()).is_some() {
                let message = format!("this version cannot restore the recorded default `{change}`");
                return Err(written.source.error(
                    &key,
                    message,
                    "",
                    "use the version that provenance.json names",
                ));
            }
            merge(&mut setting.complete, change);
            written.edit(|scenario| {
                *setting.path.iter().fold(scenario, |parent, key| child(parent, key)) = setting.complete;
            })?;
            plan = resolve(written, registry)?;
        }
        former::restore_plan(self.revision, written, &mut plan);
        Ok((plan, Self::new(self.revision, restored)))
    }

    /// Whether these are today's defaults.
    #[must_use]
    pub fn are_current(&self) -> bool {
        self.revision == Revision::CURRENT && self.values.is_empty()
    }

    fn first_change(&self, written: &Written, plan: &Plan, registry: &Registry) -> Option<(Setting, Value)> {
        if self.values.is_empty() {
            return None;
        }
        collect::settings(written, plan, registry).into_iter().find_map(|setting| {
            let recorded = self.values.get(&setting.key())?;
            if setting.is_written && recorded["name"] != setting.defaults["name"] {
                return None;
            }
            difference(recorded, &setting.defaults).map(|change| (setting, change))
        })
    }
}

/// The part of a recorded default that is different today.
fn difference(recorded: &Value, today: &Value) -> Option<Value> {
    match (recorded, today) {
        (Value::Object(old), Value::Object(new)) if old.get("name") == new.get("name") => {
            let changed =
                |(key, value): (&String, &Value)| Some((key.clone(), difference(value, new.get(key)?)?));
            let changes: Values = old.iter().filter_map(changed).collect();
            (!changes.is_empty()).then(|| changes.into())
        }
        _ => (recorded != today).then(|| recorded.clone()),
    }
}

fn merge(target: &mut Value, change: Value) {
    match change {
        Value::Object(options) if !options.contains_key("name") => {
            options.into_iter().for_each(|(key, value)| merge(child(target, &key), value));
        }
        whole => *target = whole,
    }
}

/// An item of a list or an entry of a map, which is created if it is missing.
fn child<'v>(parent: &'v mut Value, key: &str) -> &'v mut Value {
    if let Some(index) = key.parse::<usize>().ok().filter(|index| parent.get(index).is_some()) {
        return &mut parent[index];
    }
    if !parent.is_object() {
        *parent = Map::new().into();
    }
    &mut parent[key]
}
