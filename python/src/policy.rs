//! Server policies in Python.

use crate::failure::Failure;
use crate::rows;
use crate::server::{Event, Known, Server};
use crate::update::{Seen, Update};
use crate::verdict::Verdict;
use crate::weights::{Converter, weights_of};
use hcddl::domain::{Choice, OptionError, Tables, Time, Version};
use hcddl::node::work::UpdateKind;
use hcddl::policy::algorithm::{self, Abilities, AlgorithmError, Context, Decision, RuleUpdate, Weights};
use hcddl::policy::{
    Claims, Composition, InvalidDecision, Local, Policy, ServerView, UnreadableState, state,
};
use pyo3::exceptions::{PyTypeError, PyValueError};
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::PyBytes;
use std::sync::{Arc, OnceLock};

const STATE: &str = "hcddl._policy_state";

type Call = (algorithm::Event, Time, Version);

struct InPython {
    name: String,
    object: Py<PyAny>,
    failure: Arc<Failure>,
    /// Events since this object was made.
    told: u64,
    last_call: Option<Call>,
    parent_models: u64,
    /// A `hcddl._algorithm.Adapter` around the object.
    adapter: Py<PyAny>,
    declared: Declared,
    converter: OnceLock<Converter>,
}

/// What the adapter has found out about a policy.
#[derive(FromPyObject)]
struct Declared {
    update: String,
    has_rule: bool,
    has_client: bool,
    has_further_models: bool,
    uses_start: bool,
    hears_parent: bool,
    decides_pushes: bool,
    collects: bool,
    corrects_steps: bool,
    is_personal: bool,
    initial_models: usize,
    assigned_steps_max: Option<u64>,
}

/// Makes a policy of a class with `on(event, server)`; its attributes `update`, `fold`, `optimizer` and `rounds` say what it
/// goes with.
pub fn build(choice: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let object = rows::make("policies", choice)?;
    rows::saves(&choice.name, |py| py.import(STATE)?.call_method1("check_new", (&object,)).map(drop))?;
    let (declared, [adapter, of_client], fold, optimizer, rounds) = Python::attach(|py| {
        let object = object.bind(py);
        let word = |name: &str| -> PyResult<String> { object.getattr(name)?.extract() };
        let adapter = py.import("hcddl._algorithm")?.call_method1("Adapter", (object,))?;
        Ok((
            adapter.extract::<Declared>()?,
            [adapter.clone().unbind(), adapter.unbind()],
            word("fold")?,
            word("optimizer")?,
            object.getattr("rounds")?.extract::<bool>()?,
        ))
    })
    .map_err(|error: PyErr| {
        let problem = Python::attach(|py| rows::told(py, &error));
        let message = format!("`{}` has missing or invalid attributes: {problem}", choice.name);
        OptionError::new("", message, "a class that derives from `hcddl.Policy`")
    })?;
    let update = match declared.update.as_str() {
        "gradient" => UpdateKind::Gradient,
        "delta" => UpdateKind::Delta,
        "model" => UpdateKind::Model,
        update => {
            let message = format!("the attribute `update` of `{}` is {update:?}", choice.name);
            return Err(OptionError::new("", message, "\"gradient\", \"delta\" or \"model\""));
        }
    };
    let chosen = |text: &str| Choice::from_value(&text.into());
    let selects = Python::attach(|py| object.getattr(py, "selects_clients").and_then(|it| it.is_truthy(py)));
    let Declared { corrects_steps, is_personal, .. } = declared;
    let client = crate::client::InPython {
        name: choice.name.clone(),
        adapter: of_client,
        corrects_steps,
        is_personal,
        converter: OnceLock::new(),
        failure: Failure::here(),
    };
    let local = if declared.has_client { Local::of_client(client) } else { Local::default() };
    Ok(Composition {
        policy: Box::new(InPython {
            name: choice.name.clone(),
            object,
            failure: Failure::here(),
            told: 0,
            last_call: None,
            parent_models: 0,
            adapter,
            declared,
            converter: OnceLock::new(),
        }),
        update,
        fold: chosen(&fold)?,
        optimizer: chosen(&optimizer)?,
        local,
        rounds,
        claims: Claims { impatient: selects.unwrap_or(false), ..Claims::default() },
    })
}

