//! Follows the slow changes of a detector's inputs, and notices sensors that hang.

use crate::dataset::table::encode::scaled;
use crate::dataset::table::log::{DAY, Layout, Scale};
use crate::dataset::table::schema::TableSchema;

/// The memory is a week, within these numbers of steps.
const MEMORY_STEPS: [i64; 2] = [150, 2000];
/// The centre is a Huber estimate with this bound, in deviations. A fault of any size then moves it no faster than a season.
const CENTRE_PULL: f32 = 0.6;
const CENTRE_SPEED: f32 = 5.0;
/// The most deviations that count towards the spread.
const SPREAD_PULL: f32 = 4.0;
/// A window stands for the steps since the one before, but not for a whole gap.
const ELAPSED_MAX: i64 = 64;
const RATE_MAX: f32 = 0.02;
/// A sensor hangs after so many times its longest standstill in training.
const STANDSTILL_FACTOR: i64 = 6;
const STANDSTILL_MIN: i64 = 100;
/// The roughness of a hung sensor, in deviations.
const HUNG: f32 = -50.0;

#[derive(Clone, Copy)]
struct Input {
    centre: f32,
    variance: f32,
    /// Of the latest step, which counts once the next begins.
    deviation: f32,
}

impl Input {
    /// A calm week does not make the detector stricter than it was trained.
    fn spread(self) -> f32 {
        self.variance.sqrt().max(1.0)
    }
}

struct Sensor {
    value: f32,
    unchanged: i64,
    limit: i64,
    /// A reading of 0, at which a meter may rest for a whole summer.
    off: f32,
}

/// The state of one device.
pub struct Drift {
    inputs: Vec<Input>,
    sensors: Vec<Sensor>,
    tick: Option<i64>,
    /// It starts at a day and grows, because a log may begin long after training.
    memory: i64,
    memory_max: i64,
}

impl Drift {
    /// `None` unless the model is a detector that adapts.
    #[must_use]
    pub fn new(schema: &TableSchema, scale: &Scale) -> Option<Self> {
        let how = schema.windowing().filter(|how| how.layout == Layout::Summary)?;
        let standstills = schema.adaptation.as_ref()?.standstills.get(&scale.site);
        let sensor = |(channel, feature): (usize, usize)| {
            let longest = standstills.and_then(|own| own.get(channel)).filter(|steps| **steps > 0);
            let limit = longest.map_or(i64::MAX, |steps| STANDSTILL_FACTOR * i64::from(*steps));
            let feature = &schema.features[feature];
            Sensor {
                value: f32::NAN,
                unchanged: 0,
                limit: limit.max(STANDSTILL_MIN),
                off: scaled(0.0, feature.mean, feature.std),
            }
        };
        let steps = |days: i64| (days * DAY / how.step_us).clamp(MEMORY_STEPS[0], MEMORY_STEPS[1]);
        Some(Self {
            inputs: vec![Input { centre: 0.0, variance: 1.0, deviation: 0.0 }; how.scaled_inputs()],
            sensors: schema.channel_features().into_iter().enumerate().map(sensor).collect(),
            tick: None,
            memory: steps(1),
            memory_max: steps(7),
        })
    }

    /// Corrects the `inputs` of the window of `steps` that ends at `tick`.
    pub fn correct(&mut self, tick: i64, steps: &[f32], inputs: &mut [f32]) {
        let elapsed = self.tick.replace(tick).map_or(0, |before| (tick - before).clamp(0, ELAPSED_MAX));
        let rate = (elapsed as f32 / self.memory as f32).min(RATE_MAX);
        self.memory = (self.memory + elapsed).min(self.memory_max);
        let channels = self.sensors.len();
        for (at, (own, input)) in self.inputs.iter_mut().zip(&mut *inputs).enumerate() {
            let [shift, size] =
                [CENTRE_PULL, SPREAD_PULL].map(|bound| own.deviation.clamp(-bound, bound) * own.spread());
            // Only the levels have a centre that drifts.
            if at < channels {
                own.centre += CENTRE_SPEED * rate * shift;
            }
            own.variance += rate * (size * size - own.variance);
            own.deviation = (*input - own.centre) / own.spread();
            *input = own.deviation;
        }
        for (channel, sensor) in self.sensors.iter_mut().enumerate() {
            let is_still = steps[channel..].iter().step_by(channels).all(|value| *value == sensor.value);
            sensor.unchanged = if is_still { sensor.unchanged + elapsed } else { 0 };
            sensor.value = steps[steps.len() - channels + channel];
            if sensor.unchanged > sensor.limit && sensor.value != sensor.off {
                inputs[2 * channels + channel] = HUNG;
            }
        }
    }
}
