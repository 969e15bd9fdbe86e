//! The first pass over a table: assigns each row to a split, and profiles the training rows.

mod holdout;
pub mod inspect;
pub(crate) mod limits;
pub(crate) mod outputs;
pub(crate) mod profile;
pub(crate) mod quantiles;
mod units;

pub(crate) use hcddl_data::dataset::table::{summary, values};

use super::cell::Missing;
use super::cell::notation::Notation;
use super::cell::vocabulary::{Counter, normalised};
use super::error::{Result, TableError, Tally, quoted};
use super::log::{self, Surveyed};
use super::options::{Format, Scalar, TableOptions, texts};
use super::read::file::TableFile;
use super::read::snapshot::{FixedFile, Snapshot, fix};
use super::schema::{CLASSES_MAX, Kind, TableSchema};
use crate::cell::labels::NotClasses;
use hcddl_data::dataset::files::is_xz_or_zstd;
use hcddl_data::dataset::unit::RecordKeys;
use hcddl_data::disclosure::{Gate, Statistic, Topic};
use hcddl_domain::behaviour::Legacy;
use holdout::Holdout;
use outputs::Outputs;
use profile::Profile;
use std::collections::BTreeSet;
use summary::{ColumnSummary, Content, Summary};

/// A training file and its test rows, surveyed but not loaded.
#[derive(Debug)]
pub struct TableData {
    pub(super) options: TableOptions,
    /// The training file, then the test file if there is one.
    pub(super) parts: Vec<Part>,
    /// `None` for the columns that are not read.
    profiles: Vec<Option<Profile>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Split {
    Train,
    Test,
}

#[derive(Debug)]
pub(crate) struct Part {
    pub file: TableFile,
    pub outputs: Vec<usize>,
    pub owner: Option<usize>,
    pub group: Option<usize>,
    /// The unit of each row with a label; empty if rows have no units.
    pub units: Vec<u64>,
    pub time: Option<usize>,
    /// Likewise, if rows have times.
    pub times: Vec<f64>,
    pub owners: Vec<u32>,
    /// `None` for the rows without a label.
    pub splits: Vec<Option<Split>>,
    pub unlabelled: Tally,
    pub untimed: Tally,
    pub log: Option<Surveyed>,
}

impl TableOptions {
    fn path(&self, split: Split) -> &std::path::Path {
        self.test.as_ref().filter(|_| split == Split::Test).unwrap_or(&self.train)
    }

    /// The files of the training or the test table, with the rows that the run began with.
    pub(super) fn files(&self, split: Split) -> Result<Vec<FixedFile>> {
        let recorded = self.needs.snapshots.first().cloned().unwrap_or_default();
        let mut files = match split {
            Split::Train => fix(&self.train, self.test.as_deref(), &recorded.train)?,
            Split::Test => fix(self.path(split), None, &recorded.test)?,
        };
        files.retain(|file| !(self.is_lossy() && recorded.train.is_empty() && is_xz_or_zstd(&file.path)));
        Ok(files)
    }

    pub(super) fn open(&self, split: Split, header: Option<bool>, wanted: &[String]) -> Result<TableFile> {
        let format =
            Format { header: header.or(self.read.header), is_log: self.is_log(), ..self.reading().format };
        let file = TableFile::of_files(
            self.path(split),
            &self.files(split)?,
            &format,
            &wanted.iter().map(String::as_str).collect::<Vec<_>>(),
        )?;
        self.with_site_column(file, &format)
    }
}

impl TableData {
    /// Reads the files and keeps only statistics. `seed` chooses the test rows if there is no test file.
    ///
    /// # Errors
    /// [`TableError`] if a file cannot be read or has no usable labels.
    pub fn open(options: &TableOptions, seed: u64) -> Result<Self> {
        if options.is_log() {
            let (train, profiles) = log::open(options, Split::Train, seed)?;
            let test = options.test.as_ref().map(|_| log::open(options, Split::Test, seed)).transpose()?;
            return Ok(Self {
                options: options.clone(),
                parts: [train].into_iter().chain(test.map(|(test, _)| test)).collect(),
                profiles,
            });
        }
        let mut train = Part::training(options)?;
        let mut profiles = train.profiles(options);
        let mut holdout = Holdout::of(&mut train, options, seed)?;
        train.survey(options, holdout.clone(), &mut profiles)?;
        let has_spared = holdout.spare_owners(&train, options);
        let names = train.file.header.names.iter().enumerate();
        let kinds: Vec<_> = profiles
            .iter()
            .zip(names)
            .map(|(profile, (at, name))| profile.as_ref()?.misread_kind(name, train.time == Some(at)))
            .collect();
        if has_spared || kinds.iter().any(Option::is_some) {
            for (profile, kind) in profiles.iter_mut().zip(kinds) {
                profile.iter_mut().for_each(|profile| profile.restart(kind, options));
            }
            train.survey(options, holdout, &mut profiles)?;
        }
        let test = options.test.as_ref().map(|_| train.test_file(options)).transpose()?;
        Ok(Self { options: options.clone(), parts: [train].into_iter().chain(test).collect(), profiles })
    }

