//! Threads of the simulator as threads of Python.
//!
//! A thread that Python does not know gets a state when it attaches, and loses it when it leaves, with everything in
//! `threading.local` and whatever libraries keep beside it. So each keeps its state until it ends, which is also faster.

use pyo3::ffi;
use pyo3::{Python, pyfunction};
use std::cell::RefCell;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// The number of the simulator's own threads that have called Python and have not ended.
static NATIVE_THREADS: AtomicUsize = AtomicUsize::new(0);

/// A job that hangs must not keep the process alive.
const EXIT_WAIT_MAX: Duration = Duration::from_secs(10);

static IS_IMPATIENT: AtomicBool = AtomicBool::new(false);

/// The user has given up on a job that does not end.
pub fn stop_waiting() {
    IS_IMPATIENT.store(true, Ordering::SeqCst);
}

/// Runs at exit. Under a real clock, compute threads may still be in jobs of a finished run. If the interpreter
/// shuts down meanwhile, it kills them inside PyTorch's C++ frames, which aborts the process.
#[pyfunction]
pub fn wait_for_native_threads(py: Python<'_>) {
    let started = Instant::now();
    py.detach(|| {
        while NATIVE_THREADS.load(Ordering::SeqCst) > 0
            && !IS_IMPATIENT.load(Ordering::SeqCst)
            && started.elapsed() < EXIT_WAIT_MAX
        {
            std::thread::sleep(Duration::from_millis(1));
        }
    });
}

struct Kept {
    state: *mut ffi::PyThreadState,
    was: ffi::PyGILState_STATE,
    is_native: bool,
}

impl Kept {
    fn new() -> Self {
        // SAFETY: the interpreter is there, since it has called us; the thread is attached and leaves again, without the second
        // half that would take its state away.
        unsafe {
            let is_native = ffi::PyGILState_GetThisThreadState().is_null();
            NATIVE_THREADS.fetch_add(usize::from(is_native), Ordering::SeqCst);
            let was = ffi::PyGILState_Ensure();
            Self { state: ffi::PyEval_SaveThread(), was, is_native }
        }
    }
}

impl Drop for Kept {
    fn drop(&mut self) {
        // SAFETY: the second half. Where the interpreter has gone, so has the state.
        unsafe {
            if ffi::Py_IsInitialized() != 0 {
                ffi::PyEval_RestoreThread(self.state);
                ffi::PyGILState_Release(self.was);
            }
        }
        NATIVE_THREADS.fetch_sub(usize::from(self.is_native), Ordering::SeqCst);
    }
}

thread_local! {
    static KEPT: RefCell<Option<Kept>> = const { RefCell::new(None) };
}

/// As [`Python::attach`], for threads that come again.
pub fn attach<T>(work: impl FnOnce(Python<'_>) -> T) -> T {
    KEPT.with_borrow_mut(|kept| {
        kept.get_or_insert_with(Kept::new);
    });
    Python::attach(work)
}
