//! Sites: workers or peers that each bring a dataset of their own.
//!
//! Every site is summarised, the summaries are merged into one [`SiteSchema`], and every site is loaded under that schema.
//! A simulation takes these steps in one process ([`pool()`]) and a deployment on the sites' hosts, so both train on the
//! same bits.

mod federation;
mod figures;
mod layout;
mod pool;
mod reader;
mod support;

pub use crate::dataset::at_sites::{Site, SiteSchema, SiteSummary, name_of};
pub use federation::{Description, Federation, SiteRecord};
pub use layout::{assign, sites_in, subfolders};
pub use pool::pool;
pub use reader::SiteReader;
pub use support::{Detail, Support};

use hcddl_domain::OptionError;
use std::path::PathBuf;
use std::sync::Arc;

/// The sites of a scenario.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Sites {
    /// A folder with one subfolder per site, if the scenario names one.
    pub dir: Option<PathBuf>,
    /// The name of the node that trains on each shard.
    pub nodes: Vec<String>,
    /// What the sites of a deployed run agreed on. Their folders must then hold the same data.
    pub recorded: Option<Arc<Federation>>,
}

impl Sites {
    /// Sites that have yet to agree.
    #[must_use]
    pub fn new(dir: Option<PathBuf>, nodes: Vec<String>) -> Self {
        Self { dir, nodes, recorded: None }
    }
}

/// Names the site in an error about its files.
#[must_use]
pub fn at_site(name: &str, error: OptionError) -> OptionError {
    OptionError { message: format!("site `{name}`: {}", error.message), ..error }
}

fn refusal(key: &str, message: impl Into<String>, hint: impl Into<String>) -> OptionError {
    OptionError { hint: hint.into(), ..OptionError::new(key, message, "") }
}
