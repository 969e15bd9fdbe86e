//! Notices sensors that hang. A window is too short to tell that from a calm moment.

use super::ELAPSED_MAX;
use crate::dataset::table::log::Scale;
use crate::dataset::table::schema::TableSchema;
use crate::dataset::table::schema::scaled;

/// A sensor hangs after so many times its longest standstill in training.
const FACTOR: i64 = 6;
const STEPS_MIN: i64 = 100;

struct Sensor {
    value: f32,
    unchanged: i64,
    limit: i64,
    /// A reading of 0, at which a meter may rest for a whole summer.
    off: f32,
}

/// The state of one device. By default it watches no sensor.
#[derive(Default)]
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
            Sensor { value: f32::NAN, unchanged: 0, limit, off: scaled(0.0, feature.mean, feature.std) }
        };
        Self { sensors: schema.channel_features().into_iter().enumerate().map(sensor).collect(), tick: None }
    }

    /// The channels that hang in the window of `steps` that ends at `tick`.
    pub fn hung(&mut self, tick: i64, steps: &[f32]) -> Vec<usize> {
        let elapsed = self.tick.replace(tick).map_or(0, |before| (tick - before).clamp(0, ELAPSED_MAX));
        let channels = self.sensors.len();
        let mut hung = Vec::new();
        for (channel, sensor) in self.sensors.iter_mut().enumerate() {
            let is_still = steps[channel..].iter().step_by(channels).all(|value| *value == sensor.value);
            sensor.unchanged = if is_still { sensor.unchanged + elapsed } else { 0 };
            sensor.value = steps[steps.len() - channels + channel];
            hung.extend((sensor.unchanged > sensor.limit && sensor.value != sensor.off).then_some(channel));
        }
        hung
    }
}
