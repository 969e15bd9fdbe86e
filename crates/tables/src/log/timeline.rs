//! The first pass over a log: when its rows were recorded, and the step and the test period that follow from that.

use super::clock::{Clock, TimeFormat};
use super::kinds::Reports;
use super::options::{Length, micros};
use super::order::Disorder;
use super::{DAY, HOUR, SECOND};
use crate::cell::names::has_word;
use crate::cell::vocabulary::Counter;
use crate::cell::{Cell, Record};
use crate::error::{Result, TableError, listed};
use crate::options::{TableOptions, texts};
use crate::read::format::parts::ROW_BITS;
use crate::survey::{Part, Split};
use hcddl_data::dataset::holdout::drawn;
use hcddl_data::dataset::unit::group_key;
use hcddl_domain::OptionError;
use std::collections::{BTreeMap, BTreeSet};
use twox_hash::XxHash3_64;

/// A class with fewer episodes than this could be missing from either side of one cut in time.
const EPISODES_MIN: usize = 4;
/// Fewer rows at another rate would fill hardly a window.
const SLOW_ROWS_MIN: usize = 48;
/// After a longer silence of all sensors, the logger was probably off.
const HOLD: i64 = 3 * DAY;
const HOLD_STEPS: i64 = 100_000;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    time: i64,
    content: u32,
    file: u16,
    label: u16,
}

pub(super) struct Timeline {
    pub format: TimeFormat,
    pub disorder: Disorder,
    pub devices: Vec<String>,
    pub warnings: Vec<String>,
    reports: BTreeMap<(usize, usize), Reports>,
    labels: Counter,
    /// By device and sensor, in order, with each time once.
    series: BTreeMap<(usize, usize), Vec<Entry>>,
}

/// Which rows are held out.
#[derive(Debug, Default)]
pub(super) struct Cuts {
    /// The first test time, by device and by label.
    starts: BTreeMap<(usize, usize), i64>,
    /// Empty unless each class has its own cut.
    labels: Counter,
}

impl Cuts {
    pub fn is_by_class(&self) -> bool {
        self.labels.len() > 0
    }

    pub fn split(&self, part: &Part, record: &Record, device: usize, time: i64) -> Split {
        let label = self
            .is_by_class()
            .then(|| self.labels.position(record.cell(part.outputs[0]).key(&mut String::new())))
            .flatten();
        if self.starts.get(&(device, label.unwrap_or(0))).is_some_and(|start| time >= *start) {
            Split::Test
        } else {
            Split::Train
        }
    }
}

fn content(record: &Record) -> u32 {
    let numbers =
        record.typed.iter().map(|cell| if let Cell::Number(value) = cell { value.to_bits() } else { 0 });
    XxHash3_64::oneshot_with_seed(
        numbers.fold(0, |all, bits| all.rotate_left(7) ^ bits),
        record.text.as_slice().as_bytes(),
    ) as u32
}

/// The microseconds of a counter, by the name of its column.
fn unit_of(name: &str) -> f64 {
    let units: [(&[&str], f64); 5] = [
        (&["ms", "millis", "milliseconds"], 1e3),
        (&["us", "micros"], 1.0),
        (&["ns", "nanos"], 1e-3),
        (&["min", "minute", "minutes"], 6e7),
        (&["hour", "hours"], 3.6e9),
    ];
    units.into_iter().find(|(words, _)| has_word(name, words)).map_or(1e6, |(_, unit)| unit)
}

impl Timeline {
    /// The times are dates, unless most of them are not.
    pub fn read(part: &Part, options: &TableOptions) -> Result<Self> {
        let columns = texts(options.roles.time.as_ref());
        if columns.is_empty() && !options.roles.ordered {
            let hint = "name its column, or set `ordered: true` if the rows are evenly spaced";
            return Err(TableError::new("time", "windows need the `time` of each row", hint));
        }
        let unnamed = columns.is_empty().then(|| options.log.step.map_or(SECOND, micros) as f64);
        let counter = unnamed.or(options.log.time_unit.map(|unit| unit.0.0 as f64 / 1e3));
        Self::read_as(
            part,
            TimeFormat {
                columns,
                devices: options.device_columns(),
                counter,
                zone: None,
                day_first: options.read.day_first,
            },
        )
    }

