//! hcddl as a module of Python: [`calls`] wraps the library's calls and [`door`] the command line, both with the built-in
//! components and those that Python adds ([`rows`]).
//!
//! Each kind of thing that Python may provide has a file: it makes a trait of the simulator out of an object. What goes
//! wrong in there ends the run ([`failure`]); Python sees its own exception.

mod callback;
mod calls;
mod client;
mod codec;
mod cost;
mod data;
mod devices;
mod door;
mod failure;
mod files;
mod flower;
mod fold;
mod latency;
mod learner;
mod logging;
mod metric;
mod model;
mod optimizer;
mod partition;
mod peer;
mod policy;
mod rows;
mod schedule;
mod selector;
mod server;
mod server_rule;
mod state;
mod stream;
mod test;
mod thread;
mod tune;
mod unfinished;
mod update;
mod verdict;
mod view;
mod weights;

use pyo3::prelude::pymodule;

/// The part of the package `hcddl` that is written in Rust.
#[pymodule]
mod _hcddl {
    #[pymodule_export]
    use super::calls::{
        check, examples, explore, init_scenario, is_written, predict, replay, report, simulate, study,
    };
    #[pymodule_export]
    use super::door::{command, format_problem, main, native_main, version};
    #[pymodule_export]
    use super::files::{locked, yaml_as_json};
    #[pymodule_export]
    use super::flower::{counted, summary_table};
    #[pymodule_export]
    use super::rows::{components, forget, is_built_in, names, register, trained_by};
    #[pymodule_export]
    use super::schedule::{buffered_step, default_buffer_size, rounds_step, sample_clients};
    #[pymodule_export]
    use super::server::{Child, Event, Server, current_server};
    #[pymodule_export]
    use super::stream::RandomStream;
    #[pymodule_export]
    use super::test::test;
    #[pymodule_export]
    use super::tune::tune;
    #[pymodule_export]
    use super::unfinished::{run_record, run_state, study_answer, summary_so_far};
    #[pymodule_export]
    use super::update::Update;
    #[pymodule_export]
    use super::verdict::{Job, Verdict};
    #[pymodule_export]
    use super::view::ViewServer;
    use pyo3::prelude::*;

    #[pymodule_init]
    fn init(module: &Bound<'_, PyModule>) -> PyResult<()> {
        hcddl::app::deploy::set_python_bridge(super::devices::answer);
        // SAFETY: none of our threads exists yet, and the GIL is held, as for a write to `os.environ`.
        unsafe { hcddl_pretrained::disable_candle_threads() };
        let wait = wrap_pyfunction!(super::thread::wait_for_native_threads, module)?;
        module.py().import("atexit")?.call_method1("register", (wait,))?;
        Ok(())
    }
}