    /// Aggregates of the training rows, without the categories, classes and means of fewer than `min_count` rows or groups.
    #[must_use]
    pub fn summary(&self, min_count: u64) -> Summary {
        self.summary_through(&Gate::default().at_least(min_count.max(1)))
    }

    pub(crate) fn summary_through(&self, gate: &Gate) -> Summary {
        let Part { file, splits, log, .. } = &self.parts[0];
        let names = file.header.names.iter().map(Statistic::of_layout);
        let names = gate.release::<_, Vec<_>>(Topic::Columns, &file.name(), names).into_inner();
        let column = |((name, profile), notation): ((&String, &Option<Profile>), &Notation)| {
            let own = match profile {
                Some(profile) => profile.summary(name, gate, splits.len() as u64),
                None => ColumnSummary { name: name.clone(), ..ColumnSummary::default() },
            };
            let decimal =
                (notation.is_decimal_known || notation.is_decimal_assumed).then_some(notation.decimal);
            ColumnSummary {
                decimal,
                zone: notation.zone,
                day_first: own.day_first.or(notation.day_first),
                ..own
            }
        };
        let (train_rows, test_rows) = (self.rows(Split::Train), self.rows(Split::Test));
        let origin = match (self.parts.get(1), self.options.holdout.test_rows) {
            (Some(test), _) => format!("from {}", quoted(&test.file.name())),
            (None, Some(_)) => "from the end".to_owned(),
            (None, None) if log.as_ref().is_some_and(Surveyed::is_split_by_class) => {
                "held out as the latest of each class".to_owned()
            }
            (None, None)
                if self.options.has_times() && (log.is_none() || self.options.roles.group.is_none()) =>
            {
                "held out as the latest".to_owned()
            }
            (None, None) if self.options.roles.group.is_some() => {
                "held out at random, in whole groups".to_owned()
            }
            (None, None) if self.options.roles.label.is_some() && !self.options.has_units() => {
                "held out at random, stratified by class".to_owned()
            }
            (None, None) => "held out at random".to_owned(),
        };
        Summary {
            file: file.name(),
            train_rows,
            test_rows,
            description: format!(
                "{}; {train_rows} training rows, {test_rows} test rows {origin}",
                file.describe()
            ),
            is_split_at_random: self.parts.len() == 1
                && test_rows > 0
                && self.options.holdout.test_rows.is_none()
                && !self.options.has_times()
                && !self.options.has_units(),
            has_names: file.has_names(),
            min_count: gate.min_count(),
            log: log.as_ref().map(|log| Box::new(log.summary.clone())),
            columns: names.into_iter().zip(&self.profiles).zip(&file.notations).map(column).collect(),
        }
    }