    fn read_as(part: &Part, format: TimeFormat) -> Result<Self> {
        let (file, mut clock) = (&part.file, Clock::new(&part.file, &format)?);
        let (mut disorder, mut labels, mut buffer) = (Disorder::default(), Counter::default(), String::new());
        let mut series = BTreeMap::<_, Vec<Entry>>::new();
        let mut reports = BTreeMap::<_, Reports>::new();
        let irregular = Disorder::default().sorted(file, &mut clock, |row, _| {
            disorder.note(row);
            let (_, Some((device, stamp)), record) = row else { return Ok(()) };
            let label = part
                .outputs
                .first()
                .filter(|_| labels.len() < 1 << 16)
                .map_or(0, |at| labels.add(record.cell(*at).key(&mut buffer)));
            if let Some(first) = file.source.first_series() {
                reports.entry((device, record.sensor)).or_default().add(record, first);
            }
            let entry = Entry {
                time: stamp.time,
                content: content(record),
                file: (record.row >> ROW_BITS) as u16,
                label: label as u16,
            };
            series
                .entry((device, record.sensor))
                .or_default()
                .extend((stamp.order == stamp.time).then_some(entry));
            Ok(())
        })?;
        if 2 * clock.unset.count > irregular.rows {
            drop(series);
            let unit = unit_of(&format.columns[0]);
            let mut counted = Self::read_as(part, TimeFormat { counter: Some(unit), ..format.clone() })?;
            let unit = hcddl_domain::units::Duration(hcddl_domain::Span((unit * 1e3) as u64));
            counted.warnings.push(file.about(&format!("{} has no dates, so it is read as the time since a start, with numbers in {unit}; `time_unit` confirms or changes that", listed(&format.columns, 6))));
            return Ok(counted);
        }
        clock.check()?;
        if let Some(day_first) = clock.evident_order() {
            drop(series);
            return Self::read_as(part, TimeFormat { day_first: Some(day_first), ..format.clone() });
        }
        let warnings = file.warnings(&irregular).into_iter().chain(clock.warnings()).collect();
        let format = TimeFormat {
            zone: clock.zone.filter(|_| format.counter.is_none()),
            day_first: clock.notation.day_first,
            ..format.clone()
        };
        let mut timeline =
            Self { format, disorder, devices: clock.devices.names(), warnings, labels, series, reports };
        timeline.sort(part)?;
        Ok(timeline)
    }

    /// Refuses rows that cannot come from one device.
    fn sort(&mut self, part: &Part) -> Result<()> {
        let (mut rows, mut clashes, mut switches, mut files) = (0, 0, 0, BTreeSet::new());
        for entries in self.series.values_mut() {
            entries.sort_unstable();
            rows += entries.len();
            entries.dedup_by_key(|entry| (entry.time, entry.content));
            clashes += entries.windows(2).filter(|pair| pair[0].time == pair[1].time).count();
            files.clear();
            switches +=
                entries.chunk_by(|a, b| a.file == b.file).filter(|run| !files.insert(run[0].file)).count();
            entries.dedup_by_key(|entry| entry.time);
        }
        if 4 * switches > rows {
            let hint = "put each device's files into a subfolder of their own, or name the column of devices under `owner`";
            return Err(TableError::file(
                &part.file.path,
                "has files that cover the same period, as those of several devices do",
                hint,
            ));
        }
        if 3 * clashes > rows {
            let message = format!("has the time of another row in {clashes} of {rows} rows");
            let hint = "name the column of devices under `owner`, those of a long layout under `sensor` and `value`, or all columns of the `time`; \
                        if the times are too coarse, replace `time` by `ordered: true` and a `step`";
            return Err(TableError::file(&part.file.path, message, hint).at("time"));
        }
        let repeats = rows - self.series.values().map(Vec::len).sum::<usize>();
        let texts = [
            (repeats > 0)
                .then(|| format!("rows repeat the time of another ({repeats}); the last of them counts")),
            self.disorder
                .rows
                .rows()
                .filter(|_| self.series.len() == self.devices.len())
                .map(|rows| format!("rows are out of order ({rows}), and are sorted by time")),
        ];
        self.warnings.extend(texts.into_iter().flatten().map(|text| part.file.about(&text)));
        Ok(())
    }

