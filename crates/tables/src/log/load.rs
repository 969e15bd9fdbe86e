//! The last pass over a log: resamples its rows, and lists the windows that lie within one stretch of one split.

use super::clock::Clock;
use super::duration;
use super::resample::{Readings, Resampler};
use super::survey::Surveyed;
use super::windowing::{LogTask, Windowing};
use crate::cell::vocabulary::{Counter, Lookup};
use crate::cell::{Record, is_anomalous};
use crate::encode::load::unknown_label;
use crate::encode::{Encoder, Quoting};
use crate::error::{Result, TableError, Tally, listed, quoted};
use crate::schema::TableSchema;
use crate::survey::outputs::Outputs;
use crate::survey::{Part, Split, TableData};
use hcddl_data::dataset::account::{Account, Reason, Unit};
use hcddl_data::dataset::samples::windows::{Source, Stretch, Windows};
use hcddl_data::dataset::{DataSet, Owners, Samples};
use hcddl_data::disclosure::Gate;
use hcddl_data::memory;
use std::collections::BTreeMap;

/// Fewer windows can neither be learned from nor hide in their mean.
const WINDOWS_MIN: u64 = 10;
/// Any gap costs a few rows. A warning needs one in so many.
const WARNED_SHARE: u64 = 20;

#[derive(Clone, Copy, Default)]
struct Step {
    /// The label of the window that ends here, if one does.
    label: u16,
    ends_window: bool,
    is_measured: bool,
    /// The rows whose readings it holds.
    rows: u16,
}

/// The last steps of the windows in a stretch.
fn window_ends(steps: &[Step], horizon: usize) -> impl Iterator<Item = usize> {
    (0..steps.len().saturating_sub(horizon))
        .filter(move |end| steps[*end].ends_window && steps[end + horizon].is_measured)
}

/// Which steps some window reads or forecasts.
fn in_windows(steps: &[Step], how: &Windowing) -> Vec<bool> {
    let mut are_read = vec![false; steps.len()];
    let mut next = 0;
    for end in window_ends(steps, how.horizon()) {
        are_read[next.max(end + 1 - how.window)..=end].fill(true);
        are_read[end + how.horizon()] = true;
        next = end;
    }
    are_read
}

struct Device<'a> {
    resampler: Resampler<'a>,
    steps: Vec<Step>,
    split: Split,
    label: Option<u16>,
    source: Source,
    /// The first row of each step.
    first_rows: Vec<u64>,
}

struct Loader<'a> {
    schema: &'a TableSchema,
    how: &'a Windowing,
    owners: Counter,
    devices: Counter,
    group_keys: BTreeMap<u32, u64>,
    /// Of training and of testing.
    stretches: [Vec<(Source, Stretch, Vec<Step>)>; 2],
    longest: [usize; 2],
    account: Account,
    /// The rows of the current file that lie in no window.
    stranded: Tally,
}

impl TableData {
    pub(in super::super) fn load_windows(
        &self,
        schema: &TableSchema,
        how: &Windowing,
        quoting: Quoting,
        gate: &Gate,
    ) -> Result<DataSet> {
        let (file, options) = (&self.parts[0].file, &self.options);
        for (part, log) in self.parts.iter().filter_map(|part| Some((part, &part.log.as_ref()?.summary))) {
            let steps = part.splits.len() as f64 * log.step_us as f64 / how.step_us as f64;
            let values = steps * if log.long.is_some() { 1.0 } else { how.channels as f64 };
            memory::ensure((4.0 * values) as u64, &format!("the steps of {}", quoted(&part.file.name())))?;
        }
        let (owners, devices, group_keys, stretches) = Default::default();
        let mut loader = Loader {
            schema,
            how,
            owners,
            devices,
            group_keys,
            stretches,
            longest: [0; 2],
            account: self.account(schema),
            stranded: Tally::default(),
        };
        let mut notes = Vec::new();
        for (part, log) in self.parts.iter().filter_map(|part| Some((part, part.log.as_ref()?))) {
            notes.extend(log.warnings.iter().cloned().chain(loader.read(part, log, quoting)?));
        }
        notes.extend(self.doubts(schema, gate));
        let is_by_class = self.parts[0].log.as_ref().is_some_and(Surveyed::is_split_by_class);
        if is_by_class {
            notes.push(file.about("the classes change too rarely for one cut in time, so the end of each is held out; the score may not hold for a new recording"));
        }
        let [mut train, mut test] = [Split::Train, Split::Test]
            .map(|split| loader.windows(split, options.log.stride.unwrap_or(1), is_by_class));
        let too_few = |split: Split, name: &str, count: usize| {
            let (span, longest) = (how.window + how.horizon(), loader.longest[split as usize]);
            format!(
                "has only {count} {name} windows: one needs {span} steps of {}, and the longest stretch of {name} rows without a gap has {longest}",
                duration(how.step_us)
            )
        };
        let hint = match how.has_dates() {
            true => "shorten `window` or `horizon`, raise `max_gap`, or record for longer",
            false => {
                "shorten `window` or `horizon`, or set `time_unit`: the times are no dates, and Excel's serial dates need `1d`"
            }
        };
        if (train.len() as u64) < WINDOWS_MIN.max(options.min_count.unwrap_or(0)) {
            return Err(TableError::file(&file.path, too_few(Split::Train, "training", train.len()), hint));
        }
        if test.is_empty() && self.rows(Split::Test) > 0 {
            let error = TableError::file(
                &file.path,
                too_few(Split::Test, "test", 0),
                format!("raise `test_fraction`, {hint}"),
            );
            // Other sites may have enough.
            if quoting == Quoting::Cells {
                return Err(error);
            }
            notes.push(error.to_string());
        }
        if options.needs.refits {
            let mut all = train.clone();
            // The user's own test file is never trained on.
            if options.test.is_none() {
                let mut newest = test.clone();
                if schema.adapts() {
                    newest.drop_glitches(&schema.channels_among(&schema.reading.counters));
                }
                all.append(newest);
            }
            train.set_refit(&all);
        }
        test.look_back_a_day(&train, &schema.channels_among(&schema.reading.counters));
        let [train, test] = [train, test].map(|windows| loader.samples(windows, &self.parts[0]));
        Ok(DataSet { notes, names: schema.names(), ..DataSet::new(schema.shape(), train, test) }
            .with_account(Some(loader.account)))
    }
}

