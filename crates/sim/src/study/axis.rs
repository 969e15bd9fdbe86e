//! Axes: what is varied, and what each level sets.

use super::added::TUNED;
use super::file::{StudyFile, label, set_path};
use super::tables::RUNS;
use hcddl_domain::error::UserError;
use hcddl_domain::table::nearest;
use hcddl_plan::scenario::Source;
use hcddl_plan::scenario::aliases::stored_path;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// Something that is varied.
#[derive(Clone, Debug, PartialEq)]
pub struct Axis {
    /// A key of the scenario, or a name of its own.
    pub name: String,
    /// In their written order.
    pub levels: Vec<Level>,
}

impl Axis {
    /// Its name in the study's digest, which is the same for all spellings of a key. `scenario` is the stored form of any
    /// run: a path that it contains is no alias, even if it is called like one, as an option of a user's component may be.
    pub(super) fn stored_name(&self, scenario: &Value) -> String {
        let is_key =
            self.levels.iter().all(|level| matches!(&level.sets[..], [(key, _)] if *key == self.name));
        let is_stored = scenario.pointer(&format!("/{}", self.name.replace('.', "/"))).is_some();
        if is_key && !is_stored { stored_path(&self.name) } else { self.name.clone() }
    }
}

/// One value of an axis.
#[derive(Clone, Debug, PartialEq)]
pub struct Level {
    /// What tables and reports call it.
    pub label: String,
    /// Where it is written: a key path of the study.
    pub path: String,
    /// Keys of the scenario and their values.
    pub sets: Vec<(String, Value)>,
}

/// Keys of a scenario that no axis may set, and why.
const REFUSED: [(&str, &str); 6] = [
    ("seed", "vary seeds under `seeds`"),
    ("seeds", "vary seeds under `seeds`"),
    ("name", "it does not affect results"),
    ("description", "it does not affect results"),
    ("expect", "it does not affect results"),
    ("deploy", "it does not affect simulated runs"),
];

/// The axes of a study; `sets` are `--set` options for the scenario.
///
/// # Errors
/// Empty axes, names that are not keys, levels that occur twice, keys that are set twice.
pub fn axes(source: &Source, file: &StudyFile, sets: &[String]) -> Result<Vec<Axis>, UserError> {
    let Some(written) = &file.axes else {
        if source.has("axes") {
            return Err(no_axes(source));
        }
        return Ok(Vec::new());
    };
    if written.is_empty() {
        return Err(no_axes(source));
    }
    let mut axes = below(source, "axes", written)?;
    axes.iter_mut()
        .flat_map(|axis| &mut axis.levels)
        .for_each(|level| level.sets.retain(|(key, _)| key != TUNED));
    let mut with_options = axes.clone();
    for (whole, axis) in with_options.iter_mut().zip(&axes) {
        for level in &axis.levels {
            let options = super::options::of_level(source, file, &axis.name, level)?;
            set_once(source, &options, &[])?;
            if let Some((key, _)) =
                level.sets.iter().find(|(key, _)| options.iter().any(|own| within(key, &own.name)))
            {
                return Err(source.error(
                    &level.path,
                    format!("`{TUNED}` would replace this level's `{key}`"),
                    "",
                    "write one of them",
                ));
            }
            whole.levels.extend(options.into_iter().flat_map(|own| own.levels));
        }
    }
    set_once(source, &with_options, sets)?;
    Ok(axes)
}

/// The axes that are written under a key path of the study.
pub(super) fn below(
    source: &Source,
    path: &str,
    written: &Map<String, Value>,
) -> Result<Vec<Axis>, UserError> {
    let keys = Keys::new();
    written.iter().map(|(name, value)| axis(source, &keys, format!("{path}.{name}"), name, value)).collect()
}

fn no_axes(source: &Source) -> UserError {
    let next_step = "add one, as in `network.lan.latency: [1ms, 10ms]`; leave `axes` out to vary seeds alone";
    source.error("axes", "there are no axes", "keys of the scenario with their levels", next_step)
}

/// The first words of a scenario's key paths.
struct Keys(Vec<String>);

impl Keys {
    fn new() -> Self {
        Self(hcddl_plan::scenario::schema::sections())
    }

    fn know(&self, path: &str) -> bool {
        let first = path.split('.').next().unwrap_or_default();
        self.0.iter().any(|key| key == first)
    }

    /// Refuses a path that is not a key, or one that no axis may set.
    fn check(&self, source: &Source, at: &str, path: &str) -> Result<(), UserError> {
        let first = path.split('.').next().unwrap_or_default();
        if path.split('.').any(str::is_empty) || !self.know(path) {
            let near = nearest(first, self.0.iter().map(String::as_str));
            let next_step = match near {
                Some(near) => format!("did you mean `{}`?", path.replacen(first, near, 1)),
                None => "an axis that is not a scenario key needs named levels: `near: {network.lan.latency: 1ms}`"
                    .to_owned(),
            };
            let message = format!("a scenario has no key `{path}`");
            return Err(source.error(at, message, self.0.join(", "), next_step));
        }
        if let Some((key, why)) =
            REFUSED.iter().find(|(key, _)| *key == first && path != super::added::HARDWARE)
        {
            return Err(source.error(at, format!("`{key}` cannot be an axis: {why}"), "", "leave it out"));
        }
        Ok(())
    }
}

