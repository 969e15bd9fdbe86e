//! Reads one site's folder, and merges what the sites reveal into a schema.

use super::{Description, refusal};
use crate::central::{apply_options, reader_of};
use crate::dataset::documents::{self, Corpus, Encoder};
use crate::dataset::table::{self, Agreement, SITE_MIN_COUNT, Summary, TableData, TableError, TableOptions};
use crate::dataset::{BuildData, DataContext, DataOptions, DataSet, folders};
use crate::disclosure::{Gate, Released, Statistic, Topic};
use crate::options::common;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{Choice, OptionError, Tables};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};
use std::sync::OnceLock;

/// The datasets that sites can hold.
const DATASETS: [&str; 3] = ["table", "folders", documents::NAME];

/// The option that would spare the sites their exchange, unless the scenario sets it.
#[must_use]
pub fn missing_schema(data: &Choice) -> Option<&'static str> {
    let key = if data.name == "table" { "schema" } else { "classes" };
    let lacks = |key: &str| data.options.get(key).is_none_or(serde_json::Value::is_null);
    let is_unlabelled = data.name == documents::NAME && lacks("label");
    (lacks(key) && !is_unlabelled).then_some(key)
}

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

/// A site whose files were found.
pub enum Site {
    /// Its training and test tables.
    Table(Box<TableData>),
    /// Its image folder, with the number of training images in each class.
    Images(PathBuf, Vec<(String, u64)>),
    /// Its text.
    Documents(Box<Corpus>),
}

/// The dataset options of a scenario, to be applied to each site.
pub struct SiteReader<'a> {
    build: BuildData,
    choice: Choice,
    common: DataOptions,
    table: Option<TableOptions>,
    snapshots: Vec<table::Snapshot>,
    documents: Option<documents::Options>,
    /// Loaded once for all sites.
    encoder: OnceLock<Result<Encoder, OptionError>>,
    seed: u64,
    shard_limit: Option<usize>,
    is_redacting: bool,
    limits: Option<table::Limits>,
    tables: &'a dyn Tables,
}

impl<'a> SiteReader<'a> {
    /// Checks the options without reading a file.
    ///
    /// # Errors
    /// When an option is wrong or cannot apply to sites.
    pub fn new(
        data: &Choice,
        seed: u64,
        shard_limit: Option<usize>,
        tables: &'a dyn Tables,
    ) -> Result<Self, OptionError> {
        let (build, choice, shared) = reader_of(data, tables)?;
        check_options(&choice)?;
        let table = (choice.name == "table").then(|| TableOptions::from_choice(&choice)).transpose();
        let mut table = table.map_err(|error| error.or_options(&common::<DataSet>()))?;
        let documents =
            (choice.name == documents::NAME).then(|| documents::Options::from_choice(&choice)).transpose();
        let documents = documents.map_err(|error| error.or_options(&common::<DataSet>()))?;
        Ok(Self {
            build,
            choice,
            common: DataOptions { is_site: true, ..shared },
            snapshots: table
                .as_mut()
                .map(|table| std::mem::take(&mut table.needs.snapshots))
                .unwrap_or_default(),
            table,
            documents,
            encoder: OnceLock::new(),
            seed,
            shard_limit,
            is_redacting: false,
            limits: None,
            tables,
        })
    }

    /// Keeps cell values out of errors and warnings, for a process whose messages leave the device.
    #[must_use]
    pub fn redacting(self) -> Self {
        Self { is_redacting: true, ..self }
    }

    /// Applies the rules of the site's owner.
    #[doc(hidden)]
    #[must_use]
    pub fn within(self, limits: Option<table::Limits>) -> Self {
        Self { limits, ..self }
    }

    /// Whether the schema depends on the sites' summaries.
    #[must_use]
    pub fn needs_summaries(&self) -> bool {
        missing_schema(&self.choice).is_some()
    }

    /// Finds the files of a site.
    ///
    /// # Errors
    /// When they are missing or damaged.
    pub fn open(&self, folder: &Path) -> Result<Site, OptionError> {
        self.open_as(folder, None)
    }

    /// The rows that a simulation began with at the site of a shard.
    pub(super) fn recorded(&self, shard: usize) -> Option<&table::Snapshot> {
        self.snapshots.get(shard)
    }

