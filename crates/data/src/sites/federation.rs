//! What every process knows about all sites: the schema and each site's size, but no sample.

use super::figures::without_figures;
use super::{SiteSchema, at_site, refusal};
use crate::dataset::account::Account;
use crate::dataset::table::{Moments, Snapshot};
use crate::dataset::{DataSet, Features, Labels, Owners, Samples, Scale, documents};
use crate::disclosure::{Gate, Released, Statistic, Topic};
use crate::shape::DataShape;
use crate::source::DataSource;
use hcddl_domain::OptionError;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// What is known of one site's samples.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SiteRecord {
    /// The name of the site.
    pub name: String,
    /// Number of training samples.
    pub train: u32,
    /// Number of test samples.
    pub test: u32,
    /// Whether it has a validation set.
    pub has_validation: bool,
    /// A digest of all its samples; withheld under differential privacy.
    pub fingerprint: Option<String>,
    /// Number of training units, where DP-SGD protects several samples together.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    units: Option<u32>,
    /// The rows of its files that the run reads; withheld like the fingerprint.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot: Option<Snapshot>,
    /// It was away when the others agreed, so the servers began without its size.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_late: bool,
}

impl SiteRecord {
    fn of(name: &str, data: &DataSet, gate: &Gate) -> Self {
        let sizes = Statistic::of_layout([data.train.len() as u32, data.test.len() as u32]);
        let [train, test] =
            gate.release_one(Topic::Sizes, "training and test samples", sizes).unwrap_or_default();
        Self {
            name: name.to_owned(),
            train,
            test,
            has_validation: data.validation.is_some(),
            units: Self::units_of(data),
            snapshot: data.snapshots().first().cloned(),
            fingerprint: None,
            is_late: false,
        }
    }

    /// Whether its place is still waiting for it.
    #[doc(hidden)]
    #[must_use]
    pub fn is_absent(&self) -> bool {
        self.is_late && self.train == 0
    }

    fn units_of(data: &DataSet) -> Option<u32> {
        Some(data.train.size_of(&data.train.indexes())).filter(|units| *units as usize != data.train.len())
    }

    /// As [`DataSource::size`].
    pub(super) fn size(&self) -> u32 {
        self.units.unwrap_or(self.train)
    }

    /// Whether these are the samples that were recorded.
    pub(super) fn matches(&self, data: &DataSet) -> bool {
        (self.train as usize, self.test as usize) == (data.train.len(), data.test.len())
            && self.units == Self::units_of(data)
            && self.fingerprint.as_ref().is_none_or(|recorded| *recorded == data.fingerprint().to_string())
    }
}

/// What a site reports once it has loaded its samples.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Description {
    /// Its name and size.
    pub record: SiteRecord,
    shape: DataShape,
    scale: Option<Scale>,
    warnings: Released<Vec<String>>,
    #[serde(default)]
    account: Released<Vec<Account>>,
    /// Of the training windows of a log, by their position in a scale.
    #[serde(default)]
    window_moments: Released<BTreeMap<usize, Moments>>,
}

impl Description {
    /// Only sizes and shape, since no privacy budget accounts for what depends on the samples' values.
    pub(super) fn private(name: &str, data: &DataSet, gate: &Gate) -> Self {
        let scale = match data.train.features() {
            Features::Bytes { scale, .. } => Some(scale.clone()),
            Features::Floats(_) | Features::Tokens(_) => None,
        };
        let record = SiteRecord::of(name, data, gate);
        Self {
            record,
            shape: data.shape,
            scale,
            warnings: Released::default(),
            account: Released::default(),
            window_moments: Released::default(),
        }
    }

    /// `min_count` is the scenario's floor for the moments.
    pub(super) fn of(name: &str, data: &DataSet, gate: &Gate, min_count: u64) -> Self {
        let mut own = Self::private(name, data, gate);
        let digest = Statistic::new(data.fingerprint().to_string(), data.train.support());
        own.record.fingerprint = gate.release_one(Topic::Digest, "all samples", digest);
        let warnings = data.notes.iter().map(|text| Statistic::of_layout(without_figures(text, gate)));
        own.warnings = gate.release(Topic::Warnings, "its files", warnings);
        let support = (gate.min_count() > 1).then(|| super::Support::of(data));
        let is_rare =
            |count| support.as_ref().is_some_and(|support| support.of_loss(count) < gate.min_count());
        own.account = gate.release(
            Topic::Sizes,
            "what is used and left out",
            data.account().map(|own| Statistic::of_layout(own.clone().without_rare(is_rare))),
        );
        let gate = gate.at_least(min_count);
        own.window_moments = gate.release(
            Topic::WindowMoments,
            "training samples",
            data.train.window_moments(gate.min_count()),
        );
        own
    }

