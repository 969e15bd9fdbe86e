//! What `hcddl init` must know of logs before it can choose their windows.

use super::DAY;
use super::agree::default_window;
use super::moment::{self, Moment};
use super::options::{Length, micros};
use super::survey::widen;
use super::timeline::{Timeline, round_steps};
use crate::cell::Record;
use crate::cell::names::has_word;
use crate::cell::names::{is_device_name, is_subject_name};
use crate::cell::vocabulary::Counter;
use crate::error::Result;
use crate::options::{Scalar, Scalars, TableOptions, texts};
use crate::read::file::TableFile;
use crate::survey::{Part, Split};

const PART_NAMES: [&str; 6] = ["year", "month", "day", "hour", "minute", "second"];
/// A longer horizon gets a coarser step.
const HORIZON_STEPS_MAX: i64 = 100;
/// More windows would only make each evaluation slower.
const WINDOWS_MAX: i64 = 150_000;
/// Loading fewer rows takes a few seconds.
const LONG_ROWS: i64 = 1_000_000;

#[derive(Debug, Default)]
pub struct Outline {
    pub time: Vec<String>,
    /// Recognised columns of devices and of subjects.
    pub owner: Option<String>,
    pub group: Option<String>,
    pub step_us: i64,
    pub window: usize,
    pub stride: usize,
    /// About so many windows train, if the logs are too long to load just for counting them, and have every named column.
    pub windows: Option<usize>,
    pub devices: usize,
    pub warnings: Vec<String>,
}

/// The column whose first cells are times. Names only break ties, and tell a counter from a measurement.
fn likeliest_time(file: &TableFile, head: &[Record]) -> Option<usize> {
    let evidence = |at: usize| {
        let name = &file.header.names[at];
        let is_named =
            has_word(name, &["time", "timestamp", "datetime", "date", "ts", "t", "epoch", "millis", "year"]);
        let times = Vec::from_iter(head.iter().filter_map(|record| {
            match moment::read(record, &[at], file.notations[at], true)? {
                Moment::Date(time, _) => Some((2, time as f64)),
                Moment::Number(number) => Some((u8::from(super::clock::unix_unit(number).is_some()), number)),
            }
        }));
        let form = times.iter().map(|(form, _)| *form).max().filter(|_| 2 * times.len() > head.len())?;
        let [rises, falls] =
            [f64::lt, f64::gt].map(|is| times.windows(2).filter(|pair| is(&pair[0].1, &pair[1].1)).count());
        let is_ordered = 10 * rises.min(falls) <= rises.max(falls);
        let is_time =
            [is_named && is_ordered, is_named || is_ordered && rises + falls > 0, true][usize::from(form)];
        is_time.then_some((
            form + u8::from(is_named) > 1,
            rises + falls > 0,
            is_named,
            form,
            std::cmp::Reverse(at),
        ))
    };
    (0..file.header.names.len()).filter_map(evidence).max().map(|(.., at)| at.0)
}

/// The columns of the time, of which the user may have named only one.
fn time_columns(file: &TableFile, options: &TableOptions) -> Result<Vec<String>> {
    let (names, written) = (&file.header.names, texts(options.roles.time.as_ref()));
    let find = |name: &&str| file.columns.find(name);
    let mut head: Vec<Record> = Vec::new();
    file.lines(&mut |record| {
        head.push(record.clone());
        Ok(head.len() < 50)
    })?;
    let first = match &written[..] {
        [] if !options.roles.ordered => likeliest_time(file, &head),
        [name] if file.columns.column(name).is_none() => {
            return Ok(name.split(',').map(|name| name.trim().to_owned()).collect());
        }
        [name] => file.columns.column(name),
        _ => None,
    };
    let Some(first) = first else { return Ok(written) };

    let dates = |columns: &[usize]| -> Vec<i64> {
        let moments =
            head.iter().filter_map(|record| moment::read(record, columns, file.notations[columns[0]], true));
        moments
            .filter_map(|moment| if let Moment::Date(time, _) = moment { Some(time) } else { None })
            .collect()
    };
    let is_complete = dates(&[first]).iter().any(|time| time % DAY != 0 && time.abs() > DAY);
    let joined = [&PART_NAMES[..], &["date", "time"], &["date", "hour"]]
        .map(|names| names.iter().map_while(find).collect::<Vec<usize>>());
    // A day and a time of day belong together under any names.
    let column = |is: fn(&i64) -> bool| {
        (0..names.len()).find(|at| 2 * dates(&[*at]).into_iter().filter(is).count() > head.len())
    };
    let parsed = [column(|time| time % DAY == 0 && *time != 0), column(|time| time.abs() < DAY)];
    let joined = joined.into_iter().chain([parsed.into_iter().flatten().collect()]).find(|columns| {
        !is_complete && columns.len() > 1 && columns.contains(&first) && 2 * dates(columns).len() > head.len()
    });
    Ok(joined.unwrap_or(vec![first]).into_iter().map(|at| names[at].clone()).collect())
}

