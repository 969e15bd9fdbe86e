//! Where things are written, and errors that say so.

mod wording;

use super::aliases::{self, Spellings};
use hcddl_domain::OptionError;
use hcddl_domain::error::UserError;
use hcddl_domain::reader::{Document, ReadError, from_json};
use hcddl_yaml::{self as yaml, YamlError};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use wording::{missing_key, polish};

/// A file's name and the line of each key path, with the `--set` options laid over it.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Source {
    /// The file as the user named it.
    pub file: String,
    lines: BTreeMap<String, usize>,
    /// What was laid over the file, by key path: the `--set` option, or the place in another file.
    sets: BTreeMap<String, (String, Option<usize>)>,
    /// Key paths of the scenario that come from other key paths of an older file.
    renamed: BTreeMap<String, String>,
    /// Key paths of the scenario that another system's file means.
    meant: BTreeSet<String>,
    /// How overrides spell their key paths, by the spelling of the file.
    set_as: BTreeMap<String, String>,
    /// The aliases that were translated. Callers name stored paths; the maps above hold written ones.
    pub(super) spellings: Spellings,
    /// See [`super::whole`].
    #[serde(default, rename = "added")]
    pub(super) added_keys: Value,
    /// Whether `training.privacy` has a budget and no noise multiplier, which its closed struct cannot say.
    #[serde(default)]
    pub(super) omits_noise: bool,
    /// Of the run that stored the scenario.
    #[serde(skip)]
    pub(super) behaviour: hcddl_domain::behaviour::Behaviour,
}

impl Source {
    /// Reads YAML text.
    ///
    /// # Errors
    /// When it is not YAML that we read.
    pub fn read(file: &str, text: &str) -> Result<(Self, Value), UserError> {
        let source = Self { file: file.to_owned(), ..Self::default() };
        let document = yaml::parse(text).map_err(|error| source.yaml_error(error))?;
        Ok((Self { lines: document.lines, ..source }, document.value))
    }

    /// The places of a file in another notation than YAML: the line of each key path.
    #[must_use]
    pub fn of(file: &str, lines: BTreeMap<String, usize>) -> Self {
        Self { file: file.to_owned(), lines, ..Self::default() }
    }

    /// Applies `path=value` options in order.
    ///
    /// # Errors
    /// When one has no `=`, its value is not YAML or its path leads nowhere.
    pub fn apply_sets(&mut self, value: &mut Value, sets: &[String]) -> Result<(), UserError> {
        for assignment in sets {
            let set = yaml::assigned(assignment).and_then(|(path, new)| self.set(value, &path, new));
            let path = set.map_err(|error| UserError {
                file: format!("--set {assignment}"),
                path: error.path,
                message: error.message,
                next_step: error.next_step,
                ..UserError::default()
            })?;
            self.laid_over(value, &path, &(format!("--set {assignment}"), None));
        }
        Ok(())
    }

    /// Sets a key path to a value that is written elsewhere; errors about it then name that place.
    ///
    /// # Errors
    /// When the path leads nowhere.
    pub fn put(
        &mut self,
        value: &mut Value,
        path: &str,
        new: Value,
        written: (&str, Option<usize>),
    ) -> Result<(), UserError> {
        let place = (written.0.to_owned(), written.1);
        let path = self.set(value, path, new).map_err(|error| UserError {
            file: place.0.clone(),
            line: place.1,
            path: error.path,
            message: error.message,
            next_step: error.next_step,
            ..UserError::default()
        })?;
        // Not each key below it: a matrix has a million.
        self.sets.insert(path, place);
        Ok(())
    }

    /// Sets a key under the spelling that it already has, and returns that path.
    fn set(&mut self, value: &mut Value, path: &str, new: Value) -> Result<String, YamlError> {
        aliases::spell_out(value, path);
        let present = aliases::path_in(value, path);
        yaml::put(value, &present, new).map_err(|error| {
            let walked: Vec<&str> = path.split('.').take(error.path.split('.').count()).collect();
            YamlError { path: walked.join("."), ..error }
        })?;
        self.set_as.retain(|earlier, _| prefixes(earlier).all(|above| above != present));
        self.set_as.insert(present.clone(), path.to_owned());
        Ok(present)
    }

