//! What a dataset does so that sites can hold it. `sites` takes each site through these steps.

use super::DataSet;
use super::table::{Agreement, SITE_MIN_COUNT, Snapshot, Summary};
use crate::disclosure::{Gate, Released};
use crate::limits::Limits;
use hcddl_domain::{OptionError, Tables};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::Path;

/// What a site reveals in order to agree on a schema.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SiteSummary {
    /// Aggregates of the training rows.
    Table(Box<Summary>),
    /// The classes with enough training images.
    Images(Released<Vec<String>>),
    /// The classes with enough documents.
    Documents(Released<Vec<String>>),
}

/// How all sites turn their files into samples.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SiteSchema {
    /// Columns, categories, classes and scaling.
    Table(Box<Agreement>),
    /// The classes, in the order of the model's outputs.
    Images(Vec<String>),
    /// The classes of labelled text; none for next-token prediction.
    Documents(Vec<String>),
}

/// How a process reads its sites.
#[derive(Clone)]
pub struct SiteContext<'a> {
    pub seed: u64,
    /// Whether errors and warnings leave out what the files hold.
    pub is_redacting: bool,
    /// The rules of the site's owner.
    pub limits: Option<Limits>,
    pub tables: &'a dyn Tables,
}

impl SiteContext<'_> {
    #[must_use]
    pub fn gate(&self) -> Gate {
        self.limits.as_ref().map(|limits| limits.gate.clone()).unwrap_or_default()
    }
}

/// A dataset with the options of a scenario, to be applied to each site.
pub trait SiteFormat: Send + Sync {
    /// Finds the files of a site, without the rows that were added since a snapshot.
    fn open(
        &self,
        folder: &Path,
        snapshot: Option<&Snapshot>,
        cx: &SiteContext<'_>,
    ) -> Result<Box<dyn Site>, OptionError>;

    /// Merges the summaries of named sites. A schema in the scenario needs none.
    fn agree(&self, summaries: &[(String, SiteSummary)]) -> Result<SiteSchema, OptionError>;

    /// The scenario's own floor.
    fn min_count(&self) -> u64 {
        SITE_MIN_COUNT
    }

    /// Whether that floor also holds for what a site says of its loaded samples.
    fn counts_support(&self) -> bool {
        false
    }
}

/// A site whose files were found.
pub trait Site {
    /// The aggregates that it reveals.
    fn summarise(&self, gate: &Gate) -> SiteSummary;

    /// All its samples under the agreed schema.
    fn load(&self, schema: &SiteSchema, cx: &SiteContext<'_>) -> Result<DataSet, OptionError>;

    /// The columns that an agreement with other sites may use, whatever their values are here.
    fn offered_columns(&self) -> Vec<&String> {
        Vec::new()
    }
}

/// The classes that any of the sites reveals, if their summaries hold nothing else.
#[must_use]
pub fn revealed_classes(summaries: &[(String, SiteSummary)]) -> BTreeSet<String> {
    let mut classes = BTreeSet::new();
    for (_, summary) in summaries {
        if let SiteSummary::Images(names) | SiteSummary::Documents(names) = summary {
            classes.extend(names.iter().cloned());
        }
    }
    classes
}

/// The error of a site that is given the schema of another dataset.
#[must_use]
pub fn foreign_schema() -> OptionError {
    let message = "the sites agreed on another kind of dataset";
    OptionError { hint: "start a new run".to_owned(), ..OptionError::new("", message, "") }
}

/// The name of a site's folder, table or sheet.
#[must_use]
pub fn name_of(folder: &Path) -> String {
    let name = if folder.is_file() { folder.file_stem() } else { folder.file_name() };
    name.unwrap_or(folder.as_os_str()).to_string_lossy().into_owned()
}