    /// Keeps a place for a site that is away, whose samples will be like these.
    #[doc(hidden)]
    #[must_use]
    pub fn of_absent(&self, name: String) -> Self {
        let record = SiteRecord {
            name,
            train: 0,
            test: 0,
            has_validation: false,
            fingerprint: None,
            units: None,
            snapshot: None,
            is_late: true,
        };
        Self {
            record,
            warnings: Released::default(),
            account: Released::default(),
            window_moments: Released::default(),
            ..self.clone()
        }
    }

    fn enter(&self, total: &mut Option<Account>) {
        for own in self.account.iter() {
            let total = total.get_or_insert_default();
            total.add(own, Some(&self.record.name));
            total.example = total.example.take().or(own.example.clone());
        }
    }

    /// What was withheld has a count of 0.
    fn moments(&self, len: usize) -> Vec<Moments> {
        (0..len).map(|at| self.window_moments.get(&at).copied().unwrap_or_default()).collect()
    }
}

/// Sites that have agreed on a schema.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Federation {
    /// The site of each shard.
    pub sites: Vec<SiteRecord>,
    /// What they agreed on.
    pub schema: SiteSchema,
    /// What the user should know about their data.
    pub warnings: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    account: Option<Account>,
    shape: DataShape,
    scale: Option<Scale>,
}

impl Federation {
    /// Joins the descriptions of all sites, in the order of their shards.
    ///
    /// # Errors
    /// When their samples differ in shape, or none has test samples.
    pub fn new(mut schema: SiteSchema, sites: Vec<Description>) -> Result<Self, OptionError> {
        if sites.iter().all(|site| site.record.test == 0) {
            let cause = sites
                .first()
                .filter(|site| !site.window_moments.is_empty())
                .and_then(|site| site.warnings.last());
            return Err(refusal(
                "",
                "no site has test samples",
                cause.map_or("add a test file, or set `test_fraction`", String::as_str),
            ));
        }
        if let SiteSchema::Table(agreed) = &mut schema {
            let len = agreed.schema.windowing().map_or(0, |how| how.moments_len());
            // The stand-in of an absent site must not pass for its own scale, which later runs would keep.
            let has_scale = |name: &str| {
                agreed.schema.windowing().is_some_and(|how| how.scales.iter().any(|own| own.site == name))
            };
            let name = |site: &SiteRecord| {
                site.name.clone() + if site.is_absent() && !has_scale(&site.name) { " (absent)" } else { "" }
            };
            let moments = sites.iter().map(|site| (name(&site.record), site.moments(len))).collect();
            let ignored = agreed.schema.set_scales(moments);
            agreed.warnings.extend(ignored);
        }
        let first = &sites[0];
        if let Some(other) = sites.iter().find(|site| site.shape != first.shape) {
            let (own, name, usual) = (other.shape.input, &first.record.name, first.shape.input);
            let message = format!("its samples are {own}, those of `{name}` {usual}");
            return Err(at_site(&other.record.name, refusal("", message, "set `resize`")));
        }
        let (shape, scale, warnings) = (first.shape, first.scale.clone(), warnings(&schema, &sites));
        let mut account = None;
        sites.iter().for_each(|site| site.enter(&mut account));
        Ok(Self {
            account,
            sites: sites.into_iter().map(|site| site.record).collect(),
            schema,
            warnings,
            shape,
            scale,
        })
    }

    #[doc(hidden)]
    #[must_use]
    pub fn has_late_sites(&self) -> bool {
        self.sites.iter().any(|site| site.is_late)
    }

    /// Gives a site the place that was kept for it, and returns its warnings. The columns and the place's name stay, since running
    /// nodes have them.
    #[doc(hidden)]
    pub fn admit(&mut self, shard: usize, site: Description) -> Result<Vec<String>, OptionError> {
        if site.shape != self.shape {
            let message =
                format!("its samples are {}, those of the others {}", site.shape.input, self.shape.input);
            return Err(refusal("", message, "set `resize` for the next run"));
        }
        let name = self.sites[shard].name.clone();
        let mut warnings: Vec<String> =
            site.warnings.iter().map(|warning| format!("site `{name}`: {warning}")).collect();
        if let SiteSchema::Table(agreed) = &mut self.schema
            && let Some(how) = agreed
                .schema
                .windowing()
                .filter(|how| how.scales.len() > 1 && !site.window_moments.is_empty())
        {
            // The scales of the other names exist, and so they stay.
            let own = site.moments(how.moments_len());
            let mut moments: Vec<_> =
                how.scales.iter().map(|scale| (scale.site.clone(), own.clone())).collect();
            moments[shard].0.clone_from(&name);
            warnings.extend(
                agreed
                    .schema
                    .set_scales(moments)
                    .into_iter()
                    .filter(|text| text.contains(&format!("at `{name}`"))),
            );
        }
        self.warnings.extend_from_slice(&warnings);
        site.enter(&mut self.account);
        self.sites[shard] = SiteRecord { name, is_late: true, ..site.record };
        Ok(warnings)
    }

