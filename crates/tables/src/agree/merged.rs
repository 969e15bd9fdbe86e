//! One column across all sites, and the feature that it becomes.

use crate::cell::vocabulary::{Level, Lookup, is_digits, levels};
use crate::error::{Result, TableError, listed, quoted};
use crate::options::{ColumnSettings, Scalar, TableOptions};
use crate::schema::encoding::Encoding;
use crate::schema::{Feature, Kind};
use crate::survey::quantiles;
use crate::survey::summary::{ColumnSummary, Content, Moments, Summary};
use hcddl_data::dataset::ModelNeeds;
use hcddl_domain::behaviour::Legacy;

/// The most frequent categories that get an input, unless the scenario names the column.
const CATEGORIES_MAX: usize = 100;
/// An embedding would learn fewer rows by heart.
const EMBEDDED_ROWS_MIN: u64 = 5;
const CLIP: f64 = 3.0;
const YEAR_DAYS: f64 = 365.2425;

pub(crate) struct Site<'a> {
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

pub(crate) struct Merged<'a> {
    pub name: &'a str,
    /// At least one.
    pub parts: Vec<(&'a Site<'a>, &'a ColumnSummary)>,
    lacking: Option<&'a Site<'a>>,
    /// Some file has codes that differ only in leading zeros.
    zeros_matter: bool,
}

