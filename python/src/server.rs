//! What a policy in Python sees of its server, and what it answers: the words of [`hcddl::policy`].

use crate::stream::RandomStream;
use hcddl::domain::{ByNode, NodeId, Span, UpdateId};
use hcddl::policy::{Assignment, PolicyEvent, ServerView, TimerRequest, Verdict as Answer, Why};
use pyo3::exceptions::{PyRuntimeError, PyValueError};
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyMapping};
use std::ptr;
use std::sync::Arc;
use std::sync::atomic::{AtomicPtr, Ordering};

/// A server event. `kind` is `start` (the server has a model and no child has work), `update` (one arrived), `folded` (the
/// requested aggregation is committed), `joined`, `lost` (a child) or `timer`.
#[pyclass(frozen, get_all, module = "hcddl")]
pub struct Event {
    /// The kind of event.
    kind: &'static str,
    /// The update that arrived.
    update: Option<u64>,
    /// The child that joined or was lost.
    child: Option<u32>,
}

impl From<PolicyEvent> for Event {
    fn from(event: PolicyEvent) -> Self {
        let of = |kind, update, child| Self { kind, update, child };
        match event {
            PolicyEvent::Start => of("start", None, None),
            PolicyEvent::Update(id) => of("update", Some(id.0), None),
            PolicyEvent::Folded => of("folded", None, None),
            PolicyEvent::Joined(child) => of("joined", None, Some(child.0)),
            PolicyEvent::Lost(child) => of("lost", None, Some(child.0)),
            PolicyEvent::Timer => of("timer", None, None),
        }
    }
}

#[pymethods]
impl Event {
    fn __repr__(&self) -> String {
        match (self.update, self.child) {
            (Some(update), _) => format!("Event(update {update})"),
            (_, Some(child)) => format!("Event({} {child})", self.kind),
            _ => format!("Event({})", self.kind),
        }
    }
}

/// A client of a server (a worker or a lower server), as seen by the policy.
#[pyclass(frozen, get_all, module = "hcddl")]
pub struct Child {
    /// Its ID.
    id: u32,
    /// Whether it can be reached.
    alive: bool,
    /// Whether it has been given a model and has not answered yet.
    busy: bool,
    /// Number of updates that it reports having finished.
    clock: u64,
    /// Version of the model that it was given last.
    holds: u64,
    /// Number of training samples that it, or all below it, had at the start; `None` in a selector.
    samples: Option<u64>,
}

/// An update that is not yet aggregated or dropped.
#[pyclass(frozen, get_all, module = "hcddl")]
pub struct Update {
    /// Its ID.
    id: u64,
    /// The sender's ID.
    child: u32,
    /// Version of the model that it was based on.
    base: u64,
    /// Number of commits since the server sent the model that it was based on.
    staleness: u64,
    /// Number of gradient steps that produced it.
    steps: u64,
    /// Samples in the batches that produced it, with repeats. The size of its sender's dataset is `Child.samples`.
    samples: u64,
    /// Mean training loss; NaN if it is not computed.
    loss: f32,
    /// When it arrived, in virtual seconds.
    arrived: f64,
    /// False if its job was cancelled, or its sender has been given a newer model since.
    current: bool,
}

/// A policy's read-only view of its server, valid until `on` returns.
#[pyclass(frozen, module = "hcddl")]
pub struct Server {
    view: AtomicPtr<ServerView<'static>>,
    known: Known,
}

/// What a policy is told apart from its view. A selector is told nothing.
#[derive(Clone, Default)]
pub struct Known {
    pub samples: Arc<ByNode<u64>>,
    pub parent_models: u64,
}

