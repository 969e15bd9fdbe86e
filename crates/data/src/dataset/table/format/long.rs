//! The long layout of a log, with a row for each time and sensor, as a table with a column for each sensor.

use super::{Record, Result, Source, TableError, Visit};
use crate::dataset::table::cell::Cell;
use crate::dataset::table::error::{listed, quoted};
use crate::dataset::table::file::TableFile;
use crate::dataset::table::vocabulary::Counter;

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
const SENSORS_MAX: usize = 2000;

#[derive(Debug)]
pub struct Long {
    file: TableFile,
    sensor: usize,
    value: usize,
    /// The columns that stay, before those of the sensors.
    kept: Vec<usize>,
    sensors: Counter,
}

/// The first different texts of a column.
fn texts(file: &TableFile, at: usize, most: usize) -> Result<Vec<String>> {
    let (mut texts, mut buffer) = (Counter::default(), String::new());
    file.lines(&mut |record| {
        if record.len() >= file.header.names.len() && !record.is_torn && record.cell(at) != Cell::Empty {
            texts.add(record.cell(at).key(&mut buffer));
        }
        Ok(texts.len() < most)
    })?;
    Ok(texts.names())
}

/// The columns of sensors and values, if their names are usual ones and they have no other use. A stream cannot be `scanned`.
pub(in super::super) fn recognise(file: &TableFile, used: &[String], scanned: bool) -> Option<[String; 2]> {
    let free = |name: &&str| {
        file.columns.find(name).filter(|at| used.iter().all(|name| file.columns.column(name) != Some(*at)))
    };
    let (value, sensors) = (VALUE_NAMES.iter().find_map(free)?, SENSOR_NAMES.iter().filter_map(free));
    let varies = |at: &usize| scanned && texts(file, *at, 2).is_ok_and(|texts| texts.len() > 1);
    let sensor = sensors.clone().find(varies).or_else(|| sensors.clone().next())?;
    // Measurements in further columns make it a wide table.
    let is_wide =
        file.measured.iter().any(|at| *at != value && free(&file.header.names[*at].as_str()).is_some())
            && file.columns.find("entity_id").is_none();
    (!is_wide).then(|| [sensor, value].map(|at| file.header.names[at].clone()))
}

impl Long {
    /// Without `sensors`, they are all that the file has.
    pub(in super::super) fn new(
        file: TableFile,
        [sensor, value]: &[String; 2],
        kept: &[String],
        sensors: Option<Vec<String>>,
    ) -> Result<Self> {
        let find =
            |key: &str, name: &str| file.columns.column(name).ok_or_else(|| file.no_column(name).at(key));
        let (sensor, value) = (find("sensor", sensor)?, find("value", value)?);
        let mut names = sensors.map_or_else(|| texts(&file, sensor, SENSORS_MAX), Ok)?;
        if names.len() >= SENSORS_MAX {
            let message = format!(
                "names {SENSORS_MAX} or more sensors in the column {}",
                quoted(&file.header.names[sensor])
            );
            return Err(TableError::file(
                &file.path,
                message,
                "export fewer, or name another column under `sensor`",
            ));
        }
        let is_kept = |at: &usize| {
            ![sensor, value].contains(at) && kept.iter().any(|name| file.columns.column(name) == Some(*at))
        };
        let kept: Vec<usize> = (0..file.header.names.len()).filter(is_kept).collect();
        names.retain(|name| kept.iter().all(|at| file.header.names[*at] != *name));
        let mut sensors = Counter::default();
        names.iter().for_each(|name| _ = sensors.add(name));
        Ok(Self { file, sensor, value, kept, sensors })
    }
}

impl Source for Long {
    fn scan(&self, visit: Visit<'_>) -> Result<()> {
        let (mut wide, mut buffer) = (Record::default(), String::new());
        let widen = &mut |record: &Record| {
            wide.start(record.row);
            wide.is_torn = record.is_torn || record.len() <= self.value.max(self.sensor);
            wide.sensor =
                self.sensors.position(record.cell(self.sensor).key(&mut buffer)).unwrap_or(usize::MAX);
            self.kept.iter().for_each(|at| wide.push(record.cell(*at)));
            let value = Some(record.cell(self.value))
                .filter(|cell| !matches!(cell, Cell::Text("unavailable" | "unknown")));
            for at in 0..self.sensors.len() {
                wide.push(value.filter(|_| at == wide.sensor).unwrap_or(Cell::Empty));
            }
            visit(&wide)
        };
        self.file.lines(widen).map(drop)
    }

    fn describe(&self) -> String {
        let names = &self.file.header.names;
        let others: Vec<&String> = (0..names.len())
            .filter(|at| !self.kept.contains(at) && ![self.sensor, self.value].contains(at))
            .map(|at| &names[at])
            .collect();
        let others =
            if others.is_empty() { String::new() } else { format!(", without {}", listed(&others, 10)) };
        format!(
            "{}, long layout of {} by {}{others}",
            self.file.source.describe(),
            quoted(&names[self.value]),
            quoted(&names[self.sensor])
        )
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(
            self.kept
                .iter()
                .map(|at| self.file.header.names[*at].clone())
                .chain(self.sensors.names())
                .collect(),
        )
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
