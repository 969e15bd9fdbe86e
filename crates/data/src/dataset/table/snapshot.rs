//! The rows that a run began with, by the length and the digest of each file.

use serde::{Deserialize, Serialize};

/// The files of a table as they were when a run began.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    pub train: Vec<Extent>,
    pub test: Vec<Extent>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Extent {
    pub bytes: u64,
    pub digest: u64,
}
