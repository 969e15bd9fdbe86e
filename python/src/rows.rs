//! What Python adds to the tables: each thing under its name, for every run that begins later.
//!
//! A row's builder is a plain function, which finds its object by the name in the choice. Names and descriptions live as
//! long as the process; a thing that is registered again takes the place of the old one.

use crate::failure::{Failure, Here};
use hcddl::Registry;
use hcddl::domain::{Choice, OptionError, Row, options};
use hcddl::registry::Exported;
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyDict;
use serde::Deserialize;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

/// Something of Python's.
struct Thing {
    name: &'static str,
    summary: &'static str,
    example: &'static str,
    positional: &'static [&'static str],
    /// A class or a function that makes it from its options.
    make: Py<PyAny>,
}

static THINGS: Mutex<BTreeMap<(&str, &str), Thing>> = Mutex::new(BTreeMap::new());

/// Kinds that can be registered, in the words of `hcddl list`.
const KINDS: [&str; 12] = [
    "peers",
    "policies",
    "folds",
    "optimizers",
    "selectors",
    "codecs",
    "latencies",
    "partitions",
    "metrics",
    "models",
    "data",
    "learners",
];

/// The options are the arguments of the component's constructor.
#[derive(Deserialize, schemars::JsonSchema)]
struct Any {
    #[serde(flatten)]
    _options: Map<String, Value>,
}

fn lasting(text: &str) -> &'static str {
    Box::leak(text.to_owned().into_boxed_str())
}

/// Adds a row to a table: `kind` is the table in the words of `hcddl list`, `make` is called with the options that a scenario
/// gives.
#[pyfunction]
#[pyo3(signature = (kind, name, make, summary, positional))]
pub fn register(
    kind: &str,
    name: &str,
    make: Py<PyAny>,
    summary: &str,
    positional: Vec<String>,
) -> PyResult<()> {
    let Some(kind) = KINDS.into_iter().find(|known| *known == kind) else {
        let known = KINDS.join(", ");
        return Err(PyValueError::new_err(format!("expected one of {known}, found {kind:?}")));
    };
    let fits = |c: char| c.is_ascii_alphanumeric() || c == '_';
    if name.is_empty() || !name.chars().all(fits) {
        let message = format!("expected a name of letters, digits and `_`, found {name:?}");
        return Err(PyValueError::new_err(message));
    }
    let mut things = THINGS.lock().unwrap_or_else(PoisonError::into_inner);
    // Cells of notebooks register the same thing again and again: its words are kept once.
    let old = things.get(&(kind, name)).map(|old| (old.name, old.summary, old.positional, old.example));
    let name = old.map_or_else(|| lasting(name), |old| old.0);
    let summary = old.map(|old| old.1).filter(|old| *old == summary).unwrap_or_else(|| lasting(summary));
    let same = old.map(|old| old.2).filter(|old| *old == positional);
    let positional = same.unwrap_or_else(|| {
        let words: Vec<&'static str> = positional.iter().map(|word| lasting(word)).collect();
        Box::leak(words.into_boxed_slice())
    });
    let example = old.map_or_else(|| lasting(&format!("{{name: {name}}}")), |old| old.3);
    let old = things.insert((kind, name), Thing { name, summary, example, positional, make });
    drop(things);
    // Not under the lock, as in `forget`.
    drop(old);
    Ok(())
}

/// Takes a row away again.
#[pyfunction]
pub fn forget(kind: &str, name: &str) {
    let thing = {
        let mut things = THINGS.lock().unwrap_or_else(PoisonError::into_inner);
        let key = things.keys().find(|key| **key == (kind, name)).copied();
        key.and_then(|key| things.remove(&key))
    };
    // Not under the lock: the end of an object may be anything.
    drop(thing);
}

/// Programs for earlier releases may use these names for their own components, which then replace the built-in ones.
const ADDED_LATER: [(&str, &str); 6] = [
    ("folds", "normalized"),
    ("data", "blank"),
    ("models", "forecaster"),
    ("models", "mahalanobis"),
    ("models", "resnet18"),
    ("data", "fed_cifar100"),
];

