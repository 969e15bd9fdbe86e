//! Rewrites a scenario in the stored spelling and remembers what the user wrote.

use super::table::{MULTI_KRUM, NIC, ROOT, Shape};
use super::{ComponentAliases, built_in, built_in_row, components_of, is_built_in, name_in, standard_words};
use crate::registry::Registry;
use crate::scenario::Written;
use crate::scenario::source::{Source, joined, replace_prefix};
use hcddl_domain::error::UserError;
use hcddl_domain::table::nearest;
use hcddl_domain::units::Rate;
use hcddl_domain::{Choice, OptionError, Row, Table, option_names};
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The YAML reader bounds the nesting of maps, but not that of `a(b(c(..)))` within one string.
const CALLS_MAX: usize = 64;

/// What translation found in one scenario.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub(in crate::scenario) struct Spellings {
    /// The written path of each renamed key, by its stored path.
    paths: BTreeMap<String, String>,
    /// The built-in component at each stored path.
    #[serde(skip)]
    components: BTreeMap<String, &'static Row<()>>,
    /// Outer components come before those in their options.
    #[serde(skip)]
    rewrites: Vec<Rewrite>,
}

/// A component before and after translation.
#[derive(Clone, Debug)]
struct Rewrite {
    place: Place,
    kind: &'static str,
    written: Value,
    stored: Value,
}

#[derive(Clone, Debug, Default)]
struct Place {
    stored: String,
    written: String,
    /// `stored` as a JSON pointer, which stays unambiguous when a node's name contains a dot.
    pointer: String,
}

impl Place {
    fn child(&self, stored: &str, written: &str) -> Self {
        Self {
            stored: joined(&self.stored, stored),
            written: joined(&self.written, written),
            pointer: format!("{}/{}", self.pointer, stored.replace('~', "~0").replace('/', "~1")),
        }
    }
}

impl Spellings {
    /// A stored path as the user wrote it.
    pub fn written_path<'a>(&self, path: &'a str) -> Cow<'a, str> {
        replace_prefix(path, &self.paths)
    }

    /// Makes the error of the component at `path` offer standard names.
    pub fn offer_standard_names(&self, path: &str, error: &mut OptionError) {
        let Shape::Component(kind) = Shape::at(path) else { return };
        let Some(table) = built_in(kind) else { return };
        if let Some(unknown) = error.message.strip_prefix(&format!("unknown {} `", table.kind)) {
            error.allowed = standard_words(&error.allowed, components_of(kind));
            let mut known: Vec<&str> = error.allowed.split(", ").collect();
            known.extend(components_of(kind).flat_map(|names| names.aliases().collect::<Vec<&str>>()));
            if let Some(near) = nearest(unknown.trim_end_matches('`'), known) {
                error.hint = format!("did you mean `{near}`?");
            }
        } else if let Some(row) = self.components.get(path) {
            let aliases = ComponentAliases::of(table, row);
            error.hint = error.hint.replace(row.example, &aliases.standard(row.example));
            if let Some((unknown, known)) = error.message.split_once(", expected ")
                && unknown.starts_with("unknown ")
            {
                error.message = format!("{unknown}, expected {}", aliases.standard(known));
            }
        }
    }
}

/// Translates a scenario in place; `source` then reports places in the user's spelling.
///
/// # Errors
/// When one map contains two spellings of a key.
pub(in crate::scenario) fn translate(source: &mut Source, scenario: &mut Value) -> Result<(), UserError> {
    let mut translator = Translator::default();
    translator.value(Shape::Section(ROOT), scenario, &Place::default());
    if let Some((path, message)) = translator.duplicate {
        return Err(source.error(&path, message, "", "keep one of them"));
    }
    source.spellings = translator.found;
    Ok(())
}

impl Written {
    /// Undoes the translation of aliases for components that the user registered, such as their own `multi_krum`.
    /// Scenarios are read without a registry, so this is a separate step; call it before storing a scenario.
    #[doc(hidden)]
    pub fn keep_custom_names(&mut self, registry: &Registry) {
        if let Some(restored) = self.with_custom_names(registry) {
            *self = restored;
        }
    }

    /// As [`Self::keep_custom_names`]; `None` if there is nothing to undo.
    pub(in crate::scenario) fn with_custom_names(&self, registry: &Registry) -> Option<Self> {
        let rewrites = &self.source.spellings.rewrites;
        let registered = (!rewrites.is_empty()).then(|| registry.outlines())?;
        let mut translator = Translator { registered, ..Translator::default() };
        let changed = rewrites.iter().filter_map(|rewrite| {
            let mut value = rewrite.written.clone();
            translator.component(rewrite.kind, &mut value, &rewrite.place);
            (value != rewrite.stored).then_some((rewrite, value))
        });
        let changed: Vec<(&Rewrite, Value)> = changed.collect();
        if changed.is_empty() {
            return None;
        }
        let mut file = serde_json::to_value(&self.file).ok()?;
        for (rewrite, value) in changed {
            // A program may have replaced the component since the scenario was read.
            if let Some(slot) =
                file.pointer_mut(&rewrite.place.pointer).filter(|slot| **slot == rewrite.stored)
            {
                *slot = value;
            }
        }
        let mut restored = Self { file: self.source.typed(file).ok()?, ..self.clone() };
        restored.source.spellings.rewrites.clear();
        restored.source.spellings.components = translator.found.components;
        Some(restored)
    }
}