impl<'a> Loader<'a> {
    fn device(&mut self, log: &Surveyed, number: usize, has_owner: bool) -> Device<'a> {
        let name = &log.devices[number];
        let owner = if has_owner { self.owners.add(name.split('\0').next().unwrap_or_default()) } else { 0 };
        let source = Source { device: self.devices.add(name) as u32, site: owner as u32 };
        self.group_keys.insert(source.device, log.group_keys[number]);
        Device {
            resampler: Resampler::new(self.schema, self.how, log.summary.long.is_some()),
            steps: Vec::new(),
            split: Split::Train,
            label: None,
            first_rows: Vec::new(),
            source,
        }
    }

    /// Returns the warnings about cells.
    fn read(&mut self, part: &Part, log: &Surveyed, quoting: Quoting) -> Result<Vec<String>> {
        let (schema, how, file, format) = (self.schema, self.how, &part.file, log.format());
        let mut devices: Vec<Device<'_>> =
            (0..log.devices.len()).map(|number| self.device(log, number, part.owner.is_some())).collect();
        let (mut encoder, mut readings, classes) =
            (Encoder::new(schema, file)?, Readings::new(how.channels), Lookup::new(&schema.classes));
        let labelled = schema.labels().filter_map(|name| file.columns.column(name)).collect();
        let mut outputs = Outputs::new(file, labelled, &schema.reading, &schema.classes);
        if let Some(name) =
            schema.labels().next().filter(|_| outputs.columns.is_empty() && part.rows(Split::Test) > 0)
        {
            return Err(file.no_column(name).at("label"));
        }
        let mut label_of = |record: &Record, split: Split| match (!outputs.columns.is_empty())
            .then(|| outputs.label(record))
            .flatten()
        {
            Some(label) if how.task == LogTask::Classes => classes
                .find(label)
                .map(|class| Some(class as u16))
                .ok_or_else(|| unknown_label(part, schema, split, record.row).quoting(quoted(label))),
            label => Ok(label.map(|label| is_anomalous(label).into())),
        };
        let mut clock = Clock::new(file, &format)?;
        let (mut empty, mut replaced) = <(Tally, Tally)>::default();
        let lines = log.disorder.sorted(file, &mut clock, |(position, placed, record), _| {
            let Some(((device, stamp), split)) =
                placed.zip(part.splits.get(position as usize).copied().flatten())
            else {
                return Ok(());
            };
            let device = &mut devices[device];
            encoder.read(record, &mut readings.values, &mut readings.are_present);
            readings.sensor = record.sensor;
            let silent =
                Step { is_measured: device.resampler.holds_until(how.tick(stamp.time)), ..Step::default() };
            let label = label_of(record, split)?;
            let lost = match readings.are_present.contains(&true) {
                true => (split == device.split
                    && device.resampler.has_readings_of(how.tick(stamp.time), &readings))
                .then_some(&mut replaced),
                false => label.is_none().then_some(&mut empty),
            };
            // A sensor's first reading begins a new stretch, which takes over the other readings of its step.
            let is_same_step = split == device.split && device.resampler.tick() == how.tick(stamp.time);
            let earlier = device
                .steps
                .last_mut()
                .filter(|_| is_same_step)
                .map_or(0, |step| std::mem::take(&mut step.rows));
            if let Some(ended) = device.resampler.push(how.tick(stamp.time), &readings, split != device.split)
            {
                self.keep(device, ended);
            }
            (device.split, device.label) =
                (split, label.or(device.label.filter(|_| log.summary.long.is_some())));
            let rows = earlier.saturating_add(lost.is_none().into());
            if let Some(lost) = lost {
                lost.add(record.row, "");
            }
            device.first_rows.resize(device.resampler.len(), record.row);
            device.steps.resize(device.resampler.len() - 1, silent);
            device.steps.push(Step {
                label: device.label.unwrap_or(0),
                ends_window: device.resampler.window().is_some()
                    && (device.label.is_some() || how.task != LogTask::Classes),
                is_measured: device.resampler.is_measured(),
                rows,
            });
            Ok(())
        })?;
        for device in &mut devices {
            let ended = std::mem::take(&mut device.resampler.stretch);
            self.keep(device, ended);
        }
        file.enter_lines(&mut self.account, &lines);
        clock.enter(&mut self.account);
        file.leave_out(&mut self.account, &empty, Reason::known("without a reading that the model takes"));
        file.leave_out(
            &mut self.account,
            &replaced,
            Reason::known("replaced by a later reading in the same `step`"),
        );
        let (stranded, why) = (std::mem::take(&mut self.stranded), "in no full window");
        let reason = match WARNED_SHARE * stranded.count > lines.rows {
            true => Reason::unasked(why, "a longer `step` or `max_gap` may include them"),
            false => Reason::known(why),
        };
        file.leave_out(&mut self.account, &stranded, reason);
        encoder.finish(quoting)
    }

    fn keep(&mut self, device: &mut Device<'_>, stretch: Stretch) {
        let (steps, split) = (std::mem::take(&mut device.steps), device.split as usize);
        for ((step, row), is_read) in
            steps.iter().zip(std::mem::take(&mut device.first_rows)).zip(in_windows(&steps, self.how))
        {
            if is_read {
                self.account.count(Unit::Rows, 0, step.rows.into());
            } else {
                self.stranded.add_several(row, step.rows.into());
            }
        }
        self.longest[split] = self.longest[split].max(steps.len());
        if steps.len() >= self.how.window + self.how.horizon() {
            self.stretches[split].push((device.source, stretch, steps));
        }
    }

    fn windows(&mut self, split: Split, stride: usize, is_by_class: bool) -> Windows {
        let (mut windows, horizon) = (Windows::new(self.how, is_by_class), self.how.horizon());
        let (mut stretches, mut counted) =
            (std::mem::take(&mut self.stretches[split as usize]), (0..stride).cycle());
        let mut possible = 0;
        stretches.sort_by_key(|(source, ..)| source.device);
        for (source, stretch, steps) in stretches {
            let ends = window_ends(&steps, horizon).inspect(|_| possible += 1);
            windows.push(
                source,
                stretch,
                ends.filter(|_| counted.next() == Some(0)).map(|end| (end, steps[end].label)),
            );
        }
        let skipped = possible - windows.len() as u64;
        self.account.count(Unit::Samples, skipped, 0);
        self.account.leave_out(Unit::Samples, skipped, Reason::known("skipped by `stride`"), String::new);
        if split == Split::Train && self.schema.adapts() {
            self.drop_glitches(&mut windows);
        }
        windows
    }

    /// They would set the scales and the threshold.
    fn drop_glitches(&mut self, windows: &mut Windows) {
        let before = windows.len();
        let features = self.schema.channel_features();
        let names = Vec::from_iter(
            windows
                .drop_glitches(&self.schema.channels_among(&self.schema.reading.counters))
                .into_iter()
                .map(|channel| &self.schema.features[features[channel]].name),
        );
        let dropped = (before - windows.len()) as u64;
        let reason =
            Reason::unasked("with a glitch, far outside the usual readings", "`adapt: false` trains on them");
        self.account.count(Unit::Samples, dropped, 0);
        self.account
            .leave_out(Unit::Samples, dropped, reason, || format!("the column {}", listed(&names, 3)));
    }

    fn samples(&self, windows: Windows, part: &Part) -> Samples {
        let sources = || (0..windows.len()).map(|index| windows.source(index));
        let keys = part.group.map(|_| sources().map(|source| self.group_keys[&source.device]).collect());
        let owners = part.owner.map(|_| Owners {
            of: sources().map(|source| source.site).collect(),
            names: self.owners.names(),
        });
        let mut samples = Samples::of_windows(windows).with_keys(keys.unwrap_or_default());
        samples.units.iter_mut().for_each(|units| units.are_public = true);
        owners.into_iter().fold(samples, Samples::owned_by)
    }
}
