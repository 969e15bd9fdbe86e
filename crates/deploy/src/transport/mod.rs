//! What travels between processes: how it is written down, and the connections it takes.

mod arrivals;
mod bulk;
mod ciphers;
mod control;
mod datagrams;
pub(crate) mod dial;
pub mod door;
mod edge;
#[doc(hidden)]
pub mod fuzzing;
pub(crate) mod gate;
mod heads;
#[doc(hidden)]
pub mod hello;
pub mod identity;
#[cfg(test)]
mod lab;
pub mod links;
mod listen;
mod meet;
mod pinned;
mod ports;
mod proxy;
pub(crate) mod route;
#[doc(hidden)]
pub mod rules;
mod scavenger;
#[cfg(test)]
mod security_tests;
mod segments;
mod stream;
mod task;
mod together;
pub mod wire;

pub use identity::{Authority, Identity};
pub use links::{Credit, Input, LinkError, Links, LinksConfig, Neighbour, Stamp, Traffic};

pub use ports::free_ports;
