//! Standard names for keys, components and options.
//!
//! Digests and stored runs contain a scenario's names, so each name has one *stored* spelling that never changes. All
//! other spellings are translated to it when a scenario is read. Translation follows the structure of the scenario and
//! therefore never touches a name that the user chose.

pub(super) mod table;
#[cfg(test)]
mod tests;
mod translate;

pub(super) use translate::{Spellings, translate};

use crate::registry::Registry;
use hcddl_domain::{Choice, Row, Table, option_names};
use serde_json::Value;
use std::sync::LazyLock;
use table::{COMPONENTS, KEYS, KINDS, Key, Names, ROOT, Shape};

static BUILT_IN: LazyLock<Vec<Table<()>>> = LazyLock::new(|| Registry::default().outlines());

/// The built-in components of a kind.
fn built_in(kind: &str) -> Option<&'static Table<()>> {
    BUILT_IN.iter().find(|table| table.list == kind)
}

/// The built-in component that has this name in any spelling.
fn built_in_row(kind: &str, name: &str) -> Option<&'static Row<()>> {
    let stored = components_of(kind).find(|names| names.contains(name)).map_or(name, |names| names.stored);
    built_in(kind)?.rows().iter().find(|row| row.name == stored)
}

/// False for a user's component, even if it replaces a built-in one. Builders cannot be compared, but descriptions can.
fn is_built_in(kind: &str, row: &Row<()>) -> bool {
    let describe = |row: &Row<()>| (row.name, row.summary, row.example);
    built_in_row(kind, row.name).is_some_and(|own| describe(own) == describe(row))
}

/// The name of a component that is written as a map.
fn name_in<'a>(kind: &str, value: &'a Value) -> Option<&'a str> {
    value.get("name").map_or_else(|| built_in(kind)?.unnamed, Value::as_str)
}

fn components_of(kind: &str) -> impl Iterator<Item = Names> {
    COMPONENTS.iter().filter(move |(own, _)| *own == kind).map(|(_, names)| *names)
}

pub(super) fn keys_of(scope: &str) -> impl Iterator<Item = &'static Key> {
    KEYS.iter().filter(move |key| key.scope == scope)
}

impl Shape {
    /// The spellings and the shape of what lies under a key.
    fn child(self, name: &str) -> (Option<Names>, Self) {
        match self {
            Self::Each(item) => (None, *item),
            Self::Section(scope) | Self::Component(scope) => keys_of(scope)
                .find(|key| key.names.contains(name))
                .map_or((None, Self::Plain), |key| (Some(key.names), key.shape)),
            _ => (None, Self::Plain),
        }
    }

    fn at(path: &str) -> Self {
        path.split_terminator('.').fold(Self::Section(ROOT), |shape, key| shape.child(key).1)
    }
}

/// A key path in its stored spelling, for comparing paths: `network.lan.rate` for `network.lan.bandwidth`.
#[must_use]
pub fn stored_path(path: &str) -> String {
    let mut shape = Shape::Section(ROOT);
    let keys = path.split('.').map(|key| {
        let (names, child) = shape.child(key);
        shape = child;
        names.map_or(key, |names| names.stored)
    });
    keys.collect::<Vec<_>>().join(".")
}

/// A key path in the spelling that a scenario already uses, so that setting it replaces the value.
pub(super) fn path_in(scenario: &Value, path: &str) -> String {
    let (mut shape, mut value) = (Shape::Section(ROOT), scenario);
    let mut keys = Vec::new();
    for key in path.split('.') {
        if let Shape::Component(kind) = shape
            && name_in(kind, value).and_then(|name| built_in_row(kind, name)).is_none()
        {
            shape = Shape::Plain;
        }
        let (names, child) = shape.child(key);
        let present = names.and_then(|names| value.as_object()?.keys().find(|own| names.contains(own)));
        let key = present.map_or(key, String::as_str);
        value = match key.parse::<usize>() {
            Ok(index) if value.is_array() => &value[index],
            _ => &value[key],
        };
        shape = child;
        keys.push(key);
    }
    keys.join(".")
}

/// Turns each `name` or `name(..)` along a key path into a map, so that one of its options can be set.
pub(super) fn spell_out(scenario: &mut Value, path: &str) {
    for (end, _) in path.match_indices('.') {
        let above = path_in(scenario, &path[..end]);
        if let Some(value) = scenario.pointer_mut(&format!("/{}", above.replace('.', "/")))
            && let Some(map) = as_map(value, Shape::at(&above))
        {
            *value = map;
        }
    }
}

