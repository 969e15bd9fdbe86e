//! The long layout of a log, with a row for each time and sensor, as a table with a column for each sensor.

use super::attributes::{Attribute, HISTORY, is_history};
use super::series::{SERIES_MAX, SeriesKey};
use super::{Record, Result, Source, TableError, Visit};
use crate::cell::Cell;
use crate::cell::names::UNNAMED;
use crate::cell::names::is_device_name;
use crate::cell::vocabulary::Counter;
use crate::error::{listed, quoted};
use crate::read::file::TableFile;
use hcddl_data::dataset::account::{Account, Reason, Unit};

/// Home Assistant has `entity_id` and `state`, and InfluxDB the names with an underscore.
const SENSOR_NAMES: [&str; 15] = [
    "_field",
    "entity_id",
    "_measurement",
    "metric",
    "variable",
    "quantity",
    "parameter",
    "channel",
    "topic",
    "sensor",
    "sensor_name",
    "sensor_id",
    "key",
    "name",
    "tag",
];
const VALUE_NAMES: [&str; 4] = ["_value", "state", "reading", "payload"];
/// In InfluxDB's results, every other column is a tag.
const NOT_TAGS: [&str; 5] = ["result", "table", "_start", "_stop", "_time"];

/// What is asked of a long layout.
pub struct Widening<'a> {
    /// The columns of sensors and values.
    pub layout: &'a [String; 2],
    /// The columns that stay.
    pub kept: &'a [String],
    pub devices: &'a [String],
    /// The series that a model reads.
    pub known: Vec<String>,
}

#[derive(Debug)]
pub struct Long {
    file: TableFile,
    key: SeriesKey,
    value: usize,
    /// The columns that stay, before those of the sensors.
    kept: Vec<usize>,
    sensors: Counter,
    /// These follow the sensors.
    attributes: Vec<Attribute>,
}

/// The cells that a line needs. Home Assistant gives only thermostats and the like the columns after the time.
pub(super) fn least_width(names: &[String], is_lossy: bool) -> usize {
    if !is_lossy && is_history(names) { HISTORY.len() } else { names.len() }
}

/// The names of the first series, in lines of at least this `width`.
fn series(file: &TableFile, key: &SeriesKey, width: usize, most: usize) -> Result<Vec<String>> {
    let (mut names, mut buffer) = (Counter::default(), String::new());
    file.lines(&mut |record| {
        if record.len() >= width && !record.is_torn && record.cell(key.sensor) != Cell::Empty {
            names.add(key.name(file, record, &mut buffer));
        }
        Ok(names.len() < most)
    })?;
    Ok(names.names())
}

/// The columns of sensors and values, if their names are usual ones and they have no other use. A stream cannot be `scanned`.
pub(crate) fn recognise(file: &TableFile, used: &[String], scanned: bool) -> Option<[String; 2]> {
    let free = |name: &&str| {
        file.columns.find(name).filter(|at| used.iter().all(|name| file.columns.column(name) != Some(*at)))
    };
    let (value, sensors) = (VALUE_NAMES.iter().find_map(free)?, SENSOR_NAMES.iter().filter_map(free));
    let varies = |at: &usize| {
        scanned
            && series(file, &SeriesKey::of_names(file, *at, &[]), file.header.names.len(), 2)
                .is_ok_and(|texts| texts.len() > 1)
    };
    let sensor = sensors.clone().find(varies).or_else(|| sensors.clone().next())?;
    // Measurements in further columns make it a wide table.
    let is_wide =
        file.measured.iter().any(|at| *at != value && free(&file.header.names[*at].as_str()).is_some())
            && file.columns.find("entity_id").is_none();
    (!is_wide).then(|| [sensor, value].map(|at| file.header.names[at].clone()))
}

impl Long {
    /// The series are all that the file has, or the known ones if it cannot be `scanned`.
    pub(crate) fn new(file: TableFile, asked: Widening<'_>, scanned: bool) -> Result<Self> {
        let columns = &file.header.names;
        let find =
            |key: &str, name: &str| file.columns.column(name).ok_or_else(|| file.no_column(name).at(key));
        let sensor = find("sensor", &asked.layout[0])?;
        let value = find("value", &asked.layout[1])?;
        let others = || (0..columns.len()).filter(|at| ![sensor, value].contains(at));
        let [kept, devices] = [asked.kept, asked.devices].map(|names| {
            Vec::from_iter(
                others().filter(|at| names.iter().any(|name| file.columns.column(name) == Some(*at))),
            )
        });
        let is_tag = |name: &str| match columns[value].as_str() {
            "_value" => !NOT_TAGS.contains(&name) && !name.starts_with(UNNAMED),
            _ => {
                columns[sensor] != "entity_id"
                    && (is_device_name(name)
                        || SENSOR_NAMES
                            .iter()
                            .chain(&["measurement", "field", "tags", "type"])
                            .any(|tag| tag.eq_ignore_ascii_case(name)))
            }
        };
        let mut key = SeriesKey::of_names(&file, sensor, &asked.known);
        if scanned && !file.is_lossy {
            let candidates =
                Vec::from_iter(others().filter(|at| !kept.contains(at) && is_tag(&columns[*at])));
            key.find_tags(&file, &candidates, &devices)?;
        }
        let attributes = asked.known.iter().filter_map(|name| Attribute::named(&file, name));
        let attributes =
            Vec::from_iter(attributes.filter(|own| own.column != value && !kept.contains(&own.column)));
        attributes.iter().filter(|_| scanned).try_for_each(|own| own.check(&file))?;
        let width = if file.is_lossy { columns.len() } else { 1 + value.max(sensor) };
        let mut names = if scanned { series(&file, &key, width, SERIES_MAX)? } else { asked.known };
        if names.len() >= SERIES_MAX {
            let message =
                format!("names {SERIES_MAX} or more sensors in the column {}", quoted(&columns[sensor]));
            return Err(TableError::file(
                &file.path,
                message,
                "export fewer, name another column under `sensor`, or list a tag under `skip`",
            ));
        }
        names.retain(|name| {
            kept.iter().all(|at| columns[*at] != *name) && attributes.iter().all(|own| own.name != *name)
        });
        let mut sensors = Counter::default();
        names.iter().for_each(|name| _ = sensors.add(name));
        Ok(Self { file, key, value, kept, sensors, attributes })
    }

