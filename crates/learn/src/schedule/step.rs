//! factor^floor(p / every), as PyTorch's StepLR.

use super::{RateSchedule, ScheduleRow, check_length, length};
use hcddl_domain::{Choice, OptionError, Tables, math, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: ScheduleRow = ScheduleRow {
    name: "step",
    summary: "multiplies the learning rate by `factor` at intervals of `every` steps (or `epochs`)",
    example: "{name: step, every: 1000, factor: 0.1}",
    positional: &["every", "factor"],
    options: options::<Stairs>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Stairs {
    /// Steps between two changes.
    every: Option<u64>,
    /// The length in local epochs instead of steps.
    epochs: Option<u64>,
    /// Factor applied to the learning rate at each change.
    factor: f64,
}

impl Default for Stairs {
    fn default() -> Self {
        Self { every: None, epochs: None, factor: 0.1 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn RateSchedule>, OptionError> {
    let stairs: Stairs = choice.options()?;
    check_length("every", stairs.every, stairs.epochs)?;
    let factor = stairs.factor;
    OptionError::check(factor > 0.0 && factor.is_finite(), "factor", factor, "above 0")?;
    Ok(Arc::new(stairs))
}

impl RateSchedule for Stairs {
    fn name(&self) -> &'static str {
        "step"
    }

    fn factor(&self, position: u64, epoch: u64) -> f64 {
        math::pow(self.factor, (position / length(self.every, self.epochs, epoch)) as f64)
    }
}
