//! What `predict` may change in a stored schema: the site, and the notation of cells.

use super::{Feature, TableSchema};
use crate::dataset::table::error::{listed, quoted};
use crate::dataset::table::reading::Decimal;
use hcddl_domain::OptionError;

impl TableSchema {
    #[doc(hidden)]
    pub fn site_feature(&self) -> Option<&Feature> {
        self.features.iter().find(|feature| Some(&feature.name) == self.reading.site_column.as_ref())
    }

    /// The sites that `predict` tells apart.
    #[doc(hidden)]
    pub fn sites(&self) -> Vec<&String> {
        match self.windowing().filter(|how| how.scales.len() > 1) {
            Some(how) => how.scales.iter().map(|scale| &scale.site).collect(),
            None => self.site_feature().into_iter().flat_map(|feature| &feature.categories).collect(),
        }
    }

    /// Applies the scaling or the level of one site.
    ///
    /// # Errors
    /// The model has none for it.
    #[doc(hidden)]
    pub fn set_site(&mut self, site: &str) -> Result<(), OptionError> {
        let names = self.sites();
        if names.is_empty() {
            return Err(OptionError::new("", "this model treats all sites alike, so it needs none", ""));
        }
        if names.iter().all(|name| *name != site) {
            return Err(OptionError::new("", format!("unknown site {}", quoted(site)), listed(&names, 40)));
        }
        self.windowing.iter_mut().for_each(|how| how.scales.retain(|scale| scale.site == site));
        self.reading.site = Some(site.to_owned());
        Ok(())
    }

    /// Reads files in another notation than that of training.
    ///
    /// # Errors
    /// The option is not one of those that say how cells are written.
    #[doc(hidden)]
    pub fn set_notation(&mut self, option: &str) -> Result<(), OptionError> {
        let bad_lines = option
            .strip_prefix("bad_lines=")
            .and_then(|share| share.parse().ok())
            .filter(|share| (0.0..=1.0).contains(share));
        match option {
            "adapt=false" if self.windowing.is_some() => self.adaptation = None,
            "decimal=." => self.reading.format.decimal = Some(Decimal::Point),
            "decimal=," => self.reading.format.decimal = Some(Decimal::Comma),
            "day_first=true" | "day_first=false" => {
                self.features
                    .iter_mut()
                    .for_each(|feature| feature.day_first = Some(option.ends_with("true")));
                self.windowing.iter_mut().for_each(|how| how.time.day_first = Some(option.ends_with("true")));
            }
            _ if bad_lines.is_some() => self.reading.format.bad_lines = bad_lines,
            _ => {
                let allowed = "`decimal=.`, `decimal=,`, `day_first=true`, `day_first=false`, `bad_lines=SHARE`, and for a log `adapt=false`";
                return Err(OptionError::new("", format!("unknown option {}", quoted(option)), allowed));
            }
        }
        Ok(())
    }
}