/// Whether the program itself reserves this name in a table.
#[pyfunction]
pub fn is_built_in(kind: &str, name: &str) -> bool {
    static OWN: LazyLock<Registry> = LazyLock::new(Registry::default);
    !ADDED_LATER.contains(&(kind, name))
        && OWN
            .outlines()
            .iter()
            .any(|table| table.list == kind && table.rows().iter().any(|row| row.name == name))
}

/// The names that Python has added to a table.
#[pyfunction]
pub fn names(kind: &str) -> Vec<&'static str> {
    let things = THINGS.lock().unwrap_or_else(PoisonError::into_inner);
    things.values().zip(things.keys()).filter(|(_, key)| key.0 == kind).map(|(thing, _)| thing.name).collect()
}

/// Whether a learner follows the scenario's data settings.
pub fn reads_data(learner: &str) -> bool {
    declares(learner, "_reads_data")
}

/// Whether the constructor of a learner has this attribute, and it is true.
pub fn declares(learner: &str, attribute: &str) -> bool {
    Python::attach(|py| {
        let things = THINGS.lock().unwrap_or_else(PoisonError::into_inner);
        let make = things.get(&("learners", learner)).map(|thing| thing.make.clone_ref(py));
        drop(things);
        make.is_some_and(|make| {
            make.getattr(py, attribute).and_then(|value| value.is_truthy(py)).unwrap_or(false)
        })
    })
}

/// The arguments of [`register`].
type Component = (&'static str, &'static str, Py<PyAny>, &'static str, Vec<&'static str>);

/// All that is registered.
#[pyfunction]
pub fn components(py: Python<'_>) -> Vec<Component> {
    let things = THINGS.lock().unwrap_or_else(PoisonError::into_inner);
    things
        .iter()
        .map(|(&(kind, name), thing)| {
            (kind, name, thing.make.clone_ref(py), thing.summary, thing.positional.to_vec())
        })
        .collect()
}

/// Stores the registered components in `dir`, for the nodes of a cluster.
///
/// # Errors
/// A component that `words` name cannot be pickled.
pub fn export(py: Python<'_>, words: &[String], dir: &Path) -> PyResult<Exported> {
    let stored = py.import("hcddl._shipping")?.call_method1("store", (words.to_vec(), dir))?;
    let (interpreter, files) = stored.extract()?;
    Ok(Exported { interpreter, files })
}

/// The constructor, its options as JSON, and `training.init_from`.
type Origin = (Py<PyAny>, String, Option<PathBuf>);

/// The learner or model of a run's `plan.yml`, if Python has registered it.
#[pyfunction]
pub fn trained_by(py: Python<'_>, plan: PathBuf) -> Option<Origin> {
    let (file, registry) = (hcddl::scenario::load::load(&plan, &[]).ok()?.file, registry());
    let (kind, choice) = match &file.learner {
        Some(learner) => ("learners", learner.resolve(&registry).ok()?.1),
        None => ("models", file.model.resolve(&registry).ok()?.1),
    };
    let things = THINGS.lock().unwrap_or_else(PoisonError::into_inner);
    let make = things.get(&(kind, choice.name.as_str()))?.make.clone_ref(py);
    Some((make, serde_json::to_string(&choice.options).ok()?, file.training.init_from))
}

/// Makes the object that a choice names.
///
/// # Errors
/// What its constructor raises, as an error of the scenario.
pub fn make(kind: &str, choice: &Choice) -> Result<Py<PyAny>, OptionError> {
    make_with(kind, choice, |_, _| Ok(()))
}

