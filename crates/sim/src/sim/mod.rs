//! The simulator: many nodes, one virtual clock, real gradients.
//!
//! The conductor pops the earliest event, hands it to the node concerned, takes the node's effects, and turns
//! them into later events. The order is decided by the heap alone, whatever the runner, the threads or the
//! cores. Read in this order: `heap`, `conductor`, `effects`, `network`.

mod ahead;
mod behind;
mod bonds;
pub mod checkpoint;
mod conductor;
mod counted;
#[doc(hidden)]
pub mod driven;
mod effects;
mod evaluation;
mod faults;
mod heap;
mod jobs;
mod long_jobs;
mod migrated;
pub(crate) mod network;
pub mod order_gate;
mod outlook;
mod real_clock;
mod run;
mod runner;
mod silence;
mod snapshots;
mod stalls;
mod traces;

pub(crate) use run::record_directed;
pub use run::{Ended, Imposed, Parts, RunResult, Simulated, Start, record, run, run_directed, run_imposed};
