//! The training protocol: [`node`]s that turn events into effects, and the algorithms that they run. A [`policy`]
//! decides when a server aggregates, a [`peer`] algorithm needs no server, and a [`topology`] says who is linked.
//! [`compress`] and [`attack`] change updates on their way.
//!
//! **Invariant:** no I/O, clock, threads or global randomness. The caller supplies times and seeds, and executes the
//! effects. Nothing here knows whether it is simulated.

pub mod attack;
pub mod compress;
pub mod node;
pub mod peer;
pub mod policy;
pub mod topology;