    /// The dataset of a process without samples, and a source for each site.
    #[must_use]
    pub fn remote_sources(&self) -> (Arc<DataSet>, Vec<DataSource>) {
        let empty = match &self.schema {
            SiteSchema::Table(agreement) => agreement.empty_set(),
            SiteSchema::Documents(classes) => documents::empty_set(self.shape, classes),
            SiteSchema::Images(classes) => {
                let pixels = self.scale.clone().map(|scale| Features::Bytes { pixels: Vec::new(), scale });
                let features = pixels.unwrap_or(Features::Floats(Vec::new()));
                let none = Samples::new(features, Labels::Classes(Vec::new()), self.shape.row_len());
                let mut data = DataSet::new(self.shape, none.clone(), none);
                data.names.classes.clone_from(classes);
                data
            }
        };
        self.sources_over(self.annotate(empty, Vec::new()))
    }

    /// As [`Federation::remote_sources`], in the process that holds the site of `shard`.
    ///
    /// # Errors
    /// When `own` is not what that site described.
    pub fn sources(
        &self,
        shard: u32,
        mut own: DataSet,
    ) -> Result<(Arc<DataSet>, Vec<DataSource>), OptionError> {
        if !self.sites.get(shard as usize).is_some_and(|site| site.matches(&own)) {
            let message = "this site's data has changed since the run began";
            return Err(refusal("", message, "restore the original data, or start a new run"));
        }
        own.windows_mut().for_each(|windows| windows.set_site(shard));
        let owners = vec![shard; own.train.len()];
        let (data, mut sources) = self.sources_over(self.annotate(own, owners));
        sources[shard as usize] = DataSource::new(Arc::clone(&data));
        Ok((data, sources))
    }

    fn sources_over(&self, data: DataSet) -> (Arc<DataSet>, Vec<DataSource>) {
        let data = Arc::new(data);
        let sources =
            self.sites.iter().map(|site| DataSource::remote(Arc::clone(&data), site.size())).collect();
        (data, sources)
    }

    /// Adds what is the same in every process. `owners` has the site of each training sample.
    pub(super) fn annotate(&self, mut data: DataSet, owners: Vec<u32>) -> DataSet {
        if self.sites.iter().any(|site| site.has_validation) {
            data.validation.get_or_insert_with(|| data.test.select(&[]));
        }
        let names = self.sites.iter().map(|site| site.name.clone()).collect();
        data.train = data.train.owned_by(Owners { of: owners, names });
        data.notes.clone_from(&self.warnings);
        let data = data.with_account(self.account.clone());
        match &self.schema {
            SiteSchema::Table(agreed) => data
                .with_table(agreed.schema.clone(), agreed.decisions.clone())
                .with_snapshots(self.sites.iter().filter_map(|site| site.snapshot.clone()).collect()),
            SiteSchema::Images(_) | SiteSchema::Documents(_) => data,
        }
    }
}

fn warnings(schema: &SiteSchema, sites: &[Description]) -> Vec<String> {
    let mut all = match schema {
        SiteSchema::Table(agreement) => agreement.warnings.clone(),
        SiteSchema::Images(classes) => similar_classes(classes, "folders"),
        SiteSchema::Documents(classes) => similar_classes(classes, "labels"),
    };
    let mut seen = BTreeMap::new();
    for Description { record: SiteRecord { name, fingerprint, .. }, warnings, .. } in sites {
        all.extend(warnings.iter().map(|warning| format!("site `{name}`: {warning}")));
        if let Some(twin) = fingerprint.as_ref().and_then(|fingerprint| seen.insert(fingerprint, name)) {
            all.push(format!("the sites `{twin}` and `{name}` hold the same samples"));
        }
    }
    all
}

/// Each site names its classes on its own, so one class may be spelled in two ways.
fn similar_classes(classes: &[String], what: &str) -> Vec<String> {
    let mut seen = BTreeMap::new();
    let similar = classes.iter().filter_map(|name| {
        let other = seen
            .insert(name.to_lowercase().replace(|c: char| c.is_whitespace() || "_-".contains(c), ""), name)?;
        Some(format!("`{other}` and `{name}` are two classes; rename the {what} if they mean the same"))
    });
    similar.collect()
}
