//! The first pass over a table: assigns each row to a split, and profiles the training rows.

use super::cell::Missing;
use super::error::{Result, TableError, Tally, quoted};
use super::file::TableFile;
use super::holdout::Holdout;
use super::notation::Notation;
use super::options::{Format, Scalar, TableOptions, texts};
use super::outputs::Outputs;
use super::profile::Profile;
use super::schema::{CLASSES_MAX, Kind};
use super::summary::{ColumnSummary, Summary};
use super::vocabulary::{Counter, normalised};
use crate::dataset::unit::RecordKeys;
use hcddl_domain::OptionError;
use std::path::Path;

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
pub(super) enum Split {
    Train,
    Test,
}

#[derive(Debug)]
pub(super) struct Part {
    pub file: TableFile,
    pub outputs: Vec<usize>,
    pub owner: Option<usize>,
    pub group: Option<usize>,
    /// The unit of each row with a label; empty if rows have no units.
    pub units: Vec<u64>,
    /// `None` for the rows without a label.
    pub splits: Vec<Option<Split>>,
    pub unlabelled: Tally,
}

impl TableData {
    /// Reads the files once and keeps only statistics. `seed` chooses the test rows if there is no test file.
    ///
    /// # Errors
    /// [`TableError`] if a file cannot be read or has no usable labels.
    pub fn open(options: &TableOptions, seed: u64) -> Result<Self> {
        let mut train = Part::training(options)?;
        let mut profiles = train.profiles(options);
        let holdout = match (&options.test, options.test_rows) {
            (None, Some(rows)) => {
                train.survey(options, Holdout::Everything, &mut [])?;
                let all = train.rows(Split::Test);
                OptionError::check(
                    (1..all).contains(&rows),
                    "test_rows",
                    rows,
                    &format!("1 to {} of the {all} rows", all - 1),
                )?;
                Holdout::After(all - rows)
            }
            (None, None) if options.has_units() => Holdout::Units { fraction: options.fraction(), seed },
            (None, None) if options.fraction() > 0.0 => Holdout::stratified(options.fraction(), seed),
            _ => Holdout::Nothing,
        };
        train.survey(options, holdout, &mut profiles)?;
        let test = options.test.as_ref().map(|path| train.test_file(path, options)).transpose()?;
        Ok(Self { options: options.clone(), parts: [train].into_iter().chain(test).collect(), profiles })
    }

