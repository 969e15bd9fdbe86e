//! Opens a log, splits it in time, and profiles its training rows.

use super::clock::{Clock, TimeFormat};
use super::kinds::Directions;
use super::order::Disorder;
use super::timeline::{Cuts, Timeline};
use crate::cell::Missing;
use crate::cell::vocabulary::Counter;
use crate::error::Result;
use crate::options::Scalars;
use crate::options::{Scalar, TableOptions, texts};
use crate::read::file::TableFile;
use crate::read::format::attributes::{HISTORY, is_history};
use crate::read::format::long;
use crate::survey::outputs::Outputs;
use crate::survey::profile::Profile;
use crate::survey::{Part, Split};
pub use hcddl_data::dataset::table::summary::LogSummary;
use hcddl_data::limits::Refusal;
use std::collections::BTreeSet;

/// What loading needs of the passes before it.
#[derive(Debug)]
pub struct Surveyed {
    pub summary: LogSummary,
    pub(super) disorder: Disorder,
    /// `None` for a test file.
    pub(super) cuts: Option<Cuts>,
    pub(super) devices: Vec<String>,
    pub(super) group_keys: Vec<u64>,
    pub(super) warnings: Vec<String>,
}

impl Surveyed {
    pub fn is_split_by_class(&self) -> bool {
        self.cuts.as_ref().is_some_and(Cuts::is_by_class)
    }

    /// The zone is left to each file, which has the clock of its own site.
    pub(super) fn format(&self) -> TimeFormat {
        TimeFormat { zone: None, ..self.summary.time.clone() }
    }
}

impl Part {
    /// The columns that an option lists.
    pub(super) fn named_columns(&self, key: &str, names: Option<&Scalars>) -> Result<BTreeSet<usize>> {
        texts(names)
            .iter()
            .map(|name| self.file.columns.column(name).ok_or_else(|| self.file.no_column(name).at(key)))
            .collect()
    }

    fn names_of(&self, columns: BTreeSet<usize>) -> Vec<String> {
        columns.into_iter().map(|at| self.file.header.names[at].clone()).collect()
    }
}

impl TableOptions {
    /// The columns of a long layout that are no sensors.
    fn kept_columns(&self) -> Vec<String> {
        [
            texts(self.roles.time.as_ref()),
            self.device_columns(),
            self.roles.label.iter().map(Scalar::text).collect(),
            texts(self.roles.skip.as_ref()),
        ]
        .concat()
    }

    /// The tag of a long layout that seems to name devices, unless the user has named one of their series.
    pub(super) fn device_tag(&self, file: TableFile) -> Option<String> {
        let layout =
            self.long_layout(&file).filter(|_| !texts(self.log.forecast.as_ref()).concat().contains('['))?;
        let asked = long::Widening {
            layout: &layout,
            kept: &self.kept_columns(),
            devices: &self.device_columns(),
            known: Vec::new(),
        };
        long::Long::new(file, asked, true).ok()?.device_tag(&texts(self.log.forecast.as_ref()))
    }

    /// The columns of sensors and values, if a log has the long layout.
    pub(super) fn long_layout(&self, file: &TableFile) -> Option<[String; 2]> {
        let written = self
            .log
            .sensor
            .as_ref()
            .zip(self.log.value.as_ref())
            .map(|(sensor, value)| [sensor.text(), value.text()]);
        let has_attributes = is_history(&file.header.names) && !self.is_plain_log();
        let is_wide = texts(self.log.forecast.as_ref())
            .iter()
            .chain(self.agree.columns.keys())
            .any(|name| file.columns.find(name).is_some_and(|at| !has_attributes || at < HISTORY.len()));
        written.or_else(|| if is_wide { None } else { long::recognise(file, &self.kept_columns(), true) })
    }
}