    /// Warnings about numbers that may stand for gaps, and about subjects on both sides of the split.
    pub(super) fn doubts(&self, schema: &TableSchema, gate: &Gate) -> Vec<String> {
        let (train, min_count) =
            (&self.parts[0], self.options.min_count.unwrap_or(0).max(super::SITE_MIN_COUNT));
        let used = schema.features.iter().map(|feature| &feature.name).chain(schema.outputs());
        let markers = used.filter_map(|name| {
            let marker = self.profiles[train.file.columns.find(name)?].as_ref()?.marker(min_count)?;
            let Some((value, rows)) = gate.release_one(Topic::Warnings, name, marker) else {
                return Some(format!("a rare extreme of the column {} looks like a code for a missing value; if so, list it under `missing`", quoted(name)));
            };
            Some(format!("{value} in the column {} (rows: {rows}) looks like a code for a missing value; if so, set `missing: {value}`", quoted(name)))
        });
        let tested: BTreeSet<&u64> =
            self.parts[1..].iter().filter(|_| train.group.is_some()).flat_map(|test| &test.units).collect();
        let shared = train.units.iter().filter(|unit| tested.contains(unit)).collect::<BTreeSet<_>>().len();
        let shared = (shared > 0).then(|| {
            format!(
                "{shared} of its groups are also in the test file, so the score may not hold for new ones"
            )
        });
        let rotated = Some(super::read::folder::rotated(&self.options.train).len())
            .filter(|count| *count > 0 && self.options.needs.snapshots.is_empty());
        let rotated = rotated.map(|count| {
            format!("its rotated files are not read ({count}); a `*` after its name includes them")
        });
        markers.chain(shared).chain(rotated).map(|text| train.file.about(&text)).collect()
    }

    /// The columns that an agreement with other sites may use, whatever their values are here.
    #[doc(hidden)]
    pub fn offered_columns(&self) -> impl Iterator<Item = &String> {
        self.parts[0]
            .file
            .header
            .names
            .iter()
            .zip(&self.profiles)
            .filter(|(_, profile)| profile.is_some())
            .map(|(name, _)| name)
    }

    pub(super) fn content(&self, column: usize) -> Content {
        let Part { file, splits, .. } = &self.parts[0];
        self.profiles[column].as_ref().map_or(Content::Empty, |profile| {
            profile.content(&file.header.names[column], splits.len() as u64)
        })
    }

    pub(super) fn snapshot(&self) -> Snapshot {
        let extents =
            |part: usize| self.parts.get(part).map(|part| part.file.extents.clone()).unwrap_or_default();
        Snapshot { train: extents(0), test: extents(1) }
    }

    pub(super) fn rows(&self, split: Split) -> u64 {
        self.parts.iter().map(|part| part.rows(split)).sum()
    }
}

impl Part {
    fn new(
        mut file: TableFile,
        outputs: Vec<usize>,
        [owner, group, time]: [Option<usize>; 3],
        options: &TableOptions,
    ) -> Result<Self> {
        if options.isolates_rows {
            file.isolate_rows(options)?;
        }
        Ok(Self {
            file,
            outputs,
            owner,
            group,
            units: Vec::new(),
            time,
            times: Vec::new(),
            owners: Vec::new(),
            splits: Vec::new(),
            unlabelled: Tally::default(),
            untimed: Tally::default(),
            log: None,
        })
    }

    pub fn training(options: &TableOptions) -> Result<Self> {
        Self::of_file(options.open(Split::Train, None, &options.wanted())?, options)
    }

    pub fn of_file(file: TableFile, options: &TableOptions) -> Result<Self> {
        let find =
            |key: &str, name: &str| file.columns.column(name).ok_or_else(|| file.no_column(name).at(key));
        let key = if options.roles.label.is_some() { "label" } else { "target" };
        texts(options.log.forecast.as_ref()).iter().try_for_each(|name| find("forecast", name).map(drop))?;
        let outputs = options.outputs().iter().map(|name| find(key, name)).collect::<Result<_>>()?;
        let owner =
            options.roles.owner.as_ref().map(Scalar::text).map(|name| find("owner", &name)).transpose()?;
        let group = options.roles.group.as_ref().map(|name| find("group", &name.text())).transpose()?;
        let time = texts(options.roles.time.as_ref()).first().map(|name| find("time", name)).transpose()?;
        Self::new(file, outputs, [owner, group, time], options)
    }

