//! The name of a site's folder as an input, with which each site can have its own level.

use super::error::{Result, TableError, quoted};
use super::options::{Format, TableOptions};
use super::read::file::TableFile;
use super::schema::TableSchema;

impl TableOptions {
    pub(super) fn with_site_column(&self, file: TableFile, format: &Format) -> Result<TableFile> {
        let Some(column) = &self.roles.site_column else { return Ok(file) };
        let refuse = |message: &str, hint: &str| Err(TableError::new("site_column", message, hint));
        match &self.at_site.site {
            None => refuse("`site_column` needs a folder for each site", "set `sites`, or use `owner`"),
            Some(_) if !file.has_names() => {
                refuse("`site_column` needs tables with a header", "add one, or remove it")
            }
            Some(_) if file.columns.find(column).is_some() => {
                refuse(&format!("the table has a column {} already", quoted(column)), "choose another name")
            }
            Some(site) => Ok(file.with_constant(column, site, format)),
        }
    }
}

/// Gives new rows the site that a model reads.
pub(crate) trait WithSiteColumn {
    /// Rows to predict take their site from their own column, from `--site`, or from their folder.
    fn with_site_column(&self, file: TableFile, format: &Format) -> Result<TableFile>;
}

impl WithSiteColumn for TableSchema {
    fn with_site_column(&self, file: TableFile, format: &Format) -> Result<TableFile> {
        let Some(feature) = self.site_feature().filter(|feature| file.columns.find(&feature.name).is_none())
        else {
            return Ok(file);
        };
        let path = file.path.canonicalize().unwrap_or_default();
        let in_path = path
            .iter()
            .rev()
            .take(2)
            .find_map(|part| feature.categories.iter().find(|site| part == site.as_str()));
        let site = self.reading.site.as_ref().or(in_path);
        let mut file = file.with_constant(&feature.name, site.map_or("", String::as_str), format);
        file.lacks_site = site.is_none();
        Ok(file)
    }
}