fn as_map(short: &Value, shape: Shape) -> Option<Value> {
    // Quantities and file names are no components.
    let is_name = |name: &str| name.starts_with(char::is_alphabetic) && !name.contains('.');
    let Choice { name, positional, .. } =
        short.as_str().and_then(|_| Choice::from_value(short).ok()).filter(|choice| is_name(&choice.name))?;
    let kinds = BUILT_IN
        .iter()
        .map(|table| table.list)
        .filter(|kind| !matches!(shape, Shape::Component(own) if own != *kind));
    let mut lists = kinds.filter_map(|kind| built_in_row(kind, &name)?.positional.get(..positional.len()));
    let keys = lists.next().filter(|first| lists.all(|other| other == *first)).unwrap_or_default();
    (keys.len() == positional.len()).then(|| {
        [("name", Value::from(name.clone()))]
            .into_iter()
            .chain(keys.iter().copied().zip(positional.clone()))
            .collect()
    })
}

/// Whether `name` is a spelling of the last key of a path.
pub(super) fn ends_in(path: &str, name: &str) -> bool {
    let (parent, last) = path.rsplit_once('.').unwrap_or(("", path));
    Shape::at(parent).child(last).0.map_or(last == name, |names| names.contains(name))
}

/// A list of the keys that are allowed beside `path`, in their standard spelling.
pub(super) fn standard_siblings(path: &str, allowed: &str) -> String {
    match Shape::at(path.rsplit_once('.').map_or("", |(parent, _)| parent)) {
        Shape::Section(scope) => standard_words(allowed, keys_of(scope).map(|key| key.names)),
        _ => allowed.to_owned(),
    }
}

/// Replaces whole words. Meant for lists of names and examples, not for prose.
fn standard_words(text: &str, names: impl IntoIterator<Item = Names>) -> String {
    let names: Vec<Names> = names.into_iter().collect();
    let ends_word = |c: char| !c.is_alphanumeric() && c != '_';
    let pieces = text.split_inclusive(ends_word).flat_map(|piece| {
        let word = piece.trim_end_matches(ends_word);
        let known = names.iter().find(|names| names.stored == word);
        [known.map_or(word, |names| names.standard), &piece[word.len()..]]
    });
    pieces.collect()
}

/// The standard name of a kind of component: `aggregators` for `folds`.
#[must_use]
pub fn standard_kind(kind: &str) -> &str {
    KINDS.iter().find(|names| names.stored == kind).map_or(kind, |names| names.standard)
}

/// The standard name of a component: `dp_fedavg` for `private` among the `folds`.
pub(super) fn standard_component<'a>(kind: &str, name: &'a str) -> &'a str {
    components_of(kind).find(|names| names.stored == name).map_or(name, |names| names.standard)
}

/// The aliases of one component and of its options. A user's component has none.
#[derive(Debug, Default)]
pub struct ComponentAliases {
    pub(super) name: Option<Names>,
    pub(super) options: Vec<&'static Key>,
}

impl ComponentAliases {
    /// Looks them up for a component of a table.
    #[must_use]
    pub fn of(table: &Table<()>, row: &Row<()>) -> Self {
        if !is_built_in(table.list, row) {
            return Self::default();
        }
        let is_taken =
            |names: &Names| table.names().iter().any(|name| *name != row.name && names.contains(name));
        let options = option_names(row.options);
        Self {
            name: components_of(table.list).find(|names| names.stored == row.name && !is_taken(names)),
            options: keys_of(table.list)
                .filter(|key| options.iter().any(|own| own == key.names.stored))
                .collect(),
        }
    }

    fn names(&self) -> impl Iterator<Item = Names> {
        let nic = self.options.iter().any(|key| key.shape == Shape::Interface).then_some(table::NIC);
        self.name.into_iter().chain(self.options.iter().map(|key| key.names)).chain(nic)
    }

    /// The component's name, options or example in the standard spelling.
    #[must_use]
    pub fn standard(&self, text: &str) -> String {
        standard_words(text, self.names())
    }

    /// Each alias with the standard name that it stands for.
    pub fn pairs(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        self.names().flat_map(|names| names.aliases().map(move |alias| (alias, names.standard)))
    }
}
