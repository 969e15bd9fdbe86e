//! What users wrote against a release keeps working: command lines, scenarios and deprecated names. `main.rs` checks the recorded
//! Rust API, and `python/tests/test_releases.py` that of Python.

mod deprecated;
mod inputs;
