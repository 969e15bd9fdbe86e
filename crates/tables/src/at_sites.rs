//! Tables at sites, which agree on their schema.

use super::read::folder::{files_in, former_table};
use super::{SITE_MIN_COUNT, Snapshot, TableData, TableError, TableOptions, agree};
use crate::survey::limits::Confine;
use hcddl_data::dataset::DataSet;
use hcddl_data::dataset::at_sites::{Site, SiteContext, SiteFormat, SiteSchema, SiteSummary, foreign_schema};
use hcddl_data::disclosure::Gate;
use hcddl_data::limits::Refusal;
use hcddl_domain::OptionError;
use hcddl_domain::behaviour::Legacy;
use std::path::Path;

fn error(error: TableError, cx: &SiteContext<'_>) -> OptionError {
    TableError::into_option_error(if cx.is_redacting { error.redacted() } else { error })
}

pub(super) struct TableSites(pub TableOptions);

impl SiteFormat for TableSites {
    fn open(
        &self,
        folder: &Path,
        snapshot: Option<&Snapshot>,
        cx: &SiteContext<'_>,
    ) -> Result<Box<dyn Site>, OptionError> {
        let mut options = self.0.clone();
        options.at_site.site = Some(hcddl_data::dataset::at_sites::name_of(folder));
        options.needs.snapshots = Vec::from_iter(snapshot.cloned());
        options.test = options.test.map(|test| folder.join(test));
        if options.train.as_os_str().is_empty() {
            options.at_site.searched = Some(folder.to_owned());
            let (train, test) = files_in(folder).map_err(|cause| error(cause, cx))?;
            let former = former_table(folder)
                .filter(|_| options.needs.behaviour.has(Legacy::PlainFolders) && train == folder);
            (options.train, options.test) = (former.unwrap_or(train), options.test.or(test));
        } else {
            options.train = folder.join(&options.train);
        }
        cx.limits
            .iter()
            .try_for_each(|limits| limits.confine(&mut options))
            .map_err(Refusal::into_option_error)?;
        let data = TableData::open(&options, cx.seed).map_err(|cause| error(cause, cx))?;
        Ok(Box::new(TableSite { data, min_count: self.min_count() }))
    }

    fn agree(&self, summaries: &[(String, SiteSummary)]) -> Result<SiteSchema, OptionError> {
        let of_tables = summaries.iter().filter_map(|(name, summary)| match summary {
            SiteSummary::Table(summary) => Some((name.as_str(), &**summary)),
            SiteSummary::Images(_) | SiteSummary::Documents(_) => None,
        });
        let agreement = agree(&Vec::from_iter(of_tables), &self.0).map_err(TableError::into_option_error)?;
        Ok(SiteSchema::Table(Box::new(agreement)))
    }

    fn min_count(&self) -> u64 {
        self.0.min_count.unwrap_or(SITE_MIN_COUNT)
    }

    fn counts_support(&self) -> bool {
        self.0.counts_support()
    }
}

struct TableSite {
    data: TableData,
    /// The scenario's own floor.
    min_count: u64,
}

impl Site for TableSite {
    fn summarise(&self, gate: &Gate) -> SiteSummary {
        SiteSummary::Table(Box::new(self.data.summary_through(gate)))
    }

    fn load(&self, schema: &SiteSchema, cx: &SiteContext<'_>) -> Result<DataSet, OptionError> {
        let SiteSchema::Table(agreement) = schema else { return Err(foreign_schema()) };
        cx.limits
            .iter()
            .try_for_each(|limits| limits.check_schema(&self.data, &agreement.schema))
            .map_err(Refusal::into_option_error)?;
        let gate = cx.gate().at_least(if cx.is_redacting { self.min_count } else { 0 });
        let mut loaded =
            self.data.load_through(&agreement.schema, &gate).map_err(|cause| error(cause, cx))?;
        if self.data.options.at_site.searched.is_some() {
            loaded.notes.extend(self.data.unread_tables());
        }
        Ok(loaded)
    }

    fn offered_columns(&self) -> Vec<&String> {
        self.data.offered_columns().collect()
    }
}
