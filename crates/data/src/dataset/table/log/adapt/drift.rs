//! Follows the slow changes of a detector's errors. Correcting its inputs instead would break the relations between them.

use super::ELAPSED_MAX;
use super::relocation::Relocation;
use crate::dataset::table::log::{DAY, Layout};
use crate::dataset::table::schema::TableSchema;

/// The memory is a week, within these numbers of steps.
const MEMORY_STEPS: [i64; 2] = [150, 2000];
/// The centre is a Huber estimate with this bound, in usual errors. A fault of any size then moves it no faster than a season.
const CENTRE_PULL: f64 = 0.6;
const CENTRE_SPEED: f64 = 5.0;
/// The same bound for the spread.
const SPREAD_PULL: f64 = 2.0;
const RATE_MAX: f64 = 0.02;
/// The error of a hung sensor, in usual errors.
const HUNG: f64 = 200.0;
const VARIANCE_MIN: f64 = 1e-12;

#[derive(Clone, Copy)]
struct Output {
    centre: f64,
    /// Relative to the usual one.
    variance: f64,
    /// Of the latest step, which counts once the next begins.
    error: f64,
}

impl Output {
    /// A calm week does not make the detector stricter than it was trained.
    fn spread(self) -> f64 {
        self.variance.sqrt().max(1.0)
    }
}

/// The state of one device.
#[derive(Clone)]
pub struct Drift {
    relocation: Option<Relocation>,
    outputs: Vec<Output>,
    channels: usize,
    tick: Option<i64>,
    /// The robust mean square of all errors so far, and the steps in it.
    variance: f64,
    count: f64,
    /// It starts at a day and grows, because a log may begin long after training.
    memory: i64,
    memory_max: i64,
    /// The steps that the first memory still lacks.
    lacking: i64,
}

impl Drift {
    /// `None` unless the model is a detector that adapts.
    #[must_use]
    pub fn new(schema: &TableSchema) -> Option<Self> {
        let how = schema.windowing().filter(|how| how.layout == Layout::Summary && schema.adapts())?;
        let steps = |days: i64| (days * DAY / how.step_us).clamp(MEMORY_STEPS[0], MEMORY_STEPS[1]);
        Some(Self {
            outputs: vec![Output { centre: 0.0, variance: 1.0, error: 0.0 }; schema.width()],
            channels: how.channels,
            relocation: schema.has_routines().then(Relocation::default),
            tick: None,
            variance: 0.0,
            count: 0.0,
            memory: steps(1),
            memory_max: steps(7),
            lacking: steps(1),
        })
    }

    /// Corrects the errors of the window that ends at `tick`, in which some channels have `hung`.
    pub fn correct(&mut self, tick: i64, hung: &[usize], errors: &mut [f64]) {
        if let Some(before) = self.tick.replace(tick).filter(|before| *before < tick) {
            self.learn((tick - before).min(ELAPSED_MAX));
        }
        for (own, error) in self.outputs.iter_mut().zip(&mut *errors) {
            own.error = (*error - own.centre) / own.spread();
            *error = own.error;
        }
        hung.iter().for_each(|channel| errors[2 * self.channels + channel] = HUNG * self.variance.sqrt());
    }

    /// Whether enough steps were seen to have caught up with a drift since training.
    #[must_use]
    pub fn has_settled(&self) -> bool {
        self.lacking <= 0
    }

    /// Starts afresh from the recent errors, if a change has outlasted the memory.
    fn relocates(&mut self, elapsed: i64) -> bool {
        let Some(relocation) = &mut self.relocation else { return false };
        let errors = Vec::from_iter(
            self.outputs.iter().map(|own| [own.centre + own.error * own.spread(), own.centre]),
        );
        let has_lasted = relocation.has_lasted(&errors, self.variance, elapsed, self.memory_max);
        for (at, own) in self.outputs.iter_mut().enumerate().filter(|_| has_lasted) {
            (own.centre, own.variance) = (relocation.means[at], relocation.variances[at] / relocation.calm);
            self.variance = relocation.calm;
        }
        has_lasted
    }

    fn learn(&mut self, elapsed: i64) {
        let width = self.outputs.len() as f64;
        if self.count == 0.0 {
            self.variance = self.outputs.iter().map(|own| own.error * own.error).sum::<f64>() / width;
        }
        self.variance = self.variance.max(VARIANCE_MIN);
        if self.relocates(elapsed) {
            return;
        }
        let usual = self.variance.sqrt();
        let rate = (elapsed as f64 / self.memory as f64).min(RATE_MAX);
        let mut squares = 0.0;
        for (at, own) in self.outputs.iter_mut().enumerate() {
            let [shift, size] = [CENTRE_PULL, SPREAD_PULL]
                .map(|bound| (own.error / usual).clamp(-bound, bound) * own.spread());
            // Levels drift, and with them their relation to the time of day. The changes within a window keep their centre.
            if !(self.channels..3 * self.channels).contains(&at) {
                own.centre += CENTRE_SPEED * rate * shift * usual;
            }
            own.variance += rate * (size * size - own.variance);
            squares += size * size;
        }
        self.count += 1.0;
        self.lacking -= elapsed;
        self.variance *= 1.0 + (squares / width - 1.0) / (self.count + 1.0);
        self.memory = (self.memory + elapsed).min(self.memory_max);
    }
}
