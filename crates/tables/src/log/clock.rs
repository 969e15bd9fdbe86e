//! Gives each row its device and its time, from that row and earlier ones alone.

use super::moment::{self, Moment};
pub use super::windowing::TimeFormat;
use super::{DAY, HOUR, SECOND};
use crate::cell::date::Zone;
use crate::cell::notation::Notation;
use crate::cell::vocabulary::{Counter, is_digits};
use crate::cell::{Cell, Record};
use crate::error::{Result, Tally, listed};
use crate::read::file::TableFile;
use crate::read::format::parts::ROW_BITS;
use chrono::{Datelike, Timelike, Weekday};
use hcddl_data::dataset::account::{Account, Reason};
use std::collections::BTreeMap;
use std::ops::Range;

/// A device without a battery or a network counts from 1970.
const UNSET: Range<i64> = -DAY..365 * DAY;
/// Unix seconds from 1989 to 2103, and the microseconds of their units.
const UNIX: Range<f64> = 6e8..4.2e9;
const UNIX_UNITS: [f64; 4] = [1e6, 1e3, 1.0, 1e-3];
/// So many rows in a row show that the clock has changed, and that no single line is damaged.
pub(super) const PERSISTENT: u8 = 3;
/// So many rising times do not happen in a shuffled file.
const ORDERED_ROWS: u8 = 12;
/// The time that is put between two runs of a counter.
const RESTART: i64 = 1000 * DAY;
/// Sums of times below this cannot overflow.
const TIME_MAX: i64 = 1 << 60;

/// Sorts in the order of recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Stamp {
    /// The time, or the end of the hour that the end of daylight saving time repeats.
    pub order: i64,
    pub time: i64,
}

/// Of one sensor of a device, since a long layout may list each sensor from the start.
#[derive(Clone, Copy, Default)]
struct History {
    latest: Option<i64>,
    rises: u8,
    is_repeating: bool,
    offset: i64,
    first: i64,
    interval: i64,
    /// The rows since the clock was set back.
    behind: i64,
    /// The file is not in the order of recording, so an earlier time says nothing about the clock.
    is_unordered: bool,
    file: u64,
}

impl History {
    /// After a power cut, a device without a battery resumes at the time that it saved last, until NTP corrects it.
    fn note_setback(&mut self, time: i64, latest: i64) {
        let back = latest - time;
        if back < 0 {
            (self.interval, self.behind) = (-back, 0);
        } else if self.behind > 0 {
            self.behind += 1;
        } else if back > (3 * self.interval).min(HOUR / 6).max(self.interval.min(HOUR)) && !self.is_repeating
        {
            // The rows of another device begin about where the first one's did.
            self.is_unordered |= self.rises < ORDERED_ROWS || back >= DAY || time - self.first < back / 10;
            self.behind = (!self.is_unordered).into();
        }
    }

    /// A file that begins at an exact earlier step overlaps the one before, as after a rotation. No clock falls back so precisely.
    fn note_file(&mut self, file: u64, time: i64) {
        let is_new = std::mem::replace(&mut self.file, file) != file;
        self.is_unordered |= is_new
            && self
                .latest
                .is_some_and(|latest| time < latest && (latest - time).checked_rem(self.interval) == Some(0));
    }

    fn dated(&mut self, time: i64, zone: Zone, may_be_set_back: bool) -> Stamp {
        self.first = self.latest.map_or(time, |_| self.first);
        let latest = *self.latest.get_or_insert(time);
        let is_same_hour = time.div_euclid(HOUR) == latest.div_euclid(HOUR);
        let turns_back = || {
            zone == Zone::Local
                && self.rises >= PERSISTENT
                && latest - time > HOUR * 2 / 5
                && may_repeat(time)
        };
        self.is_repeating = is_same_hour && (self.is_repeating || turns_back());
        if may_be_set_back {
            self.note_setback(time, latest);
        }
        if self.behind > 0 {
            return Stamp { order: latest + self.behind, time };
        }
        self.rises = if time >= latest { self.rises.saturating_add(1) } else { 0 };
        self.latest = Some(latest.max(time));
        Stamp { order: if self.is_repeating { (time.div_euclid(HOUR) + 1) * HOUR - 1 } else { time }, time }
    }

    fn counted(&mut self, time: i64) -> Stamp {
        if let Some(latest) = self.latest.take_if(|latest| *latest > 0 && time <= *latest / 2) {
            self.offset = (self.offset + (latest / RESTART + 2) * RESTART).min(TIME_MAX);
        }
        self.latest = self.latest.max(Some(time));
        Stamp { order: time + self.offset, time: time + self.offset }
    }
}

