//! The simulator: nodes under a virtual clock.
//! [`sim`] is the conductor with its heap and network; [`study`] many runs of one scenario;
//! [`explore`] the search of other orders of events; [`eavesdrop`] listens to a run.
//!
//! **Invariant:** the same plan and seeds give the same order of events and the same weights, to the bit, whatever the
//! threads and the runner.
//!
//! **Boundary:** time and delivery come from here; what nodes do does not. Real computation runs on threads beside the
//! loop, and a result is looked at only when virtual time reaches its end.

pub mod eavesdrop;
pub mod explore;
#[doc(hidden)]
pub mod many;
pub mod sim;
pub mod simulate;
pub mod study;

pub use hcddl_runtime::{record, run};
pub use simulate::{SimulateError, simulate, simulate_text};