    fn intervals(&self) -> impl Iterator<Item = i64> {
        self.series.values().flat_map(|entries| entries.windows(2)).map(|pair| pair[1].time - pair[0].time)
    }

    /// The columns whose value holds until their next row.
    pub fn held(&self, part: &Part, options: &TableOptions) -> Result<BTreeSet<usize>> {
        if options.log.held.is_some() || options.is_plain_log() {
            return part.named_columns("held", options.log.held.as_ref());
        }
        // Home Assistant writes nothing else.
        let is_history = self.format.columns == ["last_changed"];
        let of_changes = self.reports.iter().filter(|(key, own)| {
            is_history
                || own.are_changes(&Vec::from_iter(
                    self.series[key].windows(2).map(|pair| pair[1].time - pair[0].time),
                ))
        });
        Ok(of_changes.flat_map(|(_, own)| own.columns.iter().copied()).collect())
    }

    /// Whether silence is no gap, because the columns to forecast, or else all sensors, are held.
    fn holds(&self, part: &Part, options: &TableOptions) -> Result<bool> {
        let (held, mut needed) =
            (self.held(part, options)?, part.named_columns("forecast", options.log.forecast.as_ref())?);
        if needed.is_empty() {
            needed.extend(self.reports.values().flat_map(|own| &own.columns));
        }
        Ok(!held.is_empty() && needed.is_subset(&held))
    }

    /// The usual time from row to row, and the longest that is no gap.
    pub fn spacing(&self, part: &Part, options: &TableOptions) -> Result<(i64, i64)> {
        let mut intervals: Vec<i64> = self.intervals().collect();
        if intervals.is_empty() {
            return Err(TableError::file(
                &part.file.path,
                "has no two rows with different times",
                "name another column, or record for longer",
            )
            .at("time"));
        }
        let last = intervals.len() - 1;
        let [median, long] = [last / 2, last - last / 10].map(|rank| *intervals.select_nth_unstable(rank).1);
        let step = rounded(median);
        let max_gap = step.saturating_mul((3 * long / step).clamp(5, 100));
        if self.holds(part, options)? {
            let step = match options.log.horizon {
                Some(Length::Time(horizon)) if micros(horizon) > 0 => step.min(micros(horizon)),
                _ => step,
            };
            return Ok((step, max_gap.max(HOLD.min(step.saturating_mul(HOLD_STEPS)))));
        }
        // A forecast cannot be compared with rows that are further apart than its horizon.
        let is_usable = |(slow, _): &(i64, i64)| {
            !options.is_lossy()
                && !matches!(options.log.horizon, Some(Length::Time(horizon)) if micros(horizon) % slow != 0)
        };
        Ok(match self.slow_period(max_gap).filter(is_usable) {
            Some((slow, time)) => (if time > self.coverage(max_gap).0 { slow } else { step }, 3 * slow),
            None => (step, max_gap),
        })
    }

    /// The interval and the length of periods in which a device has rows at a steady rate, but each after a gap.
    fn slow_period(&self, max_gap: i64) -> Option<(i64, i64)> {
        self.intervals().filter(|interval| *interval > max_gap).nth(SLOW_ROWS_MIN)?;
        let mut intervals = Vec::new();
        for device in 0..self.devices.len() {
            let entries = self.series.range((device, 0)..(device + 1, 0)).flat_map(|(_, entries)| entries);
            let mut times: Vec<i64> = entries.map(|entry| entry.time).collect();
            times.sort_unstable();
            times.dedup();
            let pairs = times.windows(3).map(|at| (at[1] - at[0], at[2] - at[1]));
            intervals.extend(pairs.filter(|(a, b)| *a > max_gap && (a - b).abs() < a / 10).map(|(a, _)| a));
        }
        intervals.sort_unstable();
        (intervals.len() >= SLOW_ROWS_MIN).then(|| {
            (rounded(intervals[intervals.len() / 2]), intervals.iter().copied().fold(0, i64::saturating_add))
        })
    }