/// The microseconds of the unit in which a number is a Unix time.
pub(super) fn unix_unit(number: f64) -> Option<f64> {
    UNIX_UNITS.into_iter().find(|unit| UNIX.contains(&(number * unit / 1e6)))
}

/// Whether some country sets its clocks back in this hour.
fn may_repeat(time: i64) -> bool {
    chrono::DateTime::from_timestamp_micros(time).is_some_and(|at| {
        matches!(
            (at.month(), at.weekday(), at.hour()),
            (3 | 4 | 10 | 11, Weekday::Sun, 0..=3) | (3 | 4 | 10 | 11, _, 23)
        )
    })
}

pub(super) struct Clock<'a> {
    file: &'a TableFile,
    format: &'a TimeFormat,
    columns: Vec<usize>,
    device_columns: Vec<usize>,
    pub notation: Notation,
    /// The cells of the device columns, each followed by a zero.
    pub devices: Counter,
    histories: BTreeMap<(usize, usize), History>,
    unix_unit: Option<f64>,
    misfits: u8,
    rows: u64,
    /// It has dates before 1970, so 1970 is a date too.
    is_historical: bool,
    pub zone: Option<Zone>,
    pub unreadable: Tally,
    pub unset: Tally,
    set_back: Tally,
    repeated: Tally,
    ambiguous: Tally,
    /// The earliest and the latest of the ambiguous dates, with the month first and with the day first.
    spans: [[f64; 2]; 2],
    shifted: Tally,
}

impl<'a> Clock<'a> {
    pub fn new(file: &'a TableFile, format: &'a TimeFormat) -> Result<Self> {
        let find = |name: &String| file.columns.column(name).ok_or_else(|| file.no_column(name).at("time"));
        let columns: Vec<usize> = format.columns.iter().map(find).collect::<Result<_>>()?;
        let own = columns.first().map(|at| file.notations[*at]).unwrap_or_default();
        Ok(Self {
            file,
            format,
            columns,
            device_columns: format.devices.iter().filter_map(|name| file.columns.column(name)).collect(),
            notation: Notation { day_first: own.day_first.or(format.day_first), ..own },
            devices: Counter::default(),
            histories: BTreeMap::new(),
            unix_unit: None,
            misfits: 0,
            rows: 0,
            is_historical: false,
            zone: None,
            unreadable: Tally::default(),
            unset: Tally::default(),
            set_back: Tally::default(),
            repeated: Tally::default(),
            ambiguous: Tally::default(),
            spans: [[f64::MAX, f64::MIN]; 2],
            shifted: Tally::default(),
        })
    }

    /// The number of a row's device, and its time; `None` for a row that cannot be placed.
    pub fn stamp(&mut self, record: &Record) -> Option<(usize, Stamp)> {
        if !record.is_torn {
            record.filled().next()?;
        }
        self.rows += 1;
        let (row, width) = (record.row, self.file.header.names.len());
        // The last number of a line that was cut short may lack digits.
        if record.is_torn || record.len() < width {
            self.unreadable.add(row, format_args!("a line without its {width} cells in row {row}"));
            return None;
        }
        let Some((time, zone)) = self.time(record).filter(|(time, _)| (-TIME_MAX..TIME_MAX).contains(time))
        else {
            self.unreadable
                .add(row, format_args!("no time in row {row}, column {}", listed(&self.format.columns, 6)));
            return None;
        };
        self.is_historical |= time < UNSET.start;
        if self.format.counter.is_none() && UNSET.contains(&time) && !self.is_historical {
            self.unset.add(row, "");
            return None;
        }
        self.zone.get_or_insert(zone);
        self.note_ambiguity(record);
        let (mut name, mut buffer) = (String::new(), String::new());
        self.device_columns.iter().for_each(|at| name.extend([record.cell(*at).key(&mut buffer), "\0"]));
        let device = if name.is_empty() && self.devices.len() > 0 { 0 } else { self.devices.add(&name) };
        let history = self.histories.entry((device, record.sensor)).or_default();
        let stamp = if self.format.counter.is_some() {
            history.counted(time)
        } else {
            history.note_file(row >> ROW_BITS, time);
            history.dated(time, zone, !self.file.is_lossy)
        };
        if history.behind > 0 {
            self.set_back.add(row, "");
            if !self.file.is_input || history.behind < PERSISTENT.into() {
                return None;
            }
        }
        if history.is_repeating {
            self.repeated.add(row, "");
        }
        let seconds = match (self.format.zone, zone) {
            (Some(Zone::Offset(recorded)), Zone::Local) => -recorded,
            (Some(Zone::Local), Zone::Offset(own)) => own,
            _ => return Some((device, stamp)),
        };
        self.shifted.add(row, "");
        let shift = i64::from(seconds) * SECOND;
        Some((device, Stamp { order: stamp.order + shift, time: stamp.time + shift }))
    }