    /// Notes that what now stands at a key path, with all below it, was written at another place, and what stood there is gone.
    fn laid_over(&mut self, value: &Value, path: &str, place: &(String, Option<usize>)) {
        let below = format!("{path}.");
        let is_other = |written: &String| written != path && !written.starts_with(&below);
        self.lines.retain(|written, _| is_other(written));
        self.sets.retain(|written, _| is_other(written));
        self.meant.retain(is_other);
        let found = path.split('.').try_fold(value, |value, key| match value {
            Value::Array(items) => items.get(key.parse::<usize>().ok()?),
            value => value.get(key),
        });
        let mut next = vec![(path.to_owned(), found)];
        while let Some((path, value)) = next.pop() {
            match value {
                Some(Value::Object(map)) => {
                    next.extend(map.iter().map(|(key, value)| (format!("{path}.{key}"), Some(value))));
                }
                Some(Value::Array(items)) => {
                    next.extend(
                        items.iter().enumerate().map(|(i, value)| (format!("{path}.{i}"), Some(value))),
                    );
                }
                _ => {}
            }
            self.sets.insert(path, place.clone());
        }
    }

    /// The places of what lies below a key, as of a file of its own.
    #[must_use]
    pub fn below(&self, key: &str) -> Self {
        let lines = self.lines.iter().filter_map(|(path, line)| {
            let rest = path.strip_prefix(key)?.strip_prefix('.')?;
            Some((rest.to_owned(), *line))
        });
        Self { file: self.file.clone(), lines: lines.collect(), ..Self::default() }
    }

    /// The line of a key path, else of the nearest key above it.
    #[must_use]
    pub fn line(&self, path: &str) -> Option<usize> {
        prefixes(&self.spellings.written_path(path)).find_map(|above| self.lines.get(above)).copied()
    }

    /// Notes that the scenario's `path` comes from `older` in the file.
    pub fn rename(&mut self, path: &str, older: &str) {
        self.renamed.insert(path.to_owned(), older.to_owned());
    }

    /// Notes the scenario that another system's file means: its keys count as written.
    pub fn mean(&mut self, scenario: &Value) {
        let mut next = vec![(String::new(), scenario)];
        while let Some((path, value)) = next.pop() {
            match value {
                Value::Object(map) if !map.is_empty() => {
                    next.extend(map.iter().map(|(key, value)| (joined(&path, key), value)));
                }
                _ => {
                    self.meant.insert(path);
                }
            }
        }
    }

    /// Whether an option or another file was laid over this key.
    #[must_use]
    pub fn is_set(&self, path: &str) -> bool {
        self.sets.contains_key(&*self.spellings.written_path(path))
    }

    /// Whether the user wrote this key.
    #[must_use]
    pub fn has(&self, path: &str) -> bool {
        let path = &*self.spellings.written_path(path);
        let below = format!("{path}.");
        let is_in = |p: &String| p == path || p.starts_with(&below);
        self.lines.contains_key(path) || self.sets.keys().any(is_in) || self.meant.iter().any(is_in)
    }

    /// An error at a key path.
    #[must_use]
    pub fn error(
        &self,
        path: &str,
        message: impl Into<String>,
        allowed: impl Into<String>,
        next_step: impl Into<String>,
    ) -> UserError {
        let (file, line, path) = self.locate(&self.spellings.written_path(path));
        UserError {
            file,
            line,
            path,
            message: message.into(),
            allowed: allowed.into(),
            next_step: next_step.into(),
        }
    }

    /// An error at a key path unless its value lies in bounds.
    pub(super) fn check(
        &self,
        ok: bool,
        path: &str,
        value: impl std::fmt::Display,
        allowed: &str,
    ) -> Result<(), UserError> {
        if ok { Ok(()) } else { Err(self.error(path, format!("`{value}` is out of bounds"), allowed, "")) }
    }

    /// The error of a choice at a key path.
    #[must_use]
    pub fn option_error(&self, path: &str, mut error: OptionError) -> UserError {
        self.spellings.offer_standard_names(&dotted(path), &mut error);
        let key = dotted(&error.key);
        let (message, allowed, hint) = if error.allowed.is_empty() && error.hint.is_empty() {
            polish(&error.message)
        } else {
            (error.message, error.allowed, error.hint)
        };
        self.error(&joined(&dotted(path), &key), message, allowed, hint)
    }

    /// A value as a type, with the error's place.
    ///
    /// # Errors
    /// For unknown keys, wrong types, missing keys and what the types refuse.
    pub fn typed<T: DeserializeOwned>(&self, value: Value) -> Result<T, UserError> {
        from_json(&value, Document::Scenario).map_err(|error| self.read_error(&error))
    }

    fn read_error(&self, error: &ReadError) -> UserError {
        let path = dotted(&error.path);
        let (message, allowed, next_step) = polish(&error.message);
        let path = match missing_key(&message) {
            Some(key) => joined(&path, key),
            None => path,
        };
        self.error(&path, message, allowed, next_step)
    }

    fn yaml_error(&self, error: YamlError) -> UserError {
        UserError {
            file: self.file.clone(),
            line: Some(error.line),
            path: error.path,
            message: error.message,
            next_step: error.next_step,
            ..UserError::default()
        }
    }

