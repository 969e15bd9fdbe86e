//! Reads one site's folder, and merges what the sites reveal into a schema.

use super::{Description, refusal};
use crate::central::{apply_options, split_options};
use crate::dataset::at_sites::{Site, SiteContext, SiteFormat, SiteSchema, SiteSummary};
use crate::dataset::declaration::Declaration;
use crate::dataset::table::Snapshot;
use crate::dataset::{Abilities, DataOptions, DataSet, Request};
use crate::limits::{Limits, Refusal};
use crate::options::common;
use hcddl_domain::{Choice, OptionError, Tables};
use std::path::{Component, Path};

/// The dataset options of a scenario, to be applied to each site.
pub struct SiteReader<'a> {
    format: Box<dyn SiteFormat>,
    abilities: Abilities,
    common: DataOptions,
    snapshots: Vec<Snapshot>,
    shard_limit: Option<usize>,
    cx: SiteContext<'a>,
}

impl<'a> SiteReader<'a> {
    /// Checks the options without reading a file.
    ///
    /// # Errors
    /// When an option is wrong or cannot apply to sites.
    pub fn new(
        request: &Request,
        seed: u64,
        shard_limit: Option<usize>,
        tables: &'a dyn Tables,
    ) -> Result<Self, OptionError> {
        let (own, shared) = split_options(request, tables)?;
        let declaration = Declaration::of(&own.choice.name).ok_or_else(|| unfit(&own.choice))?;
        check_options(&own.choice)?;
        Ok(Self {
            format: (declaration.at_sites)(&own).map_err(|error| error.or_options(&common::<DataSet>()))?,
            abilities: Abilities::of(&own.choice),
            common: DataOptions { is_site: true, ..shared },
            snapshots: own.needs.snapshots,
            shard_limit,
            cx: SiteContext { seed, is_redacting: false, limits: None, tables },
        })
    }

    /// Keeps cell values out of errors and warnings, for a process whose messages leave the device.
    #[must_use]
    pub fn redacting(self) -> Self {
        Self { cx: SiteContext { is_redacting: true, ..self.cx }, ..self }
    }

    /// Applies the rules of the site's owner.
    #[doc(hidden)]
    #[must_use]
    pub fn within(self, limits: Option<Limits>) -> Self {
        Self { cx: SiteContext { limits, ..self.cx }, ..self }
    }

    /// Whether the schema depends on the sites' summaries.
    #[must_use]
    pub fn needs_summaries(&self) -> bool {
        self.abilities.missing_schema.is_some()
    }

    /// Finds the files of a site.
    ///
    /// # Errors
    /// When they are missing or damaged.
    pub fn open(&self, folder: &Path) -> Result<Box<dyn Site>, OptionError> {
        self.open_as(folder, None)
    }

    /// The rows that a simulation began with at the site of a shard.
    pub(super) fn recorded(&self, shard: usize) -> Option<&Snapshot> {
        self.snapshots.get(shard)
    }

    /// As [`SiteReader::open`], without the rows that were added since a snapshot.
    ///
    /// # Errors
    /// Likewise.
    #[doc(hidden)]
    pub fn open_as(&self, folder: &Path, snapshot: Option<&Snapshot>) -> Result<Box<dyn Site>, OptionError> {
        let has_columns = self.cx.limits.as_ref().is_some_and(|limits| limits.columns.is_some());
        Refusal::unless(
            self.abilities.has_columns || !has_columns,
            "columns",
            "the run needs `dataset: table`",
        )
        .map_err(Refusal::into_option_error)?;
        self.format.open(folder, snapshot, &self.cx)
    }

    /// The aggregates that a site reveals.
    #[must_use]
    pub fn summarise(&self, site: &dyn Site) -> SiteSummary {
        site.summarise(&self.cx.gate().at_least(self.format.min_count()))
    }

    /// What a site reveals once it has loaded its samples.
    #[must_use]
    pub fn describe(&self, name: &str, data: &DataSet, is_private: bool) -> Description {
        if is_private {
            return Description::private(name, data, &self.cx.gate());
        }
        let has_floor = self.format.counts_support();
        Description::of(name, data, &self.cx.gate(), if has_floor { self.format.min_count() } else { 0 })
    }

    /// Merges the summaries of named sites. A schema in the scenario needs none.
    ///
    /// # Errors
    /// A mismatch, with its site, file and column.
    pub fn agree(&self, summaries: &[(String, SiteSummary)]) -> Result<SiteSchema, OptionError> {
        self.format.agree(summaries)
    }

    /// All samples of a site under the agreed schema.
    ///
    /// # Errors
    /// When its files do not fit the schema.
    pub fn load(&self, site: &dyn Site, schema: &SiteSchema) -> Result<DataSet, OptionError> {
        let mut data = site.load(schema, &self.cx)?;
        if let Some(account) = data.account_mut().filter(|_| self.cx.is_redacting) {
            account.redact();
        }
        apply_options(&self.common, &mut data, self.cx.seed)?;
        data.train.truncate(self.shard_limit);
        data.note_remaining(data.sample_count(), "beyond `training.shard_limit`");
        Ok(data)
    }
}

fn unfit(choice: &Choice) -> OptionError {
    let message = format!("sites cannot agree on the columns and classes of a `{}` dataset", choice.name);
    refusal(
        "",
        message,
        "use `table` for CSV and other tables, `folders` for images, or `documents` for text",
    )
}

fn check_options(choice: &Choice) -> Result<(), OptionError> {
    let text = |key: &str| choice.options.get(key).and_then(|value| value.as_str());
    for key in ["train", "test", "directory"] {
        let path = Path::new(text(key).unwrap_or_default());
        if !path.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir)) {
            let message = format!("`{}` is outside the site's folder", path.display());
            return Err(refusal(key, message, "write a path relative to each site's folder, without `..`"));
        }
    }
    if text("normalise") == Some("per_pixel") {
        let message = "`per_pixel` would scale each site's images differently";
        return Err(refusal("normalise", message, "use `unit`, or write a mean and a standard deviation"));
    }
    Ok(())
}