    /// As [`SiteReader::open`], without the rows that were added since a snapshot.
    ///
    /// # Errors
    /// Likewise.
    #[doc(hidden)]
    pub fn open_as(&self, folder: &Path, snapshot: Option<&table::Snapshot>) -> Result<Site, OptionError> {
        let has_columns = self.limits.as_ref().is_some_and(|limits| limits.columns.is_some());
        table::Refusal::unless(
            self.table.is_some() || !has_columns,
            "columns",
            "the run needs `dataset: table`",
        )
        .map_err(table::Refusal::into_option_error)?;
        if let Some(options) = &self.documents {
            return Ok(Site::Documents(Box::new(Corpus::of_site(folder, options, self.limits.as_ref())?)));
        }
        let Some(mut options) = self.table.clone() else {
            let has_group = self.limits.as_ref().is_some_and(|limits| limits.group.is_some());
            table::Refusal::unless(!has_group, "group", "images have no groups")
                .map_err(table::Refusal::into_option_error)?;
            let inner = self.choice.options.get("directory").and_then(|value| value.as_str());
            let directory = inner.map_or(folder.to_owned(), |inner| folder.join(inner));
            let counts = folders::class_counts(&directory)?;
            return Ok(Site::Images(directory, counts));
        };
        options.site = Some(super::name_of(folder));
        options.needs.snapshots.extend(snapshot.cloned());
        options.test = options.test.map(|test| folder.join(test));
        if options.train.as_os_str().is_empty() {
            options.searched = Some(folder.to_owned());
            let (train, test) = table::files_in(folder).map_err(|error| self.error(error))?;
            let former = table::former_table(folder)
                .filter(|_| options.needs.behaviour.has(Legacy::PlainFolders) && train == folder);
            (options.train, options.test) = (former.unwrap_or(train), options.test.or(test));
        } else {
            options.train = folder.join(&options.train);
        }
        self.limits
            .iter()
            .try_for_each(|limits| limits.confine(&mut options))
            .map_err(table::Refusal::into_option_error)?;
        let data = TableData::open(&options, self.seed).map_err(|error| self.error(error))?;
        Ok(Site::Table(Box::new(data)))
    }

    fn gate(&self) -> Gate {
        self.limits.as_ref().map(|limits| limits.gate.clone()).unwrap_or_default()
    }

    /// The scenario's own floor.
    fn min_count(&self) -> u64 {
        self.table.as_ref().and_then(|table| table.min_count).unwrap_or(SITE_MIN_COUNT)
    }

    /// The aggregates that a site reveals.
    #[must_use]
    pub fn summarise(&self, site: &Site) -> SiteSummary {
        let gate = self.gate().at_least(self.min_count());
        match site {
            Site::Table(data) => SiteSummary::Table(Box::new(data.summary_through(&gate))),
            Site::Documents(corpus) => {
                SiteSummary::Documents(gate.release(Topic::Categories, "the label", corpus.classes()))
            }
            Site::Images(_, counts) => {
                let classes = counts.iter().map(|(name, count)| Statistic::new(name.clone(), *count));
                SiteSummary::Images(gate.release(Topic::Categories, "the label", classes))
            }
        }
    }

    /// What a site reveals once it has loaded its samples.
    #[must_use]
    pub fn describe(&self, name: &str, data: &DataSet, is_private: bool) -> Description {
        if is_private {
            return Description::private(name, data, &self.gate());
        }
        let has_floor = self.table.as_ref().is_some_and(TableOptions::counts_support);
        Description::of(name, data, &self.gate(), if has_floor { self.min_count() } else { 0 })
    }

    /// Merges the summaries of named sites. A schema in the scenario needs none.
    ///
    /// # Errors
    /// A mismatch, with its site, file and column.
    pub fn agree(&self, summaries: &[(String, SiteSummary)]) -> Result<SiteSchema, OptionError> {
        let (mut of_tables, mut classes) = (Vec::new(), BTreeSet::new());
        for (name, summary) in summaries {
            match summary {
                SiteSummary::Table(summary) => of_tables.push((name.as_str(), &**summary)),
                SiteSummary::Images(names) | SiteSummary::Documents(names) => {
                    classes.extend(names.iter().cloned())
                }
            }
        }
        if let Some(options) = &self.table {
            return Ok(SiteSchema::Table(Box::new(
                table::agree(&of_tables, options).map_err(TableError::into_option_error)?,
            )));
        }
        if let Some(options) = &self.documents {
            return Ok(SiteSchema::Documents(options.classes(classes)));
        }
        let written = self.choice.options.get("classes").cloned().unwrap_or_default();
        let written: Option<Vec<String>> = serde_json::from_value(written).map_err(|error| {
            OptionError::new("classes", error.to_string(), "a list of folder names in quotes")
        })?;
        Ok(SiteSchema::Images(written.unwrap_or_else(|| classes.into_iter().collect())))
    }

