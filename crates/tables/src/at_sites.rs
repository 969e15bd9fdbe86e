//! Tables at sites, which agree on their schema.

use super::read::folder::{files_in, former_table};
use super::{SITE_MIN_COUNT, Snapshot, TableData, TableError, TableOptions, agree};
use crate::formats::Readers;
use crate::options::Scalar;
use crate::survey::limits::Confine;
use hcddl_data::dataset::DataSet;
use hcddl_data::dataset::at_sites::{Site, SiteContext, SiteFormat, SiteSchema, SiteSummary, foreign_schema};
use hcddl_data::disclosure::Gate;
use hcddl_data::limits::Refusal;
use hcddl_domain::OptionError;
use hcddl_domain::behaviour::Legacy;
use std::path::{Path, PathBuf};

fn error(error: TableError, cx: &SiteContext<'_>) -> OptionError {
    TableError::into_option_error(if cx.is_redacting { error.redacted() } else { error })
}

pub(super) fn tables_in(path: &Path) -> Result<Vec<PathBuf>, TableError> {
    if path.is_dir() {
        return Ok(crate::expand(path).unwrap_or_default());
    }
    if !path.extension().is_some_and(|end| {
        ["xlsx", "xlsm", "xls", "xlsb", "ods"].iter().any(|own| end.eq_ignore_ascii_case(own))
    }) {
        return Err(TableError::file(
            path,
            "is one table",
            "name a folder with a subfolder or a table per site, or a workbook with a sheet per site",
        ));
    }
    Ok((Readers::of("workbooks", path)?.sheets)(path)?.iter().map(|sheet| path.join(sheet)).collect())
}

impl TableOptions {
    /// The options for a site, which is a folder, a table or a sheet.
    #[doc(hidden)]
    pub fn of_site(&self, place: &Path) -> Result<Self, TableError> {
        let (mut options, name) = (self.clone(), hcddl_data::dataset::at_sites::name_of(place));
        options.at_site.site = Some(name.clone());
        if let Some(file) = place.ancestors().take(2).find(|path| path.is_file()) {
            let is_sheet = file != place;
            if self.test.is_some()
                || !self.train.as_os_str().is_empty()
                || is_sheet && self.read.sheet.is_some()
            {
                let hint = "remove `train`, `test` and `sheet`, or give each site a folder";
                return Err(TableError::file(place, "is a site of one table", hint));
            }
            file.clone_into(&mut options.train);
            options.read.sheet = options.read.sheet.or(is_sheet.then_some(Scalar::Text(name)));
            return Ok(options);
        }
        options.test = options.test.map(|test| place.join(test));
        if options.train.as_os_str().is_empty() {
            options.at_site.searched = Some(place.to_owned());
            let (train, test) = files_in(place)?;
            let former = former_table(place)
                .filter(|_| options.needs.behaviour.has(Legacy::PlainFolders) && train == place);
            (options.train, options.test) = (former.unwrap_or(train), options.test.or(test));
        } else {
            options.train = place.join(&options.train);
        }
        Ok(options)
    }
}

pub(super) struct TableSites(pub TableOptions);

impl SiteFormat for TableSites {
    fn open(
        &self,
        folder: &Path,
        snapshot: Option<&Snapshot>,
        cx: &SiteContext<'_>,
    ) -> Result<Box<dyn Site>, OptionError> {
        let mut options = self.0.of_site(folder).map_err(|cause| error(cause, cx))?;
        options.needs.snapshots = Vec::from_iter(snapshot.cloned());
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
