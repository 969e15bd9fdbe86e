//! Tries a detector on faults that are planted into its test rows, one at a time.

use super::{EVAL_BATCH_SAMPLES, Engine};
use crate::model::{Network, Workspace};
use crate::tally::anomaly_score;
use crate::trial::{Found, Trial};
use hcddl_data::batch::Batch;
use hcddl_data::dataset::samples::windows::planted::{Fault, Sensor};
use hcddl_data::dataset::table::Kind;
use hcddl_data::dataset::table::log::{DAY, Drift, LogTask, SECOND, Scale, Standstill, Windowing};

/// Of each kind and size, over all devices.
const FAULTS: usize = 24;
/// The training rows from which the detector adapts first, as a deployed one has done.
const HISTORY_DAYS: i64 = 28;
const HISTORY_STEPS: [i64; 2] = [4000, 200_000];

/// Of one device.
#[derive(Clone)]
struct Detector<'a> {
    network: &'a Network,
    model: &'a [f32],
    threshold: f64,
    how: &'a Windowing,
    scale: &'a Scale,
    drift: Option<Drift>,
    standstill: Standstill,
}

type Window<'a> = (i64, &'a [f32]);

impl Detector<'_> {
    /// Whether each of the next windows raises an alarm.
    fn alarms(&mut self, windows: &[(i64, impl AsRef<[f32]>)]) -> Vec<bool> {
        let (width, mut alarms) = (self.network.shape().row_len(), Vec::new());
        let (mut work, mut batch) = (Workspace::default(), Batch::default());
        for some in windows.chunks(EVAL_BATCH_SAMPLES) {
            (batch.samples, batch.steps) = (some.len(), 1);
            batch.x.resize(some.len() * width, 0.0);
            for ((tick, steps), row) in some.iter().zip(batch.x.chunks_exact_mut(width)) {
                self.how.inputs(steps.as_ref(), *tick, self.scale, row);
            }
            let outputs = self.network.predict(&mut work, self.model, &batch);
            let mut errors =
                Vec::from_iter(outputs.iter().zip(&batch.x).map(|(y, x)| f64::from(*y) - f64::from(*x)));
            for ((tick, steps), errors) in some.iter().zip(errors.chunks_exact_mut(width)) {
                if let Some(drift) = &mut self.drift {
                    drift.correct(*tick, &self.standstill.hung(*tick, steps.as_ref()), errors);
                }
                alarms.push(anomaly_score(errors.iter().copied()) >= self.threshold);
            }
        }
        alarms
    }

    /// The steps until a fault at the first of these windows raises an alarm where none rings `anyway`.
    fn delay(
        mut self,
        sensor: &Sensor,
        fault: (Fault, i64),
        windows: &[Window<'_>],
        anyway: &[bool],
    ) -> Option<i64> {
        let (channels, (start, first)) = (self.how.channels, windows[0]);
        let before = &first[first.len() - 2 * channels..];
        let watched = if fault.1 == 1 { self.how.window as i64 } else { fault.1 };
        let len = windows.iter().take_while(|(tick, _)| tick - start < watched).count();
        windows[..len].chunks(32).zip(anyway.chunks(32)).find_map(|(some, anyway)| {
            let planted = Vec::from_iter(some.iter().map(|(tick, steps)| {
                let mut steps = steps.to_vec();
                for (row, back) in steps.rchunks_exact_mut(channels).zip(0..) {
                    sensor.plant(fault, tick - back - start, before, row);
                }
                (*tick, steps)
            }));
            let found =
                self.alarms(&planted).iter().zip(anyway).position(|(alarm, anyway)| *alarm && !anyway)?;
            Some(some[found].0 - start)
        })
    }
}

/// The window, the kind and the sensor of about `count` faults of each kind, spread evenly and in order.
fn places<'a>(
    windows: &[Window<'_>],
    sensors: &'a [Sensor],
    count: usize,
    first: usize,
    (lengths, step_us): (&[i64], i64),
) -> Vec<(usize, usize, &'a Sensor)> {
    let (mut places, end) = (Vec::new(), windows[windows.len() - 1].0);
    for (kind, fault) in Fault::ALL.into_iter().enumerate() {
        let room = windows.iter().take_while(|(tick, _)| tick + lengths[kind] <= end).count();
        for (number, sensor) in sensors.iter().cycle().skip(first).take(count).enumerate() {
            let mut share = number * room / count..(number + 1) * room / count;
            places.extend(
                share.find(|at| sensor.suits(fault, windows[*at].0, step_us)).map(|at| (at, kind, sensor)),
            );
        }
    }
    places.sort_by_key(|(at, kind, _)| (*at, *kind));
    places
}

