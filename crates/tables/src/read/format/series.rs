//! Tells the series of a long layout apart: by their sensor, and by each tag in which two series of one sensor differ.

use super::{Record, Result};
use crate::cell::Cell;
use crate::read::file::TableFile;
use std::collections::{BTreeMap, BTreeSet};

pub(super) const SERIES_MAX: usize = 2000;

/// The columns that say which series a row belongs to.
#[derive(Debug)]
pub(super) struct SeriesKey {
    pub sensor: usize,
    /// By sensor; only for those with several series.
    pub tags: BTreeMap<String, BTreeSet<usize>>,
}

impl SeriesKey {
    /// With the tags that the names of a model's series have.
    pub fn of_names(file: &TableFile, sensor: usize, names: &[String]) -> Self {
        let mut tags = BTreeMap::<_, BTreeSet<_>>::new();
        for name in names {
            let places = file.header.names.iter().enumerate();
            let found: BTreeMap<_, _> =
                places.filter_map(|(at, tag)| Some((name.find(&format!("[{tag}="))?, at))).collect();
            if let Some(start) = found.keys().next() {
                tags.entry(name[..*start].to_owned()).or_default().extend(found.values());
            }
        }
        Self { sensor, tags }
    }

    /// Adds those of the `candidates` that vary within one sensor of one device.
    pub fn find_tags(&mut self, file: &TableFile, candidates: &[usize], devices: &[usize]) -> Result<()> {
        let mut firsts = BTreeMap::new();
        let visit = &mut |record: &Record| {
            if !record.is_torn && record.len() >= file.header.names.len() {
                let cells =
                    |columns: &[usize]| Vec::from_iter(columns.iter().map(|at| record.cell(*at).to_string()));
                let sensor = record.cell(self.sensor).key(&mut String::new()).to_owned();
                let own = cells(candidates);
                let first = firsts.entry((sensor.clone(), cells(devices))).or_insert_with(|| own.clone());
                for at in (0..own.len()).filter(|at| own[*at] != first[*at]) {
                    self.tags.entry(sensor.clone()).or_default().insert(candidates[at]);
                }
            }
            Ok(!candidates.is_empty() && self.tags.len() < SERIES_MAX)
        };
        file.lines(visit).map(drop)
    }

    /// Such as `temp`, or `temp[room=hall]`.
    pub fn name<'a>(&self, file: &TableFile, record: &'a Record, buffer: &'a mut String) -> &'a str {
        let sensor = record.cell(self.sensor);
        let Some(tags) = self.tags.get(sensor.key(buffer)).filter(|_| sensor != Cell::Empty) else {
            return sensor.key(buffer);
        };
        let tags = BTreeSet::from_iter(
            tags.iter().map(|at| format!("[{}={}]", file.header.names[*at], record.cell(*at))),
        );
        *buffer = sensor.key(buffer).to_owned();
        buffer.extend(tags);
        buffer
    }
}