    /// All samples of a site under the agreed schema.
    ///
    /// # Errors
    /// When its files do not fit the schema.
    pub fn load(&self, site: &Site, schema: &SiteSchema) -> Result<DataSet, OptionError> {
        let mut data = match (site, schema) {
            (Site::Table(data), SiteSchema::Table(agreement)) => {
                self.limits
                    .iter()
                    .try_for_each(|limits| limits.check_schema(data, &agreement.schema))
                    .map_err(table::Refusal::into_option_error)?;
                let gate = self.gate().at_least(if self.is_redacting { self.min_count() } else { 0 });
                let mut loaded =
                    data.load_through(&agreement.schema, &gate).map_err(|error| self.error(error))?;
                if self.table.as_ref().is_some_and(|table| table.train.as_os_str().is_empty()) {
                    loaded.notes.extend(data.unread_tables());
                }
                loaded
            }
            (Site::Images(directory, counts), SiteSchema::Images(classes)) => {
                self.check_classes(directory, counts, classes)?;
                self.load_images(directory, classes)?
            }
            (Site::Documents(corpus), SiteSchema::Documents(classes)) => {
                let load = || Ok(Encoder::from_choice(&self.choice)?.redacting(self.is_redacting));
                corpus.load(
                    self.encoder.get_or_init(load).as_ref().map_err(Clone::clone)?,
                    classes,
                    self.seed,
                )?
            }
            _ => return Err(refusal("", "the sites agreed on another kind of dataset", "start a new run")),
        };
        if let Some(account) = data.account_mut().filter(|_| self.is_redacting) {
            account.redact();
        }
        apply_options(&self.common, &mut data, self.seed)?;
        data.train.truncate(self.shard_limit);
        data.note_remaining(data.sample_count(), "beyond `training.shard_limit`");
        Ok(data)
    }

    fn check_classes(
        &self,
        directory: &Path,
        counts: &[(String, u64)],
        classes: &[String],
    ) -> Result<(), OptionError> {
        let Some((name, _)) = counts.iter().find(|(name, _)| !classes.contains(name)) else { return Ok(()) };
        let class = if self.is_redacting { "a class".to_owned() } else { format!("the class `{name}`") };
        let why = match self.needs_summaries() {
            true => format!("no site reveals, since none has {SITE_MIN_COUNT} training images of it"),
            false => "is not listed".to_owned(),
        };
        let message = format!("`{}` has {class} that {why}", directory.display());
        Err(refusal("classes", message, "list all classes in `classes`, or remove that folder"))
    }

    fn load_images(&self, directory: &Path, classes: &[String]) -> Result<DataSet, OptionError> {
        let mut choice = self.choice.clone();
        choice.options.insert("directory".to_owned(), directory.to_string_lossy().into());
        choice.options.insert("classes".to_owned(), classes.into());
        let mut data = (self.build)(&choice, self.tables, &DataContext { data_dir: None, seed: self.seed })?;
        // The names of skipped files may be the names of people.
        let folder = directory.display().to_string();
        let is_harmless = |quoted: &str| [&*folder, "test", "background: 0", "window"].contains(&quoted);
        for note in &mut data.notes {
            if self.is_redacting && !note.split('`').skip(1).step_by(2).all(is_harmless) {
                *note = format!(
                    "some files or folders in `{folder}` are not trained on; `hcddl check` on its host names them"
                );
            }
        }
        data.notes.dedup();
        Ok(data)
    }

    fn error(&self, error: TableError) -> OptionError {
        TableError::into_option_error(if self.is_redacting { error.redacted() } else { error })
    }
}

fn check_options(choice: &Choice) -> Result<(), OptionError> {
    if !DATASETS.contains(&choice.name.as_str()) {
        let message = format!("sites cannot agree on the columns and classes of a `{}` dataset", choice.name);
        return Err(refusal(
            "",
            message,
            "use `table` for CSV and other tables, `folders` for images, or `documents` for text",
        ));
    }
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
