//! Who takes part in a round, decided in Python.

use crate::failure::Failure;
use crate::rows;
use crate::server::Server;
use hcddl::domain::{Choice, NodeId, OptionError, Tables};
use hcddl::policy::ServerView;
use hcddl::policy::select::{Answer, Selector};
use pyo3::exceptions::PyValueError;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::PyDict;
use std::collections::BTreeSet;
use std::sync::Arc;

struct InPython {
    name: String,
    object: Py<PyAny>,
    failure: Arc<Failure>,
}

/// Makes a selector of a class with `select(wanted, candidates, round, server)` and `heard(answer)`.
pub fn build(choice: &Choice, _: &dyn Tables) -> Result<Box<dyn Selector>, OptionError> {
    let object = rows::make("selectors", choice)?;
    rows::saves(&choice.name, |py| object.call_method0(py, "save").map(drop))?;
    Ok(Box::new(InPython { name: choice.name.clone(), object, failure: Failure::here() }))
}

impl Selector for InPython {
    fn select(
        &mut self,
        wanted: usize,
        candidates: &[NodeId],
        round: u64,
        view: &ServerView<'_>,
    ) -> Vec<NodeId> {
        let doing = || format!("the selector `{}` chose {wanted} clients for round {round}", self.name);
        let chosen = self.failure.call(doing, |py| {
            let numbers: Vec<u32> = candidates.iter().map(|child| child.0).collect();
            let chosen: Vec<u32> = Server::lend(py, view, None, |server| {
                let arguments = (wanted, numbers, round, server);
                self.object.bind(py).call_method1(intern!(py, "select"), arguments)?.extract()
            })?;
            let known: BTreeSet<NodeId> = chosen.iter().copied().map(NodeId).collect();
            let fits = known.len() == wanted
                && chosen.len() == wanted
                && known.iter().all(|child| candidates.contains(child));
            match fits {
                true => Ok(known.into_iter().collect()),
                false => {
                    let message = format!("`select` returns {wanted} different candidates, not {chosen:?}");
                    Err(PyValueError::new_err(message))
                }
            }
        });
        chosen.unwrap_or_else(|| candidates[..wanted].to_vec())
    }

    fn heard(&mut self, answer: &Answer) {
        let doing = || format!("the selector `{}` was notified of an update", self.name);
        self.failure.call(doing, |py| {
            let told = PyDict::new(py);
            told.set_item("child", answer.child.0)?;
            told.set_item("round", answer.round)?;
            told.set_item("seconds", answer.took.seconds())?;
            told.set_item("samples", answer.samples)?;
            told.set_item("loss", answer.loss)?;
            self.object.bind(py).call_method1(intern!(py, "heard"), (told,)).map(drop)
        });
    }

    fn save(&self) -> String {
        let doing = || format!("the state of the selector `{}` was saved for a checkpoint", self.name);
        let saved =
            self.failure.call(doing, |py| self.object.bind(py).call_method0(intern!(py, "save"))?.extract());
        saved.unwrap_or_default()
    }

    fn load(&mut self, state: &str) -> Result<(), serde_json::Error> {
        let doing = || format!("the selector `{}` continued from a checkpoint", self.name);
        self.failure
            .call(doing, |py| self.object.bind(py).call_method1(intern!(py, "load"), (state,)).map(drop));
        Ok(())
    }
}
