//! What simulation, deployment and replay share. [`run`] executes the effects of nodes: jobs, delay rules and
//! evaluation. [`record`] writes run directories, order logs and checkpoints.
//!
//! **Invariant:** the result of a job does not depend on the thread that computes it. Time and message delivery come
//! from the caller.

pub mod record;
pub mod run;
