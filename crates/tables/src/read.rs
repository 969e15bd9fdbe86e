//! Finds a table's files, and streams their rows whatever the format.

pub(crate) mod file;
pub(crate) mod folder;
pub mod format;
pub(crate) mod header;
pub(crate) mod snapshot;
