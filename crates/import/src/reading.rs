//! The settings of a configuration, and what becomes of each.

use super::{Import, Meant};
use hcddl_domain::error::UserError;
use hcddl_domain::table::nearest;
use hcddl_plan::scenario::Source;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};

/// A file of another system: what it says, as a map, and where.
#[derive(Clone, Debug)]
pub struct Given {
    /// Its places.
    pub source: Source,
    /// What it says.
    pub value: Value,
}

/// What became of a setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Became {
    /// The scenario has it at this key path.
    Kept(String),
    /// The scenario has this instead.
    Replaced(String),
    /// Nothing in a scenario depends on it: why.
    WithoutMeaning(String),
    /// Nobody here knows it.
    Unknown,
}

/// A setting of a configuration.
#[derive(Clone, Debug, PartialEq)]
pub struct Setting {
    /// The file that it is in.
    pub file: String,
    /// Its line, from 1.
    pub line: Option<usize>,
    /// Its key path.
    pub key: String,
    /// Its value.
    pub value: Value,
    /// What became of it.
    pub became: Became,
    /// The scenario that it belongs to, where there are several.
    pub scenario: Option<String>,
}

/// Files that are read, setting by setting. Keys are paths as errors name them: `train_args.batch_size`.
pub struct Reading {
    files: Vec<Given>,
    /// Whether an unknown setting is an error.
    strict: bool,
    asked: BTreeSet<String>,
    /// Settings that were asked for by name, in whatever section.
    named: BTreeSet<String>,
    became: BTreeMap<String, (Became, Option<String>)>,
    now: Option<String>,
    meant: Vec<Meant>,
}

impl Reading {
    pub(super) fn new(files: Vec<Given>, strict: bool) -> Self {
        let (asked, named) = (BTreeSet::new(), BTreeSet::new());
        Self { files, strict, asked, named, became: BTreeMap::new(), now: None, meant: Vec::new() }
    }

    /// What is written at a key path; `null` counts as not written.
    #[must_use]
    pub fn value(&mut self, key: &str) -> Option<&Value> {
        self.asked.insert(key.to_owned());
        self.files.iter().find_map(|given| at(&given.value, key)).filter(|value| !value.is_null())
    }

    /// The path of a setting of this name, in whatever section: for systems that put all sections together.
    #[must_use]
    pub fn find(&mut self, name: &str) -> Option<String> {
        self.find_all(name).into_iter().next()
    }

    /// As [`Self::find`], in every section that has it.
    pub(super) fn find_all(&mut self, name: &str) -> Vec<String> {
        self.named.insert(name.to_owned());
        let mut leaves = Vec::new();
        self.files.iter().for_each(|given| collect("", &given.value, &mut leaves));
        leaves.into_iter().map(|(path, _)| path).filter(|path| last(path) == name).collect()
    }

    /// The keys of the map at a key path.
    #[must_use]
    pub fn keys(&self, map: &str) -> Vec<String> {
        let maps = self.files.iter().filter_map(|given| at(&given.value, map)?.as_object());
        maps.flat_map(Map::keys).cloned().collect()
    }

    /// The name of the file in which a key is written.
    #[must_use]
    pub fn file_of(&self, key: &str) -> &str {
        &self.source_of(key).file
    }

    /// Whether a key is written.
    #[must_use]
    pub fn has(&mut self, key: &str) -> bool {
        self.value(key).is_some()
    }

    /// The value at a key path. What becomes of it is still to be said, with [`Self::replace`] or [`Self::drop`].
    ///
    /// # Errors
    /// When it has another type.
    pub fn get<T: DeserializeOwned>(&mut self, key: &str) -> Result<Option<T>, UserError> {
        let Some(value) = self.value(key).cloned() else { return Ok(None) };
        // As part of its whole file, so that the error has the whole path.
        let read: Result<T, UserError> = self.source_of(key).typed(value);
        read.map(Some).map_err(|error| {
            let below = if error.path.is_empty() { String::new() } else { format!(".{}", error.path) };
            self.error(&format!("{key}{below}"), error.message, error.allowed, error.next_step)
        })
    }

