//! What a policy in Python sees of its server: the words of [`hcddl::policy`].

use crate::stream::RandomStream;
use crate::update::{Seen, Update};
use crate::weights::Converter;
use hcddl::domain::{NodeId, UpdateId};
use hcddl::policy::algorithm::{self, Context};
use hcddl::policy::{PolicyEvent, ServerView};
use pyo3::exceptions::{PyAttributeError, PyRuntimeError, PyValueError};
use pyo3::prelude::*;
use pyo3::types::PyDict;
use std::cell::RefCell;
use std::ptr;
use std::sync::atomic::{AtomicPtr, Ordering};

/// A server event. `kind` is `start` (the server has a model and no child has work), `update` (one arrived), `folded` (the
/// requested aggregation is committed), `joined`, `lost` (a child), `timer`, or `parent` (see `Policy.hears_parent`).
#[pyclass(frozen, get_all, module = "hcddl")]
pub struct Event {
    /// The kind of event.
    kind: &'static str,
    /// The update that arrived.
    update: Option<u64>,
    /// The child that joined or was lost.
    child: Option<u32>,
}

impl From<algorithm::Event> for Event {
    fn from(event: algorithm::Event) -> Self {
        let of = |kind, update, child| Self { kind, update, child };
        let algorithm::Event::Server(event) = event else { return of("parent", None, None) };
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
    dataset_size: Option<u64>,
    /// The same as `dataset_size`.
    samples: Option<u64>,
    /// Whether it is a local server; `None` in a selector.
    is_server: Option<bool>,
}

/// A policy's read-only view of its server, valid until `on` or `rule` returns.
#[pyclass(frozen, module = "hcddl")]
pub struct Server {
    lent: AtomicPtr<Lent<'static>>,
}

struct Lent<'a> {
    view: &'a ServerView<'a>,
    known: Option<Known<'a>>,
}

/// What a policy is told apart from its view. A selector is told nothing.
pub struct Known<'a> {
    pub context: &'a Context<'a>,
    pub converter: Converter,
    pub parent_models: u64,
}

thread_local! {
    static CURRENT: RefCell<Option<Py<Server>>> = const { RefCell::new(None) };
}

/// The server whose policy this thread is running.
#[pyfunction]
pub fn current_server(py: Python<'_>) -> PyResult<Py<Server>> {
    let server = CURRENT.with_borrow(|server| server.as_ref().map(|server| server.clone_ref(py)));
    server.ok_or_else(|| PyAttributeError::new_err("`self.server` exists only while `on` or `rule` runs"))
}

impl Server {
    /// Lends a view to Python for as long as `work` runs.
    pub fn lend<T>(
        py: Python<'_>,
        view: &ServerView<'_>,
        known: Option<Known<'_>>,
        work: impl FnOnce(&Bound<'_, Self>) -> PyResult<T>,
    ) -> PyResult<T> {
        let lent = Lent { view, known };
        let server = Bound::new(
            py,
            Self { lent: AtomicPtr::new(ptr::from_ref(&lent).cast::<Lent<'static>>().cast_mut()) },
        )?;
        CURRENT.set(Some(server.clone().unbind()));
        let result = work(&server);
        CURRENT.set(None);
        server.get().lent.store(ptr::null_mut(), Ordering::SeqCst);
        result
    }

    pub fn read<T>(&self, read: impl FnOnce(&ServerView<'_>) -> T) -> PyResult<T> {
        self.read_all(|lent| read(lent.view))
    }

    fn read_known<T>(&self, read: impl FnOnce(&Known<'_>) -> T) -> PyResult<T> {
        self.read_all(|lent| lent.known.as_ref().map(read))?
            .ok_or_else(|| PyAttributeError::new_err("only a policy knows this"))
    }

    /// `read` must not call Python: then no other thread can run meanwhile, and end the loan.
    fn read_all<T>(&self, read: impl FnOnce(&Lent<'_>) -> T) -> PyResult<T> {
        let view = self.lent.load(Ordering::SeqCst);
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
        self.read_known(|known| known.parent_models)
    }

    /// Whether this server has no parent.
    #[getter]
    fn is_root(&self) -> PyResult<bool> {
        self.read_known(|known| known.context.is_root)
    }

    /// The values that came with the parent's last model.
    #[getter]
    fn extra<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        let (converter, extra) =
            self.read_known(|known| (known.converter.clone(), known.context.extra.clone()))?;
        converter.values(py, &extra)
    }

    /// As many `Weights` as `Policy.initial_models` asks for: the run's initial model, and then independent ones.
    #[getter]
    fn initial_models<'py>(&self, py: Python<'py>) -> PyResult<Vec<Bound<'py, PyAny>>> {
        let (converter, models) =
            self.read_known(|known| (known.converter.clone(), known.context.initial_models.to_vec()))?;
        models.iter().map(|model| converter.weights(py, model)).collect()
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
        self.read_all(|Lent { view, known }| {
            let size = |id| known.as_ref()?.context.dataset_sizes.get(&id).copied();
            let child = |(id, child): (&NodeId, &hcddl::policy::Child)| Child {
                id: id.0,
                alive: child.alive,
                busy: child.busy,
                clock: child.clock,
                holds: child.holds.0,
                dataset_size: size(*id),
                samples: size(*id),
                is_server: known.as_ref().map(|known| known.context.servers.contains(id)),
            };
            view.children.iter().map(child).collect()
        })
    }

    /// Updates that are not yet aggregated or dropped, in order of arrival.
    #[getter]
    fn pending(&self) -> PyResult<Vec<Update>> {
        self.read_all(|Lent { view, known }| {
            let update = |(id, meta): (&UpdateId, _)| {
                Update(match known.as_ref().and_then(|known| known.context.update(*id)) {
                    Some(update) => Seen::Policy(update),
                    None => Seen::Selector(algorithm::Update::without_report(*id, meta, view.version)),
                })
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
        self.read(|view| view.children.busy_count() > 0)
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
