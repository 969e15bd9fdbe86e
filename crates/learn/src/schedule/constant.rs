//! Always 1.

use super::{RateSchedule, ScheduleRow};
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: ScheduleRow = ScheduleRow {
    name: "constant",
    summary: "constant learning rate",
    example: "{name: constant}",
    positional: &[],
    options: options::<Constant>,
    build,
};

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn RateSchedule>, OptionError> {
    Ok(Arc::new(choice.options::<Constant>()?))
}

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Constant {}

impl RateSchedule for Constant {
    fn name(&self) -> &'static str {
        "constant"
    }

    fn factor(&self, _: u64, _: u64) -> f64 {
        1.0
    }
}
