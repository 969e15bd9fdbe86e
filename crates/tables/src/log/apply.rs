//! Gives each row of a new log the window that ends with it.

use super::adapt::Standstill;
use super::clock::{Clock, PERSISTENT, Stamp, TimeFormat};
use super::duration;
use super::order::Disorder;
use super::phase::Phase;
use super::resample::{Readings, Resampler};
use super::windowing::{LogTask, Scale, Windowing};
use crate::cell::Record;
use crate::encode::Encoder;
use crate::encode::apply::{Batcher, Decoding};
use crate::error::{Result, TableError, Tally, quoted};
use crate::options::Format;
use crate::read::file::TableFile;
use crate::read::format::attributes::is_history;
use crate::read::format::long::{self, Long, Widening};
use crate::schema::TableSchema;
use crate::site_column::WithSiteColumn;
use hcddl_domain::math;
use std::collections::{BTreeMap, BTreeSet};

struct Device<'a> {
    resampler: Resampler<'a>,
    scale: Option<&'a Scale>,
    /// The latest rows that were earlier than one before them.
    late: u8,
    latest: Option<Stamp>,
    standstill: Standstill,
    phase: Phase,
}

/// The order of day and month in a file, and its late rows.
fn survey(file: &TableFile, format: TimeFormat) -> Result<(TimeFormat, Disorder)> {
    let (mut clock, mut disorder) = (Clock::new(file, &format)?, Disorder::default());
    Disorder::default().sorted(file, &mut clock, |row, _| {
        disorder.note(row);
        Ok(())
    })?;
    clock.check()?;
    match clock.evident_order() {
        None => Ok((format, disorder)),
        day_first => survey(file, TimeFormat { day_first, ..format }),
    }
}

/// Reads a new log under a trained model's schema.
pub(crate) trait ApplyToLog {
    /// A log with a column for each sensor, and whether it had the long layout.
    fn widen(&self, file: TableFile, format: &Format, is_stream: bool) -> Result<(TableFile, bool)>;

    /// A file is sorted first. In a stream, a late row gets no prediction.
    fn encode_windows(
        &self,
        how: &Windowing,
        opened: (&TableFile, bool),
        to: &mut Batcher<'_>,
    ) -> Result<Vec<String>>;
}

impl ApplyToLog for TableSchema {
    fn widen(&self, file: TableFile, format: &Format, is_stream: bool) -> Result<(TableFile, bool)> {
        let has = |name: &String| file.columns.find(name).is_some();
        let Some(how) = self.windowing().filter(|how| {
            how.long.is_some() && is_history(&file.header.names)
                || !self.features.iter().all(|feature| has(&feature.name))
        }) else {
            return Ok((self.with_site_column(file, format)?, false));
        };
        let kept: Vec<String> =
            how.time.columns.iter().chain(&how.time.devices).chain(self.labels()).cloned().collect();
        let layout = how
            .long
            .clone()
            .filter(|names| names.iter().all(has))
            .or_else(|| long::recognise(&file, &kept, !is_stream));
        let Some(layout) = &layout else { return Ok((file, false)) };
        let known = self.features.iter().map(|feature| feature.name.clone()).collect();
        let kept = [kept, self.reading.merged_tags.clone()].concat();
        let asked = Widening { layout, kept: &kept, devices: &how.time.devices, known };
        if !is_stream {
            return Ok((file.widened(asked, format)?, true));
        }
        let path = file.path.clone();
        Ok((TableFile::unread(&path, Box::new(Long::new(file, asked, false)?), format), true))
    }