/// As [`make`], with more arguments than the scenario gives.
///
/// # Errors
/// As [`make`].
pub fn make_with(
    kind: &str,
    choice: &Choice,
    more: impl FnOnce(Python<'_>, &Bound<'_, PyDict>) -> PyResult<()>,
) -> Result<Py<PyAny>, OptionError> {
    Python::attach(|py| {
        let thing = {
            let things = THINGS.lock().unwrap_or_else(PoisonError::into_inner);
            things.get(&(kind, choice.name.as_str())).map(|thing| thing.make.clone_ref(py))
        };
        let thing = thing.expect("rows are made of what is registered");
        let made = values(py, &choice.options).and_then(|arguments| {
            more(py, &arguments)?;
            thing.bind(py).call((), Some(&arguments))
        });
        made.map(Bound::unbind).map_err(|error| {
            let message = format!("`{}` cannot be constructed: {}", choice.name, told(py, &error));
            let hint = "the options are the arguments of its constructor in Python".to_owned();
            OptionError { hint, ..OptionError::new("", message, "") }
        })
    })
}

/// Refuses an object whose state cannot be saved, before anything is trained.
///
/// # Errors
/// What `check` raises.
pub fn saves(name: &str, check: impl FnOnce(Python<'_>) -> PyResult<()>) -> Result<(), OptionError> {
    Python::attach(|py| check(py).map_err(|error| told(py, &error))).map_err(|problem| {
        let message = format!("the state of `{name}` cannot be kept in a checkpoint: {problem}");
        let allowed =
            "attributes that are numbers, strings, arrays, or lists, tuples, sets, dictionaries of them";
        let hint = "or methods `save`, which returns a string, and `load`, which takes it".to_owned();
        OptionError { hint, ..OptionError::new("", message, allowed) }
    })
}

/// Refuses two tensors of one name: files of weights could not tell them apart.
///
/// # Errors
/// Says which.
pub fn distinct<'a>(names: impl Iterator<Item = &'a str>) -> PyResult<()> {
    let mut seen = BTreeSet::new();
    match names.into_iter().find(|name| !seen.insert(*name)) {
        Some(name) => Err(PyValueError::new_err(format!("two of its tensors are called {name:?}"))),
        None => Ok(()),
    }
}

/// An exception in one line.
pub fn told(py: Python<'_>, error: &PyErr) -> String {
    let kind = error.get_type(py).name().map_or_else(|_| "exception".to_owned(), |name| name.to_string());
    format!("{kind}: {}", error.value(py))
}

/// Values of a scenario as Python's.
fn values<'py>(py: Python<'py>, options: &Map<String, Value>) -> PyResult<Bound<'py, PyDict>> {
    let text = serde_json::to_string(options).expect("plain data");
    Ok(py.import("json")?.call_method1("loads", (text,))?.cast_into::<PyDict>()?)
}

/// The tables of the program, with what Python has added.
pub fn registry() -> Registry {
    // Runs of a study are built on threads of their own: what goes wrong there belongs to the same command.
    let mut registry = Registry { host: Some(Arc::new(Here(Failure::here()))), ..Registry::default() };
    let things = THINGS.lock().unwrap_or_else(PoisonError::into_inner);
    for ((kind, _), thing) in things.iter() {
        let Thing { name, summary, example, positional, .. } = *thing;
        macro_rules! add {
            ($table:expr, $build:expr) => {
                $table.add(Row { name, summary, example, positional, options: options::<Any>, build: $build })
            };
        }
        match *kind {
            "policies" => add!(registry.policies, crate::policy::build),
            "peers" => add!(registry.peers, crate::peer::build),
            "folds" => add!(registry.folds, crate::fold::build),
            "optimizers" => add!(registry.optimizers, crate::optimizer::build),
            "selectors" => add!(registry.selectors, crate::selector::build),
            "codecs" => add!(registry.codecs, crate::codec::build),
            "latencies" => add!(registry.latencies, crate::latency::build),
            "partitions" => add!(registry.learn.partitions, crate::partition::build),
            "models" => add!(registry.learn.models, crate::model::build),
            "data" => add!(registry.learn.data, crate::data::build),
            "metrics" => add!(registry.metrics, crate::metric::of(name)),
            "learners" => add!(registry.learn.learners, crate::learner::build),
            _ => unreachable!("an unknown kind was registered"),
        }
    }
    registry
}
