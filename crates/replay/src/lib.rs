//! Tools that need both a deployed run and the simulator. [`replay`] executes the run again from its order logs.
//! [`profile`] fits device and link models to its timings.
//!
//! **Invariant:** a replay reaches the recorded weights bit for bit, or says why it does not.

pub mod profile;
pub mod replay;