    /// File, line and path as written: of the path itself, else of the nearest key above it.
    fn locate(&self, path: &str) -> (String, Option<usize>, String) {
        if let Some((file, line)) = prefixes(path).find_map(|above| self.sets.get(above)) {
            return (file.clone(), *line, replace_prefix(path, &self.set_as).into_owned());
        }
        // What an option has put below it has made it.
        let below = format!("{path}.");
        if self.line(path).is_none()
            && let Some((_, (file, line))) = self.sets.iter().find(|(set, _)| set.starts_with(&below))
        {
            return (file.clone(), *line, path.to_owned());
        }
        let path = replace_prefix(path, &self.renamed).into_owned();
        (self.file.clone(), self.line(&path), path)
    }
}

/// `a.b.c`, `a.b`, `a`.
fn prefixes(path: &str) -> impl Iterator<Item = &str> {
    let mut rest = Some(path).filter(|p| !p.is_empty());
    std::iter::from_fn(move || {
        let now = rest?;
        rest = now.rfind('.').map(|dot| &now[..dot]);
        Some(now)
    })
}

/// The path with the longest of its prefixes that has a replacement replaced.
pub(super) fn replace_prefix<'a>(path: &'a str, replacements: &BTreeMap<String, String>) -> Cow<'a, str> {
    let replace = |above: &str| Some(format!("{}{}", replacements.get(above)?, &path[above.len()..]));
    prefixes(path).find_map(replace).map_or(Cow::Borrowed(path), Cow::Owned)
}

pub(super) fn joined(path: &str, key: &str) -> String {
    match (path.is_empty(), key.is_empty()) {
        (_, true) => path.to_owned(),
        (true, _) => key.to_owned(),
        _ => format!("{path}.{key}"),
    }
}

/// serde's `a[0].b` as `a.0.b`; its `.` for the root as nothing.
fn dotted(path: &str) -> String {
    path.replace('[', ".").replace(']', "").trim_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::file::ScenarioFile;

    fn fails(text: &str, sets: &[&str]) -> String {
        let (mut source, mut value) = Source::read("x.yml", text).unwrap();
        let sets: Vec<String> = sets.iter().map(|s| (*s).to_owned()).collect();
        match source.apply_sets(&mut value, &sets).and_then(|()| source.typed::<ScenarioFile>(value)) {
            Ok(_) => String::new(),
            Err(error) => error.to_string(),
        }
    }

    /// What is set as a whole is written key by key, and what stood there is not any more.
    #[test]
    fn a_map_that_is_set_is_written_with_all_its_keys() {
        let (mut source, mut value) =
            Source::read("x.yml", "training:\n  local: {steps: 3}\n  batch: 8\n").unwrap();
        source.apply_sets(&mut value, &["training={rounds: 5, optimizer: {lr: 0.5}}".to_owned()]).unwrap();
        let written = |path: &str| source.has(path);
        assert!(written("training") && written("training.rounds") && written("training.optimizer.lr"));
        assert!(!written("training.local") && !written("training.local.steps") && !written("training.batch"));
    }

    #[test]
    fn errors_say_where() {
        let base = "topology: flat(2)\nmodel: softmax\n";
        assert_eq!(fails(base, &[]), "");
        assert_eq!(
            fails(&format!("{base}tiers:\n  global:\n    polcy: sync\n"), &[]),
            "x.yml:5: tiers.global.polcy: unknown key `polcy`; allowed: policy, select, fold, optimizer, schedule, update, \
             max_norm, whole_below, secure, \
             traffic, uplink, compression; did you mean `policy`?"
        );
        assert_eq!(
            fails(&format!("{base}training: {{batch: many}}"), &[]),
            "x.yml:3: training.batch: the text `many` does not fit here; allowed: a whole number of 0 or more"
        );
        assert_eq!(fails("model: mlp", &[]), "x.yml: topology: the key `topology` is missing; add it");
        assert_eq!(
            fails(base, &["training.rouns=3"]),
            "--set training.rouns=3: training.rouns: unknown key `rouns`; allowed: rounds, max_time, \
             target_accuracy, batch, local, nodes, optimizer, schedule, clip_norm, privacy, not_finite, shuffle, drop_last, \
             shard_limit, proximal, split, overlap, init_from, freeze, update; did you mean `rounds`?"
        );
        assert_eq!(
            fails(&format!("{base}faults: {{events: [{{crash: worker1}}]}}"), &[]),
            "x.yml:3: faults.events.0.at: the key `at` is missing; add it"
        );
        assert_eq!(
            fails(&format!("{base}network:\n  resend_after: 20\n"), &[]),
            "x.yml:4: network.resend_after: the duration `20` has no unit; allowed: one of ns, us, ms, s, min, \
             h, d; for example `20ms`"
        );
    }
}