#[derive(Default)]
struct Translator {
    /// The tables of the registry, once it is known.
    registered: Vec<Table<()>>,
    found: Spellings,
    /// Path and message for the first key that is written in two spellings.
    duplicate: Option<(String, String)>,
}

impl Translator {
    fn value(&mut self, shape: Shape, value: &mut Value, place: &Place) {
        match (shape, value) {
            (Shape::Component(kind), value) => self.component(kind, value, place),
            (Shape::Section(_) | Shape::Each(_), Value::Object(map)) => self.keys(shape, None, map, place),
            (Shape::Each(item), Value::Array(items)) => {
                for (index, value) in items.iter_mut().enumerate() {
                    let index = index.to_string();
                    self.value(*item, value, &place.child(&index, &index));
                }
            }
            (Shape::Bandwidth, Value::String(text)) => *text = Rate::with_stored_unit(text),
            (Shape::Interface, Value::String(text)) if NIC.contains(text) => NIC.stored.clone_into(text),
            _ => {}
        }
    }

    /// Keeps the order of the keys, on which digests depend.
    fn keys(&mut self, shape: Shape, row: Option<&Row<()>>, map: &mut Map<String, Value>, place: &Place) {
        let exists = |key: &str| row.is_none_or(|row| option_names(row.options).iter().any(|own| own == key));
        for (written, mut value) in std::mem::take(map) {
            let (names, child) = shape.child(&written);
            let renamed =
                names.map(|names| names.stored).filter(|stored| *stored != written && exists(stored));
            let stored = renamed.unwrap_or(&written);
            let place = place.child(stored, &written);
            if map.contains_key(stored) {
                let first = self.found.written_path(&place.stored);
                let first = first.rsplit('.').next().unwrap_or(stored);
                let message =
                    format!("`{first}` and `{written}` are two names for one key, and both are set");
                self.duplicate.get_or_insert((place.written.clone(), message));
            }
            if renamed.is_some() {
                self.found.paths.insert(place.stored.clone(), place.written.clone());
            }
            self.value(child, &mut value, &place);
            map.insert(stored.to_owned(), value);
        }
    }

    fn component(&mut self, kind: &'static str, value: &mut Value, place: &Place) {
        let written = value.clone();
        let position = self.found.rewrites.len();
        match value {
            Value::Object(map) => {
                let name = name_in(kind, &written).unwrap_or_default();
                let Some(row) = self.row(kind, name, place) else { return };
                self.keys(Shape::Component(kind), Some(row), map, place);
                map.entry("name").and_modify(|name| *name = row.name.into());
                if name == MULTI_KRUM {
                    map.entry("chosen").or_insert_with(|| "auto".into());
                }
            }
            Value::String(text) if text.matches('(').count() <= CALLS_MAX => {
                let Ok(choice) = Choice::from_value(&written) else { return };
                let Some(row) = self.row(kind, &choice.name, place) else { return };
                *text = self.call(kind, row, &choice, text, place);
            }
            _ => {}
        }
        if *value != written {
            let rewrite = Rewrite { place: place.clone(), kind, written, stored: value.clone() };
            self.found.rewrites.insert(position, rewrite);
        }
    }

    /// The short form, `name(value, ..)`. Spacing and the notation of numbers are kept, because digests depend on them.
    fn call(
        &mut self,
        kind: &'static str,
        row: &Row<()>,
        choice: &Choice,
        text: &str,
        place: &Place,
    ) -> String {
        if choice.name == MULTI_KRUM && choice.positional.len() < 2 {
            return format!("krum({}, auto)", choice.positional.first().unwrap_or(&Value::from(1)));
        }
        let mut words = vec![(choice.name.as_str(), Value::from(row.name))];
        for (option, argument) in row.positional.iter().zip(&choice.positional) {
            let mut stored = argument.clone();
            self.value(Shape::Component(kind).child(option).1, &mut stored, &place.child(option, option));
            words.extend(argument.as_str().map(|written| (written, stored)));
        }
        let (mut translated, mut rest) = (String::new(), text);
        for (written, stored) in &words {
            if let Some(((before, after), stored)) = rest.split_once(written).zip(stored.as_str()) {
                translated.extend([before, stored]);
                rest = after;
            }
        }
        translated + rest
    }

    /// The built-in component with this name, unless the user registered one of their own under it.
    fn row(&mut self, kind: &str, name: &str, place: &Place) -> Option<&'static Row<()>> {
        let mut registered = self.registered.iter().filter(|table| table.list == kind).flat_map(Table::rows);
        if registered.any(|row| row.name == name && !is_built_in(kind, row)) {
            return None;
        }
        let row = built_in_row(kind, name)?;
        self.found.components.insert(place.stored.clone(), row);
        Some(row)
    }
}