impl Server {
    /// Lends a view to Python for as long as `work` runs.
    pub fn lend<T>(
        py: Python<'_>,
        view: &ServerView<'_>,
        known: Known,
        work: impl FnOnce(&Bound<'_, Self>) -> PyResult<T>,
    ) -> PyResult<T> {
        let view = ptr::from_ref(view).cast::<ServerView<'static>>().cast_mut();
        let lent = Bound::new(py, Self { view: AtomicPtr::new(view), known })?;
        let result = work(&lent);
        lent.get().view.store(ptr::null_mut(), Ordering::SeqCst);
        result
    }

    /// `read` must not call Python: then no other thread can run meanwhile, and end the loan.
    fn read<T>(&self, read: impl FnOnce(&ServerView<'_>) -> T) -> PyResult<T> {
        let view = self.view.load(Ordering::SeqCst);
        // SAFETY: the pointer is null but while `lend` runs, which holds the view; it is set to null by the thread that holds
        // the interpreter, as this one does from here to the end of `read`.
        match unsafe { view.as_ref() } {
            Some(view) => Ok(read(view)),
            None => Err(PyRuntimeError::new_err(
                "the server object is valid only until `on` returns; copy the values that you need",
            )),
        }
    }
}

#[pymethods]
impl Server {
    /// Number of commits.
    #[getter]
    fn commits(&self) -> PyResult<u64> {
        self.read(|view| view.commits)
    }

    /// Number of models that a local server has adopted from its parent; 0 at the root.
    #[getter]
    fn parent_models(&self) -> PyResult<u64> {
        self.read(|_| self.known.parent_models)
    }

    /// Version of the model: the number of commits. A model from the parent is no new version.
    #[getter]
    fn version(&self) -> PyResult<u64> {
        self.read(|view| view.version.0)
    }

    /// Virtual seconds since the run began.
    #[getter]
    fn now(&self) -> PyResult<f64> {
        self.read(|view| view.now.seconds())
    }

    /// All clients, ordered by ID.
    #[getter]
    fn children(&self) -> PyResult<Vec<Child>> {
        self.read(|view| {
            let child = |(id, child): (&NodeId, &hcddl::policy::Child)| Child {
                id: id.0,
                alive: child.alive,
                busy: child.busy,
                clock: child.clock,
                holds: child.holds.0,
                samples: self.known.samples.get(id).copied(),
            };
            view.children.iter().map(child).collect()
        })
    }

    /// Updates that are not yet aggregated or dropped, in order of arrival.
    #[getter]
    fn pending(&self) -> PyResult<Vec<Update>> {
        self.read(|view| {
            let update = |(id, update): (&UpdateId, &hcddl::policy::UpdateMeta)| Update {
                id: id.0,
                child: update.from.0,
                base: update.base.0,
                staleness: view.staleness(update),
                steps: update.steps,
                samples: update.samples,
                loss: update.loss,
                arrived: update.arrived.seconds(),
                current: update.current,
            };
            view.pending.iter().map(update).collect()
        })
    }

    /// The clients that contributed to the last aggregation.
    #[getter]
    fn contributors(&self) -> PyResult<Vec<u32>> {
        self.read(|view| view.contributors.iter().map(|child| child.0).collect())
    }

    /// Clients that are alive and idle.
    fn free(&self) -> PyResult<Vec<u32>> {
        self.read(|view| view.free().map(|child| child.0).collect())
    }

    /// Whether any live client is busy.
    fn busy(&self) -> PyResult<bool> {
        self.read(|view| view.children.values().any(|child| child.alive && child.busy))
    }

    /// Number of commits since the server sent the model that an update was based on.
    fn staleness(&self, update: u64) -> PyResult<u64> {
        let found = self.read(|view| view.pending.get(&UpdateId(update)).map(|meta| view.staleness(meta)))?;
        found.ok_or_else(|| PyValueError::new_err(format!("update {update} is not pending")))
    }

    /// This server's own random stream for a purpose; equal arguments give equal draws.
    #[pyo3(signature = (purpose, counter = 0))]
    fn stream(&self, purpose: &str, counter: u64) -> PyResult<RandomStream> {
        self.read(|view| RandomStream { stream: view.stream(purpose, counter) })
    }
}

/// A policy's decision. `fold`: pending updates to aggregate now, as IDs or with weights (`{update: weight}`); `drop`: those
/// to discard, as IDs or with reasons (`{update: "stale"}`); `reply`: clients that get the current model, or
/// `{child: steps}`; `cancel`: clients whose jobs are cancelled; `timer`: seconds until the event `timer`, `False`
/// stops it.
#[pyclass(frozen, module = "hcddl")]
pub struct Verdict {
    pub answer: Answer,
}

#[pymethods]
impl Verdict {
    #[new]
    #[pyo3(signature = (*, fold = None, drop = None, reply = None, cancel = None, timer = None))]
    fn new(
        fold: Option<&Bound<'_, PyAny>>,
        drop: Option<&Bound<'_, PyAny>>,
        reply: Option<&Bound<'_, PyAny>>,
        cancel: Option<&Bound<'_, PyAny>>,
        timer: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Self> {
        let mut answer = Answer::nothing();
        for (update, weight) in pairs::<u64, f32>(fold, 1.0)? {
            if !weight.is_finite() {
                let message = format!("fold: expected a finite weight for update {update}, found {weight}");
                return Err(PyValueError::new_err(message));
            }
            answer.fold.push((UpdateId(update), weight));
        }
        for (update, why) in pairs::<u64, String>(drop, "late".to_owned())? {
            let why = match why.as_str() {
                "late" => Why::Late,
                "stale" => Why::Stale,
                _ => {
                    let message = format!("drop: expected the reason \"late\" or \"stale\", found {why:?}");
                    return Err(PyValueError::new_err(message));
                }
            };
            answer.dropped.push((UpdateId(update), why));
        }
        for (child, steps) in pairs::<u32, u64>(reply, 0)? {
            answer.replies.insert(NodeId(child), Assignment { steps, part: 0 });
        }
        answer.cancel =
            pairs::<u32, bool>(cancel, true)?.into_iter().map(|(child, _)| NodeId(child)).collect();
        answer.timer = timer.map(request).transpose()?;
        Ok(Self { answer })
    }

    fn __repr__(&self) -> String {
        let Answer { fold, dropped, replies, cancel, .. } = &self.answer;
        let fold: Vec<u64> = fold.iter().map(|(update, _)| update.0).collect();
        let reply: Vec<u32> = replies.keys().map(|child| child.0).collect();
        format!("Verdict(fold={fold:?}, drop={}, reply={reply:?}, cancel={})", dropped.len(), cancel.len())
    }
}

/// A timer in seconds; `False` stops it.
fn request(value: &Bound<'_, PyAny>) -> PyResult<TimerRequest> {
    if value.is_instance_of::<PyBool>() {
        return match value.extract()? {
            false => Ok(TimerRequest::Clear),
            true => Err(PyValueError::new_err("timer: expected seconds, or False to stop it, found True")),
        };
    }
    let seconds: f64 = value.extract()?;
    if !(0.0..1e9).contains(&seconds) {
        return Err(PyValueError::new_err(format!("timer: expected 0 to 10^9 seconds, found {seconds}")));
    }
    Ok(TimerRequest::After(Span((seconds * 1e9).round() as u64)))
}

/// The pairs of a dictionary; members of anything else with a value that they all get.
fn pairs<K, V>(given: Option<&Bound<'_, PyAny>>, usual: V) -> PyResult<Vec<(K, V)>>
where
    K: for<'a, 'py> FromPyObject<'a, 'py, Error = PyErr>,
    V: for<'a, 'py> FromPyObject<'a, 'py, Error: Into<PyErr>> + Clone,
{
    let Some(given) = given else { return Ok(Vec::new()) };
    if let Ok(map) = given.cast::<PyMapping>() {
        let pair = |pair: Bound<'_, PyAny>| {
            Ok((pair.get_item(0)?.extract()?, pair.get_item(1)?.extract().map_err(Into::into)?))
        };
        return map.items()?.iter().map(pair).collect();
    }
    given.try_iter()?.map(|member| Ok((member?.extract()?, usual.clone()))).collect()
}