    fn note_ambiguity(&mut self, record: &Record) -> Option<()> {
        let cell = record.cell(*self.columns.first().filter(|_| self.notation.day_first.is_none())?);
        let starts_with_year = matches!(cell, Cell::Text(text) if text.get(..4).is_some_and(is_digits));
        let readings =
            (!starts_with_year).then(|| cell.readings())?.filter(|readings| readings.is_ambiguous())?;
        self.ambiguous.add(record.row, "");
        for (span, day_first) in self.spans.iter_mut().zip([false, true]) {
            let day = readings.choose(Some(day_first))?;
            *span = [span[0].min(day), span[1].max(day)];
        }
        Some(())
    }

    /// Whether the day comes first, if the other order would put a month between two days of many rows.
    pub fn evident_order(&self) -> Option<bool> {
        let [month_first, day_first] = self.spans.map(|[first, last]| last - first);
        let (short, long) = (month_first.min(day_first), month_first.max(day_first));
        (self.ambiguous.count > 0 && long > 10.0 * short && self.ambiguous.count as f64 > 4.0 * short)
            .then_some(day_first < month_first)
    }

    fn time(&mut self, record: &Record) -> Option<(i64, Zone)> {
        let moment = match self.columns.is_empty() {
            true => Moment::Number((self.rows - 1) as f64),
            false => moment::read(
                record,
                &self.columns,
                self.notation,
                self.format.counter.is_none() && self.unix_unit.is_none(),
            )?,
        };
        Some(match (moment, self.format.counter) {
            (Moment::Date(time, zone), _) => (time, zone),
            (Moment::Number(count), Some(unit)) => ((count * unit).round() as i64, Zone::Local),
            (Moment::Number(number), None) => (self.unix(number)?, Zone::Offset(0)),
        })
    }

    /// The unit stays from row to row: three digits of a torn line in front of seconds would pass for milliseconds.
    fn unix(&mut self, number: f64) -> Option<i64> {
        let Some(own) = unix_unit(number) else {
            return self.unix_unit.is_none_or(|unit| number * unit / 1e6 < UNIX.start).then_some(0);
        };
        self.misfits = if *self.unix_unit.get_or_insert(own) == own { 0 } else { self.misfits + 1 };
        if self.misfits == PERSISTENT {
            (self.unix_unit, self.misfits) = (Some(own), 0);
        }
        (self.misfits == 0).then(|| (number * own).round() as i64)
    }

    /// Refuses a file in which too many of so many rows cannot be read.
    pub fn check(&self) -> Result<()> {
        let hint = "correct the line, or name the column of dates, Unix times or counts under `time`";
        self.file.check_torn(&self.unreadable, self.rows, hint)
    }

    pub fn enter(&self, account: &mut Account) {
        for (rows, why) in [
            (&self.unreadable, "torn or without a time"),
            (&self.unset, "from a clock that was not set"),
            (&self.set_back, "from a clock that was set back"),
        ] {
            self.file.leave_out(account, rows, Reason::known(why));
        }
    }

    pub fn warnings(&self) -> impl Iterator<Item = String> {
        let fate = if self.file.is_input { "get no prediction" } else { "are skipped" };
        let until = if self.file.is_input { " until they fill a window of their own" } else { "" };
        let all = [
            self.ambiguous.rows().map(|rows| format!("day and month are ambiguous ({rows}); the day is read first unless `day_first` is false")),
            self.unreadable.rows().map(|rows| format!("torn lines and lines without a time {fate} ({rows})")),
            self.unset.rows().map(|rows| format!("rows whose time is no date, as from a clock that restarted at 1970, {fate} ({rows})")),
            self.set_back.rows().map(|rows| format!("rows that arrive after later ones {fate}{until}, as when a power cut sets the clock back ({rows}); sort the file if their times are right")),
            self.repeated.rows().map(|rows| format!("the clock goes back an hour, as when daylight saving time ends ({rows}); windows start again there")),
            self.shifted.rows().map(|rows| format!("the times differ from those of training in having a time zone ({rows}); they are taken to show the same clock")),
        ];
        all.into_iter().flatten().map(|text| self.file.about(&text))
    }
}
