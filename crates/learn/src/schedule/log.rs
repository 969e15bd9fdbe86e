//! to^(p / (N - 1)) for N steps, then `to`: torch's logspace from 1 to `to`, as DiNNO has it.

use super::{Descent, RateSchedule, ScheduleRow, check_length, spaced};
use hcddl_domain::{Choice, OptionError, Tables, math, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: ScheduleRow = ScheduleRow {
    name: "log",
    summary: "exponential decay to `to` times the learning rate at the last of `over` steps (or `epochs`), then constant",
    example: "{name: log, over: 1000, to: 0.01}",
    positional: &["over", "to"],
    options: options::<Options>,
    build,
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct Options {
    /// Length of the schedule in steps.
    over: Option<u64>,
    /// The length in local epochs instead of steps.
    epochs: Option<u64>,
    /// Final factor on the learning rate, above 0.
    to: f64,
}

#[derive(Debug)]
struct Log(Descent);

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn RateSchedule>, OptionError> {
    let Options { over, epochs, to } = choice.options()?;
    check_length("over", over, epochs)?;
    OptionError::check(to > 0.0 && to.is_finite(), "to", to, "above 0")?;
    Ok(Arc::new(Log(Descent { over, epochs, to })))
}

impl RateSchedule for Log {
    fn name(&self) -> &'static str {
        "log"
    }

    fn factor(&self, position: u64, epoch: u64) -> f64 {
        math::pow(self.0.to, spaced(position, self.0.steps(epoch)))
    }
}