/// A log with a column for each sensor, and its long layout if it had one.
pub(super) fn widen(file: TableFile, options: &TableOptions) -> Result<(TableFile, Option<[String; 2]>)> {
    let Some(layout) = options.long_layout(&file) else { return Ok((file, None)) };
    let why =
        "a long layout would reveal the cells that name its sensors, and `columns` cannot select among them";
    Refusal::unless(!options.at_site.forbids_long, "allow_layout_options", why)
        .map_err(Refusal::into_option_error)?;
    let asked = long::Widening {
        layout: &layout,
        kept: &options.kept_columns(),
        devices: &options.device_columns(),
        known: Vec::from_iter(BTreeSet::from_iter(
            texts(options.log.forecast.as_ref()).into_iter().chain(options.agree.columns.keys().cloned()),
        )),
    };
    Ok((file.widened(asked, &options.reading().format)?, Some(layout)))
}

/// The training or the test file of a log. Only the first has profiles.
pub(in super::super) fn open(
    options: &TableOptions,
    split: Split,
    seed: u64,
) -> Result<(Part, Vec<Option<Profile>>)> {
    let file = options.open(split, None, &options.wanted())?;
    let columns = file.header.names.clone();
    let (file, long) = widen(file, options)?;
    let mut part = Part::of_file(file, options)?;
    let timeline = Timeline::read(&part, options)?;
    let (step_us, max_gap_us) = timeline.spacing(&part, options)?;
    let days = timeline.coverage(max_gap_us).0 / timeline.devices.len() as i64 / super::DAY;
    let (cuts, group_keys) = (
        (split == Split::Train).then(|| timeline.cuts(options, seed, step_us)).transpose()?,
        timeline.group_keys(),
    );
    let held = part.names_of(timeline.held(&part, options)?);
    let Timeline { format: time, disorder, devices, warnings, .. } = timeline;
    let mut log = Surveyed {
        summary: LogSummary { time, step_us, max_gap_us, days, long, columns, held, counters: Vec::new() },
        disorder,
        cuts,
        devices,
        group_keys,
        warnings,
    };
    let mut profiles = if split == Split::Train { part.profiles(options) } else { Vec::new() };
    let mut directions = Directions::default();
    part.splits = profile(&part, &log, options, &mut profiles, &mut directions)?;
    log.summary.counters = part.names_of(match &options.log.counters {
        None if options.adapts() && !options.is_plain_log() => {
            directions.counters(options.log.anomalies).collect()
        }
        written => part.named_columns("counters", written.as_ref())?,
    });
    part.log = Some(log);
    Ok((part, profiles))
}

fn profile(
    part: &Part,
    log: &Surveyed,
    options: &TableOptions,
    profiles: &mut [Option<Profile>],
    directions: &mut Directions,
) -> Result<Vec<Option<Split>>> {
    let (reading, listed, format) = (options.reading(), options.listed_classes(), log.format());
    let mut outputs = Outputs::new(&part.file, part.outputs.clone(), &reading, &listed);
    let (missing, mut labels, mut splits) = (Missing::new(&reading.missing), Counter::default(), Vec::new());
    Disorder::default().sorted(
        &part.file,
        &mut Clock::new(&part.file, &format)?,
        |(_, placed, record), _| {
            let split = placed.map(|(device, stamp)| {
                log.cuts.as_ref().map_or(Split::Test, |cuts| cuts.split(part, record, device, stamp.order))
            });
            splits.push(split);
            let person = placed.filter(|_| options.counts_people()).map(|(device, _)| log.group_keys[device]);
            let label = part.outputs.first().and(split).and_then(|_| outputs.label(record));
            label.iter().for_each(|label| _ = labels.add_of(label, person));
            for (at, profile) in profiles.iter_mut().enumerate().filter(|_| split == Some(Split::Train)) {
                match profile {
                    Some(profile) if part.outputs.contains(&at) => {
                        label.iter().for_each(|label| profile.add_label(label, person))
                    }
                    Some(profile) => {
                        let (before, _) = profile.latest_number();
                        profile.add(record.cell(at), &missing, person);
                        let (count, value) = profile.latest_number();
                        if let Some((device, stamp)) = placed.filter(|_| count > before) {
                            directions.add((device, at), stamp.order, value);
                        }
                    }
                    None => {}
                }
            }
            Ok(())
        },
    )?;
    if let Some(Some(profile)) = part.outputs.first().and_then(|at| profiles.get_mut(*at)) {
        if listed.is_empty() {
            part.check_classes(&labels, splits.len(), options)?;
        }
        profile.add_absent_labels(&labels);
    }
    Ok(splits)
}
