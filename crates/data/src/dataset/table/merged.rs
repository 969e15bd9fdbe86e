//! One column across all sites, and the feature that it becomes.

use super::error::{Result, TableError, listed, quoted};
use super::options::{ColumnSettings, Scalar, TableOptions};
use super::schema::{Feature, Kind};
use super::summary::{ColumnSummary, Content, Moments, Summary};
use super::vocabulary::{Level, Lookup, levels};

/// The most frequent categories that get an input, unless the scenario names the column.
const CATEGORIES_MAX: usize = 100;
const YEAR_DAYS: f64 = 365.2425;

pub(super) struct Site<'a> {
    /// Empty for a central table.
    pub name: &'a str,
    pub summary: &'a Summary,
    pub columns: Lookup,
}

impl std::fmt::Display for Site<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&quoted(&self.summary.file))?;
        if self.name.is_empty() { Ok(()) } else { write!(f, " of the site {}", quoted(self.name)) }
    }
}

pub(super) struct Merged<'a> {
    pub name: &'a str,
    /// At least one.
    parts: Vec<(&'a Site<'a>, &'a ColumnSummary)>,
    lacking: Option<&'a Site<'a>>,
}

impl<'a> Merged<'a> {
    /// The columns of all sites, in order of appearance.
    pub fn all(sites: &'a [Site<'a>]) -> Vec<Self> {
        let mut all = Vec::new();
        for (number, site) in sites.iter().enumerate() {
            for ColumnSummary { name, .. } in &site.summary.columns {
                let find = |site: &'a Site<'a>| Some((site, &site.summary.columns[site.columns.find(name)?]));
                if sites[..number].iter().all(|earlier| find(earlier).is_none()) {
                    let lacking = sites.iter().find(|site| site.columns.find(name).is_none());
                    all.push(Self { name, parts: sites.iter().filter_map(find).collect(), lacking });
                }
            }
        }
        all
    }

    pub fn require_everywhere(&self) -> Result<()> {
        let Some(site) = self.lacking else { return Ok(()) };
        let message = format!("{site} has no column {}, which {} has", quoted(self.name), self.parts[0].0);
        Err(TableError::new(
            "",
            message,
            "give the column the same name at every site, or list it under `skip`",
        ))
    }

    pub fn moments(&self) -> Moments {
        self.parts.iter().map(|(_, column)| column.moments).fold(Moments::default(), Moments::merge)
    }

    pub fn levels(&self) -> Vec<Level> {
        levels(self.parts.iter().flat_map(|(_, column)| &column.levels))
    }

    pub fn missing(&self) -> u64 {
        self.parts.iter().map(|(_, column)| column.missing).sum()
    }

    pub fn withheld(&self) -> u64 {
        self.parts.iter().map(|(_, column)| column.withheld).sum()
    }

    /// Training rows of the sites at which the column has this content.
    fn rows(&self, has: impl Fn(Content) -> bool) -> u64 {
        self.parts
            .iter()
            .filter(|(_, column)| has(column.content))
            .map(|(site, _)| site.summary.train_rows)
            .sum()
    }

    /// A small site may take categories for identifiers, so the majority of rows decides that. Types must match.
    pub fn content(&self) -> Result<Content> {
        let typed = self.rows(|content| matches!(content, Content::Values(_)));
        if self.rows(|content| content == Content::Identifier) > typed {
            return Ok(Content::Identifier);
        }
        let kinds = self.parts.iter().filter_map(|(site, column)| match column.content {
            Content::Values(kind) => Some((*site, kind)),
            _ => None,
        });
        // Booleans can also be read as numbers or as categories.
        let Some((first, kind)) = kinds.clone().min_by_key(|(_, kind)| *kind == Kind::Boolean) else {
            return Ok(if self.rows(|content| content == Content::Mixed) > 0 {
                Content::Mixed
            } else {
                Content::Empty
            });
        };
        match kinds
            .clone()
            .find(|(_, other)| *other != kind && (*other != Kind::Boolean || kind == Kind::Date))
        {
            None => Ok(Content::Values(kind)),
            Some((site, other)) => {
                let message = format!(
                    "the column {} has the type {} in {first}, but {} in {site}",
                    quoted(self.name),
                    kind.name(),
                    other.name()
                );
                Err(TableError::new(
                    "",
                    message,
                    "write it the same way at every site, set its type under `columns`, or list it under `skip`",
                ))
            }
        }
    }

    /// Whether the aggregates show no difference between rows.
    pub fn is_constant(&self, kind: Kind) -> bool {
        let moments = self.moments();
        let values = match kind {
            Kind::Categorical => self.levels().len(),
            _ => usize::from(moments.count > 0) + usize::from(moments.std() > 0.0),
        };
        values == 0 || values == 1 && self.missing() + self.withheld() == 0
    }

    pub fn feature(
        &self,
        kind: Kind,
        settings: Option<&ColumnSettings>,
        options: &TableOptions,
        warnings: &mut Vec<String>,
    ) -> Feature {
        let (mut feature, moments) = (Feature::new(self.name.to_owned(), kind), self.moments());
        let chosen = settings.cloned().unwrap_or_default();
        if kind == Kind::Date || kind == Kind::Numeric && options.standardise != Some(false) {
            (feature.mean, feature.std) = (moments.mean, moments.scale());
        }
        if kind == Kind::Date {
            let has_times = self.parts.iter().any(|(_, column)| column.has_fractions);
            // Evenly spread dates cover about 3.5 standard deviations; a cycle helps once they span it.
            let helps = |period: &f64| 4.0 * moments.std() > *period && (*period > 1.0 || has_times);
            feature.periods = [YEAR_DAYS, 7.0, 1.0].into_iter().filter(helps).collect();
            let mut orders = self.parts.iter().filter_map(|(_, column)| column.day_first);
            feature.day_first =
                options.day_first.or(orders.next().filter(|first| orders.all(|order| order == *first)));
        }
        let categories = match chosen.categories {
            Some(categories) => categories.iter().map(Scalar::text).collect(),
            None if kind == Kind::Categorical => {
                self.categories(settings.map_or(CATEGORIES_MAX, |_| usize::MAX), warnings)
            }
            None => Vec::new(),
        };
        let (mean, has_value) = (chosen.mean.unwrap_or(feature.mean), kind != Kind::Categorical);
        Feature {
            mean,
            std: chosen.std.unwrap_or(feature.std),
            fill: chosen.fill.or((has_value && mean != moments.mean).then_some(moments.mean)),
            indicator: chosen.indicator.unwrap_or(has_value && self.missing() > 0),
            periods: chosen.periods.unwrap_or(feature.periods),
            categories,
            ..feature
        }
    }

    fn categories(&self, limit: usize, warnings: &mut Vec<String>) -> Vec<String> {
        let (levels, name) = (self.levels(), quoted(self.name));
        if let Some(level) = levels.iter().find(|level| level.spellings.len() > 1) {
            let spellings = listed(&level.spellings, 4);
            warnings.push(format!("spellings such as {spellings} count as one category of {name}; list its `categories` under `columns` to keep them apart"));
        }
        let mut kept: Vec<usize> = (0..levels.len()).collect();
        if levels.len() > limit {
            warnings.push(format!("the column {name} keeps the {limit} most frequent of its {} categories; set it to `categorical` under `columns` to keep all", levels.len()));
            kept.sort_by_key(|at| std::cmp::Reverse(levels[*at].rows));
            kept.truncate(limit);
            kept.sort_unstable();
        }
        kept.into_iter().map(|at| levels[at].spellings[0].clone()).collect()
    }
}
