//! `Policy.client` in Python.

use crate::failure::Failure;
use crate::weights::{Converter, values_of, weights_of};
use hcddl::policy::algorithm::{AlgorithmError, Client, ClientJob, Training, Weights};
use pyo3::exceptions::{PyRuntimeError, PyValueError};
use pyo3::prelude::*;
use pyo3::types::PyDict;
use std::ptr::NonNull;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::thread::{self, ThreadId};

#[derive(Debug)]
pub struct InPython {
    pub name: String,
    /// A `hcddl._algorithm.Adapter`.
    pub adapter: Py<PyAny>,
    pub corrects_steps: bool,
    pub is_personal: bool,
    pub converter: OnceLock<Converter>,
    pub failure: Arc<Failure>,
}

/// The model, the reported values, the state and the personal model.
type Answer<'py> = (Bound<'py, PyAny>, Bound<'py, PyDict>, Bound<'py, PyDict>, Option<Bound<'py, PyAny>>);

impl InPython {
    fn call(&self, py: Python<'_>, job: &mut ClientJob<'_>) -> PyResult<Weights> {
        let converter = Converter::cached(py, &self.converter, job.layout())?;
        let fields = (
            job.child.0,
            converter.weights(py, &job.model)?,
            job.version,
            converter.values(py, &job.extra)?,
            job.steps,
            job.dataset_size,
            job.lr,
            converter.values(py, &job.state)?,
            job.personal.as_ref().map(|model| converter.weights(py, model)).transpose()?,
            job.stream().word(),
        );
        let loan = Mutex::new(Some(Loan(NonNull::from(&mut *job).cast())));
        let trainer = Bound::new(py, Trainer { loan, thread: thread::current().id(), converter })?;
        let answer = self.adapter.bind(py).call_method1("client", (fields, &trainer));
        trainer.get().loan.lock().unwrap_or_else(PoisonError::into_inner).take();
        let (model, report, state, personal): Answer<'_> = answer?.extract()?;
        (job.report, job.state) = (values_of(&report)?, values_of(&state)?);
        job.personal = personal.as_ref().map(weights_of).transpose()?;
        weights_of(&model)
    }
}

impl Client for InPython {
    fn run(&self, job: &mut ClientJob<'_>) -> Result<Weights, AlgorithmError> {
        let (child, version) = (job.child.0, job.version);
        let doing =
            || format!("the policy `{}` ran `client` at child {child} on version {version}", self.name);
        let model = self.failure.call(doing, |py| match self.call(py, job) {
            // The learner says why.
            _ if job.has_ended() => Ok(None),
            result => result.map(Some),
        });
        model.flatten().ok_or(AlgorithmError::JobEnded)
    }

    fn corrects_steps(&self) -> bool {
        self.corrects_steps
    }

    fn is_personal(&self) -> bool {
        self.is_personal
    }
}

struct Loan(NonNull<ClientJob<'static>>);

// SAFETY: `Trainer::with` uses it only on the thread that owns the job.
unsafe impl Send for Loan {}

/// What `hcddl.ClientJob` computes with.
#[pyclass(frozen)]
struct Trainer {
    loan: Mutex<Option<Loan>>,
    thread: ThreadId,
    converter: Converter,
}

impl Trainer {
    /// Other clients run meanwhile.
    fn with<T: Send>(
        &self,
        py: Python<'_>,
        work: impl FnOnce(&mut ClientJob<'_>) -> Result<T, AlgorithmError> + Send,
    ) -> PyResult<T> {
        let result = py.detach(|| {
            let mut loan = (thread::current().id() == self.thread).then(|| self.loan.try_lock())?.ok()?;
            // SAFETY: `InPython::call` holds the job on this thread, and does not touch it until it has ended the loan.
            Some(work(unsafe { loan.as_mut()?.0.as_mut() }))
        });
        let result = result.ok_or_else(|| {
            PyRuntimeError::new_err("a job works only in `client`, on the thread that called it")
        })?;
        result.map_err(|error| PyValueError::new_err(error.to_string()))
    }
}

#[pymethods]
impl Trainer {
    /// `vectors` are the start, the centre and the shift. Returns the model and the mean learning rate.
    fn train<'py>(
        &self,
        py: Python<'py>,
        vectors: [Option<Bound<'py, PyAny>>; 3],
        steps: Option<u64>,
        prox: f32,
        lr_scale: f32,
    ) -> PyResult<(Bound<'py, PyAny>, f32)> {
        let [start, centre, shift] = vectors.map(|vector| vector.as_ref().map(weights_of).transpose());
        let mut how = Training::default();
        (how.start, how.centre, how.shift) = (start?, centre?, shift?);
        (how.steps, how.prox, how.lr_scale) = (steps, prox, Some(lr_scale));
        let (model, lr) = self.with(py, |job| Ok((job.train(&how)?, job.lr)))?;
        Ok((self.converter.weights(py, &model)?, lr))
    }

    fn gradient<'py>(&self, model: &Bound<'py, PyAny>, batch: Option<u64>) -> PyResult<Bound<'py, PyAny>> {
        let (py, model) = (model.py(), weights_of(model)?);
        self.converter.weights(py, &self.with(py, |job| job.gradient(&model, batch))?)
    }

    fn loss(&self, model: &Bound<'_, PyAny>) -> PyResult<f64> {
        let (py, model) = (model.py(), weights_of(model)?);
        self.with(py, |job| job.loss(&model))
    }
}