    /// The one tag that divides the series of every sensor, or of one that is `wanted`, as the name of a device would.
    pub(crate) fn device_tag(&self, wanted: &[String]) -> Option<String> {
        if let Some(tags) =
            wanted.iter().find_map(|name| self.key.tags.get(name)).filter(|tags| tags.len() == 1)
        {
            return tags
                .first()
                .map(|at| self.file.header.names[*at].clone())
                .filter(|name| name != "_measurement");
        }
        let mut tags = self.key.tags.values().flatten();
        let name = &self.file.header.names[*tags.next().filter(|first| tags.all(|other| other == *first))?];
        let mark = format!("[{name}=");
        let mut devices = Counter::default();
        for (series, _) in &self.sensors.counts {
            devices.add(series.split_once(&mark)?.1);
        }
        (name != "_measurement" && devices.len() * self.key.tags.len() == self.sensors.len())
            .then(|| name.clone())
    }

    fn is_read(&self, at: usize) -> bool {
        self.kept
            .iter()
            .chain(self.key.tags.values().flatten())
            .chain(&[self.key.sensor, self.value])
            .chain(self.attributes.iter().map(|own| &own.column))
            .any(|own| *own == at)
    }
}

impl Source for Long {
    fn scan(&self, visit: Visit<'_>) -> Result<()> {
        let (mut wide, mut buffer) = (Record::default(), String::new());
        let widen = &mut |record: &Record| {
            wide.start(record.row);
            wide.is_remark = record.is_remark;
            wide.is_torn = record.is_torn || record.len() <= self.value.max(self.key.sensor);
            wide.sensor =
                self.sensors.position(self.key.name(&self.file, record, &mut buffer)).unwrap_or(usize::MAX);
            self.kept.iter().for_each(|at| wide.push(record.cell(*at)));
            let value = Some(record.cell(self.value))
                .filter(|cell| !matches!(cell, Cell::Text("unavailable" | "unknown")));
            for at in 0..self.sensors.len() {
                wide.push(value.filter(|_| at == wide.sensor).unwrap_or(Cell::Empty));
            }
            self.attributes.iter().for_each(|own| wide.push(own.cell(record)));
            visit(&wide)
        };
        self.file.all_lines(widen).map(drop)
    }

    fn describe(&self) -> String {
        let names = &self.file.header.names;
        let others: Vec<&String> =
            (0..names.len()).filter(|at| !self.is_read(*at)).map(|at| &names[at]).collect();
        let others =
            if others.is_empty() { String::new() } else { format!(", without {}", listed(&others, 10)) };
        format!(
            "{}, long layout of {} by {}{others}",
            self.file.source.describe(),
            quoted(&names[self.value]),
            quoted(&names[self.key.sensor])
        )
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(
            self.kept
                .iter()
                .map(|at| self.file.header.names[*at].clone())
                .chain(self.sensors.names())
                .chain(self.attributes.iter().map(|own| own.name.clone()))
                .collect(),
        )
    }

    fn first_series(&self) -> Option<usize> {
        Some(self.kept.len())
    }

    fn enter_fields(&self, account: &mut Account) {
        for (at, name) in self.file.header.names.iter().enumerate().filter(|(at, _)| !self.kept.contains(at))
        {
            account.count(Unit::Fields, 1, self.is_read(at).into());
            let reason = match self.file.measured.contains(&at) {
                _ if self.is_read(at) => continue,
                true => Reason::unasked(
                    "with further numbers beside the value of a long layout",
                    "`skip` confirms that, and `sensor` with `value` reads one instead",
                ),
                false => Reason::known("beside the sensor and the value"),
            };
            account.leave_out_named(Unit::Fields, name, reason, quoted(&self.file.name()));
        }
    }

    fn is_utc(&self, column: usize) -> bool {
        self.kept.get(column).is_some_and(|at| self.file.source.is_utc(*at))
    }

    fn separator(&self) -> Option<u8> {
        self.file.source.separator()
    }

    fn warning(&self) -> Option<String> {
        self.file.source.warning()
    }
}
