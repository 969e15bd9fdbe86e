//! What a model of a sensor log computes with: its windows, their scales, and how it adapts to a device.

pub mod adapt;
mod scales;
pub mod windowing;

pub use adapt::{Adaptation, Drift, Standstill, Steered, Steering};
pub use windowing::{Layout, LogTask, Scale, TimeFormat, Windowing};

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
