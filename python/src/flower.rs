//! The simulated cluster of a Flower app. It runs on a thread of its own and takes turns with Python, so that the app
//! keeps the caller's thread, with its signals and its debugger. Both sides speak JSON.

use crate::calls::raised;
use crate::failure::Failure;
use crate::rows::registry;
use hcddl::app::flower::{self, FlowerApp, FlowerOptions, Model, Report, Step};
use hcddl::app::{self, Context, Event, Scenario, SimulatedRun};
use hcddl::node::Reason;
use hcddl::plan::Plan;
use numpy::PyReadonlyArray1;
use pyo3::exceptions::{PyRuntimeError, PyValueError};
use pyo3::prelude::*;
use serde_json::json;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};

#[derive(FromPyObject)]
#[pyo3(from_item_all)]
pub struct Arguments {
    sets: Vec<String>,
    seed: Option<u64>,
    clients: Option<usize>,
    clients_default: Option<usize>,
    scenario_has_rounds: bool,
    out: Option<PathBuf>,
    timeline: bool,
    description: String,
}

enum Answer {
    Json(String),
    Warning(String),
    Error(app::Error),
}

/// The simulator's end of the channels.
struct InPython {
    steps: Receiver<(Step, Model)>,
    answers: Sender<Answer>,
    model: Model,
}

impl InPython {
    /// `None` if Python has dropped its end.
    fn ask(&mut self, question: &serde_json::Value) -> Option<Step> {
        self.answers.send(Answer::Json(question.to_string())).ok()?;
        let (step, model) = self.steps.recv().ok()?;
        self.model = model;
        Some(step)
    }
}

impl FlowerApp for InPython {
    fn accepts(&mut self, plan: &Plan) -> bool {
        let nodes = plan.nodes.iter().map(|node| {
            let device = &plan.hosts[node.host.index()].device;
            json!({
                "name": node.name.as_str(),
                "partition": node.shard,
                "joins_later": node.joins_later,
                "has_step_time": device.step_time.is_some() || device.sample_time.is_some(),
            })
        });
        let question = json!({
            "nodes": nodes.collect::<Vec<_>>(),
            "seeds": [plan.seeds.data, plan.seeds.init, plan.seeds.interleaving],
            "stop": plan.stop,
            "evaluation": plan.evaluation,
            "faults": plan.faults.events,
            "warnings": plan.warnings,
        });
        self.ask(&question).is_some()
    }

    fn step(&mut self, report: Report) -> Step {
        self.ask(&json!(report)).unwrap_or(Step { end: Some(Reason::Interrupted), ..Step::default() })
    }

    fn model(&mut self) -> Model {
        std::mem::take(&mut self.model)
    }
}

fn simulate(options: &FlowerOptions, mut app: InPython) {
    let warnings = app.answers.clone();
    let observer = Arc::new(move |event: Event<'_>| {
        if let Event::Warning(text) = event {
            let _ = warnings.send(Answer::Warning(text.to_owned()));
        }
    });
    let answer = match flower::run(&Context::new(&registry()).with_observer(observer), options, &mut app) {
        Ok(Some(SimulatedRun { dir, summary, .. })) => {
            let table = hcddl::report::terminal::table(&summary);
            Answer::Json(json!({ "dir": dir.to_string_lossy(), "table": table }).to_string())
        }
        Ok(None) => return,
        Err(error) => Answer::Error(error),
    };
    let _ = app.answers.send(answer);
}

/// Python's end. It receives the plan and then reports, and answers each with a step.
#[pyclass(module = "hcddl._hcddl")]
pub struct Federation {
    steps: Sender<(Step, Model)>,
    answers: Mutex<Receiver<Answer>>,
    failure: Arc<Failure>,
    warnings: Vec<String>,
}

fn stopped<E>(_: E) -> PyErr {
    PyRuntimeError::new_err("the simulation has ended")
}

fn parse(step: &str) -> PyResult<Step> {
    serde_json::from_str(step).map_err(|error| PyValueError::new_err(error.to_string()))
}

#[pymethods]
impl Federation {
    #[new]
    fn new(source: (PathBuf, Option<String>), options: Arguments) -> PyResult<Self> {
        let mut run = FlowerOptions::new(source.1.map_or(Scenario::File(source.0), Scenario::Text));
        run.overrides.sets = options.sets;
        run.overrides.seed = options.seed;
        run.clients = options.clients;
        run.clients_default = options.clients_default;
        run.scenario_has_rounds = options.scenario_has_rounds;
        run.out = options.out;
        run.timeline = options.timeline;
        run.description = options.description;
        let ((steps, their_steps), (their_answers, answers)) = (channel(), channel());
        let app = InPython { steps: their_steps, answers: their_answers, model: Model::default() };
        let failure = Arc::new(Failure::default());
        let shared = Arc::clone(&failure);
        let thread = std::thread::Builder::new().name("hcddl".to_owned());
        thread.spawn(move || shared.during(|| simulate(&run, app)))?;
        Ok(Self { steps, answers: Mutex::new(answers), failure, warnings: Vec::new() })
    }

    /// Converts counted PyTorch kernels to the operations of a job.
    #[staticmethod]
    fn operations(kernels: &Bound<'_, PyAny>) -> PyResult<String> {
        Ok(json!(crate::cost::operations(kernels)?).to_string())
    }

    /// Waits for the simulator's turn to end.
    fn receive(&mut self, py: Python<'_>) -> PyResult<String> {
        loop {
            let answers = &self.answers;
            let answer = py.detach(|| answers.lock().unwrap_or_else(PoisonError::into_inner).recv());
            match answer.map_err(stopped)? {
                Answer::Json(text) => return self.failure.take().map_or(Ok(text), Err),
                Answer::Warning(text) => self.warnings.push(text),
                Answer::Error(error) => return Err(raised(py, &error)),
            }
        }
    }

    /// Ends Python's turn.
    fn send(&self, step: &str) -> PyResult<()> {
        self.steps.send((parse(step)?, Model::default())).map_err(stopped)
    }

    /// Sends the last step with the final model. Returns the next answer and all warnings.
    fn finish(
        &mut self,
        py: Python<'_>,
        end: &str,
        tensors: Vec<(String, Vec<usize>)>,
        values: PyReadonlyArray1<'_, f32>,
    ) -> PyResult<(String, Vec<String>)> {
        self.steps.send((parse(end)?, (tensors, values.as_array().to_vec()))).map_err(stopped)?;
        Ok((self.receive(py)?, std::mem::take(&mut self.warnings)))
    }
}
