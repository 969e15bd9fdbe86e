//! A simulated time holds in a deployment: what it charges, what it warns of, and what it blames.

mod devices;
mod diagnosis;
mod evaluation;
mod latency;
mod targets;

use crate::sites::{Farms, write};
use serde_json::Value;

pub fn folder(scenario: &str) -> Farms {
    let farms = Farms::new();
    write(&farms.path("s.yml"), scenario);
    farms
}

fn number(value: &Value) -> f64 {
    value.as_f64().unwrap_or_else(|| panic!("{value} is not a number"))
}