/// A column with such a name and with several values, but few.
fn key_column(
    file: &TableFile,
    used: &[String],
    is_named: fn(&str) -> bool,
) -> Result<Option<(String, usize)>> {
    for (at, name) in file
        .header
        .names
        .iter()
        .enumerate()
        .filter(|(at, name)| is_named(name) && !used.contains(name) && !file.measured.contains(at))
    {
        let (mut values, mut buffer) = (Counter::default(), String::new());
        let read = file.lines(&mut |record| {
            values.add(record.cell(at).key(&mut buffer));
            Ok(values.len() < 10_000)
        })?;
        let count = values.counts.iter().filter(|(value, rows)| !value.is_empty() && *rows > 10).count();
        if count > 1 && 30 * values.len() as u64 <= read.rows {
            return Ok(Some((name.clone(), count)));
        }
    }
    Ok(None)
}

impl Outline {
    fn recognise(options: &TableOptions) -> Result<Self> {
        let open = || options.open(Split::Train, None, &options.wanted());
        let mut found = Self { time: time_columns(&open()?, options)?, ..Self::default() };
        if options.device_columns().is_empty() {
            let long = found.apply(options).long_layout(&open()?);
            let (file, used) = (
                open()?,
                [
                    options.wanted(),
                    texts(options.log.forecast.as_ref()),
                    long.into_iter().flatten().collect(),
                    options.agree.columns.keys().cloned().collect(),
                ]
                .concat(),
            );
            let subject = key_column(&file, &used, is_subject_name)?;
            found.group = subject
                .clone()
                .filter(|(_, count)| *count >= 5 && !options.outputs().is_empty())
                .map(|(name, _)| name);
            found.owner = key_column(&file, &used, is_device_name)?
                .or(subject.filter(|_| found.group.is_none()))
                .map(|(name, _)| name)
                .or_else(|| found.apply(options).device_tag(file));
        }
        Ok(found)
    }

    fn apply(&self, options: &TableOptions) -> TableOptions {
        let mut options = options.clone();
        let roles = &mut options.roles;
        roles.time = (!self.time.is_empty())
            .then(|| Scalars::Several(self.time.iter().cloned().map(Scalar::Text).collect()));
        roles.owner = self.owner.clone().map(Scalar::Text).or(roles.owner.take());
        roles.group = self.group.clone().map(Scalar::Text).or(roles.group.take());
        options
    }
}

/// Settings that suit the logs of all these sites, of which there is at least one.
///
/// # Errors
/// When a log cannot be read.
pub fn outline(sites: &[TableOptions]) -> Result<Outline> {
    let (options, mut found) = (&sites[0], Outline::recognise(&sites[0])?);
    let (mut step, mut time, mut stretches, mut devices) = (1, 0_i64, 0, 0);
    let mut warnings = Vec::new();
    let mut has_columns = true;
    for own in sites.iter().map(|own| found.apply(own)) {
        let part = Part::of_file(widen(own.open(Split::Train, None, &own.wanted())?, &own)?.0, &own)?;
        let timeline = Timeline::read(&part, &own)?;
        let named = [
            texts(own.log.forecast.as_ref()),
            texts(own.roles.skip.as_ref()),
            own.roles.label.iter().map(Scalar::text).collect(),
        ]
        .concat();
        has_columns &=
            named.iter().chain(own.agree.columns.keys()).all(|name| part.file.columns.find(name).is_some());
        warnings.extend_from_slice(&timeline.warnings);
        let (usual, max_gap) = timeline.spacing(&part, &own)?;
        let covered = timeline.coverage(own.log.max_gap.map_or(max_gap, micros));
        (step, time, stretches, devices) = (
            step.max(usual),
            time.saturating_add(covered.0),
            stretches + covered.1,
            devices + timeline.devices.len(),
        );
    }
    let is_long = time / step >= LONG_ROWS && has_columns;
    if let Some(Length::Time(horizon)) = options.log.horizon.filter(|_| !found.time.is_empty()) {
        let horizon = micros(horizon);
        let fits = |coarser: &i64| {
            *coarser >= step && horizon % coarser == 0 && horizon / coarser <= HORIZON_STEPS_MAX
        };
        step = [step].into_iter().chain(round_steps()).find(fits).unwrap_or(step);
    }
    found.step_us = options.log.step.map_or(step, micros);
    let (steps, horizon) = (
        time / found.step_us,
        options.log.horizon.map(|horizon| horizon.steps("horizon", found.step_us, 0.02)).transpose()?,
    );
    // A window and its horizon must fit well into the validation rows, and between two gaps.
    let room = (steps as usize / devices / 12)
        .min(steps as usize / stretches.max(1) / 2)
        .saturating_sub(horizon.unwrap_or(0));
    found.window = default_window(horizon, found.step_us).min(room.max(4));
    // With a common factor, the windows would end at only some times of the day.
    let least = steps / WINDOWS_MAX;
    found.stride = if least < 3 {
        1
    } else {
        (least..).find(|stride| [2, 3, 5].iter().all(|factor| stride % factor != 0)).unwrap_or(1) as usize
    };
    // A third is held out for testing and validation.
    let windows = is_long.then_some(steps as usize / found.stride * 2 / 3);
    Ok(Outline { windows, devices, warnings, ..found })
}