impl<'a> Merged<'a> {
    /// The columns of all sites, in order of appearance.
    pub fn all(sites: &'a [Site<'a>], is_exact: bool) -> Vec<Self> {
        let mut all = Vec::new();
        for (number, site) in sites.iter().enumerate() {
            for ColumnSummary { name, .. } in &site.summary.columns {
                let find = |site: &'a Site<'a>| Some((site, &site.summary.columns[site.columns.find(name)?]));
                if sites[..number].iter().all(|earlier| find(earlier).is_none()) {
                    let lacking = sites.iter().find(|site| site.columns.find(name).is_none());
                    let parts: Vec<_> = sites.iter().filter_map(find).collect();
                    let zeros_matter = is_exact && parts.iter().any(|(_, column)| has_twins(column));
                    all.push(Self { name, parts, lacking, zeros_matter });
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
        self.parts.iter().map(|(_, column)| *column.moments).collect()
    }

    pub fn levels(&self) -> Vec<Level> {
        levels(self.parts.iter().flat_map(|(_, column)| column.levels.iter()), self.zeros_matter)
    }

    /// What all sites that show it have in common.
    pub fn shared<T: PartialEq>(&self, of: impl Fn(&ColumnSummary) -> Option<T>) -> Option<T> {
        let mut all = self.parts.iter().filter_map(|(_, column)| of(column));
        all.next().filter(|first| all.all(|other| other == *first))
    }

    pub fn is_prose(&self) -> bool {
        2 * self.parts.iter().filter(|(_, column)| column.is_prose).count() >= self.parts.len()
    }

    /// Scales by median and interquartile range, which one wrong cell cannot move.
    fn add_bins(&self, bins: usize, feature: &mut Feature, encoding: &mut Encoding) {
        let cuts = |parts| {
            quantiles::cuts(
                self.parts.iter().flat_map(|(_, column)| column.centroids.to_vec()).collect(),
                parts,
            )
        };
        let [_, lower, median, upper, _] = cuts(4)[..] else { return };
        (feature.mean, encoding.clip) = (median, Some(CLIP));
        if upper > lower {
            feature.std = upper - lower;
        }
        let mut edges = cuts(bins);
        // Means of equal values may differ in their last bits.
        edges.dedup_by(|edge, before| *edge - *before < 1e-9 * feature.std);
        if edges.len() > 1 {
            encoding.bins = edges;
        }
    }

    pub fn missing(&self) -> u64 {
        self.parts.iter().map(|(_, column)| column.missing).sum()
    }

    fn has_gaps(&self) -> bool {
        self.parts.iter().any(|(_, column)| column.has_gaps || column.missing > 0)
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

    /// Whether the aggregates show no difference between rows. A log fills its gaps, so they are none.
    pub fn is_constant(&self, kind: Kind, is_log: bool) -> bool {
        let moments = self.moments();
        let values = match kind {
            Kind::Categorical => self.levels().len(),
            _ => usize::from(moments.count > 0) + usize::from(moments.std() > 0.0),
        };
        values == 0
            || values == 1
                && (is_log || !self.has_gaps() && self.parts.iter().all(|(_, column)| !column.has_rare))
    }

    pub fn feature(
        &self,
        kind: Kind,
        settings: Option<&ColumnSettings>,
        options: &TableOptions,
        warnings: &mut Vec<String>,
    ) -> (Feature, Encoding) {
        let (mut feature, moments) = (Feature::new(self.name.to_owned(), kind), self.moments());
        let chosen = settings.cloned().unwrap_or_default();
        if kind == Kind::Date || kind == Kind::Numeric && options.agree.standardise != Some(false) {
            (feature.mean, feature.std) = (moments.mean, moments.scale());
        }
        let (mut encoding, mut centre) = (Encoding::default(), moments.mean);
        encoding.trend = chosen.trend;
        if kind == Kind::Numeric && !options.needs.behaviour.has(Legacy::InexactCells) {
            let is_measured = self.parts.iter().any(|(_, column)| column.is_measured);
            encoding.is_binary = Some(!is_measured);
            if let Some(bins) = options.agree.bins {
                self.add_bins(if is_measured { bins } else { 0 }, &mut feature, &mut encoding);
                centre = feature.mean;
            }
        }
        if kind == Kind::Date {
            let is_scaled =
                chosen.mean.or(chosen.std).is_some() || options.needs.behaviour.has(Legacy::DatesWithTrend);
            encoding.trend = chosen.trend.or((!is_scaled).then_some(false));
            let has_times = self.parts.iter().any(|(_, column)| column.has_fractions);
            // Evenly spread dates cover about 3.5 standard deviations; a cycle helps once they span it.
            let helps = |period: &f64| 4.0 * moments.std() > *period && (*period > 1.0 || has_times);
            feature.periods = [YEAR_DAYS, 7.0, 1.0].into_iter().filter(helps).collect();
            if options.agree.bins.is_some() {
                // Harmonics resolve a cycle as bins resolve a number.
                feature.periods = feature
                    .periods
                    .iter()
                    .flat_map(|period| [1.0, 2.0, 3.0].map(|waves| period / waves))
                    .collect();
            }
            feature.day_first = options.read.day_first.or(self.shared(|column| column.day_first));
        }
        let categories: Vec<String> = match chosen.categories {
            Some(categories) => categories.iter().map(Scalar::text).collect(),
            None if kind == Kind::Categorical => self.categories(
                if settings.is_some() {
                    usize::MAX
                } else {
                    self.categories_max(&options.needs, options.needs.has_embeddings)
                },
                warnings,
            ),
            None => Vec::new(),
        };
        let (mean, has_value) = (chosen.mean.unwrap_or(feature.mean), kind != Kind::Categorical);
        encoding.embedded = options.needs.has_embeddings && categories.len() > CATEGORIES_MAX;
        let feature = Feature {
            mean,
            std: chosen.std.unwrap_or(feature.std),
            fill: chosen.fill.or((has_value && mean != centre).then_some(centre)),
            indicator: chosen.indicator.unwrap_or(has_value && self.has_gaps()),
            periods: chosen.periods.unwrap_or(feature.periods),
            categories,
            ..feature
        };
        (feature, encoding)
    }

    pub fn categories_max(&self, needs: &ModelNeeds, is_embedded: bool) -> usize {
        let rows_min = if needs.behaviour.has(Legacy::RareEmbeddings) { 0 } else { EMBEDDED_ROWS_MIN };
        let embedded = self.levels().iter().filter(|level| is_embedded && level.rows >= rows_min).count();
        embedded.max(CATEGORIES_MAX)
    }

    pub fn categories(&self, limit: usize, warnings: &mut Vec<String>) -> Vec<String> {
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

/// Whether two codes differ only in leading zeros. `01` beside `1` is a usual notation, as of months.
fn has_twins(column: &ColumnSummary) -> bool {
    let codes = column.levels.keys().filter(|code| code.len() > 2 && is_digits(code));
    let mut unpadded =
        codes.flat_map(|code| std::iter::successors(code.strip_prefix('0'), |rest| rest.strip_prefix('0')));
    unpadded.any(|code| column.levels.contains_key(code))
}