fn axis(source: &Source, keys: &Keys, at: String, name: &str, value: &Value) -> Result<Axis, UserError> {
    let is_key = keys.know(name) && !is_own_axis(name, value);
    let levels = match value {
        Value::Array(items) => {
            keys.check(source, &at, name)?;
            let level = |(i, value): (usize, &Value)| Level {
                label: label(value),
                path: format!("{at}.{i}"),
                sets: vec![(name.to_owned(), value.clone())],
            };
            items.iter().enumerate().map(level).collect()
        }
        Value::Object(named) if is_key => {
            keys.check(source, &at, name)?;
            let level = |(label, value): (&String, &Value)| Level {
                label: label.clone(),
                path: format!("{at}.{label}"),
                sets: vec![(name.to_owned(), value.clone())],
            };
            named.iter().map(level).collect()
        }
        Value::Object(named) => {
            if name.contains('.') {
                keys.check(source, &at, name)?;
            }
            let levels: Result<Vec<Level>, UserError> =
                named.iter().map(|(label, value)| named_level(source, keys, &at, label, value)).collect();
            levels?
        }
        other => {
            let message = format!("expected an axis, found `{}`", label(other));
            let allowed = "a list of values, or a map of named levels";
            return Err(source.error(&at, message, allowed, format!("write `{name}: [..]`")));
        }
    };
    if !is_key && (name == "run" || RUNS.contains(&name)) {
        let message = format!("`{name}` is a column of runs.csv already");
        return Err(source.error(&at, message, "another name", "rename the axis"));
    }
    distinct(source, &at, &levels)?;
    Ok(Axis { name: name.to_owned(), levels })
}

/// An alias such as `dataset` is also a valid name for an axis whose levels set several keys. Unlike a dataset, such a
/// level is a map without `name`.
fn is_own_axis(name: &str, levels: &Value) -> bool {
    let sets_keys = |level: &Value| level.is_object() && level.get("name").is_none();
    !name.contains('.')
        && stored_path(name) != name
        && levels.as_object().is_some_and(|levels| levels.values().all(sets_keys))
}

/// A level that sets several keys.
fn named_level(
    source: &Source,
    keys: &Keys,
    axis: &str,
    label: &str,
    value: &Value,
) -> Result<Level, UserError> {
    let at = format!("{axis}.{label}");
    let Value::Object(sets) = value else {
        // `netwrk.lan.latency: {near: 1ms}` is caught before; here is `lateny: {near: 1ms}`.
        keys.check(source, axis, axis.trim_start_matches("axes."))?;
        let message = format!("`{value}` does not say which keys it sets");
        return Err(source.error(&at, message, "a map of keys", "write `{network.lan.latency: 1ms}`"));
    };
    for key in sets.keys().filter(|key| *key != TUNED) {
        keys.check(source, &format!("{at}.{key}"), key)?;
        if let Some(other) = sets.keys().find(|other| *other != key && within(key, other)) {
            let message = format!("`{other}` and `{key}` overlap, so one would replace the other");
            return Err(source.error(
                &at,
                message,
                "keys that are not nested in each other",
                "write one of them",
            ));
        }
    }
    let sets = sets.iter().map(|(key, value)| (key.clone(), value.clone())).collect();
    Ok(Level { label: label.to_owned(), path: at, sets })
}

/// At least one level, and no two that are called or mean the same.
fn distinct(source: &Source, at: &str, levels: &[Level]) -> Result<(), UserError> {
    if levels.is_empty() {
        return Err(source.error(at, "this axis has no levels", "one or more", "add levels or leave it out"));
    }
    for (i, level) in levels.iter().enumerate() {
        let same = |other: &&Level| other.label == level.label || other.sets == level.sets;
        if let Some(first) = levels[..i].iter().find(same) {
            let message = if first.label == level.label {
                format!("the level `{}` occurs twice", level.label)
            } else {
                format!("the levels `{}` and `{}` set the same values", first.label, level.label)
            };
            return Err(source.error(&level.path, message, "levels that differ", "leave one out"));
        }
    }
    Ok(())
}

/// Whether a key is another one, or lies in it.
fn within(key: &str, other: &str) -> bool {
    stored_path(key)
        .strip_prefix(&stored_path(other))
        .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Two axes, or an axis and a `--set`, must not set the same key, or one within the other: the later would win.
fn set_once(source: &Source, axes: &[Axis], sets: &[String]) -> Result<(), UserError> {
    let mut seen: BTreeMap<&str, &str> = BTreeMap::new();
    let set: Vec<String> = sets.iter().filter_map(|set| set_path(set)).collect();
    for axis in axes {
        let mut own: Vec<&str> =
            axis.levels.iter().flat_map(|l| l.sets.iter().map(|s| s.0.as_str())).collect();
        own.sort_unstable();
        own.dedup();
        for key in &own {
            let clash = seen.iter().find(|(other, _)| within(key, other) || within(other, key));
            if let Some((_, other)) = clash {
                let message = format!("the axes `{other}` and `{}` both set `{key}`", axis.name);
                let at = format!("axes.{}", axis.name);
                return Err(source.error(&at, message, "", "set each key in only one axis"));
            }
            if let Some(path) = set.iter().find(|path| within(path, key) || within(key, path)) {
                return Err(UserError {
                    file: format!("--set {path}"),
                    path: path.clone(),
                    message: format!("the axis `{}` sets `{key}`", axis.name),
                    next_step: "remove either the option or the axis".to_owned(),
                    ..UserError::default()
                });
            }
        }
        seen.extend(own.into_iter().map(|key| (key, axis.name.as_str())));
    }
    Ok(())
}
