//! What is measured of a run, whoever carries its nodes: [`outcome`] (what a run reports), [`account`] (bytes,
//! staleness, time, energy), [`metrics`] (the open set of figures that a scenario can ask for).

pub mod account;
#[doc(hidden)]
pub mod activity;
#[doc(hidden)]
pub mod calibration;
pub mod evaluation;
pub mod fairness;
pub(crate) mod history;
mod joules;
#[doc(hidden)]
pub mod ledger;
pub mod metrics;
#[doc(hidden)]
pub mod objective;
pub mod outcome;
pub mod participation;
pub mod presence;
pub mod privacy;
#[doc(hidden)]
pub mod record;
pub mod review;
#[doc(hidden)]
pub use crate::plan::score;
#[doc(hidden)]
pub mod snapshot;
mod terms;