    pub fn test_file(&self, options: &TableOptions) -> Result<Self> {
        let names = &self.file.header.names;
        let wanted: Vec<String> = self.outputs.iter().map(|at| names[*at].clone()).collect();
        let file = options.open(Split::Test, Some(self.file.has_names()), &wanted)?;
        if !file.has_names() && file.header.names.len() != names.len() {
            let message =
                format!("has {} columns, but the training file has {}", file.header.names.len(), names.len());
            return Err(TableError::file(
                &file.path,
                message,
                "give both files the same columns, or a header",
            ));
        }
        let outputs = wanted.iter().map(|name| file.require(name)).collect::<Result<_>>()?;
        let owner = self.owner.and_then(|at| file.columns.find(&names[at]));
        let group = self.group.map(|at| file.require(&names[at])).transpose()?;
        let time = self.time.and_then(|at| file.columns.find(&names[at]));
        let mut test = Self::new(file, outputs, [owner, group, time], options)?;
        test.survey(options, Holdout::Everything, &mut [])?;
        Ok(test)
    }

    pub fn rows(&self, split: Split) -> u64 {
        self.splits.iter().filter(|own| **own == Some(split)).count() as u64
    }

    pub fn profiles(&self, options: &TableOptions) -> Vec<Option<Profile>> {
        let file = &self.file;
        let new = |at: usize, kind: Option<Kind>, is_kept: bool| {
            let notation = Notation {
                day_first: file.notations[at].day_first.or(options.read.day_first),
                ..file.notations[at]
            };
            options.schema.is_none().then(|| Profile::new(notation, kind, is_kept, options))
        };
        let mut profiles: Vec<_> = (0..file.notations.len()).map(|at| new(at, None, false)).collect();
        for (name, column) in &options.agree.columns {
            if let Some(at) = file.columns.column(name) {
                profiles[at] =
                    new(at, column.settings().kind, true).filter(|_| column.settings().words.is_none());
            }
        }
        if let Some(schema) = &options.needs.inherited {
            for (feature, at) in schema
                .features
                .iter()
                .filter_map(|feature| Some((feature, file.columns.find(&feature.name)?)))
            {
                profiles[at] =
                    new(at, Some(feature.kind), true).filter(|_| schema.encoding(feature).words == 0);
            }
        }
        for at in texts(options.log.forecast.as_ref()).iter().filter_map(|name| file.columns.column(name)) {
            profiles[at] = new(at, Some(Kind::Numeric), true);
        }
        let label = options.roles.label.iter().map(Scalar::text).collect();
        for at in [
            texts(options.roles.skip.as_ref()),
            texts(options.roles.time.as_ref().filter(|_| options.is_log())),
            label,
        ]
        .concat()
        .iter()
        .filter_map(|name| file.columns.column(name))
        .chain(self.owner.filter(|_| !options.reads_owner()))
        .chain(self.group)
        {
            profiles[at] = None;
        }
        let kind = if options.roles.label.is_some() { Kind::Categorical } else { Kind::Numeric };
        self.outputs.iter().for_each(|at| profiles[*at] = new(*at, Some(kind), true));
        profiles
    }