    fn encode_windows(
        &self,
        how: &Windowing,
        (file, is_long): (&TableFile, bool),
        to: &mut Batcher<'_>,
    ) -> Result<Vec<String>> {
        let (format, disorder) = if to.is_stream {
            (how.time.clone(), Disorder::default())
        } else {
            survey(file, how.time.clone())?
        };
        let (mut clock, mut encoder, mut readings) =
            (Clock::new(file, &format)?, Encoder::new(self, file)?, Readings::new(how.channels));
        let (mut devices, mut late, mut notes) = (BTreeMap::new(), Tally::default(), Vec::new());
        let (units, mut inputs, mut answered) = (self.target_units(), vec![0.0; self.width()], false);
        let (features, mut silent, mut has_repeats) = (self.channel_features(), BTreeSet::new(), false);
        let irregular = disorder.sorted(file, &mut clock, |(position, placed, record), clock| {
            let decoding = placed.and_then(|(number, stamp)| {
                let new = || Device { resampler: Resampler::new(self, how, is_long), scale: None, late: 0, latest: None, standstill: Standstill::default(), phase: Phase::default() };
                let (device, tick) = (devices.entry(number).or_insert_with(new), how.tick(stamp.time));
                let is_late =
                    device.resampler.len() > 0 && tick < device.resampler.tick() && stamp.order == stamp.time;
                device.late = if is_late { (device.late + 1) % PERSISTENT } else { 0 };
                if device.late > 0 {
                    late.add(record.row, "");
                    return None;
                }
                if device.latest.replace(stamp) == Some(stamp) && !is_long && !std::mem::replace(&mut has_repeats, true) {
                    notes.push(file.about(&format!("rows repeat the time of another (first in row {}); they count as readings of one device", record.row)));
                }
                encoder.read(record, &mut readings.values, &mut readings.are_present);
                readings.sensor = record.sensor;
                let has_held = device.resampler.holds_until(tick);
                device.resampler.trim();
                device.resampler.push(tick, &readings, false);
                for feature in device.resampler.silent().map(|channel| features[channel]).filter(|feature| silent.insert(*feature)) {
                    let name = quoted(&self.features[feature].name);
                    notes.push(file.about(&format!("the column {name} has no reading in a whole window (first in row {}); its last one or its mean stands in, and a column to forecast gets no prediction", record.row)));
                }
                if self.adapts() && how.targets().first().is_some_and(|(_, channel)| readings.are_present[*channel]) {
                    device.phase.note(how, stamp.time);
                }
                let steps = device.phase.align(how, device.resampler.window()?);
                let last = &steps[steps.len() - how.channels..];
                let scale = *device.scale.get_or_insert_with(|| {
                    let scale = how.choose_scale(file, record, last, &mut notes);
                    device.standstill = Standstill::new(self, scale);
                    scale
                });
                how.inputs(steps, tick, scale, &mut inputs);
                let hung = device.standstill.hung(tick, steps);
                let outputs = how.decoding(&inputs, last, scale, &units);
                Some(Decoding { outputs, hung, has_held, device: number, tick, is_measured: device.resampler.is_measured() })
            });
            answered |= decoding.is_some();
            to.features().extend_from_slice(&inputs);
            to.finish_row(position, record, decoding, &encoder, || {
                let late = late.rows().map(|rows| {
                    file.about(&format!("rows that arrive after later ones get no prediction ({rows})"))
                });
                clock.warnings().chain(late).chain(notes.clone()).collect()
            })
        })?;
        if !answered {
            let text = format!(
                "has no full window, which needs {} steps of {} without a gap",
                how.window,
                duration(how.step_us)
            );
            notes.push(TableError::file(&file.path, text, "add the rows before these").to_string());
        }
        Ok([file.warnings(&irregular), clock.warnings().collect(), notes, to.cell_warnings(&encoder)?]
            .concat())
    }
}

/// What the outputs for a new window mean.
trait Decode {
    /// A forecast starts at the last reading, and the output for an anomaly is compared with the input.
    fn decoding(&self, inputs: &[f32], last: &[f32], scale: &Scale, units: &[[f64; 2]]) -> Vec<[f64; 2]>;

    /// The site that the row or the path names, or else the one whose readings these resemble.
    fn choose_scale(
        &self,
        file: &TableFile,
        record: &Record,
        last: &[f32],
        notes: &mut Vec<String>,
    ) -> &Scale;
}

impl Decode for Windowing {
    fn decoding(&self, inputs: &[f32], last: &[f32], scale: &Scale, units: &[[f64; 2]]) -> Vec<[f64; 2]> {
        if matches!(self.task, LogTask::Anomalies { .. }) {
            return inputs.iter().map(|input| [-f64::from(*input), 1.0]).collect();
        }
        let targets = self.targets().iter().zip(units).zip(&scale.std[self.scaled_inputs()..]);
        targets
            .map(|(((_, channel), [mean, std]), change)| {
                [f64::from(last[*channel]) * std + mean, f64::from(*change) * std]
            })
            .collect()
    }

    fn choose_scale(
        &self,
        file: &TableFile,
        record: &Record,
        last: &[f32],
        notes: &mut Vec<String>,
    ) -> &Scale {
        let named = |name: &str| self.scales.iter().find(|scale| scale.site == name);
        let owner = self
            .owner
            .as_ref()
            .and_then(|column| named(record.cell(file.columns.column(column)?).key(&mut String::new())));
        if let Some(scale) = owner.or((self.scales.len() == 1).then(|| &self.scales[0])) {
            return scale;
        }
        let path = file.path.canonicalize().unwrap_or_default();
        let in_path =
            path.iter().rev().take(2).chain(path.file_stem()).find_map(|name| named(name.to_str()?));
        let surprise = |scale: &Scale| -> f64 {
            let each = last.iter().zip(&scale.mean).zip(&scale.std);
            // Heavy tails, so that one faulty sensor does not decide.
            each.map(|((value, mean), std)| {
                math::ln(f64::from(*std)) + 2.0 * math::ln(3.0 + f64::from((value - mean) / std).powi(2))
            })
            .sum()
        };
        let scale = in_path
            .or_else(|| self.scales.iter().min_by(|a, b| surprise(a).total_cmp(&surprise(b))))
            .unwrap_or(&self.scales[0]);
        let why =
            if in_path.is_some() { "which its path names" } else { "which its first readings resemble most" };
        let note = file.about(&format!(
            "the log is scaled as that of the site {}, {why}; --site confirms or changes that",
            quoted(&scale.site)
        ));
        notes.extend((!notes.contains(&note)).then_some(note));
        scale
    }
}
