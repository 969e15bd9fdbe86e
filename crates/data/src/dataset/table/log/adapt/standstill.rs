//! Notices sensors that hang, or that leave their routine. A window is too short to tell that from a calm moment.

use super::ELAPSED_MAX;
use super::routine::Routine;
use crate::dataset::table::log::HOUR;
use crate::dataset::table::log::Scale;
use crate::dataset::table::schema::TableSchema;
use crate::dataset::table::schema::scaled;

/// A sensor hangs after so many times its longest standstill in training.
const FACTOR: i64 = 6;
const STEPS_MIN: i64 = 100;

#[derive(Clone)]
struct Sensor {
    routine: Option<Routine>,
    is_counter: bool,
    is_unusual: bool,
    value: f32,
    unchanged: i64,
    limit: i64,
    /// A reading of 0, at which a meter may rest for a whole summer.
    off: f32,
}

/// The state of one device. By default it watches no sensor.
#[derive(Clone, Default)]
pub struct Standstill {
    sensors: Vec<Sensor>,
    tick: Option<i64>,
}

impl Standstill {
    #[must_use]
    pub fn new(schema: &TableSchema, scale: &Scale) -> Self {
        let Some(longest) = schema.adaptation.as_ref().and_then(|own| own.standstills.get(&scale.site))
        else {
            return Self::default();
        };
        let sensor = |(channel, feature): (usize, usize)| {
            let steps = longest.get(channel).filter(|steps| **steps > 0);
            let limit = steps.map_or(i64::MAX, |steps| STEPS_MIN.max(FACTOR * i64::from(*steps)));
            let feature = &schema.features[feature];
            let how = schema.windowing().filter(|_| schema.has_routines());
            let routine = how.map(|how| {
                Routine::new((!how.periods_us.is_empty()).then(|| HOUR as f64 / how.step_us as f64))
            });
            let is_counter = schema.reading.counters.contains(&feature.name);
            Sensor {
                routine,
                is_counter,
                is_unusual: false,
                value: f32::NAN,
                unchanged: 0,
                limit,
                off: scaled(0.0, feature.mean, feature.std),
            }
        };
        Self { sensors: schema.channel_features().into_iter().enumerate().map(sensor).collect(), tick: None }
    }

    /// The channels that hang or are unusual in the window of `steps` that ends at `tick`.
    pub fn hung(&mut self, tick: i64, steps: &[f32]) -> Vec<usize> {
        let elapsed = self.tick.replace(tick).map_or(0, |before| (tick - before).clamp(0, ELAPSED_MAX));
        let channels = self.sensors.len();
        let mut hung = Vec::new();
        for (channel, sensor) in self.sensors.iter_mut().enumerate() {
            let is_still = steps[channel..].iter().step_by(channels).all(|value| *value == sensor.value);
            sensor.unchanged = if is_still { sensor.unchanged + elapsed } else { 0 };
            // The latest step may still get further rows, so a routine ends with the one before.
            let value = |back: i64| {
                steps[channel..].iter().step_by(channels).nth_back(back as usize).unwrap_or(&steps[channel])
            };
            if let Some(routine) = &mut sensor.routine {
                for back in (1..=elapsed).rev() {
                    let own = if sensor.is_counter { value(back) - value(back + 1) } else { *value(back) };
                    sensor.is_unusual = routine.push(tick - back, own.into());
                }
            }
            sensor.value = steps[steps.len() - channels + channel];
            hung.extend(
                (sensor.is_unusual || sensor.unchanged > sensor.limit && sensor.value != sensor.off)
                    .then_some(channel),
            );
        }
        hung
    }
}
