//! A table as a sensor log, whose samples are windows of time.
//!
//! `clock` gives each row its time, `order` sorts the rows, and `resample` puts them on a grid of equal steps. Training (`load`) and
//! prediction (`apply`) share these three, and `windowing` turns a window of the grid into a model's inputs for both.

mod adapt;
mod agree;
mod apply;
mod clock;
mod load;
mod moment;
mod options;
mod order;
mod outline;
mod phase;
mod resample;
mod scales;
mod survey;
mod timeline;
mod windowing;

pub(super) use adapt::Adaptation;
pub use adapt::{Drift, Standstill, Steered, Steering};
pub(super) use options::{Length, Scaling, has_windows};
pub use outline::{Outline, outline};
pub(super) use survey::{LogSummary, Surveyed, open};
pub use windowing::{Layout, LogTask, Scale, Windowing};

/// Times are microseconds since 1970.
pub const SECOND: i64 = 1_000_000;
pub const HOUR: i64 = 3600 * SECOND;
pub const DAY: i64 = 24 * HOUR;

/// A length of time as a scenario writes it.
#[must_use]
pub fn duration(micros: i64) -> String {
    let units = [("d", DAY), ("h", HOUR), ("min", 60 * SECOND), ("s", SECOND), ("ms", 1000)];
    let (name, unit) = units.into_iter().find(|(_, unit)| micros % unit == 0).unwrap_or(("us", 1));
    format!("{}{name}", micros / unit)
}

/// Seconds since 1970 as `2025-04-01 12:00:00`.
#[must_use]
pub fn date(seconds: f64) -> String {
    chrono::DateTime::from_timestamp(seconds as i64, 0)
        .map(|time| time.naive_utc().to_string())
        .unwrap_or_default()
}
