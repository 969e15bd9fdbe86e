//! The schedules of `hcddl.Buffered` and `hcddl.Rounds`, which are those of Rust.

use crate::server::Server;
use hcddl::policy::algorithm::schedule::{self, Step};
use pyo3::prelude::*;

/// Its name, and the number of clients that start.
type Named = (&'static str, Option<usize>);

fn named(step: Step) -> Named {
    match step {
        Step::Wait => ("wait", None),
        Step::Aggregate => ("aggregate", None),
        Step::Start(count) => ("start", count),
    }
}

#[pyfunction]
pub fn default_buffer_size(server: &Server) -> PyResult<usize> {
    server.read(schedule::default_size)
}

/// A subclass may compute its counts, so they need not be whole.
#[pyfunction]
pub fn buffered_step(server: &Server, size: f64, concurrency: Option<f64>) -> PyResult<Named> {
    server.read(|view| {
        named(schedule::buffered(view, size.ceil() as usize, concurrency.map(|most| most as usize)))
    })
}

#[pyfunction]
pub fn rounds_step(server: &Server) -> PyResult<&'static str> {
    server.read(|view| named(schedule::rounds(view, None)).0)
}

#[pyfunction]
pub fn sample_clients(server: &Server, count: f64, mut draws: u64) -> PyResult<(Vec<u32>, u64)> {
    let clients = server.read(|view| schedule::sample(view, Some(count as usize), &mut draws))?;
    Ok((clients.into_iter().map(|client| client.0).collect(), draws))
}