impl InPython {
    fn known<'a>(&self, py: Python<'_>, context: &'a Context<'a>) -> PyResult<Known<'a>> {
        let converter = Converter::cached(py, &self.converter, context.layout)?;
        Ok(Known { context, converter, parent_models: self.parent_models })
    }

    fn describe(&self, (event, now, version): Call) -> String {
        let event: &dyn std::fmt::Debug =
            if let algorithm::Event::Server(plain) = &event { plain } else { &event };
        format!("the policy `{}` received {event:?} at {} s, version {}", self.name, now.seconds(), version.0)
    }

    /// Calls a function of `hcddl._policy_state` with a stored state.
    fn restore(&self, function: &str, state: &[u8]) {
        let doing = || format!("the policy `{}` continued from a checkpoint", self.name);
        self.failure
            .call(doing, |py| py.import(STATE)?.call_method1(function, (&self.object, state)).map(drop));
    }

    fn ask(&mut self, event: algorithm::Event, context: &Context<'_>) -> Decision {
        let call = *self.last_call.insert((event, context.view.now, context.view.version));
        let decision = self.failure.call(
            || self.describe(call),
            |py| {
                Server::lend(py, context.view, Some(self.known(py, context)?), |server| {
                    let answer =
                        self.object.bind(py).call_method1(intern!(py, "on"), (Event::from(event), server))?;
                    if answer.is_none() {
                        return Ok(Decision::default());
                    }
                    let verdict = answer.cast::<Verdict>().map_err(|_| {
                        PyTypeError::new_err(format!("`on` returns an `hcddl.Verdict` or None, not {answer}"))
                    })?;

                    Ok(verdict.get().decision.clone())
                })
            },
        );
        self.told += 1;
        // What it has come to hold may not fit into a checkpoint: better known now than when one is needed.
        if self.told.is_power_of_two() {
            let doing = || format!("the attributes of the policy `{}` were checked", self.name);
            self.failure.call(doing, |py| self.adapter.call_method0(py, "check").map(drop));
        }
        decision.unwrap_or_default()
    }
}

impl Policy for InPython {
    fn has_rule(&self) -> Option<bool> {
        Some(self.declared.has_rule)
    }

    fn note_refusal(&mut self, problem: &InvalidDecision) {
        use InvalidDecision::{NamedTwice, NotPending, UnknownClient};
        // Released programs expect an exception for these, and a failed run for the others.
        if !matches!(problem, NamedTwice(_) | NotPending(_) | UnknownClient(_)) {
            return;
        }
        let doing = || self.last_call.map(|call| self.describe(call)).unwrap_or_default();
        self.failure.call::<()>(doing, |_| Err(PyValueError::new_err(problem.to_string())));
    }

    fn abilities(&self) -> Option<Abilities> {
        let (mut abilities, declared) = (Abilities::default(), &self.declared);
        abilities.rule = declared.has_rule;
        abilities.uses_start = declared.uses_start;
        abilities.hears_parent = declared.hears_parent;
        abilities.decides_pushes = declared.decides_pushes;
        abilities.collects = declared.collects;
        abilities.has_further_models = declared.has_further_models;
        abilities.initial_models = declared.initial_models;
        Some(abilities)
    }

    fn decide(&mut self, event: algorithm::Event, server: &Context<'_>) -> Decision {
        self.ask(event, server)
    }

    fn rule(
        &mut self,
        model: &Weights,
        updates: &[RuleUpdate],
        server: &Context<'_>,
    ) -> Result<Weights, AlgorithmError> {
        let ServerView { version, me, .. } = *server.view;
        let doing = || {
            format!("the rule of `{}` combined {} updates at version {}", self.name, updates.len(), version.0)
        };
        let next = self.failure.call(doing, |py| {
            let known = self.known(py, server)?;
            let given =
                updates.iter().map(|update| Update(Seen::Rule(update.clone(), known.converter.clone())));
            let arguments =
                (known.converter.weights(py, model)?, Vec::from_iter(given), server.seed, (me.0, version.0));
            Server::lend(py, server.view, Some(known), |_| {
                weights_of(&self.adapter.bind(py).call_method1(intern!(py, "rule"), arguments)?)
            })
        });
        // An exception has ended the run already.
        Ok(next.unwrap_or_else(|| model.clone()))
    }

    fn further_models(&self) -> Vec<(String, Weights)> {
        let doing = || format!("the policy `{}` named its further models", self.name);
        let models = self.failure.call(doing, |py| {
            let named: Vec<(String, Bound<'_, PyAny>)> =
                self.adapter.bind(py).call_method0("further_models")?.extract()?;
            named.into_iter().map(|(name, model)| Ok((name, weights_of(&model)?))).collect()
        });
        models.unwrap_or_default()
    }

    fn steps(&self) -> Option<u64> {
        self.declared.assigned_steps_max
    }

    fn count_parent_models(&mut self, models: u64) {
        self.parent_models = models;
    }

    fn save_bytes(&self) -> Vec<u8> {
        let doing = || format!("the state of the policy `{}` was saved for a checkpoint", self.name);
        let saved = self.failure.call(doing, |py| {
            Ok(py
                .import(STATE)?
                .call_method1("save", (&self.object,))?
                .cast::<PyBytes>()?
                .as_bytes()
                .to_vec())
        });
        saved.unwrap_or_default()
    }

    fn load_bytes(&mut self, state: &[u8]) -> Result<(), UnreadableState> {
        self.restore("load", state);
        Ok(())
    }

    fn recall_bytes(&mut self, state: &[u8]) -> Result<(), UnreadableState> {
        self.restore("recall", state);
        Ok(())
    }

    fn save(&self) -> String {
        state::to_text(self.save_bytes())
    }

    fn load(&mut self, text: &str) -> Result<(), serde_json::Error> {
        state::from_text(text, |bytes| self.load_bytes(bytes))
    }
}
