//! 1 + (to - 1) p / (N - 1) for N steps, then `to`: numpy's linspace(1, to, N), as DiNNO has it.

use super::{Descent, RateSchedule, ScheduleRow, spaced};
use hcddl_domain::{Choice, OptionError, Tables, options};
use std::sync::Arc;

pub(super) const ROW: ScheduleRow = ScheduleRow {
    name: "linear",
    summary: "linear decay to `to` times the learning rate at the last of `over` steps (or `epochs`), then constant",
    example: "{name: linear, over: 1000, to: 0.0}",
    positional: &["over", "to"],
    options: options::<Descent>,
    build,
};

#[derive(Debug)]
struct Linear(Descent);

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn RateSchedule>, OptionError> {
    let descent = Descent::read(choice)?;
    OptionError::check(descent.to >= 0.0 && descent.to.is_finite(), "to", descent.to, "0 or more")?;
    Ok(Arc::new(Linear(descent)))
}

impl RateSchedule for Linear {
    fn name(&self) -> &'static str {
        "linear"
    }

    fn factor(&self, position: u64, epoch: u64) -> f64 {
        1.0 + (self.0.to - 1.0) * spaced(position, self.0.steps(epoch))
    }
}