    /// The value at a key path, which the scenario has at the path `to`.
    ///
    /// # Errors
    /// When it has another type.
    pub fn keep<T: DeserializeOwned>(&mut self, key: &str, to: &str) -> Result<Option<T>, UserError> {
        let value = self.get(key)?;
        self.say(key, Became::Kept(to.to_owned()));
        Ok(value)
    }

    /// The value at a key path that must be there; the scenario has it at the path `to`.
    ///
    /// # Errors
    /// When it is missing or has another type.
    pub fn need<T: DeserializeOwned>(&mut self, key: &str, to: &str) -> Result<T, UserError> {
        let missing = || format!("the key `{}` is missing", last(key));
        match self.keep(key, to)? {
            Some(value) => Ok(value),
            None => Err(self.error(key, missing(), "", "add it")),
        }
    }

    /// Says that the scenario has something else instead of this setting, and all below it.
    pub fn replace(&mut self, key: &str, by: impl Into<String>) {
        self.say(key, Became::Replaced(by.into()));
    }

    /// Says that nothing in a scenario depends on this setting, and all below it.
    pub fn drop(&mut self, key: &str, why: impl Into<String>) {
        self.say(key, Became::WithoutMeaning(why.into()));
    }

    /// Leaves out a setting that cannot be converted. An import warns about it; a run ends with the error.
    pub(super) fn leave_out(&mut self, key: &str, error: UserError) -> Result<(), UserError> {
        self.say(key, Became::Unknown);
        if self.strict { Err(error) } else { Ok(()) }
    }

    fn say(&mut self, key: &str, became: Became) {
        if self.has(key) {
            self.became.insert(key.to_owned(), (became, self.now.clone()));
        }
    }

    /// Ends the map at a key path (`""`: the whole file): whatever was not asked for by now is unknown. Says so before
    /// other errors that an unknown key leads to.
    ///
    /// # Errors
    /// In a run, for an unknown key.
    pub fn end_of(&mut self, map: &str) -> Result<(), UserError> {
        let path = |key: &str| if map.is_empty() { key.to_owned() } else { format!("{map}.{key}") };
        let keys = |value: &Value| -> Vec<String> {
            value.as_object().map(|map| map.keys().cloned().collect()).unwrap_or_default()
        };
        let written = self.files.iter().filter_map(|given| at(&given.value, map)).flat_map(keys);
        let asked = |key: &String| {
            let below = format!("{}.", path(key));
            self.asked.contains(&path(key)) || self.asked.iter().any(|asked| asked.starts_with(&below))
        };
        let unknown: Vec<String> = written.filter(|key| !asked(key)).collect();
        match unknown.first().filter(|_| self.strict) {
            Some(key) => Err(self.unknown(&path(key))),
            None => Ok(()),
        }
    }

    fn unknown(&self, path: &str) -> UserError {
        let above = path.strip_suffix(last(path)).unwrap_or_default();
        let mut known: Vec<&str> = self.named.iter().map(String::as_str).collect();
        for asked in &self.asked {
            let key = asked.strip_prefix(above).and_then(|rest| rest.split('.').next()).unwrap_or_default();
            if !key.is_empty() && known.last() != Some(&key) {
                known.push(key);
            }
        }
        let near = nearest(last(path), known.iter().copied());
        let next_step = match near {
            Some(near) => format!("did you mean `{near}`?"),
            None => "remove it; `hcddl import` shows how each setting is converted".to_owned(),
        };
        self.error(path, format!("unknown key `{}`", last(path)), known.join(", "), next_step)
    }

    /// Begins a scenario of several: what is kept from now on is kept in it. Returns its name, which is another one where this
    /// is taken.
    pub fn begin(&mut self, name: &str) -> String {
        let is_free = |name: &String| self.meant.iter().all(|meant| meant.name != *name);
        let numbered = (2..).map(|number| format!("{name}-{number}"));
        let free =
            std::iter::once(name.to_owned()).chain(numbered).find(is_free).expect("numbers do not end");
        self.now = Some(free.clone());
        free
    }