    /// The time that the rows of all devices cover, and the number of stretches between gaps.
    pub fn coverage(&self, max_gap: i64) -> (i64, usize) {
        let mut devices = BTreeMap::<usize, (i64, usize)>::new();
        for ((device, _), entries) in &self.series {
            let stretches = entries.chunk_by(|a, b| b.time - a.time <= max_gap);
            let own = stretches.fold((0, 0), |(time, count), rows| {
                (time + rows[rows.len() - 1].time - rows[0].time, count + 1)
            });
            devices.entry(*device).and_modify(|most| *most = own.max(*most)).or_insert(own);
        }
        devices.into_values().fold((0, 0), |sum, own| (sum.0.saturating_add(own.0), sum.1 + own.1))
    }

    pub fn group_keys(&self) -> Vec<u64> {
        self.devices
            .iter()
            .map(|name| group_key(name.split_terminator('\0').next_back().unwrap_or_default()))
            .collect()
    }

    /// Whole groups, or the latest rows of each device.
    pub fn cuts(&self, options: &TableOptions, seed: u64, step: i64) -> Result<Cuts> {
        let mut cuts = Cuts::default();
        if options.test.is_some() {
            return Ok(cuts);
        }
        if options.roles.group.is_some() {
            let held = drawn(&self.group_keys(), options.fraction(), (seed, "table holdout"), true);
            cuts.starts
                .extend((0..held.len()).filter(|device| held[*device]).map(|device| ((device, 0), i64::MIN)));
            return Ok(cuts);
        }
        let episodes: usize =
            self.series.values().map(|entries| entries.chunk_by(|a, b| a.label == b.label).count()).sum();
        let is_rare =
            self.labels.len() > 1 && episodes < EPISODES_MIN * self.labels.len() * self.series.len();
        // Where the label is one of a long layout's sensors, the other rows have none.
        let is_sensor = self.labels.position("").is_some() && self.series.len() > self.devices.len();
        if is_rare && !is_sensor && options.holdout.test_rows.is_none() {
            cuts.labels = self.labels.clone();
        }
        let mut times = BTreeMap::<(usize, usize), Vec<i64>>::new();
        for ((device, _), entries) in &self.series {
            for episode in entries.chunk_by(|a, b| a.label == b.label) {
                let label = if cuts.is_by_class() { episode[0].label.into() } else { 0 };
                times.entry((*device, label)).or_default().extend(episode.iter().map(|entry| entry.time));
            }
        }
        for (key, mut own) in times {
            own.sort_unstable();
            own.dedup();
            // At mixed rates, a fifth of the rows may be a hundredth of the time.
            let steps = || own.chunk_by(|a, b| a / step == b / step);
            if !options.is_lossy()
                && options.holdout.test_rows.is_none()
                && steps().any(|rows| rows.len() > 5 * self.series.len() / self.devices.len())
            {
                own = steps().map(|rows| rows[0]).collect();
            }
            let (len, rows) = (own.len() as u64, options.holdout.test_rows);
            rows.map_or(Ok(()), |rows| {
                OptionError::check(
                    (1..len).contains(&rows),
                    "test_rows",
                    rows,
                    &format!("1 to {} of the {len} rows", len - 1),
                )
            })?;
            let held = rows.unwrap_or((options.fraction() * len as f64).round() as u64);
            cuts.starts.extend(own.get((len - held) as usize).map(|start| (key, *start)));
        }
        Ok(cuts)
    }
}

/// The steps that people choose, ascending.
pub(super) fn round_steps() -> impl Iterator<Item = i64> {
    let fractions =
        (2..6).flat_map(|power| [10, 20, 25, 40, 50].map(|digits| digits * 10_i64.pow(power - 1)));
    let sixtieths = [SECOND, 60 * SECOND]
        .into_iter()
        .flat_map(|unit| [1, 2, 3, 4, 5, 6, 10, 12, 15, 20, 30].map(|count| count * unit));
    fractions.chain(sixtieths).chain([1, 2, 3, 4, 6, 8, 12].map(|hours| hours * HOUR)).chain([DAY, 7 * DAY])
}

/// A loop that sleeps for 10 s logs every 10.03 s.
fn rounded(interval: i64) -> i64 {
    let tolerance =
        if interval % SECOND == 0 && interval < 20 * SECOND || interval < SECOND { 0.03 } else { 0.2 };
    let nearest = round_steps().min_by_key(|step| (step - interval).abs());
    nearest.filter(|step| (step - interval).abs() as f64 <= tolerance * interval as f64).unwrap_or(interval)
}