    /// Aggregates of the training rows, without the categories, classes and means of fewer than `min_count` rows.
    #[must_use]
    pub fn summary(&self, min_count: u64) -> Summary {
        let Part { file, splits, .. } = &self.parts[0];
        let column = |(name, profile): (&String, &Option<Profile>)| match profile {
            Some(profile) => profile.summary(name, min_count.max(1), splits.len() as u64),
            None => ColumnSummary { name: name.clone(), ..ColumnSummary::default() },
        };
        let (train_rows, test_rows) = (self.rows(Split::Train), self.rows(Split::Test));
        let origin = match (self.parts.get(1), self.options.test_rows) {
            (Some(test), _) => format!("from {}", quoted(&test.file.name())),
            (None, Some(_)) => "from the end".to_owned(),
            (None, None) if self.options.group.is_some() => "held out at random, in whole groups".to_owned(),
            (None, None) if self.options.label.is_some() && !self.options.has_units() => {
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
            has_names: file.has_names(),
            min_count,
            columns: file.header.names.iter().zip(&self.profiles).map(column).collect(),
        }
    }

    pub(super) fn rows(&self, split: Split) -> u64 {
        self.parts.iter().map(|part| part.rows(split)).sum()
    }
}

impl Part {
    fn new(
        mut file: TableFile,
        outputs: Vec<usize>,
        [owner, group]: [Option<usize>; 2],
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
            splits: Vec::new(),
            unlabelled: Tally::default(),
        })
    }

    fn training(options: &TableOptions) -> Result<Self> {
        let names = options.outputs();
        let wanted: Vec<&str> = names.iter().map(String::as_str).collect();
        let file = TableFile::open(&options.train, &options.reading().format, &wanted)?;
        let find =
            |key: &str, name: &str| file.columns.column(name).ok_or_else(|| file.no_column(name).at(key));
        let key = if options.label.is_some() { "label" } else { "target" };
        let outputs = wanted.iter().map(|name| find(key, name)).collect::<Result<_>>()?;
        let owner = options.owner.as_ref().map(Scalar::text).map(|name| find("owner", &name)).transpose()?;
        let group = options.group.as_ref().map(|name| find("group", &name.text())).transpose()?;
        Self::new(file, outputs, [owner, group], options)
    }

    fn test_file(&self, path: &Path, options: &TableOptions) -> Result<Self> {
        let names = &self.file.header.names;
        let wanted: Vec<&str> = self.outputs.iter().map(|at| names[*at].as_str()).collect();
        let file = TableFile::open(
            path,
            &Format { header: Some(self.file.has_names()), ..options.reading().format },
            &wanted,
        )?;
        if !file.has_names() && file.header.names.len() != names.len() {
            let message =
                format!("has {} columns, but the training file has {}", file.header.names.len(), names.len());
            return Err(TableError::file(path, message, "give both files the same columns, or a header"));
        }
        let outputs = wanted.iter().map(|name| file.require(name)).collect::<Result<_>>()?;
        let owner = self.owner.and_then(|at| file.columns.find(&names[at]));
        let group = self.group.map(|at| file.require(&names[at])).transpose()?;
        let mut test = Self::new(file, outputs, [owner, group], options)?;
        test.survey(options, Holdout::Everything, &mut [])?;
        Ok(test)
    }

    fn rows(&self, split: Split) -> u64 {
        self.splits.iter().filter(|own| **own == Some(split)).count() as u64
    }

    fn profiles(&self, options: &TableOptions) -> Vec<Option<Profile>> {
        let file = &self.file;
        let new = |at: usize, kind: Option<Kind>, is_kept: bool| {
            let notation = Notation {
                day_first: file.notations[at].day_first.or(options.day_first),
                ..file.notations[at]
            };
            options.schema.is_none().then(|| Profile::new(notation, kind, is_kept))
        };
        let mut profiles: Vec<_> = (0..file.notations.len()).map(|at| new(at, None, false)).collect();
        for (name, column) in &options.columns {
            if let Some(at) = file.columns.column(name) {
                profiles[at] = new(at, column.settings().kind, true);
            }
        }
        for at in texts(options.skip.as_ref())
            .iter()
            .filter_map(|name| file.columns.column(name))
            .chain(self.owner)
            .chain(self.group)
        {
            profiles[at] = None;
        }
        let kind = if options.label.is_some() { Kind::Categorical } else { Kind::Numeric };
        self.outputs.iter().for_each(|at| profiles[*at] = new(*at, Some(kind), true));
        profiles
    }

    fn survey(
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
        let label_at = options.label.as_ref().map(|_| self.outputs[0]);
        self.file.rows(|record| {
            let class = match label_at {
                Some(_) => outputs.label(record).map(|label| labels.add(label)),
                None => outputs.has_targets(record)?.then_some(0),
            };
            let has_unit = class.is_some() && options.has_units();
            let unit = has_unit.then(|| self.unit_of(record, &missing, &mut records)).transpose()?;
            units.extend(unit);
            let split = class.map(|class| {
                if holdout.takes(strata.of(class, &labels), unit) { Split::Test } else { Split::Train }
            });
            splits.push(split);
            match class {
                None => unlabelled.add(record.row, ""),
                Some(CLASSES_MAX..) => return Err(self.not_classes(labels.len())),
                Some(class) if split == Some(Split::Train) => {
                    for (at, profile) in profiles.iter_mut().enumerate() {
                        match profile {
                            Some(profile) if label_at == Some(at) => {
                                profile.add_label(&labels.counts[class].0)
                            }
                            Some(profile) => profile.add(record.cell(at), &missing),
                            None => {}
                        }
                    }
                }
                Some(_) => {}
            }
            Ok(())
        })?;
        if splits.iter().all(Option::is_none) {
            let message = format!("has no row with a value in the column {}", self.output_name());
            return Err(TableError::file(
                &self.file.path,
                message,
                "use a file with labels, or name another column",
            ));
        }
        if !profiles.is_empty() && listed.is_empty() && are_measurements(&labels, splits.len()) {
            return Err(self.not_classes(labels.len()));
        }
        (self.splits, self.unlabelled, self.units) = (splits, unlabelled, units);
        Ok(())
    }

    pub fn output_name(&self) -> String {
        super::error::listed(
            &self.outputs.iter().map(|at| &self.file.header.names[*at]).collect::<Vec<_>>(),
            5,
        )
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

fn are_measurements(labels: &Counter, rows: usize) -> bool {
    let value = |label: &str| super::number::parse(label, super::number::Decimal::Point);
    let fractions =
        labels.counts.iter().filter(|(label, _)| value(label).is_some_and(|value| value.fract() != 0.0));
    fractions.count() > 20 || labels.len() > 20 && 2 * labels.len() > rows
}
