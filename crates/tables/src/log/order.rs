//! Visits the rows of each device in the order of time. Only the rows that wait for a late one are in memory.

use super::clock::{Clock, Stamp};
use crate::cell::{Cell, Record};
use crate::error::{Result, Tally};
use crate::read::file::{Irregular, TableFile};
use std::collections::BTreeMap;
use std::fmt::Write;

/// The rows that follow later ones, from a first pass over the file.
#[derive(Clone, Debug, Default)]
pub(super) struct Disorder {
    devices: BTreeMap<usize, Late>,
    pub rows: Tally,
}

#[derive(Clone, Debug, Default)]
struct Late {
    latest: Option<Stamp>,
    /// Positions and times, both ascending: a late row makes no other wait if an earlier one is still to come.
    rows: Vec<(u64, Stamp)>,
}

/// A row with its position in the file, and with its device and time if it has them.
pub(super) type Placed<'a> = (u64, Option<(usize, Stamp)>, &'a Record);

/// A record in one allocation.
struct Packed {
    row: u64,
    sensor: usize,
    cells: Box<str>,
}

impl Packed {
    fn of(record: &Record) -> Self {
        let mut cells = String::new();
        for cell in record.cells() {
            let _ = match cell {
                Cell::Number(value) => write!(cells, "n{value}\0"),
                Cell::Text(text) => write!(cells, "t{}\0", text.replace('\0', "\u{fffd}")),
                other => write!(cells, "t{other}\0"),
            };
        }
        Self { row: record.row, sensor: record.sensor, cells: cells.into() }
    }

    fn unpack(&self, to: &mut Record) {
        to.start(self.row);
        to.sensor = self.sensor;
        for cell in self.cells.split_terminator('\0') {
            to.push(
                cell.strip_prefix('n')
                    .and_then(|number| number.parse().ok())
                    .map_or(Cell::Text(&cell[1..]), Cell::Number),
            );
        }
    }
}

impl Disorder {
    pub fn note(&mut self, (position, placed, record): Placed<'_>) {
        let Some((device, stamp)) = placed else { return };
        let own = self.devices.entry(device).or_default();
        if Some(stamp) < own.latest {
            self.rows.add(record.row, "");
            own.rows.truncate(own.rows.partition_point(|(_, other)| *other < stamp));
            own.rows.push((position, stamp));
        }
        own.latest = own.latest.max(Some(stamp));
    }

    /// The earliest time among a device's late rows after this position.
    fn awaited(&self, device: usize, position: u64) -> Option<Stamp> {
        let rows = &self.devices.get(&device)?.rows;
        rows.get(rows.partition_point(|(at, _)| *at <= position)).map(|(_, stamp)| *stamp)
    }

    /// Without any disorder noted, this is the order of the file.
    pub fn sorted<'a>(
        &self,
        file: &TableFile,
        clock: &mut Clock<'a>,
        mut visit: impl FnMut(Placed<'_>, &Clock<'a>) -> Result<()>,
    ) -> Result<Irregular> {
        let mut waiting = BTreeMap::<usize, BTreeMap<(Stamp, u64), Packed>>::new();
        let (mut rows, mut unpacked) = (0, Record::default());
        let mut irregular = file.lines(&mut |record| {
            let (position, placed) = (rows, clock.stamp(record));
            rows += 1;
            let Some((device, stamp)) = placed else {
                return visit((position, None, record), clock).map(|()| true);
            };
            let (own, awaited) = (waiting.entry(device).or_default(), self.awaited(device, position));
            let is_due = |stamp: Stamp| awaited.is_none_or(|awaited| stamp <= awaited);
            if own.is_empty() && is_due(stamp) {
                return visit((position, placed, record), clock).map(|()| true);
            }
            own.insert((stamp, position), Packed::of(record));
            while let Some(first) = own.first_entry().filter(|first| is_due(first.key().0)) {
                let ((stamp, position), packed) = first.remove_entry();
                packed.unpack(&mut unpacked);
                visit((position, Some((device, stamp)), &unpacked), clock)?;
            }
            Ok(true)
        })?;
        // The clock has counted these.
        (irregular.short, irregular.torn) = Default::default();
        Ok(irregular)
    }
}