    /// Adds a scenario; it has the name of [`Self::begin`], else the file's.
    /// A key without a value (`null`) is left out.
    pub fn mean(&mut self, mut scenario: Value, notes: Vec<String>) {
        leave_out_nothing(&mut scenario);
        let stem = || {
            let file = self.files.first().map_or("", |given| &given.source.file);
            let stem = std::path::Path::new(file).file_stem().map(|stem| stem.to_string_lossy().into_owned());
            stem.unwrap_or_else(|| "scenario".to_owned())
        };
        let name = self.now.clone().unwrap_or_else(stem);
        self.meant.push(Meant { name, scenario, notes });
    }

    /// An error at a key path, with its place.
    #[must_use]
    pub fn error(
        &self,
        key: &str,
        message: impl Into<String>,
        allowed: impl Into<String>,
        next_step: impl Into<String>,
    ) -> UserError {
        self.source_of(key).error(key, message, allowed, next_step)
    }

    /// The file in which a key path is written, else the first one.
    fn source_of(&self, key: &str) -> &Source {
        let here = self.files.iter().find(|given| at(&given.value, key).is_some());
        &here.unwrap_or(&self.files[0]).source
    }

    pub(super) fn finish(self, system: &'static str) -> Result<Import, UserError> {
        let mut settings = Vec::new();
        for given in &self.files {
            let mut leaves = Vec::new();
            collect("", &given.value, &mut leaves);
            for (key, value) in leaves {
                let said = prefixes(&key).find_map(|above| self.became.get(above));
                let (mut became, scenario) = said.cloned().unwrap_or((Became::Unknown, None));
                if let Became::Kept(to) = &became
                    && !self.meant.iter().any(|meant| has(&meant.scenario, to))
                {
                    let why = "it has no effect given the other settings";
                    became = Became::WithoutMeaning(why.to_owned());
                }
                if became == Became::Unknown && value.is_null() {
                    // A key without a value says nothing.
                    continue;
                }
                if became == Became::Unknown && self.strict {
                    return Err(self.unknown(&key));
                }
                let (file, line) = (given.source.file.clone(), given.source.line(&key));
                settings.push(Setting { file, line, key, value, became, scenario });
            }
        }
        assert!(!self.meant.is_empty(), "{system} means a scenario");
        Ok(Import { system, meant: self.meant, settings })
    }
}

/// Leaves out keys that have no value.
fn leave_out_nothing(value: &mut Value) {
    match value {
        Value::Object(map) => {
            map.retain(|_, value| !value.is_null());
            map.values_mut().for_each(leave_out_nothing);
        }
        Value::Array(items) => items.iter_mut().for_each(leave_out_nothing),
        _ => {}
    }
}

/// What is written at a key path.
pub(super) fn at<'a>(value: &'a Value, path: &str) -> Option<&'a Value> {
    path.split('.').filter(|key| !key.is_empty()).try_fold(value, |value, key| match value {
        Value::Array(items) => items.get(key.parse::<usize>().ok()?),
        value => value.get(key),
    })
}

/// Whether something is written at a key path; in a choice of the form `name(value, ..)` it may be.
fn has(value: &Value, path: &str) -> bool {
    let mut here = value;
    for key in path.split('.') {
        match here {
            Value::String(text) => return text.contains('('),
            collection => match at(collection, key) {
                Some(below) => here = below,
                None => return false,
            },
        }
    }
    true
}

fn last(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or(path)
}

/// `a.b.c`, `a.b`, `a`.
fn prefixes(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(path), |path| path.rfind('.').map(|dot| &path[..dot]))
}

/// The settings: what has no settings below it. A list of plain values is one.
fn collect(path: &str, value: &Value, leaves: &mut Vec<(String, Value)>) {
    let joined = |key: &str| if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") };
    let holds_maps = |items: &[Value]| items.iter().any(Value::is_object);
    match value {
        Value::Object(map) if !Map::is_empty(map) => {
            map.iter().for_each(|(key, value)| collect(&joined(key), value, leaves));
        }
        Value::Array(items) if holds_maps(items) => {
            items.iter().enumerate().for_each(|(i, value)| collect(&joined(&i.to_string()), value, leaves));
        }
        leaf => leaves.push((path.to_owned(), leaf.clone())),
    }
}
