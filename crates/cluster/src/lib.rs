//! Models of the simulated cluster: how long transfers take ([`net`]), how long jobs take ([`device`]), how both
//! change over time ([`trace`]), and injected delays ([`inject`]).
//!
//! **Invariant:** no I/O, clock or global randomness. The models know bytes and operations, but no training algorithm.

pub mod device;
pub mod inject;
pub mod net;
pub mod trace;
