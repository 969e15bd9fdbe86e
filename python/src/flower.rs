//! A Flower app as the learner of a scenario. `hcddl._flower_program` runs it.

use crate::failure::Failure;
use crate::rows::told;
use hcddl::domain::NodeId;
use hcddl::learn::capability::{App, AppRun, Capabilities};
use hcddl::learn::{Cost, EvalPart, Learner, Split, Train, Trained};
use hcddl::measure::record::RunRecord;
use hcddl::plan::Plan;
use numpy::PyReadonlyArray1;
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use serde_json::json;
use std::sync::{Arc, Mutex, PoisonError};

type Tensors = Vec<(String, Vec<usize>)>;

struct InPython {
    program: Py<PyAny>,
    description: String,
    tensors: Mutex<Tensors>,
    failure: Arc<Failure>,
}

pub fn build(plan: &Plan, failure: &Arc<Failure>) -> Result<Arc<dyn Learner>, String> {
    let cluster = hcddl::app::flower_cluster(plan).to_string();
    crate::thread::attach(|py| {
        let load = || {
            let program = match failure.app.get() {
                Some(caller) => caller.bind(py).clone(),
                None => py.import("hcddl._flower_program")?.call_method0("InProcesses")?,
            };
            let description = program.call_method1("check", (cluster,))?.extract()?;
            let (program, failure) = (program.unbind(), Arc::clone(failure));
            Ok(Arc::new(InPython { program, description, tensors: Mutex::default(), failure }) as _)
        };
        load().map_err(|error| told(py, &error).trim_start_matches("AppError: ").to_owned())
    })
}

/// The work of a call, as the simulator reads it.
#[pyfunction]
pub fn counted(work: &Bound<'_, PyAny>, working_set: f64) -> PyResult<String> {
    Ok(json!(crate::cost::counted(work, working_set)?).to_string())
}

/// The text of `summary.json` as a table for a terminal.
#[pyfunction]
pub fn summary_table(summary: &str) -> PyResult<String> {
    let table = || -> serde_json::Result<String> {
        let stored = summary.parse()?;
        Ok(hcddl::report::terminal::of_record(&RunRecord::read(&stored, false)?))
    };
    table().map_err(|error| PyValueError::new_err(error.to_string()))
}

fn doing() -> String {
    "the Flower app ran".to_owned()
}

impl App for InPython {
    fn description(&self) -> &str {
        &self.description
    }

    fn start(&self, cluster: &str) -> Box<dyn AppRun + '_> {
        let turns = self.failure.call(doing, |py| self.program.call_method1(py, "start", (cluster,)));
        Box::new(Running { app: self, turns })
    }

    fn tensors(&self) -> Tensors {
        self.tensors.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

struct Running<'a> {
    app: &'a InPython,
    turns: Option<Py<PyAny>>,
}

impl AppRun for Running<'_> {
    fn step(&mut self, report: &str) -> Option<String> {
        let turns = self.turns.as_ref()?;
        self.app.failure.call(doing, |py| turns.call_method1(py, "step", (report,))?.extract(py))
    }

    fn finish(&mut self) -> (Vec<f32>, Vec<String>) {
        let mut result = Default::default();
        if let Some(turns) = &self.turns {
            self.app.failure.call(doing, |py| {
                let (tensors, values, warnings): (Tensors, PyReadonlyArray1<'_, f32>, _) =
                    turns.bind(py).call_method0("receive")?.extract()?;
                *self.app.tensors.lock().unwrap_or_else(PoisonError::into_inner) = tensors;
                result = (values.as_array().to_vec(), warnings);
                // This raises the ServerApp's exception, once its results are safe.
                turns.call_method0(py, "receive")
            });
        }
        result
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        crate::thread::attach(|py| drop(self.turns.take().map(|turns| turns.call_method0(py, "close"))));
    }
}

/// The app holds the model and the data, so the engine sees a model of one value that nobody trains.
impl Learner for InPython {
    fn params_len(&self) -> usize {
        1
    }

    fn init(&self, _: u64) -> Vec<f32> {
        vec![0.0]
    }

    fn train(&self, _: NodeId, _: &Train) -> Result<Trained, String> {
        Err("only its ServerApp calls the clients of a Flower app".to_owned())
    }

    fn evaluate(&self, _: &[f32], _: Split, _: usize) -> EvalPart {
        EvalPart::default()
    }

    /// That is the evaluation by its clients.
    fn has_validation(&self) -> bool {
        true
    }

    fn eval_parts(&self, _: Split) -> usize {
        1
    }

    fn shard_len(&self, _: NodeId) -> usize {
        1
    }

    fn batches_per_epoch(&self, _: NodeId) -> u64 {
        1
    }

    fn cost(&self) -> Cost {
        Cost { forward_flops: 0.0, activation_bytes: 0.0, params: 1, batch: 1 }
    }

    fn tensors(&self) -> Tensors {
        vec![("app".to_owned(), vec![1])]
    }

    fn capabilities(&self) -> Capabilities<'_> {
        let mut capabilities = Capabilities::default();
        capabilities.app = Some(self);
        capabilities
    }
}