impl Engine {
    /// `None` unless this is a detector with test rows.
    pub(super) fn try_detector(&self, model: &[f32], threshold: f64) -> Option<Trial> {
        let LogTask::Anomalies { .. } = self.log_task()? else { return None };
        let (schema, train, test) =
            (self.data.table_schema()?, self.data.train.windows()?, self.data.test.windows()?);
        let (how, all) = (test.windowing(), Vec::from_iter(0..test.len()));
        let devices = Vec::from_iter(all.chunk_by(|a, b| test.source(*a) == test.source(*b)));
        let longest = devices.iter().map(|own| test.tick(own[own.len() - 1]) - test.tick(own[0])).max()?;
        let lengths = Fault::ALL.map(|fault| fault.steps(how.step_us).min(longest / 3).max(1));
        let (mut delays, mut alarms, mut steps) = (Fault::ALL.map(|_| Vec::new()), 0, 0);
        let count = FAULTS.div_ceil(devices.len());
        for (number, own) in devices.iter().step_by(devices.len().div_ceil(FAULTS)).enumerate() {
            let source = test.source(own[0]);
            let scale = how.scale(source.site as usize);
            let (drift, standstill) = (Drift::new(schema), Standstill::new(schema, scale));
            let mut detector =
                Detector { network: &self.network, model, threshold, how, scale, drift, standstill };
            let history = (HISTORY_DAYS * DAY / how.step_us).clamp(HISTORY_STEPS[0], HISTORY_STEPS[1]);
            let mut history = Vec::from_iter(train.history(source).rev().take(history as usize));
            history.reverse();
            detector.alarms(&history);
            let windows = Vec::from_iter(own.iter().map(|index| (test.tick(*index), test.readings(*index))));
            let clean = detector.clone().alarms(&windows);
            let stride = windows
                .windows(2)
                .map(|pair| pair[1].0 - pair[0].0)
                .filter(|gap| *gap > 0)
                .min()
                .unwrap_or(1);
            for at in (0..own.len()).filter(|at| !test.is_anomalous(own[*at])) {
                alarms += u64::from(clean[at] && (at == 0 || !clean[at - 1]));
                steps += (windows[at].0 - windows[at.saturating_sub(1)].0).clamp(1, how.max_gap.max(stride));
            }
            // A device that was held out whole has no training rows.
            let known = if history.is_empty() { test } else { train };
            let features = schema.channel_features().into_iter().map(|at| &schema.features[at]).enumerate();
            let numbers = features.filter(|(_, feature)| feature.kind == Kind::Numeric);
            let sensors = Vec::from_iter(numbers.filter_map(|(channel, feature)| {
                known.sensor(source, channel, feature, schema.reading.counters.contains(&feature.name))
            }));
            // A fault that only lengthens a false alarm has not been found.
            let anyway = Vec::from_iter((0..clean.len()).map(|at| {
                clean[at.saturating_sub(how.window)..clean.len().min(at + how.window + 1)].contains(&true)
            }));
            let mut seen = 0;
            for (at, kind, sensor) in
                places(&windows, &sensors, count, number * count, (&lengths, how.step_us))
            {
                detector.alarms(&windows[std::mem::replace(&mut seen, at)..at]);
                let during =
                    windows[at..].iter().take_while(|(tick, _)| tick - windows[at].0 < lengths[kind]);
                if !anyway[at]
                    && !test.is_anomalous(own[at])
                    && sensor.is_changed_by(Fault::ALL[kind], during.map(|(_, steps)| *steps))
                {
                    delays[kind].push(detector.clone().delay(
                        sensor,
                        (Fault::ALL[kind], lengths[kind]),
                        &windows[at..],
                        &anyway[at..],
                    ));
                }
            }
        }
        let step_s = how.step_us as f64 / SECOND as f64;
        let faults = (0..delays.len()).filter(|kind| !delays[*kind].is_empty());
        Some(Trial {
            faults: faults
                .map(|kind| Found::of(Fault::ALL[kind], lengths[kind], &delays[kind], step_s))
                .collect(),
            false_alarms: alarms,
            watched_s: steps.max(1) as f64 * step_s,
        })
    }
}
