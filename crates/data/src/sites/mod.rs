//! Sites: workers or peers that each bring a dataset of their own.

use std::path::PathBuf;

/// The sites of a scenario.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Sites {
    /// A folder with one subfolder per site, if the scenario names one.
    pub dir: Option<PathBuf>,
    /// The name of the node that trains on each shard.
    pub nodes: Vec<String>,
}
