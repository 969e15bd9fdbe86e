//! A web viewer of the runs and studies below a directory.
//!
//! It only reads files and shares no state with a run, so it cannot change a result.

mod access;
mod assets;
mod folder;
mod read;
mod routes;
mod server;

pub use server::{StartError, ViewOptions, Viewer};
