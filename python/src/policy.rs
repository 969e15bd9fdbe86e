//! Server policies in Python.

use crate::failure::Failure;
use crate::rows;
use crate::server::{Event, Known, Server, Verdict};
use hcddl::domain::{ByNode, Choice, OptionError, Tables};
use hcddl::node::work::UpdateKind;
use hcddl::policy::{Claims, Composition, Local, Policy, PolicyEvent, ServerView, Verdict as Answer};
use pyo3::exceptions::{PyTypeError, PyValueError};
use pyo3::intern;
use pyo3::prelude::*;
use std::collections::BTreeSet;
use std::sync::Arc;

struct InPython {
    name: String,
    object: Py<PyAny>,
    failure: Arc<Failure>,
    /// Events since this object was made.
    told: u64,
    known: Known,
}

/// Makes a policy of a class with `on(event, server)`; its attributes `update`, `fold`, `optimizer` and `rounds` say what it
/// goes with.
pub fn build(choice: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let object = rows::make("policies", choice)?;
    rows::saves(&object, &choice.name)?;
    let (update, fold, optimizer, rounds) = Python::attach(|py| {
        let object = object.bind(py);
        let word = |name: &str| -> PyResult<String> { object.getattr(name)?.extract() };
        Ok((word("update")?, word("fold")?, word("optimizer")?, object.getattr("rounds")?.extract::<bool>()?))
    })
    .map_err(|error: PyErr| {
        let problem = Python::attach(|py| rows::told(py, &error));
        let message = format!("`{}` has missing or invalid attributes: {problem}", choice.name);
        OptionError::new("", message, "a class that derives from `hcddl.Policy`")
    })?;
    let update = match update.as_str() {
        "gradient" => UpdateKind::Gradient,
        "delta" => UpdateKind::Delta,
        "model" => UpdateKind::Model,
        _ => {
            let message = format!("the attribute `update` of `{}` is {update:?}", choice.name);
            return Err(OptionError::new("", message, "\"gradient\", \"delta\" or \"model\""));
        }
    };
    let chosen = |text: &str| Choice::from_value(&text.into());
    let selects = Python::attach(|py| object.getattr(py, "selects_clients").and_then(|it| it.is_truthy(py)));
    Ok(Composition {
        policy: Box::new(InPython {
            name: choice.name.clone(),
            object,
            failure: Failure::here(),
            told: 0,
            known: Known::default(),
        }),
        update,
        fold: chosen(&fold)?,
        optimizer: chosen(&optimizer)?,
        local: Local::default(),
        rounds,
        claims: Claims { impatient: selects.unwrap_or(false), ..Claims::default() },
    })
}

impl Policy for InPython {
    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Answer {
        let doing = || {
            let (name, at, version) = (&self.name, view.now.seconds(), view.version.0);
            format!("the policy `{name}` received {event:?} at {at} s, version {version}")
        };
        let answer = self.failure.call(doing, |py| {
            Server::lend(py, view, self.known.clone(), |server| {
                let answer =
                    self.object.bind(py).call_method1(intern!(py, "on"), (Event::from(event), server))?;
                if answer.is_none() {
                    return Ok(Answer::nothing());
                }
                let verdict = answer.cast::<Verdict>().map_err(|_| {
                    PyTypeError::new_err(format!("`on` returns an `hcddl.Verdict` or None, not {answer}"))
                })?;
                check(&verdict.get().answer, view)?;
                Ok(verdict.get().answer.clone())
            })
        });
        self.told += 1;
        if self.told.is_power_of_two() {
            // What it has come to hold may not fit into a checkpoint: better known now than when one is needed.
            self.save();
        }
        answer.unwrap_or_default()
    }

    fn meet(&mut self, samples: &dyn Fn() -> ByNode<u64>) {
        self.known.samples = Arc::new(samples());
    }

    fn count_parent_models(&mut self, models: u64) {
        self.known.parent_models = models;
    }

    fn recall(&mut self, state: &str) -> Result<(), serde_json::Error> {
        let doing = || format!("the policy `{}` was told of its server's restart", self.name);
        self.failure.call(doing, |py| {
            match self.object.bind(py).getattr_opt(intern!(py, "after_restart"))? {
                Some(method) => method.call1((state,)).map(drop),
                None => Ok(()),
            }
        });
        Ok(())
    }

    fn save(&self) -> String {
        let doing = || format!("the state of the policy `{}` was saved for a checkpoint", self.name);
        self.failure
            .call(doing, |py| self.object.bind(py).call_method0(intern!(py, "save"))?.extract())
            .unwrap_or_default()
    }

    fn load(&mut self, state: &str) -> Result<(), serde_json::Error> {
        let doing = || format!("the policy `{}` continued from a checkpoint", self.name);
        self.failure
            .call(doing, |py| self.object.bind(py).call_method1(intern!(py, "load"), (state,)).map(drop));
        Ok(())
    }
}

/// Refuses answers about updates and children that are not there.
fn check(answer: &Answer, view: &ServerView<'_>) -> PyResult<()> {
    let mut seen = BTreeSet::new();
    let named = answer.fold.iter().map(|(id, _)| id).chain(answer.dropped.iter().map(|(id, _)| id));
    for id in named {
        if !view.pending.contains_key(id) {
            return Err(PyValueError::new_err(format!("update {} is not pending", id.0)));
        }
        if !seen.insert(id) {
            return Err(PyValueError::new_err(format!("update {} is named twice", id.0)));
        }
    }
    for child in answer.replies.keys() {
        match view.children.get(child) {
            None => return Err(PyValueError::new_err(format!("this server has no child {}", child.0))),
            Some(known) if known.busy && !answer.cancel.contains(child) => {
                let message = format!("child {} is busy: cancel it, or wait for its update", child.0);
                return Err(PyValueError::new_err(message));
            }
            Some(_) => {}
        }
    }
    if let Some(child) = answer.cancel.iter().find(|child| !view.children.contains_key(child)) {
        return Err(PyValueError::new_err(format!("this server has no child {}", child.0)));
    }
    Ok(())
}