    pub fn survey(
        &mut self,
        options: &TableOptions,
        mut holdout: Holdout,
        profiles: &mut [Option<Profile>],
    ) -> Result<()> {
        let (reading, listed) = (options.reading(), options.listed_classes());
        let mut outputs = Outputs::new(&self.file, self.outputs.clone(), &reading, &listed);
        let (missing, mut labels) = (Missing::new(&reading.missing), Counter::default());
        let (mut splits, mut unlabelled) = (Vec::new(), Tally::default());
        let (mut strata, mut records, mut units) = (Strata::default(), RecordKeys::default(), Vec::new());
        let (mut times, mut owners, mut owner_names, mut buffer) =
            (Vec::new(), Vec::new(), Counter::default(), String::new());
        let (mut untimed, mut time_error) = (Tally::default(), None);
        let label_at = options.roles.label.as_ref().map(|_| self.outputs[0]);
        self.file.rows(|record| {
            let person =
                options.counts_people().then(|| self.unit_of(record, &missing, &mut records).ok()).flatten();
            let class = match label_at {
                Some(_) => outputs.label(record).map(|label| labels.add_of(label, person)),
                None => outputs.has_targets(record)?.then_some(0),
            };
            // A line that was torn within its first cell has the right number of cells.
            let time = (class.is_some() && options.has_times())
                .then(|| self.time_of(record, &missing, options.read.day_first));
            if let Some(Err(error)) = time {
                untimed.add(record.row, "");
                time_error.get_or_insert(error);
                splits.push(None);
                return Ok(());
            }
            let has_unit = class.is_some() && options.has_units();
            let unit = has_unit.then(|| self.unit_of(record, &missing, &mut records)).transpose()?;
            units.extend(unit);
            if let Some(Ok(time)) = time {
                times.push(time);
            }
            if class.is_some() {
                owners.extend(self.owner.map(|at| owner_names.add(record.cell(at).key(&mut buffer)) as u32));
            }
            let split =
                class.map(
                    |class| {
                        if holdout.takes(strata.of(class, &labels)) { Split::Test } else { Split::Train }
                    },
                );
            splits.push(split);
            match class {
                None => unlabelled.add(record.row, ""),
                Some(CLASSES_MAX..) => return Err(self.not_classes(labels.len())),
                Some(class) if split == Some(Split::Train) => {
                    for (at, profile) in profiles.iter_mut().enumerate() {
                        match profile {
                            Some(profile) if label_at == Some(at) => {
                                profile.add_label(&labels.counts[class].0, person)
                            }
                            Some(profile) => profile.add(record.cell(at), &missing, person),
                            None => {}
                        }
                    }
                }
                Some(_) => {}
            }
            Ok(())
        })?;
        if let Some(error) =
            time_error.filter(|_| self.file.check_torn(&untimed, splits.len() as u64, "").is_err())
        {
            return Err(self.file.located(error));
        }
        self.untimed = untimed;
        if splits.iter().all(Option::is_none) {
            let message = format!("has no row with a value in the column {}", self.output_name());
            return Err(TableError::file(
                &self.file.path,
                message,
                "use a file with labels, or name another column",
            ));
        }
        if !profiles.is_empty() && listed.is_empty() {
            self.check_classes(&labels, splits.len(), options)?;
        }
        if let (Holdout::Listed(_), Some(Some(profile))) =
            (holdout, label_at.and_then(|at| profiles.get_mut(at)))
        {
            // A class that only the held-out groups or times have is still one that the model should know.
            profile.add_absent_labels(&labels);
        }
        (self.splits, self.unlabelled, self.units, self.times, self.owners) =
            (splits, unlabelled, units, times, owners);
        self.align_times();
        Ok(())
    }

    pub fn output_name(&self) -> String {
        super::error::listed(
            &self.outputs.iter().map(|at| &self.file.header.names[*at]).collect::<Vec<_>>(),
            5,
        )
    }

    pub fn check_classes(&self, labels: &Counter, rows: usize, options: &TableOptions) -> Result<()> {
        match NotClasses::of(labels.counts.iter().map(|(label, _)| label), rows) {
            Some(NotClasses::Measurements) => Err(self.not_classes(labels.len())),
            Some(NotClasses::Lists) if !options.needs.behaviour.has(Legacy::UncheckedLabels) => {
                Err(TableError::file(&self.file.path, NotClasses::LISTS, NotClasses::LISTS_HINT).at("label"))
            }
            _ => Ok(()),
        }
    }

    fn not_classes(&self, count: usize) -> TableError {
        let message = format!(
            "has {count} different labels in the column {}, which do not look like classes",
            self.output_name()
        );
        TableError::file(
            &self.file.path,
            message,
            "for regression, use `target` instead of `label`; otherwise list the `classes`",
        )
        .at("label")
    }
}

/// Gives the spellings of a class one number, so that they do not change the split.
#[derive(Default)]
struct Strata {
    classes: Counter,
    of_label: Vec<usize>,
}

impl Strata {
    fn of(&mut self, label: usize, labels: &Counter) -> usize {
        let new = &labels.counts[self.of_label.len()..];
        self.of_label.extend(new.iter().map(|(name, _)| self.classes.add(&normalised(name))));
        self.of_label.get(label).copied().unwrap_or(0)
    }
}
